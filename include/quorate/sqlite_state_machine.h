// File: quorate/sqlite_state_machine.h
//
// SQLite as a DiskStateMachine. The application writes only ApplyRecord (docs/manual/state-on-disk.md):
//
//   struct Notes : quorate::SqliteStateMachine {
//     Notes() : SqliteStateMachine("/var/lib/notes", "CREATE TABLE notes (text)") {}
//     absl::Status ApplyRecord(const quorate::CommittedRecord& record) override {
//       return Execute("INSERT INTO notes VALUES (?)", {record.data}).status();
//     }
//   };
//
// Link quorate::sqlite. Call the methods only on the apply thread: in ApplyRecord, a read, a query or a digest.
#ifndef QUORATE_SQLITE_STATE_MACHINE_H_
#define QUORATE_SQLITE_STATE_MACHINE_H_

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/disk_state_machine.h"
#include "quorate/environment.h"

struct sqlite3;

namespace quorate {

class SqliteStateMachine : public DiskStateMachine {
 public:
  using Rows = std::vector<std::vector<std::string>>;

  // The database is the file "database.sqlite" in `directory`, and the table "quorate_note" in it is the library's.
  // `schema` runs once, in a database without tables, and must insert no rows. Later changes of it belong in records.
  explicit SqliteStateMachine(const std::string& directory, std::string schema = {});
  ~SqliteStateMachine() override;

  // Runs one statement. `parameters` stand for its "?", as text. NULL is returned as an empty string. A violated
  // constraint is FailedPrecondition: every member meets it, so make it the record's result instead of returning it.
  // Outside of ApplyRecord, a statement that writes fails.
  absl::StatusOr<Rows> Execute(const std::string& statement, absl::Span<const absl::string_view> parameters = {});
  // The connection, for SQLite's own API. It stays the same from the first Open on. Leave its commit hook alone.
  [[nodiscard]] sqlite3* db() const { return db_.get(); }

  absl::StatusOr<OpenedDatabase> Open() override;
  absl::Status Apply(absl::Span<const CommittedRecord> records) final;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  absl::Status Install(const std::string& directory) override;
  absl::Status ProbeDatabaseFiles() override;

 protected:
  // As StateMachine::Apply, for one record. It runs in a transaction that it shares with other records, and must not
  // end it: use savepoints instead of COMMIT, ROLLBACK or ON CONFLICT ROLLBACK.
  virtual absl::Status ApplyRecord(const CommittedRecord& record) = 0;
  // Opens that transaction, unless it is open. A LoadSnapshot calls this first.
  absl::Status Begin();

 private:
  absl::Status Connect();
  absl::Status RollBack();
  absl::StatusOr<bool> HasData();

  const std::string directory_;
  const std::string schema_;
  bool may_commit_ = false;
  std::atomic<bool> is_damaged_{false};
  std::unique_ptr<sqlite3, int (*)(sqlite3*)> db_;
  std::unique_ptr<Executor> copier_;  // null until the first checkpoint
};

}  // namespace quorate

#endif  // QUORATE_SQLITE_STATE_MACHINE_H_
