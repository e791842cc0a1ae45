// One host of budgets.py, which has the commands.
//
//   budgets_host ID MEMBERS DIRECTORY GROUPS create|open MEMORY_MIB LOG_MIB SEGMENT_MIB
#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <ctime>
#include <deque>
#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "host_setup.h"
#include "quorate/quorum_host.h"

namespace {

using quorate::bench::Fail;
using quorate::bench::NumberIn;
using quorate::bench::Print;

constexpr size_t kBulkBytes = 32u << 10;
constexpr size_t kStateBytes = 8u << 10;
constexpr int kProposalsAtOnce = 512;
// A proposal that times out is still written, but not counted, so the load of a slow machine would never end.
constexpr absl::Duration kProposalTimeout = absl::Minutes(10);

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

  void OnOpen() { is_open = true; }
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
      shard.node->Propose({.records = {std::string(kBulkBytes, computes ? '!' : 'x')}, .timeout = kProposalTimeout},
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
    Print(absl::StrCat("sampled ", ready, " ", load.bytes.load(), " ", own.memory_bytes, " ", own.log_bytes, " ",
                       computing.Take(), " ", snapshots.Take()));
  }
  std::_Exit(0);  // the driver has gone
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 9) Fail(absl::InvalidArgumentError("budgets.py runs this program"));
  const auto mebibytes = [&](int index) { return static_cast<size_t>(NumberIn(argv[index])) << 20; };
  std::deque<Shard> shards(static_cast<size_t>(NumberIn(argv[4])));
  const auto host = quorate::bench::StartHost(argv,
                                              {.cluster_name = "budgets",
                                               .storage = {.segment_bytes = mebibytes(8)},
                                               .memory_bytes = mebibytes(6),
                                               .log_bytes = mebibytes(7)},
                                              shards);
  Serve(*host, shards);
}
