// One host of the benchmark of many groups, and of tests/multiraft/host_rounds.py. hosts.py has the commands.
//
//   groups_host ID MEMBERS DIRECTORY GROUPS create|open [inline]
#include <array>
#include <atomic>
#include <cmath>
#include <deque>
#include <future>
#include <iostream>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "host_setup.h"
#include "quorate/quorum_host.h"
#include "quorate/system.h"

namespace {

using quorate::bench::Fail;
using quorate::bench::NumberIn;
using quorate::bench::Print;

constexpr size_t kRecordBytes = 100;
constexpr double kBucketRatio = 1.05;

// Counts its records, and answers with the count and a hash of them all.
class Shard final : public quorate::StateMachine {
 public:
  Shard(int number, bool applies_inline) : number(number), applies_inline_(applies_inline) {}

  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      ++count_;
      hash_ = (hash_ ^ static_cast<uint64_t>(record.offset.value())) * 0x100000001b3;
      if (record.result != nullptr && reports) *record.result = State();
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Source>(State());
  }
  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) override {
    const auto record = records.Next();
    if (!record.ok()) return record.status();
    const std::pair<std::string, std::string> fields = absl::StrSplit(record->value_or(""), ' ');
    const bool parsed = absl::SimpleAtoi(fields.first, &count_) && absl::SimpleAtoi(fields.second, &hash_);
    return parsed ? absl::OkStatus() : absl::DataLossError("the snapshot is no shard's");
  }
  void OnLeadership(const quorate::Leadership& leadership) override {
    leads = leadership.is_self;
    WriteIfWanted();
  }
  [[nodiscard]] bool never_blocks() const override { return applies_inline_; }

  [[nodiscard]] std::string State() const { return absl::StrCat(count_, " ", hash_); }

  void OnOpen() {
    is_open = true;
    WriteIfWanted();
  }

  // Writes once per round, as soon as this replica leads.
  void WriteIfWanted() {
    const int round = wanted_round;
    if (!leads || !is_open || written_round_.exchange(round) == round) return;
    node->Propose({.records = {std::string(kRecordBytes, 'x')}}, [this, round](const auto& proposed) {
      if (proposed.ok()) return Print(absl::StrCat("wrote ", round, " ", number));
      written_round_ = 0;
      if (proposed.status().code() == absl::StatusCode::kDeadlineExceeded) WriteIfWanted();
    });
  }

  static inline std::atomic<int> wanted_round{0};
  static inline std::atomic<bool> reports{false};
  const int number;
  std::atomic<bool> leads{false};
  std::atomic<bool> is_open{false};
  std::unique_ptr<quorate::QuorumNode> node;

 private:
  class Source final : public quorate::SnapshotSource {
   public:
    explicit Source(std::string record) : record_(std::move(record)) {}
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record_, std::nullopt); }

   private:
    std::optional<std::string> record_;
  };

  const bool applies_inline_;
  std::atomic<int> written_round_{0};
  uint64_t count_ = 0;
  uint64_t hash_ = 0;
};

// Callers that each wait for one commit, and then write to the next group that this host leads.
class Load {
 public:
  explicit Load(std::deque<Shard>& shards, double seconds) : end_(Now() + absl::Seconds(seconds)) {
    for (Shard& shard : shards) {
      if (shard.leads && shard.is_open) led_.push_back(&shard);
    }
  }

  std::string Run(int callers) {
    running_ = led_.empty() ? 0 : callers;
    if (running_ > 0) {
      for (int caller = 0; caller < callers; ++caller) Call();
      done_.get_future().wait();
    }
    std::string line = absl::StrCat("loaded ", failed_.load());
    for (const std::atomic<uint64_t>& count : buckets_) absl::StrAppend(&line, " ", count.load());
    return line;
  }

 private:
  static quorate::Instant Now() { return quorate::SystemClock()->Now(); }

  void Call() {
    const quorate::Instant began = Now();
    if (began >= end_) {
      if (--running_ == 0) done_.set_value();
      return;
    }
    Shard& shard = *led_[next_++ % led_.size()];
    shard.node->Propose({.records = {std::string(kRecordBytes, 'x')}}, [this, began, &shard](const auto& proposed) {
      if (proposed.ok()) {
        const double bucket = std::log(1 + absl::ToDoubleMicroseconds(Now() - began)) / std::log(kBucketRatio);
        ++buckets_[std::min(static_cast<size_t>(bucket), buckets_.size() - 1)];
        if (Shard::reports) Print(absl::StrCat("acknowledged ", shard.number, " ", proposed->results.front()));
      } else {
        ++failed_;
      }
      Call();
    });
  }

  const quorate::Instant end_;
  std::vector<Shard*> led_;
  std::atomic<size_t> next_{0};
  std::atomic<int> running_{0};
  std::atomic<uint64_t> failed_{0};
  std::array<std::atomic<uint64_t>, 400> buckets_{};
  std::promise<void> done_;
};

void PrintStates(std::deque<Shard>& shards, int round) {
  for (Shard& shard : shards) {
    if (!shard.is_open) continue;
    shard.node->ReadBarrier(absl::Seconds(5), [&shard, round](const auto& read) {
      const quorate::QuorumDescription group = shard.node->Describe();
      if (!read.ok() || !group.not_ready.empty() || group.voters.size() != 3) return;
      Print(absl::StrCat("state ", round, " ", shard.number, " ", shard.State()));
    });
  }
}

void Serve(quorate::QuorumHost& host, std::deque<Shard>& shards) {
  for (std::string command; std::cin >> command;) {
    double first = 0;
    int second = 0;
    int third = 0;
    std::cin >> first >> second >> third;
    if (command == "write") {
      Shard::wanted_round = static_cast<int>(first);
      for (Shard& shard : shards) shard.WriteIfWanted();
    } else if (command == "load") {
      Shard::reports = third != 0;
      Print(Load(shards, first).Run(second));
    } else if (command == "states") {
      PrintStates(shards, static_cast<int>(first));
    } else if (command == "levels") {
      Print(absl::StrCat("behind ", quorate::kQuorumLevelMax - host.Describe().level));
    } else if (command == "snapshots") {
      for (size_t i = static_cast<size_t>(first); i < shards.size(); i += static_cast<size_t>(second)) {
        if (shards[i].is_open) shards[i].node->TakeSnapshot(nullptr);
      }
    } else {
      const quorate::HostDescription own = host.Describe();
      int64_t epochs = 0;
      for (Shard& shard : shards) epochs += shard.is_open ? shard.node->Describe().epoch.value() : 0;
      Print(absl::StrCat("described ", own.leaders, " ", epochs, " ", own.asleep, " ", own.log_bytes, " ",
                         own.log_syncs, " ", own.messages_sent));
    }
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 6) {
    Fail(absl::InvalidArgumentError("usage: groups_host ID MEMBERS DIRECTORY GROUPS create|open [inline]"));
  }
  std::deque<Shard> shards;
  for (int number = 0; number < NumberIn(argv[4]); ++number) shards.emplace_back(number, argc > 6);
  const auto host = quorate::bench::StartHost(argv, {.cluster_name = "groups"}, shards);
  Serve(*host, shards);
  std::_Exit(0);  // the driver has gone
}
