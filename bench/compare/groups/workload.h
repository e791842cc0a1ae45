// The state machine and the load that groups_host and topic_host share.
#ifndef QUORATE_BENCH_COMPARE_GROUPS_WORKLOAD_H_
#define QUORATE_BENCH_COMPARE_GROUPS_WORKLOAD_H_

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/state_machine.h"
#include "quorate/system.h"

namespace quorate::bench {

inline constexpr size_t kRecordBytes = 100;
inline constexpr double kBucketRatio = 1.05;

// Counts its records, and answers with the count and a hash of them all.
class Tally : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      ++count_;
      hash_ = (hash_ ^ static_cast<uint64_t>(record.offset.value())) * 0x100000001b3;
      if (record.result != nullptr && reports) *record.result = State();
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Source>(State());
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const auto record = records.Next();
    if (!record.ok()) return record.status();
    const std::pair<std::string, std::string> fields = absl::StrSplit(record->value_or(""), ' ');
    const bool parsed = absl::SimpleAtoi(fields.first, &count_) && absl::SimpleAtoi(fields.second, &hash_);
    return parsed ? absl::OkStatus() : absl::DataLossError("the snapshot is no shard's");
  }
  [[nodiscard]] std::string State() const { return absl::StrCat(count_, " ", hash_); }

  static inline std::atomic<bool> reports{false};

 private:
  class Source final : public SnapshotSource {
   public:
    explicit Source(std::string record) : record_(std::move(record)) {}
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record_, std::nullopt); }

   private:
    std::optional<std::string> record_;
  };

  uint64_t count_ = 0;
  uint64_t hash_ = 0;
};

// Callers that each wait for one commit, and then write to the next group.
class Load {
 public:
  struct Ended {
    void operator()(bool is_committed) const { load->Count(began, is_committed); }
    Load* load;
    Instant began;
  };
  using Write = std::function<void(size_t group, Ended ended)>;

  Load(size_t groups, Write write, double seconds)
      : groups_(groups), write_(std::move(write)), end_(Now() + absl::Seconds(seconds)) {}

  std::string Run(int callers) {
    running_ = groups_ == 0 ? 0 : callers;
    if (running_ > 0) {
      for (int caller = 0; caller < callers; ++caller) Call();
      done_.get_future().wait();
    }
    std::string line = absl::StrCat("loaded ", failed_.load());
    for (const std::atomic<uint64_t>& count : buckets_) absl::StrAppend(&line, " ", count.load());
    return line;
  }

 private:
  static Instant Now() { return SystemClock()->Now(); }

  void Call() {
    const Instant began = Now();
    if (began >= end_) {
      if (--running_ == 0) done_.set_value();
      return;
    }
    write_(next_++ % groups_, {this, began});
  }

  void Count(Instant began, bool is_committed) {
    const double bucket = std::log(1 + absl::ToDoubleMicroseconds(Now() - began)) / std::log(kBucketRatio);
    ++(is_committed ? buckets_[std::min(static_cast<size_t>(bucket), buckets_.size() - 1)] : failed_);
    Call();
  }

  const size_t groups_;
  const Write write_;
  const Instant end_;
  std::atomic<size_t> next_{0};
  std::atomic<int> running_{0};
  std::atomic<uint64_t> failed_{0};
  std::array<std::atomic<uint64_t>, 400> buckets_{};
  std::promise<void> done_;
};

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_COMPARE_GROUPS_WORKLOAD_H_
