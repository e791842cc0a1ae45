// The application of sqlite_rules.py, which supplies its schema, its migrations and its statements.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "entry_point.h"
#include "ledger.h"
#include "quorate/sqlite_state_machine.h"

namespace quorate::entry_points {
namespace {

class SqlScript final : public SqliteStateMachine {
 public:
  explicit SqlScript(const Settings& settings)
      : SqliteStateMachine({.directory = settings.Text("data") + "-database",
                            .schema = settings.Text("schema"),
                            .migrations = absl::StrSplit(settings.Text("migrations"), '|', absl::SkipEmpty()),
                            .foreign_keys_from = settings.Number("foreign_keys_from"),
                            .rules_2_from = settings.Number("rules_2_from")}) {}

  // Any other question is a statement with one column.
  Answer Query(absl::string_view question) {
    if (question == "schema") return absl::StrCat(applied_migrations());
    if (question == "calls") return absl::StrCat(calls_);
    const absl::StatusOr<SqlRows> rows = RunSql(std::string(question == "all" ? "SELECT word FROM words" : question));
    if (!rows.ok()) return rows.status();
    std::string values;
    for (const SqlRow& row : *rows) absl::StrAppend(&values, row.front().ToString(), " ");
    return values;
  }

 private:
  // An error goes into the result, because a program without migrations would halt if it returned one.
  absl::Status ApplyRecord(const CommittedRecord& record) override {
    ++calls_;
    absl::string_view text = record.data;
    absl::Status status;
    if (absl::ConsumePrefix(&text, "client:")) {
      status = RunClientSql(std::string(text)).status();
    } else if (absl::ConsumePrefix(&text, "own:")) {
      for (const absl::string_view statement : absl::StrSplit(text, ';')) {
        if (status.ok()) status = RunSql(std::string(statement)).status();
      }
    } else {
      const bool has_time = record.time != absl::InfinitePast();
      status =
          RunSql("INSERT INTO words VALUES (?, ?)", {text, has_time ? absl::ToUnixMicros(record.time) : 0}).status();
    }
    if (record.result != nullptr) *record.result = status.ok() ? std::string(text) : status.ToString();
    return absl::OkStatus();
  }

  int calls_ = 0;  // of ApplyRecord, which a member that is sent a checkpoint skips
};

}  // namespace

ReplicaMachine NewSqlScript(const Settings& settings) { return std::make_unique<SqlScript>(settings); }

}  // namespace quorate::entry_points
