#include "quorate/sqlite_state_machine.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/system.h"
#include "quorum/context/disk_room.h"
#include "quorum/state/apply/local_call.h"
#include "service/databases/digest_choice.h"
#include "service/databases/sqlite/digest.h"
#include "service/databases/sqlite/files.h"
#include "service/databases/sqlite/first_schema.h"
#include "service/databases/sqlite/migration_room.h"
#include "service/databases/sqlite/migrations.h"
#include "service/databases/sqlite/permissions.h"
#include "service/databases/sqlite/runner.h"
#include "service/databases/sqlite/settings.h"
#include "service/databases/sqlite/tokens.h"
#include "service/databases/sqlite/transaction.h"
#include "service/databases/sqlite/trial.h"
#include "service/databases/sqlite/views.h"

namespace quorate {
namespace {

absl::Status SqliteIsClosed() { return absl::InternalError("SQLite: the database isn't open"); }

SqliteOptions CompleteSqliteOptions(SqliteOptions options) {
  options.directory = PosixFileSystem()->AbsolutePath(options.directory).value_or(options.directory);
  int32_t number = 0;
  for (std::string& text : options.migrations) text = databases::MarkedMigration(options, ++number, text);
  return options;
}

// A released program may have got along with a fault of its set_up, and so only gets a warning.
bool MustHaveSoundSetUp(const SqliteOptions& options) { return options.rules_2_from <= std::ssize(options.migrations); }

// Fills in the settings and the warnings.
absl::Status InspectSqliteSetUp(sqlite3* db, const SqliteOptions& options, OpenedDatabase* opened) {
  for (databases::BreakingPragma& pragma : databases::FindBreakingPragmas(db)) {
    if (pragma.is_fatal || MustHaveSoundSetUp(options)) return absl::InvalidArgumentError(pragma.message);
    opened->warnings.push_back(std::move(pragma.message));
  }
  auto settings = databases::DescribeSqlSettings(db);
  if (!settings.ok()) return settings.status();
  opened->settings = *std::move(settings);
  opened->settings["client_steps_max"] = absl::StrCat(options.client_steps_max);
  return absl::OkStatus();
}

}  // namespace

struct SqliteStateMachine::SqliteParts {
  SqliteParts(std::unique_ptr<databases::SqliteFiles> opened, const SqliteOptions* options,
              databases::SharedTransaction::ApplyRecord apply)
      : files(std::move(opened)),
        runner(files.get(), options->client_steps_max),
        transaction(files.get(), &runner, std::move(apply)),
        first_schema(files.get(), options),
        migrations(files->db(), &runner, &transaction, options),
        room(files->db(), options) {}

  // Before the first migration, records and Open may set pragmas as in release 0.5. A read's pragma would outlast it.
  absl::Status RunOne(const SqliteStateMachine& machine, const std::string& text, databases::SqlRunner::Bind bind,
                      databases::SqlRunner::OnRow on_row) {
    const bool has_rules = migrations.applied() > 0 || quorum::LocalCall::RunsFor(&machine);
    if (has_rules && !runner.is_within_scope()) {
      if (absl::Status harmless = databases::CheckKeepsConnection(text); !harmless.ok()) return harmless;
    }
    return runner.RunOne(text, bind, on_row);
  }

