#include "service/databases/sqlite/migration_room.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorate/system.h"
#include "quorum/context/disk_room.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

using SqlWords = std::vector<std::string>;

// Measuring tables reads their pages on the apply thread. Beyond a limit, they therefore count as the whole database.
// The higher limit applies only to a migration that would otherwise wait.
constexpr int64_t kGlancedPagesMax = 256;
constexpr int64_t kMeasuredPagesMax = 65536;
// A waiting migration is checked each second, and is measured for a small share of that time.
constexpr int kPausePerMeasuringTime = 100;
constexpr double kMigrationNeedMax = 1e15;  // so that the sum for a disk fits

bool HasSqlWord(const SqlWords& words, const char* word) { return std::ranges::count(words, word) > 0; }

std::string SqlWordAfter(const SqlWords& words, const char* word) {
  const auto found = std::ranges::find(words, word);
  return words.end() - found < 2 ? "" : found[1];
}

// The name through which other statements reach the tables in this one. Empty if there is none.
std::string SqlAliasIn(const SqlWords& words) {
  const std::string created = SqlWordAfter(words, "create");
  if (created == "trigger") return SqlWordAfter(words, "on");
  if (created == "view") return SqlWordAfter(words, SqlWordAfter(words, "view") == "if" ? "exists" : "view");
  return words[0] == "alter" && HasSqlWord(words, "rename") ? words.back() : "";
}

bool RewritesRows(const SqlWords& words) {
  if (words[0] == "alter") return HasSqlWord(words, "drop");
  if (words[0] == "delete") return HasSqlWord(words, "where");
  if (IsSqlWord(words[0].c_str(), {"update", "with", "reindex"})) return true;
  return IsSqlWord(words[0].c_str(), {"create", "insert", "replace"}) &&
         (HasSqlWord(words, "select") || HasSqlWord(words, "index") || HasSqlWord(words, "'rebuild"));
}

// All words of the statements that rewrite rows, and of the views, triggers and renamings that those use.
std::set<std::string> RewrittenNames(sqlite3* db, const std::string& text) {
  SqlWords open;
  std::map<std::string, SqlWords> behind;
  const auto read = [&](const std::string& statements) {
    for (const SqlWords& words : SqlStatements(statements.c_str())) {
      const std::string alias = SqlAliasIn(words);
      if (alias.empty() && !RewritesRows(words)) continue;
      SqlWords& list = alias.empty() ? open : behind[alias];
      list.insert(list.end(), words.begin(), words.end());
    }
  };
  read(text);
  if (open.empty()) return {};
  const char* const stored = "SELECT sql FROM sqlite_schema WHERE type IN ('view', 'trigger')";
  for (const SqlRow& row : QuerySqlite(db, stored).value_or(SqlRows())) read(row[0].text());
  std::set<std::string> names;
  while (!open.empty()) {
    const auto [name, is_new] = names.insert(open.back());
    open.pop_back();
    // SQLite takes a string for a name where only a name can stand.
    if (name->starts_with('\'')) open.push_back(absl::AsciiStrToLower(name->substr(1)));
    if (is_new) open.insert(open.end(), behind[*name].begin(), behind[*name].end());
  }
  return names;
}

int64_t UsedPages(sqlite3* db) {
  return SqliteNumber(db, "PRAGMA page_count") - SqliteNumber(db, "PRAGMA freelist_count");
}

int64_t RewrittenPages(sqlite3* db, const std::string& text, int64_t pages_max) {
  const std::set<std::string> names = RewrittenNames(db, text);
  if (names.empty()) return 0;
  // These two needn't name the tables that they read.
  const bool takes_all = names.contains("reindex") || names.contains("'rebuild");
  const char* const trees = "SELECT name, lower(tbl_name) FROM sqlite_schema WHERE type IN ('table', 'index')";
  int64_t sum = 0;
  for (const SqlRow& tree : QuerySqlite(db, trees).value_or(SqlRows())) {
    if (!takes_all && !names.contains(tree[1].text())) continue;
    // There is no row for a virtual table, or if SQLite is built without dbstat.
    const absl::StatusOr<SqlRows> counted = QuerySqlite(
        db, "SELECT count(*) FROM (SELECT 1 FROM dbstat WHERE name = ? LIMIT ?)", {tree[0], pages_max - sum});
    const int64_t pages = counted.ok() ? counted->front()[0].integer() : 0;
    if (pages == 0 || sum + pages == pages_max) return UsedPages(db);
    sum += pages - 1;  // an empty table has one
  }
  return sum;
}

}  // namespace

uint64_t MigrationRoom::SetNeed(uint64_t bytes) {
  static auto* const mutex = new Mutex;
  static auto* const by_device = new std::map<uint64_t, uint64_t>;
  if (need_ == 0) device_ = PosixFileSystem()->Describe(options_->directory).value_or(PathInfo()).device;
  const MutexLock lock(*mutex);
  uint64_t& sum = (*by_device)[device_];
  sum = sum + bytes - std::exchange(need_, bytes);
  return sum;
}

absl::Status MigrationRoom::Check(int32_t number) {
  if (std::exchange(number_, number) != number) measured_.reset();
  const std::string& text = options_->migrations[number - 1];
  if (!measured_.has_value()) {
    absl::Status fits = Claim(options_->migration_room_factor > 0 ? RewrittenPages(db_, text, kGlancedPagesMax) : 0);
    if (fits.ok()) return fits;
  }
  const Instant now = SystemClock()->Now();
  if (!measured_.has_value() || now >= measured_->good_until) {
    const int64_t pages = RewrittenPages(db_, text, kMeasuredPagesMax);
    measured_ = Measured{pages, UsedPages(db_), now + kPausePerMeasuringTime * (SystemClock()->Now() - now)};
  }
  // Whatever the database has gained since may be in those tables.
  const int64_t used = UsedPages(db_);
  return Claim(std::min(used, measured_->pages + std::max<int64_t>(used - measured_->used_pages, 0)));
}

absl::Status MigrationRoom::Claim(int64_t pages) {
  const double factor = options_->migration_room_factor;
  if (pages <= 0) {
    Release();
    return absl::OkStatus();
  }
  const auto bytes = static_cast<double>(pages * SqliteNumber(db_, "PRAGMA page_size"));
  const uint64_t sum = SetNeed(static_cast<uint64_t>(std::min(kMigrationNeedMax, factor * bytes)));
  const uint64_t reserve = quorum::ReserveOn(PosixFileSystem(), options_->directory, std::nullopt);
  const uint64_t free = PosixFileSystem()->FreeBytes(options_->directory).value_or(UINT64_MAX);
  if (free >= sum + reserve) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat(
      "SQLite may need ", need_, " bytes to rewrite rows, beside ",
      sum > need_ ? absl::StrCat(sum - need_, " for other databases and ") : "", "a reserve of ", reserve, ", and ",
      options_->directory, " has ", free, " free. Make room, or lower SqliteOptions::migration_room_factor"));
}

}  // namespace quorate::databases
