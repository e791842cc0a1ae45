// File: service/databases/sqlite/step_limit.h
//
// Enforces SqliteOptions::client_steps_max on one text, by the ticks of SQLite's progress handler.
//
// SQLite ticks whenever one statement's own counter passes a multiple of the period. Virtual tables run inner
// statements, more of them on a new connection than on an old one, so members count a few ticks more or fewer. The
// count that decides is therefore the one after a fresh read of the schema, which disconnects all virtual tables. That
// is slow, and a record gets it only if a first, rough count has ended close to the limit. Only the apply thread uses
// the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_STEP_LIMIT_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_STEP_LIMIT_H_

#include <sqlite3.h>

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "service/databases/sqlite/scope.h"

namespace quorate::databases {

class StepLimit {
 public:
  // 0 is no limit.
  StepLimit(sqlite3* db, SqlScope* scope, int32_t steps_max);
  // Leaves it in the scope if the count was too close to decide.
  ~StepLimit();
  StepLimit(const StepLimit&) = delete;
  StepLimit& operator=(const StepLimit&) = delete;

  // Counts the steps of `run`. Beyond the limit, it refuses the scope and interrupts the statement.
  void Count(absl::FunctionRef<void()> run);

 private:
  sqlite3* const db_;
  SqlScope* const scope_;
  const int period_;  // 0 without a limit
  int margin_ = 0;    // by which a rough count can be off
  int ticks_ = 0;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_STEP_LIMIT_H_
