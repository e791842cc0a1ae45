#include "service/databases/sqlite/foreign_keys.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

bool MentionsSqlReplace(const char* text) {
  const std::vector<std::string> tokens = SqlTokens(text);
  for (size_t i = 0; i < tokens.size(); ++i) {
    const bool is_function = i + 1 < tokens.size() && tokens[i + 1] == "(";
    if (tokens[i] == "replace" && !is_function) return true;
  }
  return false;
}

// An empty `column` stands for the primary key.
absl::StatusOr<bool> UpdatesSqlColumn(sqlite3* db, const TableChanges& changes, const std::string& table,
                                      const std::string& column) {
  const auto found = changes.updated.find(table);
  if (found == changes.updated.end()) return false;
  const std::set<std::string>& updated = found->second;
  if (updated.contains(column)) return true;
  const absl::StatusOr<SqlRows> columns =
      QuerySqlite(db, "SELECT name, pk > 0, hidden > 1 FROM pragma_table_xinfo(?, 'main')", {table});
  if (!columns.ok()) return columns.status();
  return std::ranges::any_of(*columns, [&](const SqlRow& row) {
    const std::string name = absl::AsciiStrToLower(row[0].text());
    const bool is_in_key = row[1].integer() != 0;
    const bool is_generated = row[2].integer() != 0;
    if (column.empty() ? !is_in_key : name != column) return false;
    return is_generated || updated.contains(name) || (is_in_key && updated.contains("rowid"));
  });
}

}  // namespace

absl::StatusOr<ForeignKeys> ListForeignKeys(sqlite3* db) {
  const absl::StatusOr<SqlRows> rows = QuerySqlite(db, R"(
      SELECT t.name, k."from", k."table", k."to", k.on_update, k.on_delete
      FROM main.sqlite_schema AS t, pragma_foreign_key_list(t.name, 'main') AS k WHERE t.type = 'table')");
  if (!rows.ok()) return rows.status();
  ForeignKeys keys;
  for (const SqlRow& row : *rows) {
    const auto word = [&](size_t column) { return absl::AsciiStrToLower(row[column].text()); };
    keys.insert({word(0), word(1), word(2), word(3), word(4) != "no action", word(5) != "no action"});
  }
  return keys;
}

absl::Status AddReplacedRows(sqlite3* db, const char* statement, TableChanges* changes) {
  std::set<std::string> written = changes->inserted;
  for (const auto& [table, columns] : changes->updated) written.insert(table);
  std::erase_if(written, [](const std::string& table) { return table.starts_with("sqlite_"); });
  if (written.empty()) return absl::OkStatus();
  const absl::StatusOr<SqlRows> definitions = QuerySqlite(
      db, "SELECT tbl_name, type = 'trigger', sql FROM main.sqlite_schema WHERE instr(lower(sql), 'replace')");
  if (!definitions.ok()) return definitions.status();
  // Changes of temporary tables aren't noted, so any of these triggers may be involved.
  const absl::StatusOr<SqlRows> temporary =
      QuerySqlite(db, "SELECT sql FROM temp.sqlite_schema WHERE type = 'trigger'");
  if (!temporary.ok()) return temporary.status();
  bool replaces_anywhere = MentionsSqlReplace(statement);
  for (const SqlRow& trigger : *temporary) replaces_anywhere |= MentionsSqlReplace(trigger[0].text().c_str());
  for (const SqlRow& definition : *definitions) {
    const std::string table = absl::AsciiStrToLower(definition[0].text());
    const bool is_involved = written.contains(table) || changes->deleted.contains(table);
    if (!is_involved || !MentionsSqlReplace(definition[2].text().c_str())) continue;
    replaces_anywhere |= definition[1].integer() != 0;
    changes->deleted.insert(table);
  }
  if (replaces_anywhere) changes->deleted.merge(written);
  return absl::OkStatus();
}

absl::StatusOr<bool> SetsOffAction(sqlite3* db, const ForeignKeyColumn& key, const TableChanges& changes) {
  // A table that refers only to itself takes its rows along anyway.
  if (changes.dropped.contains(key.child)) return false;
  if (key.acts_on_delete && changes.deleted.contains(key.parent)) return true;
  return key.acts_on_update ? UpdatesSqlColumn(db, changes, key.parent, key.to) : false;
}

absl::StatusOr<bool> CanViolate(sqlite3* db, const ForeignKeyColumn& key, const TableChanges& changes) {
  for (const std::string& table : {key.child, key.parent}) {
    if (changes.dropped.contains(table) || changes.altered.contains(table)) return true;
  }
  if (changes.inserted.contains(key.child) || changes.deleted.contains(key.parent)) return true;
  absl::StatusOr<bool> updates = UpdatesSqlColumn(db, changes, key.child, key.from);
  return !updates.ok() || *updates ? updates : UpdatesSqlColumn(db, changes, key.parent, key.to);
}

}  // namespace quorate::databases
