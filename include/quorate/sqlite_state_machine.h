// File: quorate/sqlite_state_machine.h
//
// SQLite as a DiskStateMachine. The application writes its migrations and ApplyRecord (docs/manual/sqlite.md):
//
//   struct Notes : quorate::SqliteStateMachine {
//     explicit Notes(const std::string& directory)
//         : SqliteStateMachine({.directory = directory, .migrations = {"CREATE TABLE notes (text UNIQUE)"}}) {}
//     absl::Status ApplyRecord(const quorate::CommittedRecord& record) override {
//       return RunSql("INSERT INTO notes VALUES (?)", {record.data}).status();
//     }
//   };
//
// A record applies whole or is refused, and its SQL has one result on all members. The leader runs it before it logs
// it, so one that fails, never ends or would fill a disk costs only its caller an error.
//
// Link quorate::sqlite. Call the methods only on the apply thread: in ApplyRecord, a read, a query or a digest.
// Other threads read through a View.
#ifndef QUORATE_SQLITE_STATE_MACHINE_H_
#define QUORATE_SQLITE_STATE_MACHINE_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/disk_state_machine.h"
#include "quorate/environment.h"
#include "quorate/sql_value.h"
#include "quorate/sqlite_view.h"

struct sqlite3;

namespace quorate {

// All but `directory`, `migration_room_factor`, `baseline` and the views' limits decide what a record does, so the
// members must agree on them.
struct SqliteOptions {
  // Each member needs its own. The database is the file "database.sqlite" in it, whose tables "quorate_note" and
  // "quorate_migrations" are the library's.
  std::string directory = {};
  // Only for a program that had no migrations at first. It runs once, in a database without tables, and must insert no
  // rows. Open refuses an edited one.
  std::string schema = {};
  // Each has any number of statements, and runs as one transaction. Add to the end, and edit only one that has failed.
  // Open refuses a program without any.
  std::vector<std::string> migrations = {};
  // Registers functions and collations, and sets pragmas. It runs on a new connection, before your other SQL.
  // Health names members whose settings differ. To change a pragma that decides what a record does, use a migration.
  // Views have further, read-only connections. Functions run on those at the same time, and on other threads.
  std::function<absl::Status(sqlite3* db)> set_up = {};
  // Foreign keys are checked and enforced from the migration with this number on. INT32_MAX: never. The earlier ones
  // say so in their logged text, so a change that reaches an applied one counts as an edit.
  int32_t foreign_keys_from = 1;
  // RunClientSql refuses its text after about so many steps of SQLite's virtual machine. 0: never.
  int32_t client_steps_max = 50'000'000;
  // A migration that rewrites rows waits until this member's disk has so many times their size free. 0: it never waits.
  double migration_room_factor = 2;
  // View fails with kOverloaded while so many are open. Each takes two file descriptors, and a page cache.
  // A low `ulimit -n` allows fewer (docs/manual/reads-beside-apply.md).
  int32_t views_max = 64;
  // All views are revoked when the write-ahead log has grown by so many bytes since the last moment without one.
  uint64_t view_wal_bytes_max = uint64_t{256} << 20;
  // Only for a program that has set it with quorate 1.1: keep the value, because it is part of the logged texts.
  int32_t rules_2_from = INT32_MAX;
  // For QuorumOptions::existing_state: the existing data have had so many of `migrations`, which then don't run. It
  // does nothing to an empty database, or to one that a member has used.
  int32_t baseline = 0;
};

class SqliteStateMachine : public DiskStateMachine {
 public:
  explicit SqliteStateMachine(SqliteOptions options);
  ~SqliteStateMachine() override;

