#include "service/databases/sqlite/logged_key.h"

#include "absl/strings/str_cat.h"
#include "service/databases/sqlite/exact_maths.h"

namespace quorate::databases {
namespace {

absl::Status TurnAutomergeOff(sqlite3* db) {
  const absl::StatusOr<std::vector<std::string>> indexes = FindAutomergingIndexes(db);
  if (!indexes.ok()) return indexes.status();
  absl::Status status;
  for (const std::string& index : *indexes) {
    const std::string name = QuotedSqlName(index);
    status.Update(ExecSqlite(db, absl::StrCat("INSERT INTO main.", name, " (", name, ") VALUES ('automerge=0')")));
  }
  return status;
}

// SQLite computes an index's entry again to remove it. If the last bit differs now, the database counts as damaged.
absl::Status RebuildIndexesOnMaths(sqlite3* db) {
  const absl::StatusOr<SqlRows> definitions =
      QuerySqlite(db, "SELECT tbl_name, sql FROM main.sqlite_schema WHERE rootpage > 0 ORDER BY name");
  if (!definitions.ok()) return definitions.status();
  for (const SqlRow& definition : *definitions) {
    if (!MentionsInexactMaths(definition[1].text())) continue;
    absl::Status rebuilt = ExecSqlite(db, "REINDEX main." + QuotedSqlName(definition[0].text()));
    // Every member meets a violated UNIQUE, and a halt would have no way out.
    if (!rebuilt.ok() && SqliteCode(db) != SQLITE_CONSTRAINT) return rebuilt;
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<LoggedKey> ReadLoggedKey(sqlite3* db) {
  const absl::StatusOr<SqlRows> rows = QuerySqlite(db, "SELECT note FROM quorate_note WHERE id IN (3, 4) ORDER BY id");
  if (!rows.ok()) return rows.status();
  if (rows->size() < 2) return LoggedKey();
  return LoggedKey{rows->front()[0].text(), static_cast<int32_t>(rows->back()[0].integer())};
}

absl::Status StoreLoggedKey(sqlite3* db, const LoggedKey& key) {
  return QuerySqlite(db, "REPLACE INTO quorate_note VALUES (3, ?), (4, ?)",
                     {SqlValue::Blob(key.bytes), key.first_migration})
      .status();
}

absl::Status ConvertForLoggedKey(sqlite3* db) {
  const absl::Status status = TurnAutomergeOff(db);
  return status.ok() ? RebuildIndexesOnMaths(db) : status;
}

absl::StatusOr<std::vector<std::string>> FindAutomergingIndexes(sqlite3* db) {
  const absl::StatusOr<SqlRows> tables = QuerySqlite(db, R"(
      SELECT fts.name FROM main.sqlite_schema AS fts JOIN main.sqlite_schema AS stat ON stat.name = fts.name || '_stat'
      WHERE fts.type = 'table' AND fts.rootpage = 0 AND lower(fts.sql) GLOB '*fts[34]*'
      AND stat.sql GLOB '*(id INTEGER PRIMARY KEY, value BLOB)' ORDER BY 1)");
  if (!tables.ok()) return tables.status();
  std::vector<std::string> indexes;
  for (const SqlRow& table : *tables) {
    const absl::StatusOr<SqlRows> on =
        QuerySqlite(db, absl::StrCat("SELECT 1 FROM main.", QuotedSqlName(table[0].text() + "_stat"),
                                     " WHERE value AND id = ", kAutomergeRow));
    if (!on.ok()) return on.status();
    if (!on->empty()) indexes.push_back(table[0].text());
  }
  return indexes;
}

}  // namespace quorate::databases
