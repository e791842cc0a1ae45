#include "service/databases/sqlite/functions.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "absl/strings/str_join.h"
#include "base/crc64.h"
#include "base/little_endian.h"
#include "service/databases/sqlite/tokens.h"

namespace quorate::databases {
namespace {

// Each number of arguments takes a registration of its own, so that calls without modifiers stay SQLite's.
constexpr int kDateArgumentsMax = 32;

void RefuseSqlCall(SqlScope& scope, sqlite3_context* context, const std::string& why) {
  scope.Refuse(why);
  sqlite3_result_error(context, why.c_str(), -1);
}

// A number stays unconverted, because the original function must see its type.
const char* SqlArgumentText(sqlite3_value* value) {
  const int type = sqlite3_value_type(value);
  const unsigned char* const text = type == SQLITE_TEXT || type == SQLITE_BLOB ? sqlite3_value_text(value) : nullptr;
  return text == nullptr ? "" : reinterpret_cast<const char*>(text);
}

// One thread at a time uses it, so it needs no mutex. Null without memory.
SqliteConnection OpenScratchSqlite() {
  sqlite3* db = nullptr;
  const int code = sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, ClockVfsName());
  SqliteConnection opened(db);
  return code == SQLITE_OK ? std::move(opened) : nullptr;
}

}  // namespace

bool IsDateFunction(const char* name) {
  return IsSqlWord(name, {"date", "time", "datetime", "julianday", "unixepoch", "strftime"});
}

absl::Status SqlFunctions::Install() {
  const absl::StatusOr<SqlRows> functions = QuerySqlite(
      db_, "SELECT name, narg FROM pragma_function_list GROUP BY name HAVING min(builtin) OR name = 'fts5_source_id'");
  if (!functions.ok()) return functions.status();
  for (const SqlRow& function : *functions) {
    const char* const name = function[0].text().c_str();
    int fewest = static_cast<int>(function[1].integer());
    int most = fewest;
    int flags = SQLITE_UTF8 | SQLITE_INNOCUOUS;
    Body body = &SqlFunctions::Forbid;
    if (IsDateFunction(name)) {
      body = &SqlFunctions::ComputeDate;
      fewest = IsSqlWord(name, {"strftime"}) ? 3 : 2;
      most = kDateArgumentsMax;
      flags |= SQLITE_DETERMINISTIC;
    } else if (IsSqlWord(name, {"random", "randomblob"})) {
      body = &SqlFunctions::Draw;
    } else if (!IsSqlWord(name, {"total_changes", "sqlite_version", "sqlite_source_id", "fts5_source_id",
                                 "sqlite_compileoption_get", "sqlite_compileoption_used"})) {
      continue;
    }
    replacements_.push_back({this, name, body});
    for (int count = fewest; count <= most; ++count) {
      const int code =
          sqlite3_create_function(db_, name, count, flags, &replacements_.back(), Dispatch, nullptr, nullptr);
      if (code != SQLITE_OK) return SqliteError(db_);
    }
  }
  return absl::OkStatus();
}

void SqlFunctions::Dispatch(sqlite3_context* context, int count, sqlite3_value** values) {
  auto& [owner, name, body, originals] = *static_cast<Replacement*>(sqlite3_user_data(context));
  const Call call{name, context, {values, static_cast<size_t>(count)}, originals[count]};
  SqlScope* const scope = *owner->scope_;
  if (scope == nullptr || scope->kind == SqlScope::Kind::kRead) return owner->CallOriginal(call);
  if (scope->kind == SqlScope::Kind::kEarlyRecord) return owner->Forbid(*scope, call);
  (owner->*body)(*scope, call);
}

void SqlFunctions::CallOriginal(const Call& call) {
  if (call.name == "total_changes") return sqlite3_result_int64(call.context, sqlite3_total_changes64(db_));
  if (plain_ == nullptr) plain_ = OpenScratchSqlite();
  if (plain_ == nullptr) return sqlite3_result_error_nomem(call.context);
  SqliteStatement& kept = call.original;
  if (kept == nullptr) {
    const std::vector<std::string> marks(call.arguments.size(), "?");
    kept = PrepareSqlite(plain_.get(), absl::StrCat("SELECT ", call.name, "(", absl::StrJoin(marks, ","), ")").c_str());
  }
  bool is_bound = kept != nullptr;
  int index = 0;
  for (sqlite3_value* const argument : call.arguments) {
    is_bound = is_bound && sqlite3_bind_value(kept.get(), ++index, argument) == SQLITE_OK;
  }
  if (is_bound && sqlite3_step(kept.get()) == SQLITE_ROW) {
    sqlite3_result_value(call.context, sqlite3_column_value(kept.get(), 0));
  } else {
    sqlite3_result_error(call.context, sqlite3_errmsg(plain_.get()), -1);
    sqlite3_result_error_code(call.context, SqliteCode(plain_.get()));
  }
  sqlite3_reset(kept.get());
}

