// SQLite as a replicated state machine. A record is SQL text, and runs as one transaction.
//
// Every member must compute the same tables, so all need the same version of SQLite. A record fails if it uses clocks,
// random numbers, pragmas, temporary or virtual tables, or transactions of its own. The client computes such values.
// This guards against mistakes, and is no sandbox: for example, SQLite draws random row ids after 2^63 - 1.
#ifndef QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_
#define QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_

#include <string>
#include <vector>

#include "quorate/sqlite_state_machine.h"

namespace sql {

class Database : public quorate::SqliteStateMachine {
 public:
  using SqliteStateMachine::SqliteStateMachine;

  // Only an application that runs its clients' own SQL needs these two.
  absl::StatusOr<quorate::OpenedDatabase> Open() override;
  absl::Status Commit(absl::string_view note) override;

  // Runs SQL that only reads, and answers as a record does. Call it on the apply thread.
  absl::StatusOr<std::string> Query(const std::string& text);

 private:
  // A record's result is a line for each row, and then "ok". Or it is "error: …", and the record has changed nothing.
  absl::Status ApplyRecord(const quorate::CommittedRecord& record) override;
  absl::StatusOr<std::string> RunAllOrNone(const std::string& text);
  absl::Status RepeatUncommitted();

  std::vector<std::string> uncommitted_;  // the successful records since the last Commit
};

}  // namespace sql

#endif  // QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_
