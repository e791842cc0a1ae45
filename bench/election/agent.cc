#include "agent.h"

#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <deque>
#include <filesystem>

#include "absl/strings/str_format.h"
#include "absl/strings/str_split.h"
#include "member_trace.h"
#include "posix.h"
#include "sync_gate.h"
#include "systems.h"

namespace quorate::bench {
namespace {

class Agent {
 public:
  ~Agent() {
    if (child_.pid > 0) {
      kill(child_.pid, SIGKILL);
      waitpid(child_.pid, nullptr, 0);
    }
    std::error_code ignored;
    if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
  }

  absl::Status Run() {
    LineReader commands{OwnedFd(STDIN_FILENO), ""};
    absl::Status status;
    while (status.ok() && commands.fd.is_open()) {
      // The pipe to the child reports an error once the child has ended.
      std::vector<pollfd> polled = {{gate_.fd(), POLLIN, 0},
                                    {child_.output.fd.get(), POLLIN, 0},
                                    {child_.input.get(), 0, 0},
                                    {commands.fd.get(), POLLIN, 0}};
      PollUntil(polled, gate_.Release());
      if (polled[0].revents != 0) gate_.Hold();
      if (polled[1].revents != 0) {
        child_.output.Read([this](const std::string& line) { Translate(line); });
      } else if (polled[2].revents != 0) {
        Reap();
      }
      if (polled[3].revents == 0) continue;
      commands.Read([&](const std::string& line) {
        if (status.ok()) status = Obey(line);
      });
    }
    return status;
  }

 private:
  absl::Status Obey(const std::string& line) {
    const std::pair<std::string, std::string> words = absl::StrSplit(line, absl::MaxSplits(' ', 1));
    const auto& [command, value] = words;
    if (command == "directory") return MakeDirectory(value);
    if (command == "start") return Start();
    if (command == "gate") return gate_.Install();
    if (command == "argument") {
      arguments_.push_back(value);
    } else if (command == "peer") {
      system_ = value == NameOf(System::kKafka) ? System::kKafka : System::kEtcd;
    } else if (command == "log") {
      shows_log_ = true;
    } else if (command == "signal") {
      Signal(std::atoi(value.c_str()));
    } else if (command == "clock") {
      trace_.Say(NowNanos(), "clock");
    } else if (system_ == System::kQuorate) {
      child_.Tell(line);
    } else {
      ObeyForPeer(command, value);
    }
    return absl::OkStatus();
  }

  void ObeyForPeer(const std::string& command, const std::string& value) {
    if (command == "status") {
      trace_.Say(NowNanos(), "status", role_.epoch, role_.name, 0);
    } else if (command == "ready") {
      trace_.Say(NowNanos(), "ready");
    } else if (command == "stop") {
      Signal(SIGTERM);
    } else if (command == "sync" || command == "stall" || command == "unstall") {
      if (command == "sync") sync_time_ = absl::Milliseconds(std::atof(value.c_str()));
      gate_.set_delay(command == "stall" ? absl::InfiniteDuration() : sync_time_);
      trace_.Say(NowNanos(), "did", command);
    }
  }

  // The directory must be new, because it is removed at the end.
  absl::Status MakeDirectory(const std::string& path) {
    std::error_code error;
    if (!std::filesystem::create_directories(path, error)) {
      return absl::FailedPreconditionError("can't create " + path + ": " + (error ? error.message() : "it exists"));
    }
    directory_ = path;
    return absl::OkStatus();
  }

  absl::Status Start() {
    if (arguments_.empty() || child_.pid > 0) return absl::FailedPreconditionError("there is nothing to start");
    const bool is_peer = system_ != System::kQuorate;
    const pid_t self = getpid();
    absl::StatusOr<Child> child = Spawn(arguments_, is_peer, [&] {
      prctl(PR_SET_PDEATHSIG, SIGKILL);
      signal(SIGTERM, SIG_DFL);
      if (is_peer) dup2(STDOUT_FILENO, STDERR_FILENO);
      return getppid() == self && (directory_.empty() || chdir(directory_.c_str()) == 0);
    });
    if (!child.ok()) return child.status();
    child_ = *std::move(child);
    role_ = {};
    meant_to_end_ = false;
    return absl::OkStatus();
  }

  void Signal(int number) {
    const int64_t now = NowNanos();
    if (child_.pid > 0) kill(child_.pid, number);
    meant_to_end_ |= number == SIGKILL || number == SIGTERM;
    trace_.Say(now, "did", "signal");
  }

  void Reap() {
    waitpid(child_.pid, nullptr, 0);
    child_ = Child();
    if (!meant_to_end_) {
      for (const std::string& line : last_lines_) absl::FPrintF(stderr, "%s\n", line);
    }
    trace_.Say(NowNanos(), "exited");
  }

  void Translate(const std::string& line) {
    const int64_t now = NowNanos();
    if (shows_log_) absl::FPrintF(stderr, "%d %d %s\n", now, child_.pid, line);
    last_lines_.push_back(line);
    if (last_lines_.size() > 30) last_lines_.pop_front();
    if (LogsReadiness(system_, line)) trace_.Say(now, "ready");
    if (const std::optional<LoggedRole> role = RoleInLog(system_, line)) {
      role_ = *role;
      trace_.Say(now, "role", role_.name, role_.epoch);
    }
  }

  MemberTrace trace_{STDOUT_FILENO};
  std::string directory_;
  std::vector<std::string> arguments_;
  Child child_;
  System system_ = System::kQuorate;

  // Only a peer needs these.
  SyncGate gate_;
  absl::Duration sync_time_;
  LoggedRole role_;
  std::deque<std::string> last_lines_;
  bool shows_log_ = false;
  bool meant_to_end_ = false;
};

}  // namespace

int RunAgent() {
  // A signal to the process group ends the benchmark, and with it the agent's input. The agent then cleans up.
  for (int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) signal(number, SIG_IGN);
  const absl::Status status = Agent().Run();
  if (!status.ok()) absl::FPrintF(stderr, "election agent: %s\n", status.message());
  return status.ok() ? 0 : 1;
}

}  // namespace quorate::bench