// Members of different releases apply one log, so the seed and the order of draws are part of the format.
bool SqlFunctions::FillAtRandom(SqlScope& scope, unsigned char* bytes, uint64_t size) {
  if (!scope.key.empty()) {
    if (!scope.keyed_random.has_value()) scope.keyed_random.emplace(scope.key, scope.offset, scope.time, scope.data);
    return scope.keyed_random->Fill(bytes, size);
  }
  if (!scope.random.has_value()) {
    const std::string place = absl::StrCat(scope.offset.value(), " ", absl::ToUnixMillis(scope.time), " ");
    scope.random.emplace(ExtendCrc64(Crc64(place), scope.data));
  }
  for (uint64_t i = 0, word = 0; i < size; ++i, word >>= 8) {
    if (i % 8 == 0) word = scope.random->Next();
    bytes[i] = static_cast<unsigned char>(word);
  }
  return true;
}

void SqlFunctions::Draw(SqlScope& scope, const Call& call) {
  if (call.arguments.empty()) {
    std::array<unsigned char, sizeof(int64_t)> word = {};
    if (!FillAtRandom(scope, word.data(), word.size())) return sqlite3_result_error_nomem(call.context);
    const auto number = ReadLittleEndian<int64_t>(reinterpret_cast<const char*>(word.data()));
    // As in SQLite, abs(random()) never overflows.
    return sqlite3_result_int64(call.context, std::max(number, -INT64_MAX));
  }
  const auto size = static_cast<uint64_t>(std::max<int64_t>(sqlite3_value_int64(call.arguments[0]), 1));
  if (size > static_cast<uint64_t>(sqlite3_limit(db_, SQLITE_LIMIT_LENGTH, -1))) {
    return sqlite3_result_error_toobig(call.context);
  }
  auto* const bytes = static_cast<unsigned char*>(sqlite3_malloc64(size));
  if (bytes == nullptr || !FillAtRandom(scope, bytes, size)) {
    sqlite3_free(bytes);
    return sqlite3_result_error_nomem(call.context);
  }
  sqlite3_result_blob64(call.context, bytes, size, sqlite3_free);
}

void SqlFunctions::ComputeDate(SqlScope& scope, const Call& call) {
  for (sqlite3_value* const argument : call.arguments) {
    if (!IsSqlWord(SqlArgumentText(argument), {"localtime", "utc"})) continue;
    return RefuseSqlCall(scope, call.context, "the modifiers 'localtime' and 'utc' depend on a member's time zone");
  }
  scope.clock->was_read = false;
  CallOriginal(call);
  if (!scope.clock->was_read) return;
  if (scope.changes_schema || !stored_calls_.has_value()) {
    scope.counts_steps = scope.changes_schema;  // otherwise only some members run that query
    const absl::Status read = ReadStoredCalls();
    scope.counts_steps = true;
    // The step limit has interrupted it.
    if (!scope.refusal.ok()) return RefuseSqlCall(scope, call.context, std::string(scope.refusal.message()));
    scope.fault.Update(read);
  }
  if (!scope.fault.ok()) return sqlite3_result_error_code(call.context, SQLITE_IOERR);
  if (stored_calls_->empty()) return;
  std::vector<std::string> texts;
  for (sqlite3_value* const argument : call.arguments) texts.emplace_back(SqlArgumentText(argument));
  for (const StoredDateCall& stored : *stored_calls_) {
    if (!stored.Fits(call.name, texts)) continue;
    return RefuseSqlCall(scope, call.context,
                         absl::StrCat("an index, a generated column or a CHECK has such a call of ", call.name,
                                      "(), so it must not use 'now'; elsewhere, write CURRENT_TIMESTAMP instead"));
  }
}

void SqlFunctions::Forbid(SqlScope& scope, const Call& call) {
  RefuseSqlCall(scope, call.context, call.name + "() can differ between members; pass its value instead");
}

absl::Status SqlFunctions::ReadStoredCalls() {
  const absl::StatusOr<SqlRows> definitions =
      QuerySqlite(db_, "SELECT sql FROM main.sqlite_schema WHERE type IN ('table', 'index')");
  if (!definitions.ok()) return definitions.status();
  stored_calls_.emplace();
  for (const SqlRow& definition : *definitions) FindStoredDateCalls(definition[0].text(), &*stored_calls_);
  return absl::OkStatus();
}

}  // namespace quorate::databases
