// The state of one partition. The record "KEY TEXT" appends the text to the key's value, and the query "KEY" reads it.
// The query "list PREFIX" returns the keys that begin with the prefix, one a line.
#ifndef QUORATE_EXAMPLES_SHARDED_STORE_STORE_H_
#define QUORATE_EXAMPLES_SHARDED_STORE_STORE_H_

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "quorate/persistent_map.h"
#include "quorate/query_answer.h"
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

  [[nodiscard]] absl::StatusOr<quorate::QueryAnswer> Query(absl::string_view question) const {
    // The copy costs O(1), and a reader thread scans it while Apply goes on.
    if (absl::ConsumePrefix(&question, "list "))
      return [values = values_, prefix = std::string(question)] { return List(values, prefix); };
    const auto found = values_.find(std::string(question));
    if (found == values_.end()) return absl::NotFoundError("no such key");
    return found->second;
  }

  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return quorate::SnapshotOf(values_, [](const auto& key, const auto& value) { return key + " " + value; });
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
  using Values = quorate::PersistentMap<std::string, std::string>;

  static std::string List(const Values& values, const std::string& prefix) {
    std::string lines;
    for (auto at = values.lower_bound(prefix); at != values.end() && at->first.starts_with(prefix); ++at)
      lines += at->first + "\n";
    return lines;
  }

  const std::string& Append(absl::string_view record) {
    const std::pair<std::string, std::string> parts = absl::StrSplit(record, absl::MaxSplits(' ', 1));
    return values_[parts.first] += parts.second;
  }

  Values values_;
};

#endif  // QUORATE_EXAMPLES_SHARDED_STORE_STORE_H_
