#include "service/databases/sqlite/statement_cache.h"

#include <utility>

namespace quorate::databases {
namespace {

constexpr size_t kCachedStatementsMax = 128;
constexpr size_t kCachedTextBytesMax = 4096;

}  // namespace

SqliteStatement StatementCache::Take(const std::string& text) {
  const auto found = statements_.find(text);
  return found == statements_.end() ? nullptr : std::move(found->second);
}

void StatementCache::Put(const std::string& text, SqliteStatement statement) {
  if (text.size() > kCachedTextBytesMax) return;
  sqlite3_reset(statement.get());
  sqlite3_clear_bindings(statement.get());
  // A progress handler would count the steps of earlier runs too.
  sqlite3_stmt_status(statement.get(), SQLITE_STMTSTATUS_VM_STEP, 1);
  // Texts with their values written in fill any cache. The recurring ones are soon back.
  if (statements_.size() >= kCachedStatementsMax && !statements_.contains(text)) Clear();
  statements_[text] = std::move(statement);
}

}  // namespace quorate::databases
