#include "service/databases/sqlite/settings.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "service/databases/sqlite/errors.h"
#include "service/databases/sqlite/logged_key.h"
#include "service/databases/sqlite/migration_text.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

// Each is a mere flag, which SQLite reads when it prepares a statement.
constexpr const char* kSwitchablePragmas[] = {"automatic_index", "ignore_check_constraints", "legacy_alter_table",
                                              "recursive_triggers", "reverse_unordered_selects"};
// These also decide which schemas SQLite can read. And the first replaces like() for good, whichever value it gets.
constexpr const char* kFixedPragmas[] = {"case_sensitive_like", "trusted_schema"};

constexpr std::pair<const char*, int> kComparedSqlLimits[] = {{"LENGTH", SQLITE_LIMIT_LENGTH},
                                                              {"SQL_LENGTH", SQLITE_LIMIT_SQL_LENGTH},
                                                              {"COLUMN", SQLITE_LIMIT_COLUMN},
                                                              {"EXPR_DEPTH", SQLITE_LIMIT_EXPR_DEPTH},
                                                              {"COMPOUND_SELECT", SQLITE_LIMIT_COMPOUND_SELECT},
                                                              {"VDBE_OP", SQLITE_LIMIT_VDBE_OP},
                                                              {"FUNCTION_ARG", SQLITE_LIMIT_FUNCTION_ARG},
                                                              {"LIKE_PATTERN_LENGTH", SQLITE_LIMIT_LIKE_PATTERN_LENGTH},
                                                              {"VARIABLE_NUMBER", SQLITE_LIMIT_VARIABLE_NUMBER},
                                                              {"TRIGGER_DEPTH", SQLITE_LIMIT_TRIGGER_DEPTH}};

constexpr std::pair<const char*, int> kComparedSqlConfigs[] = {{"DQS_DDL", SQLITE_DBCONFIG_DQS_DDL},
                                                               {"DQS_DML", SQLITE_DBCONFIG_DQS_DML},
                                                               {"ENABLE_QPSG", SQLITE_DBCONFIG_ENABLE_QPSG},
                                                               {"ENABLE_TRIGGER", SQLITE_DBCONFIG_ENABLE_TRIGGER},
                                                               {"ENABLE_VIEW", SQLITE_DBCONFIG_ENABLE_VIEW}};

int64_t SqlPragmaNumber(sqlite3* db, const std::string& name) {
  // That pragma can only be set.
  return SqliteNumber(db, name == "case_sensitive_like" ? "SELECT 'a' NOT LIKE 'A'" : "PRAGMA " + name);
}

std::string SqlPragmaText(sqlite3* db, const std::string& name) {
  const SqlRows rows = QuerySqlite(db, "PRAGMA main." + name).value_or(SqlRows());
  return rows.empty() ? "" : rows[0][0].ToString();
}

// The name and the number of arguments of each function that isn't SQLite's own.
absl::StatusOr<std::set<std::string>> RegisteredSqlFunctions(sqlite3* db) {
  const absl::StatusOr<SqlRows> rows = QuerySqlite(db, "PRAGMA function_list");
  if (!rows.ok()) return rows.status();
  std::set<std::string> functions;
  for (const SqlRow& row : *rows) {
    const bool is_builtin = row[1].integer() != 0;
    if (!is_builtin) functions.insert(absl::StrCat(row[0].text(), "/", row[4].integer()));
  }
  return functions;
}

}  // namespace

bool IsSwitchablePragma(const char* name) {
  return std::ranges::any_of(kSwitchablePragmas, [&](const char* one) { return IsSqlWord(name, {one}); });
}

SqlPragma SqlPragmaIn(const std::vector<std::string>& tokens) {
  if (tokens.size() < 2 || tokens[0] != "pragma") return {};
  const size_t name = tokens.size() > 3 && tokens[2] == "." ? 3 : 1;
  SqlPragma pragma{SqlName(tokens[name]), std::nullopt};
  if (tokens.size() < name + 3 || tokens.size() > name + (tokens[name + 1] == "(" ? 4 : 3)) return pragma;
  const std::string value = SqlName(tokens[name + 2]);
  if (IsSqlWord(value.c_str(), {"1", "on", "true", "yes"})) pragma.on = true;
  if (IsSqlWord(value.c_str(), {"0", "off", "false", "no"})) pragma.on = false;
  return pragma;
}

