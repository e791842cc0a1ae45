#include "database.h"

#include "absl/strings/str_cat.h"

namespace sql {
namespace {

absl::StatusOr<std::string> Format(const absl::StatusOr<quorate::SqlRows>& rows) {
  if (absl::IsFailedPrecondition(rows.status())) return absl::StrCat("error: ", rows.status().message());
  if (!rows.ok()) return rows.status();
  std::string lines;
  for (const quorate::SqlRow& row : *rows) {
    for (const quorate::SqlValue& value : row) lines += value.ToString() + (&value == &row.back() ? "\n" : "|");
  }
  return lines + "ok";
}

}  // namespace

// Your own service lists its tables here, and adds a migration for each later change. It leaves out
// rules_2_from, which this program keeps only because databases of its earlier releases have those texts.
Database::Database(const std::string& directory)
    : SqliteStateMachine({.directory = directory,
                          .migrations = {"-- The clients create their own tables.", "-- The second rules begin."},
                          .rules_2_from = 2}) {}

absl::StatusOr<quorate::QueryAnswer> Database::Query(absl::string_view text) {
  const absl::StatusOr<quorate::SqliteView> view = View();
  if (!view.ok()) return view.status();
  return [view = *view, text = std::string(text)] { return Format(view.RunClientSql(text)); };
}

absl::Status Database::ApplyRecord(const quorate::CommittedRecord& record) {
  const absl::StatusOr<std::string> answer = Format(RunClientSql(std::string(record.data)));
  if (answer.ok() && record.result != nullptr) *record.result = *answer;
  return answer.status();
}

}  // namespace sql
