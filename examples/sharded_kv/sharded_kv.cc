// A linearizable key-value store with twelve partitions, each on three instances (docs/manual/dividing-work.md).
#include <cstdio>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "commands.h"

namespace {

constexpr char kUsage[] = R"(usage:
  sharded_kv serve server.properties PORT    runs an instance; its logs go beside log.dirs, with the suffix .kv
  sharded_kv client HOST:PORT,...            asks these nodes' listeners for the leaders, and reads requests:
                                             get KEY | put KEY VALUE | leaders
)";

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv + 1, argv + argc);
  int port = 0;
  absl::Status status;
  if (words.size() == 3 && words[0] == "serve" && absl::SimpleAtoi(words[2], &port) && port > 0 && port <= 65535) {
    status = kv::Serve(words[1], static_cast<uint16_t>(port));
  } else if (words.size() == 2 && words[0] == "client") {
    status = kv::RunClient(words[1]);
  } else {
    std::fputs(kUsage, stdout);
    return words == std::vector<std::string>{"--help"} ? 0 : 2;
  }
  if (!status.ok()) std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return status.ok() ? 0 : 1;
}
