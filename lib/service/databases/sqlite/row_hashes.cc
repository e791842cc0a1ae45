#include "service/databases/sqlite/row_hashes.h"

#include <array>
#include <bit>
#include <cmath>
#include <utility>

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
  // A table without rowids gives 0. Its first column stands for the key, because releases of SQLite differ in the old
  // value of a column that was added later.
  const int columns = action != SQLITE_DELETE ? sqlite3_preupdate_count(db) : static_cast<int>(old_rowid == 0);
  const uint64_t of_key = crc;
  for (int column = 0; column < columns; ++column) {
    sqlite3_value* value = nullptr;
    const int code = (action == SQLITE_DELETE ? sqlite3_preupdate_old : sqlite3_preupdate_new)(db, column, &value);
    if (code == SQLITE_NOMEM) scope->fault.Update(absl::InternalError("SQLite: out of memory"));
    if (code != SQLITE_OK) {
      // The table has a virtual generated column. Releases of SQLite then give the other values in different places.
      crc = of_key;
      break;
    }
    crc = ExtendRowHash(crc, value);
  }
  auto sum = scope->row_hashes.find(table);
  if (sum == scope->row_hashes.end()) sum = scope->row_hashes.emplace(table, 0).first;
  sum->second += Xoshiro(crc).Next();  // a CRC is linear, so it is mixed first
}

absl::StatusOr<uint64_t> RowHashes::Sum(const SqlScope& scope) {
  if (!scope.row_hashes.empty() && !tables_.has_value()) {
    const absl::StatusOr<SqlRows> listed = QuerySqlite(db_, "PRAGMA main.table_list");
    if (!listed.ok()) return listed.status();
    tables_.emplace();
    for (const SqlRow& row : *listed) {
      const std::string& name = row[1].text();
      const bool is_own = name.starts_with("sqlite_") || name == "quorate_note" || name == "quorate_migrations";
      if (row[2].text() == "table" && !is_own) tables_->insert(name);
    }
  }
  uint64_t sum = 0;
  for (const auto& [table, hash] : scope.row_hashes) {
    if (tables_.has_value() && tables_->contains(table)) sum += hash;
  }
  return sum;
}

}  // namespace quorate::databases
