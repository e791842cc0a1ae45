// File: service/databases/sqlite/statement_cache.h
//
// Prepared statements by their text. A statement leaves the cache while it runs, so that a function which it calls may
// run the same text. Only the apply thread uses it.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_STATEMENT_CACHE_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_STATEMENT_CACHE_H_

#include <string>
#include <unordered_map>

#include "service/databases/sqlite/connection.h"

namespace quorate::databases {

class StatementCache {
 public:
  // Null if there is none.
  SqliteStatement Take(const std::string& text);
  void Put(const std::string& text, SqliteStatement statement);
  void Clear() { statements_.clear(); }

 private:
  std::unordered_map<std::string, SqliteStatement> statements_;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_STATEMENT_CACHE_H_
