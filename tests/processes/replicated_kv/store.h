// The state machine. quorate calls it on one thread, so it needs no lock.
#ifndef QUORATE_TESTS_PROCESSES_REPLICATED_KV_STORE_H_
#define QUORATE_TESTS_PROCESSES_REPLICATED_KV_STORE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/persistent_map.h"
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
        values_[words[1]] = result;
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
      for (const char byte : absl::StrCat(key, " ", value.size(), " ", value)) {
        hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001b3;
      }
    }
    return absl::StrCat(absl::Hex(hash));
  }

  std::string Get(const std::string& key) const {
    const auto found = values_.find(key);
    return found == values_.end() ? "" : found->second;
  }

  absl::StatusOr<std::unique_ptr<quorate::SnapshotSource>> CaptureSnapshot() override {
    return quorate::SnapshotOf(values_,
                               [](const std::string& key, const std::string& value) { return key + " " + value; });
  }

  absl::Status LoadSnapshot(quorate::SnapshotRecords& records, quorate::LogPosition /*position*/) override {
    values_.clear();
    while (true) {
      const auto record = records.Next();
      if (!record.ok() || !record->has_value()) return record.status();
      const std::pair<std::string, std::string> entry = absl::StrSplit(**record, absl::MaxSplits(' ', 1));
      values_[entry.first] = entry.second;
    }
  }

 private:
  quorate::PersistentMap<std::string, std::string> values_;
};

}  // namespace kv

#endif  // QUORATE_TESTS_PROCESSES_REPLICATED_KV_STORE_H_
