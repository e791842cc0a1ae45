// One host of budgets.py, which has the commands.
//
//   budgets_host ID MEMBERS DIRECTORY GROUPS create|open MEMORY_MIB LOG_MIB SEGMENT_MIB
#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "quorate/quorum_host.h"

namespace {

constexpr size_t kBulkBytes = 32u << 10;
constexpr size_t kStateBytes = 8u << 10;
constexpr int kProposalsAtOnce = 512;

class Peak {
 public:
  void Up() {
    const int now = ++now_;
    for (int seen = peak_; seen < now && !peak_.compare_exchange_weak(seen, now);) {
    }
  }
  void Down() { --now_; }
  int Take() { return peak_.exchange(now_); }

 private:
  std::atomic<int> now_{0};
  std::atomic<int> peak_{0};
};

Peak computing;
Peak snapshots;

absl::Duration CpuTime() {
  timespec time{};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return absl::DurationFromTimespec(time);
}

class Shard final : public quorate::StateMachine {
 public:
  // A record that begins with '!' takes 50 ms of computing.
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    computing.Up();
    for (const quorate::CommittedRecord& record : records) {
      if (record.data.front() != '!') continue;
      for (const absl::Duration end = CpuTime() + absl::Milliseconds(50); CpuTime() < end;) {
      }
    }
    computing.Down();
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Source>();
  }
  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) override {
    return records.Next().status();
  }
  void OnLeadership(const quorate::Leadership& leadership) override { leads = leadership.is_self; }

  [[nodiscard]] bool IsReady() const {
    if (!is_open) return false;
    const quorate::QuorumDescription own = node->Describe();
    return own.not_ready.empty() && own.is_voter && own.voters.size() == 3 && own.applied_end == own.log_end;
  }

  std::atomic<bool> leads{false};
  std::atomic<bool> is_open{false};
  std::unique_ptr<quorate::QuorumNode> node;

 private:
  class Source final : public quorate::SnapshotSource {
   public:
    Source() { snapshots.Up(); }
    ~Source() override { Take(); }
    absl::StatusOr<std::optional<std::string>> Next() override { return Take(); }

   private:
    std::optional<std::string> Take() {
      if (record_.has_value()) snapshots.Down();
      return std::exchange(record_, std::nullopt);
    }
    std::optional<std::string> record_ = std::string(kStateBytes, 's');
  };
};

struct BulkLoad {
  // Writes to each group that this host leads in turn. One group in twenty, up to number 1,000, first computes.
  void Run(std::deque<Shard>& shards) {
    for (size_t next = 0; runs; ++next) {
      while (pending >= kProposalsAtOnce || is_refused.exchange(false)) absl::SleepFor(absl::Milliseconds(2));
      Shard& shard = shards[next % shards.size()];
      if (next % shards.size() == 0) absl::SleepFor(absl::Milliseconds(1));
      if (!shard.is_open || !shard.leads) continue;
      ++pending;
      const bool computes = next % 20 == 0 && next < std::min<size_t>(shards.size(), 1000);
      shard.node->Propose({.records = {std::string(kBulkBytes, computes ? '!' : 'x')}, .timeout = absl::Minutes(1)},
                          [this](const auto& proposed) {
                            if (proposed.ok()) {
                              bytes += kBulkBytes;
                            } else {
                              is_refused = true;
                            }
                            --pending;
                          });
    }
    --pending;
  }

  std::atomic<int> pending{0};  // the proposals, and the load itself
  std::atomic<bool> runs{true};
  std::atomic<bool> is_refused{false};
  std::atomic<uint64_t> bytes{0};
};

[[noreturn]] void Fail(const absl::Status& status) {
  std::fprintf(stderr, "%s\n", status.ToString().c_str());
  std::_Exit(1);
}

[[noreturn]] void Serve(quorate::QuorumHost& host, std::deque<Shard>& shards) {
  BulkLoad load;
  size_t ready = 0;
  std::string command;
  std::string unused;
  while (std::cin >> command >> unused >> unused >> unused) {
    if (command == "stop") {
      load.runs = false;
      continue;
    }
    if (command == "load") {
      ++load.pending;
      ready = 0;
      std::thread([&] { load.Run(shards); }).detach();
      continue;
    }
    while (load.pending == 0 && ready < shards.size() && shards[ready].IsReady()) ++ready;
    const quorate::HostDescription own = host.Describe();
    std::puts(absl::StrCat("sampled ", ready, " ", load.bytes.load(), " ", own.memory_bytes, " ", own.log_bytes, " ",
                           computing.Take(), " ", snapshots.Take())
                  .c_str());
    std::fflush(stdout);
  }
  std::_Exit(0);  // the driver has gone
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 9) Fail(absl::InvalidArgumentError("budgets.py runs this program"));
  const auto mebibytes = [&](int index) { return static_cast<size_t>(std::atoi(argv[index])) << 20; };
  const auto host = quorate::QuorumHost::Open({.cluster_name = "budgets",
                                               .members = argv[2],
                                               .id = quorate::NodeId(std::atoi(argv[1])),
                                               .storage = {.path = argv[3], .segment_bytes = mebibytes(8)},
                                               .memory_bytes = mebibytes(6),
                                               .log_bytes = mebibytes(7)});
  if (!host.ok()) Fail(host.status());
  std::deque<Shard> shards;
  std::vector<quorate::ClusterId> ids;
  std::map<quorate::ClusterId, Shard*> by_id;
  for (int number = 0; number < std::atoi(argv[4]); ++number) {
    ids.push_back(*quorate::ParseClusterId(absl::StrCat("group-", number)));
    by_id[ids.back()] = &shards.emplace_back();
  }
  (*host)->WatchGroups([&](const quorate::GroupEvent& event) {
    if (event.kind != quorate::GroupEvent::Kind::kAdded) Fail(absl::InternalError("a group has removed this host"));
    Shard& shard = *by_id.at(event.group);
    auto node = (*host)->OpenGroup({.cluster_id = event.group}, {.state_machine = &shard, .on_fault = Fail});
    if (!node.ok()) Fail(node.status());
    shard.node = *std::move(node);
    shard.is_open = true;
  });
  if (argv[5] == std::string("create")) {
    if (const absl::Status made = (*host)->CreateGroups(ids, *quorate::ParseMembers(argv[2])); !made.ok()) Fail(made);
  }
  Serve(**host, shards);
}
