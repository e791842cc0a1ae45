#include "service/databases/sqlite/virtual_tables.h"

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"

namespace quorate::databases {

absl::StatusOr<VirtualTables> VirtualTables::Read(sqlite3* db) {
  const absl::StatusOr<SqlRows> rows =
      QuerySqlite(db, "SELECT name, sql FROM main.sqlite_schema WHERE rootpage = 0 AND type = 'table'");
  if (!rows.ok()) return rows.status();
  VirtualTables tables;
  for (const SqlRow& row : *rows) {
    const std::string name = absl::AsciiStrToLower(row[0].text());
    const std::string definition = absl::AsciiStrToLower(row[1].text());
    const auto mentions = [&](absl::string_view word) { return absl::StrContains(definition, word); };
    tables.has_borrowed_columns_ |= mentions("fts4") && mentions("content");
    if (mentions("fts5")) tables.fts5_settings_.insert(name + "_config");
    if (mentions("rtree") || mentions("geopoly")) tables.rtree_nodes_.insert(name + "_node");
  }
  return tables;
}

bool VirtualTables::HasFts5Settings(const char* table) const {
  return has_fts5() && fts5_settings_.contains(absl::AsciiStrToLower(table));
}

bool VirtualTables::HasRtreeNodes(const char* table) const {
  return !rtree_nodes_.empty() && rtree_nodes_.contains(absl::AsciiStrToLower(table));
}

}  // namespace quorate::databases
