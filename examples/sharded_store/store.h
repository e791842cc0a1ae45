// The state of one partition. The record "KEY TEXT" appends the text to the key's value, and the query "KEY" reads it.
#ifndef QUORATE_EXAMPLES_SHARDED_STORE_STORE_H_
#define QUORATE_EXAMPLES_SHARDED_STORE_STORE_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_split.h"
#include "quorate/state_machine.h"

class Store : public quorate::StateMachine {
 public:
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      const std::string& value = Append(record.data);
      if (record.result != nullptr) *record.result = value;
    }
    return absl::OkStatus();
  }

  [[nodiscard]] absl::StatusOr<std::string> Query(absl::string_view key) const {
    const auto found = values_.find(std::string(key));
    if (found == values_.end()) return absl::NotFoundError("no such key");
    return found->second;
  }

  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    auto snapshot = std::make_unique<Snapshot>();
    snapshot->left = values_;
    return snapshot;
  }

  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      Append(**record);
    }
  }

 private:
  struct Snapshot : quorate::SnapshotSource {
    absl::StatusOr<std::optional<std::string>> Next() override {
      if (left.empty()) return std::nullopt;
      const auto entry = left.extract(left.begin());
      return std::optional(entry.key() + " " + entry.mapped());
    }
    std::map<std::string, std::string> left;
  };

  const std::string& Append(absl::string_view record) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(record, absl::MaxSplits(' ', 1));
    return values_[parts.first] += parts.second;
  }

  std::map<std::string, std::string> values_;
};

#endif  // QUORATE_EXAMPLES_SHARDED_STORE_STORE_H_
