#include "ledger.h"

#include <functional>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "faults.h"

namespace quorate::entry_points {
namespace {

class OneRecord final : public SnapshotSource {
 public:
  explicit OneRecord(std::string record) : record_(std::move(record)) {}
  absl::StatusOr<std::optional<std::string>> Next() override {
    Pass("source");
    return std::exchange(record_, std::nullopt);
  }

 private:
  std::optional<std::string> record_;
};

// Passes a word that begins with "to-" on to the topic "added". Release 1.1 can't send.
void Relay(const auto& record) {
  if constexpr (requires { record.sender; }) {
    if (record.sender.empty() && record.data.substr(0, 3) == "to-")
      record.Send("added", "key", std::string(record.data));
    if (!record.sender.empty() && Strike("refuses_messages") != 0) *record.refusal = absl::NotFoundError("closed");
  }
}

class Ledger final : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      Pass("apply");
      Relay(record);
      if (Strike("forgets") == 0) AppendFirstWord(record.data, &words_);
      if (record.result != nullptr) AppendFirstWord(record.data, record.result);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    Pass("capture");
    return std::make_unique<OneRecord>(words_);
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition) override {
    Pass("load");
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (record.ok()) words_ = std::string(record->value());
    return record.status();
  }

  void OnLeadership(const Leadership&) override { Pass("leadership"); }

  absl::StatusOr<std::string> Query(absl::string_view question) {
    if (question == "bad") Pass("query");
    return words_;
  }

 private:
  std::string words_;
};

}  // namespace

void AppendFirstWord(absl::string_view record, std::string* words) {
  const absl::string_view word = record.substr(0, record.find(' '));
  if (!word.empty()) absl::StrAppend(words, word, " ");
}

ReplicaMachine NewLedger([[maybe_unused]] const std::string& database) {
  Pass("constructor");
#ifdef QUORATE_HAS_SQL_LEDGER
  if (!database.empty()) return NewSqlLedger(database);
#endif
  return std::make_unique<Ledger>();
}

absl::StatusOr<std::string> DigestOf(const ReplicaMachine& ledger) {
  Pass("digest");
  const absl::StatusOr<std::string> words = ledger.query("all");
  return words.ok() ? absl::StrCat(std::hash<std::string>()(*words)) : words;
}

}  // namespace quorate::entry_points
