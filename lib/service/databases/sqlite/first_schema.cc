#include "service/databases/sqlite/first_schema.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/last_copy.h"
#include "quorate/system.h"
#include "service/databases/sqlite/digest.h"
#include "service/databases/sqlite/settings.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

constexpr char kApplicationsTables[] =
    "SELECT name FROM pragma_table_list WHERE schema = 'main' AND type IN ('table', 'virtual') "
    "AND name != 'quorate_note' AND name NOT GLOB 'sqlite_*'";

// The schema runs only at the first start. What it left in the connection would make a member differ after a restart.
absl::Status RunSchema(sqlite3* db, const std::string& schema) {
  const auto only_stored = [](void*, int action, const char* name, const char* value, const char* file, const char*) {
    // The file stores the first two, and ALTER TABLE runs the third.
    const bool is_setting = action == SQLITE_PRAGMA && value != nullptr &&
                            !IsSqlWord(name, {"user_version", "application_id", "quick_check"});
    const bool is_temporary = action == SQLITE_INSERT && IsSqlWord(file, {"temp"});
    return is_setting || is_temporary || action == SQLITE_ATTACH ? SQLITE_DENY : SQLITE_OK;
  };
  sqlite3_set_authorizer(db, only_stored, nullptr);
  absl::Status status = ExecSqlite(db, "BEGIN;" + schema + "\n;COMMIT");
  if (SqliteCode(db) == SQLITE_AUTH) {
    status = absl::InvalidArgumentError(
        "SQLite: the schema runs only once, so a restart would lose its PRAGMA, TEMP or ATTACH. Set a pragma in "
        "SqliteOptions::set_up");
  }
  sqlite3_set_authorizer(db, nullptr, nullptr);
  return status;
}

// Nullopt for a file that is missing, or that a crash has left incomplete.
std::optional<std::string> ReadPragmasFile(const std::string& path) {
  constexpr size_t kBytesMax = 4096;
  const auto file = PosixFileSystem()->Open(path, OpenMode::kRead);
  std::string line;
  if (!file.ok() || !(*file)->ReadAt(0, kBytesMax, &line).ok() || !line.ends_with('\n')) return std::nullopt;
  line.pop_back();
  return line;
}

absl::Status WritePragmasFile(const std::string& path, const std::string& pragmas) {
  const auto file = PosixFileSystem()->Open(path, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  absl::Status status = (*file)->Truncate(0);
  if (status.ok()) status = (*file)->WriteAt(0, {pragmas, "\n"});
  return status.ok() ? (*file)->Sync() : status;
}

}  // namespace

absl::Status FirstSchema::SetUp() {
  if (options_->set_up) {
    absl::Status status = options_->set_up(db_);
    if (!status.ok() && sqlite3_extended_errcode(db_) == SQLITE_CONSTRAINT_COMMITHOOK) {
      return absl::InvalidArgumentError(
          absl::StrCat("SQLite: SqliteOptions::set_up must not write, and so can neither make a table, even in TEMP, "
                       "nor set PRAGMA journal_mode or auto_vacuum: ",
                       status.message()));
    }
    // SQLite has read the stored schema without the application's functions.
    if (status.ok()) status = ExecSqlite(db_, "PRAGMA writable_schema = RESET");
    if (!status.ok()) return status;
  }
  // With worker threads, timing decides the order of a large sort's ties.
  sqlite3_limit(db_, SQLITE_LIMIT_WORKER_THREADS, 0);
  pragmas_ = SqlPragmasThatAreOn(db_);
  const absl::StatusOr<SqlRows> used =
      QuerySqlite(db_, "SELECT 1 FROM sqlite_schema WHERE name != 'quorate_note' UNION SELECT 1 FROM quorate_note");
  if (!used.ok() || !used->empty()) return used.status();
  has_just_run_ = true;
  return files_->AllowCommits([this] { return RunSchema(db_, options_->schema); });
}

// A database of release 0.5 doesn't say which text made it. If it remembered a wrong one, it would refuse the right
// one.
bool FirstSchema::DescribesDatabase() {
  const SqliteConnection fresh = OpenSqlite(":memory:").value_or(nullptr);
  if (fresh == nullptr || (options_->set_up && !options_->set_up(fresh.get()).ok())) return false;
  if (!RunSchema(fresh.get(), options_->schema).ok()) return false;
  const absl::StatusOr<uint64_t> expected = DigestSqliteSchema(fresh.get());
  return expected.ok() && expected == DigestSqliteSchema(db_);
}

absl::Status FirstSchema::Check() {
  const absl::StatusOr<SqlRows> stored = QuerySqlite(db_, "SELECT note FROM quorate_note WHERE id = 2");
  if (!stored.ok()) return stored.status();
  should_remember_ = std::exchange(has_just_run_, false) || (stored->empty() && DescribesDatabase());
  if (stored->empty()) return absl::OkStatus();
  const std::string& text = stored->front()[0].text();
  if (SqlTokens(text.c_str()) == SqlTokens(options_->schema.c_str())) return absl::OkStatus();
  return absl::FailedPreconditionError(
      absl::StrCat("SQLite: this program has edited its schema, so a member on a new disk would get other tables. Make "
                   "the change in SqliteOptions::migrations, and keep the schema that the database in ",
                   options_->directory, " began with: \"", text, "\""));
}

absl::Status FirstSchema::CheckPragmas(bool has_note) {
  const std::string path = options_->directory + "/database.pragmas";
  const std::optional<std::string> stored = ReadPragmasFile(path);
  if (stored == pragmas_) return absl::OkStatus();
  if (!has_note || !stored.has_value()) {
    // A member must start on a full disk too. It then goes without this guard.
    WritePragmasFile(path, pragmas_).IgnoreError();
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      "SQLite: SqliteOptions::set_up leaves these pragmas on: [", pragmas_, "], and the database in ",
      options_->directory, " has run with [", *stored,
      "]. Members restart at different offsets, and would differ. If the others have run with those too, keep set_up "
      "as it was, and switch the pragma in a migration (docs/manual/databases.md). If this member alone has, its state "
      "may be wrong. ",
      UnlessLastCopy("set its data directory and its database aside, and start it empty"),
      ". To overrule this check, remove ", path));
}

absl::Status FirstSchema::Remember() {
  if (!std::exchange(should_remember_, false)) return absl::OkStatus();
  return QuerySqlite(db_, "REPLACE INTO quorate_note VALUES (2, ?)", {options_->schema}).status();
}

// The schema's empty tables are on every member, and so they are no data.
absl::StatusOr<bool> FirstSchema::HasData() {
  const bool has_schema = !options_->schema.empty();
  const absl::StatusOr<SqlRows> tables = QuerySqlite(
      db_, has_schema ? kApplicationsTables : "SELECT name FROM sqlite_schema WHERE name != 'quorate_note'");
  if (!tables.ok()) return tables.status();
  if (!has_schema) return !tables->empty();
  for (const SqlRow& table : *tables) {
    const absl::StatusOr<SqlRows> rows =
        QuerySqlite(db_, absl::StrCat("SELECT 1 FROM ", QuotedSqlName(table[0].text()), " LIMIT 1"));
    if (!rows.ok()) return rows.status();
    if (!rows->empty()) return true;
  }
  return false;
}

}  // namespace quorate::databases
