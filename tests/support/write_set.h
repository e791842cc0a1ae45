// File: tests/support/write_set.h
//
// A state machine whose records are numbers, and which remembers the ones that it has applied.
#ifndef QUORATE_TESTS_SUPPORT_WRITE_SET_H_
#define QUORATE_TESTS_SUPPORT_WRITE_SET_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "quorate/state_machine.h"

namespace quorate::testing {

class WriteSet final : public StateMachine {
 public:
  // A record's result is the record itself.
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      size_t write = 0;
      if (!absl::SimpleAtoi(record.data, &write)) return absl::DataLossError("a record that nobody proposed");
      if (Has(write)) return absl::DataLossError(absl::StrCat("broken invariant: write ", write, " is applied twice"));
      Add(write);
      if (record.result != nullptr) *record.result = std::string(record.data);
    }
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Source>(marks_);
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (!record.ok()) return record.status();
    marks_ = std::string(record->value_or(""));
    return records.Next().status();
  }

  void Add(size_t write) {
    if (marks_.size() <= write) marks_.resize(write + 1, '0');
    marks_[write] = '1';
  }
  [[nodiscard]] bool Has(size_t write) const { return write < marks_.size() && marks_[write] == '1'; }
  [[nodiscard]] const std::string& marks() const { return marks_; }

 private:
  struct Source final : SnapshotSource {
    explicit Source(const std::string& marks) : record(marks) {}
    absl::StatusOr<std::optional<std::string>> Next() override { return std::exchange(record, std::nullopt); }
    std::optional<std::string> record;
  };

  std::string marks_;  // one for each number
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_WRITE_SET_H_