  const std::unique_ptr<databases::SqliteFiles> files;
  databases::SqlRunner runner;
  databases::SharedTransaction transaction;
  databases::FirstSchema first_schema;
  databases::SqliteMigrations migrations;
  databases::MigrationRoom room;
  databases::DigestChoice digest_choice;
  std::optional<databases::SqlTrial> trial;  // until its Commit or UndoTrial
  OpenedDatabase from_set_up;                // only the settings and the warnings
  std::atomic<bool> is_db_lent{false};       // the application may keep the connection
};

SqliteStateMachine::SqliteStateMachine(SqliteOptions options)
    : sqlite_options_(CompleteSqliteOptions(std::move(options))),
      sqlite_views_(std::make_unique<databases::SqliteViews>(&sqlite_options_)) {}

SqliteStateMachine::~SqliteStateMachine() { sqlite_views_->Close(databases::ViewWasClosed()); }

sqlite3* SqliteStateMachine::db() const {
  if (sqlite_ == nullptr) return nullptr;
  sqlite_->is_db_lent = true;
  return sqlite_->files->db();
}

int32_t SqliteStateMachine::applied_migrations() const {
  return sqlite_ == nullptr ? 0 : sqlite_->migrations.applied();
}

// ---- The application's SQL ----

absl::StatusOr<SqlRows> SqliteStateMachine::RunSql(const std::string& statement,
                                                   absl::Span<const SqlValue> parameters) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  const auto bind = [&](sqlite3_stmt* prepared) {
    if (sqlite3_bind_parameter_count(prepared) != std::ssize(parameters)) return SQLITE_RANGE;
    return databases::BindSqlValues(prepared, parameters);
  };
  SqlRows rows;
  const auto add_row = [&](sqlite3_stmt* running) {
    rows.push_back(databases::CurrentSqlRow(running));
    if (databases::SqlTrial* const trial = databases::SqlTrial::Running()) trial->CountRow(rows.back());
  };
  if (absl::Status ran = sqlite_->RunOne(*this, statement, bind, add_row); !ran.ok()) return ran;
  return rows;
}

absl::StatusOr<SqlRows> SqliteStateMachine::RunClientSql(const std::string& statements) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  return sqlite_->transaction.RunForClient(statements);
}

absl::Status SqliteStateMachine::Begin() {
  return sqlite_ == nullptr ? SqliteIsClosed() : sqlite_->transaction.BeginForOthers();
}

// ---- Views ----

absl::StatusOr<SqliteView> SqliteStateMachine::View() {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  if (!sqlite_->transaction.is_committed()) return databases::ViewNeedsCommit();
  return sqlite_views_->Take(*sqlite_->files, applied_migrations());
}

absl::StatusOr<DeferredAnswer> SqliteStateMachine::DigestFromView() {
  if (sqlite_ == nullptr || !sqlite_->transaction.is_committed()) return DeferredAnswer();
  return sqlite_views_->CaptureDigest(*sqlite_->files, applied_migrations());
}

absl::StatusOr<DeferredAnswer> SqliteStateMachine::CaptureDigestForComparison() {
  if (sqlite_ == nullptr) return DeferredAnswer();
  return sqlite_->digest_choice.Capture(*this, [this] { return DigestFromView(); });
}

void SqliteStateMachine::RevokeDatabaseViews(const absl::Status& cause) { sqlite_views_->Revoke(cause); }

// ---- The node's calls ----

DatabaseProgram SqliteStateMachine::DescribeDatabaseProgram() const {
  const std::vector<std::string>& texts = sqlite_options_.migrations;
  const bool begins_empty =
      texts.empty() || databases::FirstSqlToken(databases::MigrationText(texts[0]).sql.c_str()).empty();
  return {.migrations = texts,
          .release = absl::StrCat("SQLite ", sqlite3_libversion()),
          .works_unmigrated = begins_empty || !sqlite_options_.schema.empty()};
}

absl::Status SqliteStateMachine::ConnectSqlite() {
  if (sqlite_options_.migrations.empty()) {
    return absl::InvalidArgumentError(
        "SQLite: this program has no migrations, so it may keep state in fields, which no rollback undoes. Keep all "
        "state in the database, and add a first migration, which may be empty: .migrations = {\"\"} "
        "(docs/manual/upgrade.md)");
  }
  if (sqlite_options_.baseline < 0 || sqlite_options_.baseline > std::ssize(sqlite_options_.migrations)) {
    return absl::InvalidArgumentError("SQLite: SqliteOptions::baseline must be from 0 to the number of migrations");
  }
  auto files = databases::SqliteFiles::Open(sqlite_options_.directory);
  if (!files.ok()) return files.status();
  auto parts = std::make_unique<SqliteParts>(*std::move(files), &sqlite_options_,
                                             [this](const CommittedRecord& record) { return ApplyRecord(record); });
  absl::Status status = parts->first_schema.SetUp();
  if (status.ok()) status = InspectSqliteSetUp(parts->files->db(), sqlite_options_, &parts->from_set_up);
  if (status.ok()) sqlite_ = std::move(parts);
  return status;
}

