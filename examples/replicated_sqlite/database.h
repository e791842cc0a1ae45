// SQLite as a replicated state machine. A record is a client's SQL text, and applies whole or is refused.
//
// SqliteStateMachine sees to it that every member computes the same tables (docs/manual/databases.md). That guards
// against mistakes, and is no sandbox for hostile clients.
#ifndef QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_
#define QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_

#include <string>

#include "quorate/query_answer.h"
#include "quorate/sqlite_state_machine.h"

namespace sql {

class Database : public quorate::SqliteStateMachine {
 public:
  explicit Database(const std::string& directory);

  // Call it on the apply thread. It takes a view, and returns the function that reads it while writes go on. Like a
  // record, that answers with a line for each row and then "ok", or with "error: …".
  absl::StatusOr<quorate::QueryAnswer> Query(absl::string_view text);

 private:
  absl::Status ApplyRecord(const quorate::CommittedRecord& record) override;
};

}  // namespace sql

#endif  // QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_
