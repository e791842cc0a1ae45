#include "service/databases/sqlite/transaction.h"

#include "absl/cleanup/cleanup.h"

namespace quorate::databases {
namespace {

absl::Status EndedTransaction(const CommittedRecord& record) {
  return absl::InternalError(absl::StrCat("SQLite: the record at offset ", record.offset.value(),
                                          " has rolled back the transaction that it shares with other records"));
}

bool ViolatesDeferredKey(sqlite3* db) {
  int violates = 0;
  int unused = 0;
  sqlite3_db_status(db, SQLITE_DBSTATUS_DEFERRED_FKS, &violates, &unused, 0);
  return violates != 0;
}

}  // namespace

absl::Status SharedTransaction::Begin() {
  return IsInTransaction(db_) ? absl::OkStatus() : runner_->RunOwn("BEGIN IMMEDIATE");
}

absl::Status SharedTransaction::BeginForOthers() {
  if (record_ != nullptr) return record_->verdict();
  is_repeatable_ = false;
  return Begin();
}

absl::Status SharedTransaction::Apply(absl::Span<const CommittedRecord> records, RecordRules rules) {
  if (absl::Status begun = Begin(); !begun.ok()) return begun;
  for (const CommittedRecord& record : records) {
    if (rules == RecordRules::kNone) {
      if (absl::Status applied = apply_(record); !applied.ok()) return applied;
      if (!IsInTransaction(db_)) return EndedTransaction(record);
      continue;
    }
    const absl::StatusOr<bool> took_effect = ApplyWhole(record, rules);
    if (!took_effect.ok()) return took_effect.status();
    if (*took_effect) kept_.push_back({record.offset, record.epoch, record.time, std::string(record.data)});
    if (IsInTransaction(db_)) continue;
    if (absl::Status repeated = Repeat(record, rules); !repeated.ok()) return repeated;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> SharedTransaction::ApplyWhole(const CommittedRecord& record, RecordRules rules) {
  if (absl::Status marked = runner_->RunOwn("SAVEPOINT quorate_record"); !marked.ok()) return marked;
  const bool is_early = rules == RecordRules::kEarly;
  SqlScope scope{is_early ? SqlScope::Kind::kEarlyRecord : SqlScope::Kind::kRecord, record.offset, record.time,
                 record.data};
  record_ = &scope;
  const absl::Cleanup leave = [this] { record_ = nullptr; };
  absl::Status refusal;
  CommittedRecord passed = record;
  passed.refusal = &refusal;
  // A query that only computes the result can refuse the record, or draw random values. So all members must run it.
  std::string unwanted;
  if (passed.result == nullptr && !is_early) passed.result = &unwanted;
  absl::Status returned;
  const auto call = [&] { returned = apply_(passed); };
  is_early ? call() : runner_->Within(scope, call);

  if (!scope.fault.ok()) return scope.fault;
  if (scope.refusal.ok() && !returned.ok()) return returned;
  if (scope.refusal.ok() && refusal.ok()) {
    if (!IsInTransaction(db_)) return EndedTransaction(record);
    if (is_early || !ViolatesDeferredKey(db_)) {
      if (absl::Status released = runner_->RunOwn("RELEASE quorate_record"); !released.ok()) return released;
      return true;
    }
    scope.Refuse("FOREIGN KEY constraint failed");
  }
  if (IsInTransaction(db_)) {
    absl::Status undone = runner_->RunOwn("ROLLBACK TO quorate_record");
    if (undone.ok()) undone = runner_->RunOwn("RELEASE quorate_record");
    if (!undone.ok()) return undone;
  }
  // Before the first migration, a program may put the error into the result, as its members of release 0.5 do.
  if (!is_early || !returned.ok()) refusal.Update(scope.refusal);
  if (!refusal.ok() && record.result != nullptr) record.result->clear();
  if (record.refusal != nullptr) *record.refusal = refusal;
  return false;
}

absl::Status SharedTransaction::Repeat(const CommittedRecord& culprit, RecordRules rules) {
  if (!is_repeatable_) return EndedTransaction(culprit);
  runner_->ForgetSchema();
  if (absl::Status begun = Begin(); !begun.ok()) return begun;
  for (const KeptRecord& kept : kept_) {
    const absl::StatusOr<bool> took_effect =
        ApplyWhole({kept.offset, kept.epoch, kept.data, nullptr, kept.time}, rules);
    if (!took_effect.ok()) return took_effect.status();
    if (*took_effect) continue;
    return absl::InternalError(absl::StrCat("SQLite: the record at offset ", kept.offset.value(),
                                            " was refused when it was applied again: ApplyRecord must depend only on "
                                            "the record and the database"));
  }
  return absl::OkStatus();
}

absl::StatusOr<SqlRows> SharedTransaction::RunForClient(const std::string& text) {
  if (runner_->is_within_scope()) return runner_->RunForClient(text);
  SqlScope read{SqlScope::Kind::kRead};
  SqlScope& scope = record_ == nullptr ? read : *record_;
  absl::StatusOr<SqlRows> rows;
  if (scope.verdict().ok()) runner_->Within(scope, [&] { rows = runner_->RunForClient(text); });
  if (!scope.verdict().ok()) return scope.verdict();
  return rows;
}

absl::Status SharedTransaction::Commit(absl::string_view note) {
  kept_.clear();
  is_repeatable_ = true;
  absl::Status status = Begin();
  if (status.ok()) status = runner_->RunOwn("REPLACE INTO quorate_note VALUES (1, ?)", {SqlValue::Blob(note)});
  return status.ok() ? files_->Commit([this] { return runner_->RunOwn("COMMIT"); }) : status;
}

absl::Status SharedTransaction::RollBack() {
  kept_.clear();
  is_repeatable_ = true;
  runner_->ForgetSchema();
  return IsInTransaction(db_) ? runner_->RunOwn("ROLLBACK") : absl::OkStatus();
}

}  // namespace quorate::databases