  // Runs one statement, with a parameter for each "?". Outside of ApplyRecord, a statement that writes fails, and
  // so does a pragma that could change what later records do.
  // In ApplyRecord, from the first migration on, an error is one of these:
  //   FailedPrecondition  The data cause it. The record is rolled back and refused, whatever ApplyRecord returns.
  //   InvalidArgument     The statement can't be prepared. Return it: the leader then refuses the write.
  //   any other           A limit has stopped the leader's trial, which refuses the write. Or the machine has failed,
  //                       and the member halts. Both hold whatever ApplyRecord returns.
  // Elsewhere, a violated constraint is FailedPrecondition, and undoes only its statement.
  absl::StatusOr<SqlRows> RunSql(const std::string& statement, absl::Span<const SqlValue> parameters = {});
  // Runs any number of statements that somebody else has written, and returns all their rows, up to 64 MiB. Each
  // mistake in them is FailedPrecondition, and rolls the record back. Outside of ApplyRecord, they may only read.
  absl::StatusOr<SqlRows> RunClientSql(const std::string& statements);

  // The present state, for reads on any thread while Apply goes on. Call it in a read or a query: in ApplyRecord it
  // fails. The view has what `set_up` gives a connection, and nothing that you have done to db().
  absl::StatusOr<SqliteView> View();

  // The schema's number. While a new release is rolled out, it is below the number of that release's migrations.
  [[nodiscard]] int32_t applied_migrations() const;
  // The connection, for SQLite's own API. It stays the same from the first Open on. Leave its authorizer, its
  // progress handler and its commit, update and preupdate hooks alone. If you want extended result codes,
  // turn them on in `set_up` or Open.
  [[nodiscard]] sqlite3* db() const;

  absl::StatusOr<OpenedDatabase> Open() override;
  absl::Status Apply(absl::Span<const CommittedRecord> records) final;
  absl::Status Commit(absl::string_view note) override;
  absl::Status Sync() override;
  void Checkpoint(const std::string& directory, Done done) override;
  absl::Status Install(const std::string& directory) override;
  absl::Status ProbeDatabaseFiles() override;
  void RevokeDatabaseViews(const absl::Status& cause) override;
  [[nodiscard]] DatabaseProgram DescribeDatabaseProgram() const override;
  absl::Status CheckRoomForMigration(int32_t number) override;
  absl::Status ApplyLoggedMigration(const LoggedMigration& migration) override;
  [[nodiscard]] bool has_trials() const final { return true; }
  absl::StatusOr<TrialResult> TryRecords(absl::Span<const CommittedRecord> records, const TrialLimits& limits) override;
  absl::Status UndoTrial() override;
  uint64_t MeasureDatabaseRoom() override;
  absl::Status ApplyLoggedKey(Offset offset, absl::string_view key) override;
  uint64_t HashOfChanges(Offset begin, Offset end) override;
  // Reads the schema and all rows.
  absl::StatusOr<std::string> DigestForComparison() override;
  // DigestFromView, unless you override DigestForComparison.
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override;
  [[nodiscard]] bool has_database_digest() const override { return true; }
  absl::StatusOr<DeferredAnswer> CaptureDatabaseDigest() override { return DigestFromView(); }

 protected:
  // As StateMachine::Apply, for one record. Its transaction is shared with other records. An error in `*record.refusal`
  // rolls the record back. Keep all state in the database, and cause nothing outside of it: the leader calls this for
  // records that are never committed, a record can be refused after this call, and the call may be repeated.
  // Before the first migration, your own SQL must not end it.
  virtual absl::Status ApplyRecord(const CommittedRecord& record) = 0;
  // Opens that transaction, unless it is open. A LoadSnapshot calls this first.
  absl::Status Begin();
  // The bytes of this class's DigestForComparison, from a view. It may call the functions of `set_up` on another
  // thread.
  absl::StatusOr<DeferredAnswer> DigestFromView();

 private:
  struct SqliteParts;

  absl::Status ConnectSqlite();

  const SqliteOptions sqlite_options_;
  const std::unique_ptr<databases::SqliteViews> sqlite_views_;
  std::unique_ptr<SqliteParts> sqlite_;  // null until the first Open
};

}  // namespace quorate

#endif  // QUORATE_SQLITE_STATE_MACHINE_H_