absl::Status SqlSwitches::Set(const std::string& name, bool on) {
  if ((SqlPragmaNumber(db_, name) != 0) == on) return absl::OkStatus();
  originals_.emplace(name, !on);
  absl::Status set = ExecSqlite(db_, absl::StrCat("PRAGMA ", name, on ? " = ON" : " = OFF"));
  if (!set.ok() || (SqlPragmaNumber(db_, name) != 0) == on) return set;
  return absl::InternalError(absl::StrCat("SQLite: PRAGMA ", name, " has no effect; is a statement still running?"));
}

absl::Status SqlSwitches::Follow(absl::Span<const std::string> applied_migrations) {
  std::map<std::string, bool> wanted = originals_;
  int32_t number = 0;
  for (const std::string& logged : applied_migrations) {
    ++number;
    if (sqlite3_strlike("%pragma%", logged.c_str(), 0) != 0) continue;
    const MigrationText text(logged);
    if (!text.has_rules_2) {
      const absl::StatusOr<LoggedKey> key = ReadLoggedKey(db_);
      if (!key.ok()) return key.status();
      if (number < key->first_migration) continue;
    }
    for (const std::vector<std::string>& tokens : SqlStatements(text.sql.c_str())) {
      const SqlPragma pragma = SqlPragmaIn(tokens);
      if (pragma.on.has_value() && IsSwitchablePragma(pragma.name.c_str())) wanted[pragma.name] = *pragma.on;
    }
  }
  absl::Status status;
  for (const auto& [name, on] : wanted) status.Update(Set(name, on));
  return status;
}

std::string SqlPragmasThatAreOn(sqlite3* db) {
  std::string names;
  const auto add = [&](const char* name) {
    if (SqlPragmaNumber(db, name) != 0) absl::StrAppend(&names, names.empty() ? "" : ",", name);
  };
  for (const char* name : kSwitchablePragmas) add(name);
  for (const char* name : kFixedPragmas) add(name);
  const absl::StatusOr<std::set<std::string>> functions = RegisteredSqlFunctions(db);
  if (functions.ok() && functions->contains("like/2"))
    absl::StrAppend(&names, names.empty() ? "" : ",", "another like(), as from any PRAGMA case_sensitive_like");
  return names;
}

// Collations and modules are left out. SQLite adds to their lists as it reads a schema, so equal programs could differ.
absl::StatusOr<std::map<std::string, std::string>> DescribeSqlSettings(sqlite3* db) {
  std::map<std::string, std::string> settings;
  const auto add_pragma = [&](const char* name) {
    settings[absl::StrCat("PRAGMA ", name)] = absl::StrCat(SqlPragmaNumber(db, name));
  };
  for (const char* name : kSwitchablePragmas) add_pragma(name);
  for (const char* name : kFixedPragmas) add_pragma(name);
  for (const char* name : {"analysis_limit", "count_changes"}) add_pragma(name);
  for (const auto& [name, limit] : kComparedSqlLimits) {
    settings[absl::StrCat("SQLITE_LIMIT_", name)] = absl::StrCat(sqlite3_limit(db, limit, -1));
  }
  for (const auto& [name, config] : kComparedSqlConfigs) {
    int value = 0;
    sqlite3_db_config(db, config, -1, &value);
    settings[absl::StrCat("SQLITE_DBCONFIG_", name)] = absl::StrCat(value);
  }
  const absl::StatusOr<std::set<std::string>> functions = RegisteredSqlFunctions(db);
  if (!functions.ok()) return functions.status();
  for (const std::string& function : *functions) settings["function " + function] = "registered";
  return settings;
}

std::vector<BreakingPragma> FindBreakingPragmas(sqlite3* db) {
  std::vector<BreakingPragma> found;
  const auto add = [&](const char* name, const char* why, bool is_fatal) {
    found.push_back({absl::StrCat("SQLite: remove PRAGMA ", name, " = ", SqlPragmaText(db, name),
                                  " from SqliteOptions::set_up, because ", why),
                     is_fatal});
  };
  if (SqlPragmaText(db, "journal_mode") != "wal") add("journal_mode", "commits need the write-ahead log", true);
  if (SqlPragmaNumber(db, "query_only") != 0) add("query_only", "a member must write", true);
  if (SqlPragmaText(db, "locking_mode") != "normal") {
    add("locking_mode", "checkpoints, backups and views need a second connection", false);
  }
  if (HasPageLimit(db)) add("max_page_count", "the members halt when they reach it", false);
  if (SqlPragmaNumber(db, "synchronous") == 0) add("synchronous", "a power failure then damages the database", false);
  return found;
}

}  // namespace quorate::databases
