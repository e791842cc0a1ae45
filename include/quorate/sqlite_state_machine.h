// File: quorate/sqlite_state_machine.h
//
// SQLite as a DiskStateMachine. The application writes its migrations and ApplyRecord (docs/manual/databases.md):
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
// A quorum that began with an earlier release, or whose level is held, gets these rules only at level 7. Until then an
// error from ApplyRecord can halt all nodes, and random() can be predicted (docs/internals/formats/levels.md).
//
// Link quorate::sqlite. Call the methods only on the apply thread: in ApplyRecord, a read, a query or a digest.
// Other threads read through a View.
//
// SQL in a record or a migration, also in triggers and defaults, follows these rules. They guard against mistakes, and
// are no sandbox for hostile clients. Reads see their node's own clock and time zone.
// * CURRENT_TIMESTAMP and 'now' give the record's time. last_insert_rowid() and changes() are 0 at its start.
// * random() and randomblob() come from AES-256, with a key that the leader has drawn, and the record's offset, time
//   and bytes. So randomblob(16) makes a token. A client's SQL can't read the key, but whoever can read the database's
//   file or the log has it.
// * pow, exp, ln, log, log2, log10 and the trigonometric and hyperbolic functions give the correctly rounded result,
//   from MPFR, also in reads. That takes microseconds for each call.
// * These refuse the record: 'localtime', 'utc', total_changes(), sqlite_version(), ATTACH, VACUUM, EXPLAIN, ROLLBACK,
//   the rowid 2^63 - 1, dbstat, `sqlite_schema.rootpage` and the table quorate_note. Your own savepoints work.
// * So do FTS4's automerge, CREATE TABLE … AS with more than five columns of one name, and a table that is named as a
//   function which the adapter reads, such as pragma_table_list.
// * So does a pragma, except user_version, application_id, quick_check, those that describe one table's columns, keys
//   or index, and those that a migration can switch.
// * TEMP, ANALYZE, setting sqlite_sequence, BEGIN and COMMIT work only in a migration.
// * Full-text and R-tree tables work, but a record must not read the inner tables in which SQLite stores them. Nor may
//   it store the value of FTS5's hidden column, or the result of `MATCH '*reads'`. Both count the connection's own
//   work, which differs between nodes.
// * SQLite 3.40 can read freed memory in two uses of FTS5. One is a record that changes `rank`, rolls back to its own
//   savepoint and then selects `rank`: change it in a record of its own. The other is a change of an index while its
//   fts5vocab table is being read. A record is refused for that, but not a migration or your statements on db(): copy
//   the words to an ordinary table first.
//
// The leader's run of a record is its trial. If the trial fails, the caller gets kRefused, and the log never has the
// record. A record that the data or your code refuse is logged, so a repetition gets the same refusal. Migrations
// aren't tried, and a follower with another program or release of SQLite can still halt at a record that has passed. A
// trial has these limits:
// * Its time is the write's timeout, less a tenth of it, but at most 1 s less. A timer's record gets 5 s, and twice as
//   much after each failure for lack of time, up to 160 s. That timer then pauses for nine times as long as it has run.
// * It may write a third of the least space that a running voter has above its default reserve, and at least 1 MiB.
//   Temporary files count. With many groups or partitions, that is divided by the number of hosts. A write with
//   `frees_space` may use all of the leader's space.
// * RunSql may return 1 GiB of rows.
//
// Once deletions have freed 1 MiB, the file shrinks: by up to 16 MiB with each commit, and by 4 MiB each second, or
// each minute in sharded state. Freed pages aren't overwritten, unless `set_up` turns secure_delete on. A record that
// changes many pages needs room in SQLite's temporary directory, which SQLITE_TMPDIR names.
//
// A file that another program or an early release has created may lack auto_vacuum, and so do the other nodes' copies
// of it. It reuses freed pages, but never shrinks, so a node with a full disk keeps refusing writes after you have
// deleted rows. Enlarge the disk, or stop each node in turn, and run `PRAGMA auto_vacuum = INCREMENTAL; VACUUM` on its
// file where there is room. But VACUUM can renumber the rows of a table without an INTEGER PRIMARY KEY, which would
// make the nodes differ. With such a table, vacuum only one node's file, take a backup of that node, and restore the
// quorum from it.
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
  // Open refuses a directory that is in use. In sharded state, make one in each replica's directory.
  std::string directory = {};
  // Only for a program that had no migrations at first. It runs once, in a database without tables, and must insert no
  // rows. Open refuses an edited one, so keep it when you add `migrations`.
  std::string schema = {};
  // Each has any number of statements, and runs as one transaction. Add to the end, and edit only one that has failed.
  // Open refuses a program without any.
  //
  // Foreign keys are off during a migration, and are checked afterwards. So SQLite's recipe for changing a table works,
  // with or without its pragmas, BEGIN and COMMIT: create the new table, copy the rows, drop the old one, and rename
  // the new one. Dropping a table also drops its indexes, triggers and AUTOINCREMENT counter, so create them again.
  // Views and other tables' triggers that name it must be dropped first, and created again too. Don't use that recipe
  // in a record: foreign keys are on there, so DROP TABLE sets off ON DELETE CASCADE.
  //
  // A migration fails, and changes nothing, if one of its statements or that check fails. It also fails if it:
  // * leaves a view, a trigger or a foreign key that names something missing;
  // * leaves something in TEMP. It may use temporary tables, unless TEMP has something already;
  // * gives a table the name of a virtual table's inner one, such as posts_content beside the full-text index posts;
  // * says `PRAGMA foreign_keys = ON`, and then has a statement that would set off an ON DELETE or ON UPDATE action.
  //
  // A failed text stays in the log. A node that was down runs it when it catches up, and halts if it succeeds there. So
  // if an SQL function was missing, register it under another name, and use that name in the corrected text.
  std::vector<std::string> migrations = {};
  // Registers functions and collations, and sets pragmas. It runs on a new connection, before your other SQL.
  // Health names members whose settings differ. To change a pragma that decides what a record does, use a migration.
  // Views have further, read-only connections. Functions run on those at the same time, and on other threads.
  // So make functions and collations thread-safe. Don't let them point into the state machine, because an interrupted
  // call may still run when that is destroyed. They must be deterministic, and the same on all nodes.
  //
  // It must not write, so it can't make a table, set journal_mode or auto_vacuum, or run wal_checkpoint. Open refuses
  // query_only, and logs `event=database_warning` for max_page_count, `synchronous = OFF` and `locking_mode =
  // EXCLUSIVE`. With that mode, each View would wait for a second and fail. `PRAGMA threads` applies only to views,
  // because a sort on several threads would order a record's equal rows by timing. On a view's connection, the library
  // replaces your authorizer and progress handler.
  //
  // The file "database.pragmas" remembers the pragmas that decide what a record does, and Open refuses other values.
  // That includes a correction on a node that has run with a wrong one, because its state may be wrong. Once the other
  // voters are ready, start that node empty. Then compare the replicas, since another may have copied its state. Only
  // if no record can have depended on the pragma, remove that file instead.
  //
  // A migration can't switch case_sensitive_like or trusted_schema, because those can make a schema unreadable. A
  // restore with a new `set_up` can, but fails with "malformed database schema" if the schema needs the old setting, as
  // it does with json_valid in a CHECK, or LIKE in an index.
  std::function<absl::Status(sqlite3* db)> set_up = {};
  // Foreign keys are checked and enforced from the migration with this number on. INT32_MAX: never. The earlier ones
  // say so in their logged text, so a change that reaches an applied one counts as an edit.
  int32_t foreign_keys_from = 1;
  // RunClientSql refuses its text after about so many steps of SQLite's virtual machine. 0: never.
  int32_t client_steps_max = 50'000'000;
  // A migration that rewrites rows waits until this member's disk has so many times their size free. 0: it never waits.
  // That concerns one that copies, updates, indexes or deletes rows, or drops a column. Adding a table or a column
  // never waits. The room comes on top of the default reserve. Each affected table counts once, and one of 65,536 pages
  // (256 MiB) or more counts as the whole database. The databases of one process on one disk add up.
  double migration_room_factor = 2;
  // View fails with kOverloaded while so many are open. Each takes two file descriptors, and a page cache.
  // All views of a process may use an eighth of its `ulimit -n`. Its databases get equal shares of that, and at least
  // one view each. With a limit of 1,024 and 12 partitions, each has five, so raise the limit for sharded state.
  int32_t views_max = 64;
  // All views are revoked when the write-ahead log has grown by so many bytes since the last moment without one.
  // Count some pages for each commit, however small its records are. After the views have ended, the apply thread
  // copies those pages into the database, so a higher limit can mean a longer pause of the writes.
  uint64_t view_wal_bytes_max = uint64_t{256} << 20;
  // Only for a program that has set it with quorate 1.1: keep the value, because it is part of the logged texts.
  // Once a migration from this number on is in the log, even a failed one, don't roll back to quorate 1.0.
  int32_t rules_2_from = INT32_MAX;
  // For QuorumOptions::existing_state: the existing data have had so many of `migrations`, which then don't run. It
  // does nothing to an empty database, or to one that a member has used.
  // Open checks the existing data as it would check a migration's result. With too low a number, a migration runs a
  // second time and fails, and the node doesn't become ready. With too high a one, it becomes ready without the skipped
  // changes. In both cases, begin again with a copy of the original file and an empty `storage.path`.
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
  // The data's errors include constraints, bad JSON, overflows, RAISE, and a full-text index that is out of step with
  // its content. A deferred foreign key that is still violated at the record's end refuses it too. If the file is
  // damaged, a leader reports `database_unsound` and the write is repeated at its successor, while a follower halts.
  // Elsewhere, a violated constraint is FailedPrecondition, and undoes only its statement.
  // A read also refuses ATTACH, ANALYZE and VACUUM. Up to 128 statements stay prepared.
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
  // The library doesn't see the errors of your calls on it, so refuse the record, or return them from ApplyRecord.
  // Nothing checks what a read does through it. If the quorum's data are in UTF-16, an empty node needs a new
  // connection to install its copy, and runs `set_up` again. If the program has called db() by then, the node halts
  // instead, and works from its next start on.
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
  // Yours then runs on the apply thread. To find that out, the adapter calls it, and the method above returns a
  // placeholder meanwhile.
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override;
  [[nodiscard]] bool has_database_digest() const override { return true; }
  absl::StatusOr<DeferredAnswer> CaptureDatabaseDigest() override { return DigestFromView(); }

 protected:
  // As StateMachine::Apply, for one record. Its transaction is shared with other records. An error in `*record.refusal`
  // rolls the record back. Keep all state in the database, and cause nothing outside of it: the leader calls this for
  // records that are never committed, a record can be refused after this call, and the call may be repeated.
  // Before the first migration, your own SQL must not end it.
  // Avoid OR ROLLBACK and RAISE(ROLLBACK): like the step limit, they undo the shared transaction, so that its earlier
  // records run again. A burst of them takes quadratic time. ABORT refuses the whole record too.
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
