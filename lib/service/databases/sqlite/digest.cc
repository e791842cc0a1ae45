#include "service/databases/sqlite/digest.h"

#include <bit>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/crc64.h"
#include "base/xoshiro.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

uint64_t ExtendBySqlValue(uint64_t crc, const SqlValue& value) {
  uint64_t number = value.text().size();
  if (value.type() == SqlValue::Type::kInteger) number = static_cast<uint64_t>(value.integer());
  if (value.type() == SqlValue::Type::kReal) number = std::bit_cast<uint64_t>(value.real());
  char head[9] = {static_cast<char>('0' + static_cast<int>(value.type()))};
  for (size_t i = 1; i < sizeof head; ++i, number >>= 8) head[i] = static_cast<char>(number);
  return ExtendCrc64(ExtendCrc64(crc, {head, sizeof head}), value.text());
}

// The rows' checksums are added, so their order doesn't count. A CRC is linear, and so it is mixed first.
absl::StatusOr<uint64_t> DigestSqliteRows(sqlite3* db, const std::string& query) {
  const SqliteStatement rows = PrepareSqlite(db, query.c_str());
  if (rows == nullptr) return SqliteError(db);
  uint64_t sum = 0;
  int code = sqlite3_step(rows.get());
  for (; code == SQLITE_ROW; code = sqlite3_step(rows.get())) {
    uint64_t crc = 0;
    for (const SqlValue& value : CurrentSqlRow(rows.get())) crc = ExtendBySqlValue(crc, value);
    sum += Xoshiro(crc).Next();
  }
  if (code != SQLITE_DONE) return SqliteError(db);
  return sum;
}

absl::StatusOr<uint64_t> DigestSqliteTable(sqlite3* db, const SqliteTable& table) {
  // The other columns are computed when they are read.
  const absl::StatusOr<SqlRows> stored =
      QuerySqlite(db, "SELECT name FROM pragma_table_xinfo(?, 'main') WHERE hidden IN (0, 3)", {table.name});
  if (!stored.ok()) return stored.status();
  std::vector<std::string> columns;
  if (table.has_rowid) columns.emplace_back("_rowid_");
  for (const SqlRow& column : *stored) columns.push_back(QuotedSqlName(column[0].text()));
  return DigestSqliteRows(db, absl::StrCat("SELECT ", absl::StrJoin(columns, ", "), " FROM main.",
                                           QuotedSqlName(table.name), " NOT INDEXED"));
}

}  // namespace

// A virtual table without inner tables stores nothing here.
absl::StatusOr<std::vector<SqliteTable>> ListSqliteTables(sqlite3* db) {
  const absl::StatusOr<SqlRows> rows = QuerySqlite(
      db,
      "WITH tables AS MATERIALIZED (SELECT name, type, wr FROM pragma_table_list WHERE schema = 'main') "
      "SELECT name, type = 'virtual', NOT wr FROM tables AS t "
      "WHERE name != 'quorate_note' AND (name NOT GLOB 'sqlite_*' OR name = 'sqlite_sequence') AND (type = 'table' OR "
      "type = 'virtual' AND EXISTS (SELECT 1 FROM tables WHERE type = 'shadow' AND instr(name, t.name || '_') = 1)) "
      "ORDER BY name");
  if (!rows.ok()) return rows.status();
  std::vector<SqliteTable> tables;
  for (const SqlRow& row : *rows) tables.push_back({row[0].text(), row[1].integer() != 0, row[2].integer() != 0});
  return tables;
}

absl::StatusOr<uint64_t> DigestSqliteSchema(sqlite3* db) {
  const absl::StatusOr<SqlRows> definitions =
      QuerySqlite(db,
                  "SELECT sql FROM main.sqlite_schema WHERE name != 'quorate_note' AND name NOT GLOB 'sqlite_*' "
                  "AND name NOT IN (SELECT name FROM pragma_table_list WHERE type = 'shadow') ORDER BY name, type");
  if (!definitions.ok()) return definitions.status();
  uint64_t crc = 0;
  for (const SqlRow& definition : *definitions) {
    for (const std::string& token : SqlTokens(definition[0].text().c_str())) crc = ExtendBySqlValue(crc, token);
  }
  return crc;
}

absl::StatusOr<std::string> DigestSqlite(sqlite3* db) {
  const absl::StatusOr<uint64_t> schema = DigestSqliteSchema(db);
  if (!schema.ok()) return schema.status();
  const absl::StatusOr<uint64_t> header =
      DigestSqliteRows(db, "SELECT * FROM pragma_user_version, pragma_application_id");
  if (!header.ok()) return header.status();
  const absl::StatusOr<std::vector<SqliteTable>> tables = ListSqliteTables(db);
  if (!tables.ok()) return tables.status();
  uint64_t crc = ExtendBySqlValue(*schema, *header);
  for (const SqliteTable& table : *tables) {
    const absl::StatusOr<uint64_t> rows = DigestSqliteTable(db, table);
    // A full-text index without content may be unable to list its rows.
    if (!rows.ok() && !(table.is_virtual && SqliteCode(db) == SQLITE_ERROR)) return rows.status();
    crc = ExtendBySqlValue(crc, rows.value_or(0));
  }
  return absl::StrCat(absl::Hex(crc, absl::kZeroPad16));
}

}  // namespace quorate::databases