absl::StatusOr<OpenedDatabase> SqliteStateMachine::Open() {
  if (absl::Status connected = sqlite_ == nullptr ? ConnectSqlite() : absl::OkStatus(); !connected.ok())
    return connected;
  sqlite_->files->ExpectPragmas();
  sqlite_->runner.codes().ExpectChoice(true);
  sqlite_->room.Release();
  sqlite_->trial.reset();
  absl::Status status = sqlite_->transaction.RollBack();
  if (status.ok()) status = sqlite_->migrations.Load();
  if (status.ok()) status = sqlite_->first_schema.Check();
  if (!status.ok()) return status;
  const absl::StatusOr<SqlRows> note = RunSql("SELECT note FROM quorate_note WHERE id = 1");
  if (!note.ok()) return note.status();
  const absl::StatusOr<bool> has_data = sqlite_->first_schema.HasData();
  if (!has_data.ok()) return has_data.status();
  if (note->empty() && *has_data) status = sqlite_->migrations.AdoptExistingData();
  if (status.ok()) status = sqlite_->first_schema.CheckPragmas(!note->empty());
  if (!status.ok()) return status;
  OpenedDatabase opened = sqlite_->from_set_up;
  opened.note = note->empty() ? "" : note->front()[0].text();
  opened.has_data = *has_data;
  if (applied_migrations() > 0 && sqlite_->transaction.HasUsedUpCounter().value_or(false)) {
    opened.warnings.emplace_back(
        "SQLite: an AUTOINCREMENT counter in sqlite_sequence is used up. Its table will go on after its largest "
        "rowid, and may so reuse the ids of deleted rows, unless a migration sets the counter first");
  }
  return opened;
}

absl::Status SqliteStateMachine::Apply(absl::Span<const CommittedRecord> records) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  const absl::StatusOr<databases::RecordRules> rules = sqlite_->migrations.PrepareForRecords();
  return rules.ok() ? sqlite_->transaction.Apply(records, *rules) : rules.status();
}

// Under the earlier rules, a rollback leaves traces in an R-tree, or in the application's fields.
absl::StatusOr<TrialResult> SqliteStateMachine::TryRecords(absl::Span<const CommittedRecord> records,
                                                           const TrialLimits& limits) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  const absl::StatusOr<databases::RecordRules> rules = sqlite_->migrations.PrepareForRecords();
  if (!rules.ok()) return rules.status();
  if (*rules != databases::RecordRules::kSecond) return TrialResult();
  databases::SqliteFiles& files = *sqlite_->files;
  databases::SqlTrial& trial = sqlite_->trial.has_value() ? *sqlite_->trial : sqlite_->trial.emplace();
  const uint64_t file_failures = databases::SqliteFileFailures();
  const absl::Status ran = trial.Run(files.db(), limits, [&] { return sqlite_->transaction.Apply(records, *rules); });
  if (databases::SqliteFileFailures() != file_failures)
    return ran.ok() ? absl::InternalError("SQLite: a read or a write of a file has failed") : ran;
  if (ran.ok() || trial.was_stopped()) return TrialResult{true, ran};
  // The application's own code must not pass for one of the trial's.
  return TrialResult{true,
                     {files.is_damaged() ? absl::StatusCode::kDataLoss : absl::StatusCode::kUnknown, ran.message()}};
}

// A plain rollback isn't enough: FTS5's settings and the schema in memory would stay as the trial has left them.
absl::Status SqliteStateMachine::UndoTrial() {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  const bool has_written = sqlite_->trial.has_value() && sqlite_->trial->has_written();
  sqlite_->trial.reset();
  absl::Status status = sqlite_->transaction.RollBack();
  if (status.ok()) status = sqlite_->runner.Reconnect();
  if (status.ok() && has_written) sqlite_->files->TruncateLog();
  return status;
}

