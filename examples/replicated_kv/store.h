// The state machine. quorate calls it on one thread, so it needs no lock.
#ifndef QUORATE_EXAMPLES_REPLICATED_KV_STORE_H_
#define QUORATE_EXAMPLES_REPLICATED_KV_STORE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/state_machine.h"

namespace kv {

// A record is "put KEY VALUE", "append KEY VALUE" or "delete KEY". Its result is the key's new value.
class Store : public quorate::StateMachine {
 public:
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override {
    for (const quorate::CommittedRecord& record : records) {
      std::vector<std::string> words = absl::StrSplit(record.data, absl::MaxSplits(' ', 2));
      words.resize(3);
      std::string result = Get(words[1]);
      if (words[0] == "put" || words[0] == "append") {
        result = words[0] == "put" ? words[2] : result + words[2];
        values_[words[1]] = std::make_shared<const std::string>(result);
      } else if (words[0] == "delete") {
        result.clear();
        values_.erase(words[1]);
      } else {
        // Don't return an error here. An error from Apply halts every member, so one bad record would stop the service.
        result = "unknown operation";
      }
      if (record.result != nullptr) *record.result = std::move(result);
    }
    return absl::OkStatus();
  }

  static absl::Status Validate(absl::string_view record) {
    const absl::string_view verb = record.substr(0, record.find(' '));
    if (verb == "put" || verb == "append" || verb == "delete") return absl::OkStatus();
    return absl::InvalidArgumentError("a record begins with put, append or delete");
  }

  // FNV-1a, which is the same in every process, unlike std::hash or absl::Hash.
  std::string Digest() const {
    uint64_t hash = 0xcbf29ce484222325;
    for (const auto& [key, value] : values_) {
      for (const char byte : absl::StrCat(key, " ", value->size(), " ", *value)) {
        hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
      }
    }
    return absl::StrCat(absl::Hex(hash));
  }

  std::string Get(const std::string& key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? "" : *found->second;
  }

  // Copies the map, which is cheap because the copy shares the values. Another thread writes the copy to disk while
  // Apply continues.
  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<Snapshot>(values_);
  }

  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      const std::pair<std::string, std::string> entry = absl::StrSplit(**record, absl::MaxSplits(' ', 1));
      values_[entry.first] = std::make_shared<const std::string>(entry.second);
    }
  }

 private:
  // The map is ordered, so that all members write identical snapshots.
  using Values = std::map<std::string, std::shared_ptr<const std::string>>;

  class Snapshot : public quorate::SnapshotSource {
   public:
    explicit Snapshot(Values values) : left_(std::move(values)) {}
    absl::StatusOr<std::optional<std::string>> Next() override {
      if (left_.empty()) return std::nullopt;
      const auto entry = left_.extract(left_.begin());
      return std::make_optional(absl::StrCat(entry.key(), " ", *entry.mapped()));
    }

   private:
    Values left_;
  };

  Values values_;
};

}  // namespace kv

#endif  // QUORATE_EXAMPLES_REPLICATED_KV_STORE_H_
