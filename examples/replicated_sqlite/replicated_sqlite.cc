// A replicated SQLite database: one process per member, exactly-once writes and linearizable reads.
//
// run.sh shows it at work. database.cc is the state machine, and the file to read first.
#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "commands.h"

namespace {

constexpr char kUsage[] = R"(usage: replicated_sqlite serve MEMBERS ID DIRECTORY [LOG_BYTES]
       replicated_sqlite client MEMBERS
       replicated_sqlite restore BACKUP DIRECTORY

MEMBERS is a list such as 1@host-1:9093,2@host-2:9093,3@host-3:9093. A member syncs its database and trims its log
after every LOG_BYTES of log.

The client reads lines of SQL. A line that begins with SELECT is a read, and any other is one transaction. It prints the
rows and "ok", or "error: …". The line ".leader" waits until a listed member is ready, and prints the leader's id.
".backup NAME" lets a listed member write a backup to its DIRECTORY/backups/NAME. Move it to another disk.

To go back to a backup, stop all members and empty their directories. Run restore for one of them, and start them all.
)";

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  int id = 0;
  uint64_t log_bytes = 0;
  absl::Status status;
  if (words.size() == 2 && words[0] == "client") {
    status = sql::RunClient(words[1]);
  } else if (words.size() == 3 && words[0] == "restore" && !words[2].empty()) {
    status = sql::Restore(words[1], words[2]);
  } else if ((words.size() == 4 || (words.size() == 5 && absl::SimpleAtoi(words[4], &log_bytes))) &&
             words[0] == "serve" && absl::SimpleAtoi(words[2], &id) && !words[3].empty()) {
    status = sql::Serve(words[1], id, words[3], words.size() == 5 ? std::optional(log_bytes) : std::nullopt);
  } else {
    const bool asked = words.size() == 1 && words[0] == "--help";
    std::fputs(kUsage, asked ? stdout : stderr);
    return asked ? 0 : 2;
  }
  if (status.ok()) return 0;
  std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return 1;
}
