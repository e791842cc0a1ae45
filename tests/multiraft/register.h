// The state machine of the host's tests: one register, in the terms of RegisterModel. A hash of all that it has applied
// tells replicas apart.
#ifndef QUORATE_TESTS_MULTIRAFT_REGISTER_H_
#define QUORATE_TESTS_MULTIRAFT_REGISTER_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "base/crc64.h"
#include "quorate/state_machine.h"
#include "support/workload_trial.h"

namespace quorate::multiraft {

class Register : public StateMachine {
 public:
  // A record is "write VALUE" or "cas OLD NEW", and any further words.
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      const std::vector<std::string> words = absl::StrSplit(record.data, ' ');
      const bool swaps = words.at(0) == "cas" && words.at(1) == value;
      if (record.result != nullptr && words[0] == "cas") *record.result = swaps ? "1" : "0";
      if (swaps || words[0] == "write") value = words.at(swaps ? 2 : 1);
      hash = ExtendCrc64(hash, record.data);
      if (timer != nullptr) timer->Apply(record.data);
      if (on_applied) on_applied(record.offset, hash);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    if (!takes_snapshots) return nullptr;
    return std::make_unique<Source>(absl::StrCat(hash, " ", value));
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (!record.ok()) return record.status();
    const std::pair<std::string, std::string> fields = absl::StrSplit(record->value_or(""), ' ');
    value = fields.second;
    return absl::SimpleAtoi(fields.first, &hash) ? absl::OkStatus() : absl::DataLossError("no register");
  }

  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    return timer == nullptr ? std::nullopt : timer->Next();
  }

  [[nodiscard]] bool never_blocks() const override { return promises; }

  bool takes_snapshots = true;
  bool promises = false;
  std::function<void(Offset, uint64_t hash)> on_applied;
  testing::TrialTimer* timer = nullptr;
  std::string value;
  uint64_t hash = 0;

 private:
  class Source final : public SnapshotSource {
   public:
    explicit Source(std::string record) : record_(std::move(record)) {}
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record_, std::nullopt); }

   private:
    std::optional<std::string> record_;
  };
};

}  // namespace quorate::multiraft

#endif  // QUORATE_TESTS_MULTIRAFT_REGISTER_H_
