// Many counters, each a Raft group of its own, on a QuorumHost. run.sh starts three of these processes.
//
//   many_groups ID MEMBERS DIRECTORY [GROUPS]     with GROUPS, it creates that many counters first
//
// SIGUSR1 adds one to each counter that this host leads. The process prints a line whenever its state changes.
#include <atomic>
#include <csignal>
#include <cstdio>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorate/quorum_host.h"

namespace {

// It takes no snapshots, so its log is kept for ever. examples/durable_counter shows the two methods for that.
class Counter final : public quorate::StateMachine {
 public:
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    value += records.size();
    return absl::OkStatus();
  }
  void OnLeadership(const quorate::Leadership& leadership) override { leads = leadership.is_self; }

  std::atomic<uint64_t> value{0};
  std::atomic<bool> leads{false};
};

class Counters {
 public:
  // The host reports the groups that it has stored, and those that come later: new, moved here, or restored.
  void OnEvent(quorate::QuorumHost& host, const quorate::GroupEvent& event) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (event.kind == quorate::GroupEvent::Kind::kRemoved) {
      replicas_.erase(event.group);
      return Complain(host.DeleteGroup(event.group, event.generation));
    }
    Replica& replica = replicas_[event.group];
    auto node = host.OpenGroup({.cluster_id = event.group}, &replica.counter);
    if (!node.ok()) return Complain(node.status());
    replica.node = *std::move(node);
  }

  void Increment() {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (auto& [group, replica] : replicas_) {
      if (!replica.counter.leads) continue;
      replica.node->Propose({.records = {"+1"}}, [](const auto& proposed) { Complain(proposed.status()); });
    }
  }

  std::string Describe() {
    uint64_t sum = 0;
    size_t ready = 0;
    size_t leading = 0;
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [group, replica] : replicas_) {
      sum += replica.counter.value;
      leading += replica.counter.leads ? 1 : 0;
      ready += replica.node != nullptr && replica.node->Describe().not_ready.empty() ? 1 : 0;
    }
    return absl::StrCat("ready=", ready, " leading=", leading, " sum=", sum);
  }

  static void Complain(const absl::Status& status) {
    if (!status.ok()) std::fprintf(stderr, "%s\n", std::string(status.message()).c_str());
  }

 private:
  struct Replica {
    Counter counter;
    std::unique_ptr<quorate::QuorumNode> node;  // destroyed before its state machine
  };

  std::mutex mutex_;
  std::map<quorate::ClusterId, Replica> replicas_;
};

absl::Status Run(int id, const std::string& members, const std::string& directory, int groups) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int each : {SIGUSR1, SIGINT, SIGTERM}) sigaddset(&signals, each);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);

  Counters counters;
  const auto opened = quorate::QuorumHost::Open(
      {.cluster_name = "counters", .members = members, .id = quorate::NodeId(id), .storage = {.path = directory}});
  if (!opened.ok()) return opened.status();
  quorate::QuorumHost& host = **opened;
  host.WatchGroups([&](const quorate::GroupEvent& event) { counters.OnEvent(host, event); });

  std::vector<quorate::ClusterId> ids;
  for (int number = 0; number < groups; ++number)
    ids.push_back(*quorate::ParseClusterId(absl::StrCat("counter-", number)));
  if (absl::Status created = host.CreateGroups(ids, *quorate::ParseMembers(members)); !created.ok()) return created;

  std::string shown;
  while (true) {
    const timespec pause{0, 100'000'000};
    const int signal = sigtimedwait(&signals, nullptr, &pause);
    if (signal == SIGINT || signal == SIGTERM) return host.Shutdown(absl::Seconds(10));
    if (signal == SIGUSR1) counters.Increment();
    const std::string state = absl::StrCat(counters.Describe(), " asleep=", host.Describe().asleep);
    if (state == shown) continue;
    std::printf("%s\n", (shown = state).c_str());
    std::fflush(stdout);
  }
}

}  // namespace

int main(int argc, char** argv) {
  int id = 0;
  int groups = 0;
  if (argc < 4 || argc > 5 || !absl::SimpleAtoi(argv[1], &id) || (argc == 5 && !absl::SimpleAtoi(argv[4], &groups))) {
    std::fprintf(stderr, "usage: many_groups ID MEMBERS DIRECTORY [GROUPS]\n");
    return argc == 2 && absl::string_view(argv[1]) == "--help" ? 0 : 2;
  }
  const absl::Status status = Run(id, argv[2], argv[3], groups);
  Counters::Complain(status);
  return status.ok() ? 0 : 1;
}
