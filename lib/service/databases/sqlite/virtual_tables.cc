#include "service/databases/sqlite/virtual_tables.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

// The first argument in "… USING fts5vocab (INDEX, …)"; empty for another module.
std::string IndexOfVocabulary(const std::string& definition) {
  const std::vector<std::string> tokens = SqlTokens(definition.c_str());
  const auto open = std::ranges::find(tokens, "(");
  if (open == tokens.begin() || tokens.end() - open < 2 || SqlName(open[-1]) != "fts5vocab") return "";
  return SqlName(open[1]);
}

}  // namespace

void TableUses::Note(int action, const char* table) {
  if (action == SQLITE_READ) read.insert(absl::AsciiStrToLower(absl::NullSafeStringView(table)));
  if (action == SQLITE_INSERT || action == SQLITE_UPDATE || action == SQLITE_DELETE)
    changed.insert(absl::AsciiStrToLower(absl::NullSafeStringView(table)));
}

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
    if (mentions("fts5vocab")) tables.indexes_by_vocabulary_[name] = IndexOfVocabulary(definition);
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

absl::Status VirtualTables::CheckVocabularies(const TableUses& uses) const {
  for (const std::string& table : uses.read) {
    const auto found = indexes_by_vocabulary_.find(table);
    if (found == indexes_by_vocabulary_.end() || !uses.changed.contains(found->second)) continue;
    return absl::InvalidArgumentError(absl::StrCat("SQLite: one statement must not change the full-text index ",
                                                   found->second, " and read its fts5vocab table ", table,
                                                   ". Copy the words to an ordinary table first"));
  }
  return absl::OkStatus();
}

}  // namespace quorate::databases
