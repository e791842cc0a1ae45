#include "service/databases/sqlite/row_hashes.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/crc64.h"
#include "base/xoshiro.h"
#include "service/databases/sqlite/connection.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

uint64_t ExtendRowHash(uint64_t crc, int tag, uint64_t number) {
  std::array<char, 1 + sizeof(number)> bytes = {static_cast<char>(tag)};
  for (size_t i = 1; i < bytes.size(); ++i, number >>= 8) bytes[i] = static_cast<char>(number);
  return ExtendCrc64(crc, {bytes.data(), bytes.size()});
}

uint64_t ExtendRowHash(uint64_t crc, sqlite3_value* value) {
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_NULL) return ExtendRowHash(crc, type, 0);
  if (type == SQLITE_INTEGER || type == SQLITE_FLOAT) {
    // SQLite stores a REAL column's whole number as an integer, and its releases differ in which one the hook gets.
    const double real = sqlite3_value_double(value);
    const bool is_whole = type == SQLITE_INTEGER || (std::abs(real) < 0x1p63 && std::trunc(real) == real);
    return is_whole ? ExtendRowHash(crc, SQLITE_INTEGER, static_cast<uint64_t>(sqlite3_value_int64(value)))
                    : ExtendRowHash(crc, type, std::bit_cast<uint64_t>(real));
  }
  const void* const data = type == SQLITE_TEXT ? sqlite3_value_text(value) : sqlite3_value_blob(value);
  const size_t size = data == nullptr ? 0 : static_cast<size_t>(sqlite3_value_bytes(value));
  return ExtendCrc64(ExtendRowHash(crc, type, size), {static_cast<const char*>(data), size});
}

// No table's name has a zero byte.
std::string NameOfOldColumn(absl::string_view table, int64_t column) {
  return absl::StrCat(table, absl::string_view("\0", 1), column);
}

void AddRowHash(SqlScope& scope, absl::string_view name, uint64_t crc) {
  auto sum = scope.row_hashes.find(name);
  if (sum == scope.row_hashes.end()) sum = scope.row_hashes.emplace(name, 0).first;
  sum->second += Xoshiro(crc).Next();  // a CRC is linear, so it is mixed first
}

// Releases of SQLite differ in the old value of a column that was added later, which is never in the key. Beside a
// virtual generated column, they give the values in different places.
absl::Status ListKeyColumns(sqlite3* db, const std::string& table, std::set<std::string>* names) {
  constexpr int64_t kVirtualColumn = 2;
  const absl::StatusOr<SqlRows> columns = QuerySqlite(db, "PRAGMA main.table_xinfo(" + QuotedSqlName(table) + ")");
  if (!columns.ok()) return columns.status();
  if (std::ranges::any_of(*columns, [](const SqlRow& row) { return row[6].integer() == kVirtualColumn; }))
    return absl::OkStatus();
  for (const SqlRow& row : *columns) {
    if (row[5].integer() > 0) names->insert(NameOfOldColumn(table, row[0].integer()));
  }
  return absl::OkStatus();
}

}  // namespace

void RowHashes::Watch(bool is_on) {
  if (std::exchange(is_on_, is_on) != is_on) sqlite3_preupdate_hook(db_, is_on ? &AddRow : nullptr, this);
}

void RowHashes::AddRow(void* self, sqlite3* db, int action, const char* database, const char* table,
                       sqlite3_int64 old_rowid, sqlite3_int64 new_rowid) {
  SqlScope* const scope = *static_cast<RowHashes*>(self)->scope_;
  if (scope == nullptr || !IsSqlWord(database, {"main"})) return;
  uint64_t crc = ExtendRowHash(Crc64(table), action, static_cast<uint64_t>(scope->offset.value()));
  if (action != SQLITE_INSERT) crc = ExtendRowHash(crc, action, static_cast<uint64_t>(old_rowid));
  if (action != SQLITE_DELETE) crc = ExtendRowHash(crc, action, static_cast<uint64_t>(new_rowid));
  const int columns = sqlite3_preupdate_count(db);
  const auto read = [&](auto get, int column) {
    sqlite3_value* value = nullptr;
    const int code = get(db, column, &value);
    if (code == SQLITE_NOMEM) scope->fault.Update(absl::InternalError("SQLite: out of memory"));
    return code == SQLITE_OK ? value : nullptr;
  };
  // A table without rowids gives 0. The hook can't ask for its key, so each old column gets a sum, and Sum chooses.
  for (int column = 0; action != SQLITE_INSERT && old_rowid == 0 && column < columns; ++column) {
    if (sqlite3_value* const value = read(sqlite3_preupdate_old, column))
      AddRowHash(*scope, NameOfOldColumn(table, column), ExtendRowHash(ExtendRowHash(crc, action, column), value));
  }
  const uint64_t of_key = crc;
  for (int column = 0; action != SQLITE_DELETE && column < columns; ++column) {
    sqlite3_value* const value = read(sqlite3_preupdate_new, column);
    if (value == nullptr) {
      // The table has a virtual generated column. Releases of SQLite then give the other values in different places.
      crc = of_key;
      break;
    }
    crc = ExtendRowHash(crc, value);
  }
  AddRowHash(*scope, table, crc);
}

absl::StatusOr<uint64_t> RowHashes::Sum(const SqlScope& scope) {
  if (!scope.row_hashes.empty() && !tables_.has_value()) {
    const absl::StatusOr<SqlRows> listed = QuerySqlite(db_, "PRAGMA main.table_list");
    if (!listed.ok()) return listed.status();
    std::set<std::string> names;
    for (const SqlRow& row : *listed) {
      const std::string& name = row[1].text();
      const bool is_own = name.starts_with("sqlite_") || name == "quorate_note" || name == "quorate_migrations";
      if (row[2].text() != "table" || is_own) continue;
      names.insert(name);
      const bool lacks_rowids = row[4].integer() != 0;
      if (absl::Status keyed = lacks_rowids ? ListKeyColumns(db_, name, &names) : absl::OkStatus(); !keyed.ok())
        return keyed;
    }
    tables_ = std::move(names);
  }
  uint64_t sum = 0;
  for (const auto& [table, hash] : scope.row_hashes) {
    if (tables_.has_value() && tables_->contains(table)) sum += hash;
  }
  return sum;
}

}  // namespace quorate::databases
