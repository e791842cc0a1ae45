// File: service/databases/sqlite/transaction.h
//
// The transaction that all records between two commits share. Each record has a savepoint in it, and
// applies whole or not at all.
//
// Some errors make SQLite roll back the whole transaction: OR ROLLBACK, RAISE(ROLLBACK) and an interrupt. The records
// before the failing one are then applied again. A record also gets another attempt if its first leaves the verdict
// open. Only the apply thread uses the class.
#ifndef QUORATE_SERVICE_DATABASES_SQLITE_TRANSACTION_H_
#define QUORATE_SERVICE_DATABASES_SQLITE_TRANSACTION_H_

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "quorate/state_machine.h"
#include "service/databases/sqlite/runner.h"

namespace quorate::databases {

enum class RecordRules {
  kEarly,  // no migration is applied yet
  kFirst,
  kSecond,  // since the database's key (logged_key.h), or since the migration SqliteOptions::rules_2_from
};

class SharedTransaction {
 public:
  using ApplyRecord = std::function<absl::Status(const CommittedRecord&)>;

  SharedTransaction(SqliteFiles* files, SqlRunner* runner, ApplyRecord apply)
      : files_(files), db_(files->db()), runner_(runner), apply_(std::move(apply)) {}

  absl::Status Begin();
  // For changes that no record makes, and that therefore can't be repeated.
  absl::Status BeginForOthers();
  absl::Status Apply(absl::Span<const CommittedRecord> records, RecordRules rules);
  absl::StatusOr<SqlRows> RunForClient(const std::string& text);
  absl::Status Commit(absl::string_view note);
  absl::Status RollBack();
  // Of the records and migrations in this transaction, as in DiskStateMachine.
  [[nodiscard]] uint64_t HashOfChanges(Offset begin, Offset end) const;
  absl::Status NoteChanges(const SqlScope& scope);
  // Without its counter, a table goes on after its largest rowid.
  absl::Status RemoveUsedUpCounters();
  // Whether an AUTOINCREMENT counter is at its end.
  absl::StatusOr<bool> HasUsedUpCounter();
  // Whether no record runs, and other connections see all that this one does.
  [[nodiscard]] bool is_committed() const { return record_ == nullptr && !IsInTransaction(db_); }

 private:
  struct Attempt {
    enum class Steps { kRough, kExact, kKnownToFit };
    // Becomes the next attempt, if this one has left the verdict of `scope` open.
    bool Refine(const SqlScope& scope);

    Steps steps = Steps::kRough;  // see step_limit.h
    bool rewinds_counters = false;
    bool reconnects = false;  // it finds the virtual tables as after a restart
  };
  enum class Ending { kApplied, kRefused, kOpen };
  struct KeptRecord {
    Offset offset;
    Epoch epoch;
    absl::Time time;
    std::string data;
    std::string sender;
    Attempt attempt;
  };

  absl::Status ApplyToVerdict(const CommittedRecord& record, RecordRules rules);
  // Unless the record is applied, the transaction may have ended. With kOpen, `*attempt` becomes the next one.
  absl::StatusOr<Ending> ApplyWhole(const CommittedRecord& record, RecordRules rules, Attempt* attempt);
  absl::Status BeginRecord(const Attempt& attempt);
  // Either may end the transaction. KeepRecord may still refuse the scope, and has then undone the record.
  absl::Status KeepRecord(SqlScope& scope);
  absl::Status UndoRecord(bool has_changed_rows);
  void CheckRecordsEnd(SqlScope& scope);
  absl::Status Repeat(const CommittedRecord& culprit, RecordRules rules);

  SqliteFiles* const files_;
  sqlite3* const db_;
  SqlRunner* const runner_;
  const ApplyRecord apply_;
  SqlScope* record_ = nullptr;         // while ApplyWhole runs
  std::vector<KeptRecord> kept_;       // those that have taken effect in this transaction
  std::map<Offset, uint64_t> hashes_;  // of their changes
  bool is_repeatable_ = true;
};

}  // namespace quorate::databases

#endif  // QUORATE_SERVICE_DATABASES_SQLITE_TRANSACTION_H_
