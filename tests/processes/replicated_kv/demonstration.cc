// Runs three members as child processes, and takes the disk of each in turn.
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/clock.h"
#include "client.h"
#include "commands.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"

namespace kv {
namespace {

namespace q = quorate;

#define RETURN_IF_ERROR(call) \
  if (const absl::Status status = (call); !status.ok()) return status

// A process that runs `replicated_kv serve`, with its log beside its directory. The destructor kills it.
class MemberProcess {
 public:
  MemberProcess(const std::string& members, const std::string& id, const std::string& directory) {
    const std::string log = directory + ".log";
    pid_ = fork();
    if (pid_ != 0) return;
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(open(log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644), STDERR_FILENO);
    execl("/proc/self/exe", "replicated_kv", "serve", members.c_str(), id.c_str(), directory.c_str(), nullptr);
    _exit(1);
  }
  MemberProcess(const MemberProcess&) = delete;
  MemberProcess& operator=(const MemberProcess&) = delete;
  ~MemberProcess() {
    if (pid_ > 0 && kill(pid_, SIGKILL) == 0) waitpid(pid_, nullptr, 0);
  }

 private:
  pid_t pid_;
};

absl::Status Show(Client& client, const std::string& request, const std::string& expected) {
  const absl::StatusOr<std::string> answer = client.Run(request);
  RETURN_IF_ERROR(answer.status());
  std::printf("%s -> %s\n", request.c_str(), answer->c_str());
  return *answer == expected ? absl::OkStatus() : absl::InternalError("expected " + expected);
}

// Probes a member until it is ready, and so has its copy. An orchestrator waits for /health/in-sync or
// WaitUntilInSync instead, which also notice if another member has failed meanwhile.
absl::Status AwaitReady(Client& client, const std::string& id) {
  const q::Instant deadline = q::SystemClock()->Now() + absl::Seconds(60);
  while (true) {
    const absl::Status ready = client.Run("status " + id).status();
    if (ready.ok() || q::SystemClock()->Now() >= deadline) return ready;
    absl::SleepFor(absl::Milliseconds(20));
  }
}

absl::Status ReplaceEveryDisk(const std::filesystem::path& root) {
  std::vector<std::string> entries;
  for (std::vector<std::unique_ptr<q::TcpListener>> taken; taken.size() < 3;) {  // finds free ports
    auto listener = q::TcpListener::Create({.bind = {"CONTROLLER", "127.0.0.1", 0}});
    RETURN_IF_ERROR(listener.status());
    entries.push_back(absl::StrCat(taken.size() + 1, "@127.0.0.1:", (*listener)->port()));
    taken.push_back(*std::move(listener));
  }
  const std::string members = absl::StrJoin(entries, ",");
  const std::vector<std::string> ids = {"1", "2", "3"};
  std::map<std::string, MemberProcess> processes;
  const auto start = [&](const std::string& id) {
    std::printf("replicated_kv serve %s %s %s\n", members.c_str(), id.c_str(), (root / id).c_str());
    processes.try_emplace(id, members, id, root / id);
  };

  for (const std::string& id : ids) start(id);
  auto client = Client::Connect(members);
  RETURN_IF_ERROR(client.status());
  for (const std::string& id : ids) RETURN_IF_ERROR(AwaitReady(*client, id));
  std::string value = "lost:";
  RETURN_IF_ERROR(Show(*client, "put disks " + value, value));
  for (const std::string& id : ids) {
    std::printf("member %s is killed, and loses its disk\n", id.c_str());
    processes.erase(id);
    std::filesystem::remove_all(root / id);
    value += id;
    RETURN_IF_ERROR(Show(*client, "append disks " + id, value));
    start(id);
    RETURN_IF_ERROR(AwaitReady(*client, id));
  }

  std::printf("all members are killed, and restart from their snapshots\n");
  for (const std::string& id : ids) RETURN_IF_ERROR(client->Run("snapshot " + id).status());
  processes.clear();
  for (const std::string& id : ids) start(id);
  return Show(*client, "get disks", value);
}

}  // namespace

absl::Status Demonstrate() {
  std::error_code error;
  const auto root = std::filesystem::temp_directory_path(error) / absl::StrCat("kv-", q::SystemRandom()->Next());
  if (!error) std::filesystem::create_directory(root, error);
  if (error) return absl::UnavailableError("can't make a temporary directory: " + error.message());
  const absl::Status status = ReplaceEveryDisk(root);
  if (!status.ok())
    return absl::Status(status.code(), absl::StrCat(status.message(), "; the logs are in ", root.string()));
  std::filesystem::remove_all(root, error);
  return absl::OkStatus();
}

}  // namespace kv
