// SQLite as a replicated state machine. A record is SQL text, and runs as one transaction.
//
// Every member must compute the same tables, so all need the same version of SQLite. A record fails if it uses clocks,
// random numbers, pragmas, temporary or virtual tables, or transactions of its own. The client computes such values.
// This guards against mistakes, and is no sandbox: for example, SQLite draws random row ids after 2^63 - 1.
#ifndef QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_
#define QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_

#include <sqlite3.h>

#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "quorate/disk_state_machine.h"

namespace sql {

using Connection = std::unique_ptr<sqlite3, int (*)(sqlite3*)>;

class Database : public quorate::DiskStateMachine {
 public:
  explicit Database(std::string directory) : directory_(std::move(directory)) {}

  absl::StatusOr<quorate::OpenedDatabase> Open() override;
  // A record's result is a line for each row, and then "ok". Or it is "error: …", and the record has changed nothing.
  absl::Status Apply(absl::Span<const quorate::CommittedRecord> records) override;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  absl::Status Install(const std::string& directory) override;

  // Runs SQL that only reads, and answers as Apply does. Call it from a callback of the node, so never beside Apply.
  absl::StatusOr<std::string> Query(const std::string& text);

 private:
  absl::Status Begin();
  absl::StatusOr<std::string> Execute(const std::string& text);

  const std::string directory_;
  Connection db_{nullptr, sqlite3_close};
  std::vector<std::string> uncommitted_;  // the successful records since the last Commit
  std::jthread copier_;
};

}  // namespace sql

#endif  // QUORATE_EXAMPLES_REPLICATED_SQLITE_DATABASE_H_
