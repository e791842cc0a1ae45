// A SqliteStateMachine whose records are SQL, with the calls that a node would make.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_SQL_REPLICA_H_
#define QUORATE_TESTS_SERVICE_DATABASES_SQL_REPLICA_H_

#include <sqlite3.h>

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "quorate/sqlite_state_machine.h"
#include "service/databases/conformance.h"

namespace quorate::databases_test {

using SqlTexts = std::vector<std::string>;

// A record is statements between ";;", or "client:" and a client's text. Its result has a word for each row.
struct SqlReplica : SqliteStateMachine {
  explicit SqlReplica(SqliteOptions options) : SqliteStateMachine(std::move(options)) {}
  // Opens the database, and applies the migration unless it has.
  SqlReplica(const std::string& directory, const std::string& migration)
      : SqliteStateMachine({.directory = directory, .migrations = {migration}, .client_steps_max = 100'000}) {
    REQUIRE(Open().status() == absl::OkStatus());
    REQUIRE(Migrate(1) == "");
  }

  // Offset 0 is at 2001-09-09 01:46:40, and each takes a second.
  static absl::Time TimeOf(int64_t offset) { return absl::FromUnixSeconds(1'000'000'000 + offset); }

  static std::string Verdict(const absl::Status& returned, const absl::Status& refusal, const std::string& result) {
    if (!returned.ok()) return absl::StrCat("halt: ", returned.message());
    return refusal.ok() ? result : absl::StrCat("refused: ", refusal.message());
  }

  absl::Status Run(absl::string_view text, std::string* words) {
    const bool is_clients = absl::ConsumePrefix(&text, "client:");
    for (const absl::string_view part : absl::StrSplit(text, ";;")) {
      const absl::StatusOr<SqlRows> rows = is_clients ? RunClientSql(std::string(part)) : RunSql(std::string(part));
      if (!rows.ok()) return rows.status();
      for (const SqlRow& row : *rows) {
        if (!words->empty()) *words += ' ';
        for (const SqlValue& value : row) *words += (&value == row.data() ? "" : ",") + value.ToString();
      }
    }
    return absl::OkStatus();
  }

  absl::Status ApplyRecord(const CommittedRecord& record) override {
    if (apply) return apply(record);
    std::string words;
    absl::Status status = Run(record.data, &words);
    if (record.result != nullptr) *record.result = status.ok() ? words : absl::StrCat("handled: ", status.message());
    return handles_errors ? absl::OkStatus() : status;
  }

  SqlTexts ApplyAll(const SqlTexts& texts) {
    return RunAll(texts, [this](absl::Span<const CommittedRecord> records) { return Apply(records); });
  }
  // Leaves the trial open. The results of one that has failed begin with "failed".
  SqlTexts TryAll(const SqlTexts& texts, const TrialLimits& limits = {}) {
    absl::StatusOr<TrialResult> tried;
    SqlTexts results = RunAll(texts, [&](absl::Span<const CommittedRecord> records) {
      tried = TryRecords(records, limits);
      return tried.status();
    });
    if (!tried.ok()) return results;
    if (!tried->has_run) return SqlTexts(texts.size(), "untried");
    return tried->failure.ok() ? results : SqlTexts(texts.size(), absl::StrCat("failed: ", tried->failure.message()));
  }
  // Stands for a deadline, without a clock.
  static TrialLimits AfterChecks(int checks, uint64_t bytes_max = UINT64_MAX) {
    return {[checks]() mutable { return --checks < 0; }, bytes_max};
  }
  SqlTexts RunAll(const SqlTexts& texts, const std::function<absl::Status(absl::Span<const CommittedRecord>)>& run) {
    SqlTexts results(texts.size());
    std::vector<absl::Status> refusals(texts.size());
    std::vector<CommittedRecord> records;
    for (size_t i = 0; i < texts.size(); ++i, ++next) {
      records.push_back({Offset(next), Epoch(1), texts[i], &results[i], TimeOf(next), &refusals[i]});
    }
    const absl::Status applied = run(records);
    for (size_t i = 0; i < texts.size(); ++i) results[i] = Verdict(applied, refusals[i], results[i]);
    return results;
  }

  // Commits, unless `verdict` is a halt.
  std::string Conclude(const std::string& verdict) {
    return verdict.starts_with("halt") ? verdict : Verdict(Commit(std::to_string(next)), {}, verdict);
  }
  std::string Write(const std::string& text) { return Conclude(ApplyAll({text})[0]); }
  std::string Migrate(int32_t number) { return Migrate(number, DescribeDatabaseProgram().migrations.at(number - 1)); }
  std::string Migrate(int32_t number, const std::string& text) {
    absl::Status refusal;
    const absl::Status returned = ApplyLoggedMigration({number, text, Offset(next), TimeOf(next), &refusal});
    ++next;
    return Conclude(Verdict(returned, refusal, ""));
  }
  std::string TakeKey(char byte = 'k') {
    return Conclude(Verdict(ApplyLoggedKey(Offset(next++), std::string(32, byte)), {}, ""));
  }
  std::string Read(const std::string& text) {
    std::string words;
    const absl::Status status = Run(text, &words);
    return Verdict({}, status, words);
  }
  std::string Digest() { return DigestForComparison().value(); }

  int64_t next = 0;
  bool handles_errors = false;
  std::function<absl::Status(const CommittedRecord&)> apply;  // replaces ApplyRecord
};

// A replica that has applied `first`, and whose program has `second` under the second rules.
struct SecondRules : SqlReplica {
  SecondRules(const std::string& directory, const std::string& first, const std::string& second, int32_t from = 2)
      : SqlReplica({.directory = directory, .migrations = {first, second}, .rules_2_from = from}) {
    REQUIRE(Open().status() == absl::OkStatus());
    REQUIRE(Migrate(1) == "");
  }
};

inline std::function<absl::Status(sqlite3*)> SetUpWith(const char* text) {
  return [text](sqlite3* db) {
    const int code = sqlite3_exec(db, text, nullptr, nullptr, nullptr);
    return code == SQLITE_OK ? absl::OkStatus() : absl::InternalError(sqlite3_errmsg(db));
  };
}

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_SQL_REPLICA_H_