uint64_t SqliteStateMachine::MeasureDatabaseRoom() {
  const absl::StatusOr<uint64_t> free = PosixFileSystem()->FreeBytes(sqlite_options_.directory);
  if (!free.ok()) return UINT64_MAX;
  return *free - std::min(*free, quorum::ReserveOn(PosixFileSystem(), sqlite_options_.directory, std::nullopt));
}

absl::Status SqliteStateMachine::ApplyLoggedKey(Offset /*offset*/, absl::string_view key) {
  return sqlite_ == nullptr ? SqliteIsClosed() : sqlite_->migrations.AdoptKey(key);
}

uint64_t SqliteStateMachine::HashOfChanges(Offset begin, Offset end) {
  return sqlite_ == nullptr ? 0 : sqlite_->transaction.HashOfChanges(begin, end);
}

absl::Status SqliteStateMachine::CheckRoomForMigration(int32_t number) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  if (number <= applied_migrations() || number > std::ssize(sqlite_options_.migrations)) return absl::OkStatus();
  return sqlite_->room.Check(number);
}

absl::Status SqliteStateMachine::ApplyLoggedMigration(const LoggedMigration& migration) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  absl::Status status = sqlite_->migrations.Run(migration);
  if (applied_migrations() < migration.number) sqlite_->room.Release();
  return status;
}

absl::Status SqliteStateMachine::Commit(absl::string_view note) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  sqlite_->trial.reset();
  absl::Status status = sqlite_->transaction.Begin();
  if (status.ok()) status = sqlite_->first_schema.Remember();
  if (status.ok()) status = sqlite_->migrations.BeforeCommit();
  if (status.ok()) status = sqlite_->transaction.Commit(note);
  if (status.ok()) status = sqlite_->migrations.AfterCommit();
  sqlite_->runner.codes().ExpectChoice(false);
  if (status.ok()) sqlite_views_->LimitLog(*sqlite_->files);
  sqlite_->room.Committed(applied_migrations());
  return status;
}

absl::Status SqliteStateMachine::Sync() { return sqlite_ == nullptr ? SqliteIsClosed() : sqlite_->files->Sync(); }

void SqliteStateMachine::Checkpoint(const std::string& directory, Done done) {
  if (sqlite_ == nullptr) return std::move(done)(SqliteIsClosed());
  sqlite_->files->Checkpoint(directory, std::move(done));
}

absl::Status SqliteStateMachine::Install(const std::string& directory) {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  sqlite_views_->Close(databases::ViewWasReplaced());
  absl::Status status = sqlite_->transaction.RollBack();
  if (status.ok()) status = sqlite_->files->Install(directory, [this] { sqlite_views_->AwaitClosed(); });
  if (!status.ok() || !sqlite_->files->needs_new_connection()) return status;
  if (sqlite_->is_db_lent) {
    return absl::FailedPreconditionError(
        "SQLite: the quorum's database has another text encoding, which needs a new connection, and this program may "
        "have kept db(). The copy is installed: start this member again");
  }
  sqlite_.reset();
  status = ConnectSqlite();
  return status.ok() ? Sync() : status;
}

absl::Status SqliteStateMachine::ProbeDatabaseFiles() {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  sqlite_views_->Tend(*sqlite_->files);
  return sqlite_->files->Probe();
}

absl::StatusOr<std::string> SqliteStateMachine::DigestForComparison() {
  if (sqlite_ == nullptr) return SqliteIsClosed();
  if (sqlite_->digest_choice.WantsStandIn()) return databases::DigestChoice::kStandIn;
  sqlite_->runner.codes().Begin();
  absl::StatusOr<std::string> digest = databases::DigestSqlite(sqlite_->files->db());
  sqlite_->runner.codes().End();
  if (!digest.ok()) sqlite_->files->NoticeDamage();
  return digest;
}

}  // namespace quorate
