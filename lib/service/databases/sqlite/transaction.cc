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

bool HasVirtualTable(sqlite3* db) {
  return SqliteNumber(db, "SELECT 1 FROM main.sqlite_schema WHERE rootpage = 0 AND type = 'table'") != 0;
}

constexpr char kUsedUpCounters[] = "FROM main.sqlite_sequence WHERE CAST(seq AS INTEGER) = 9223372036854775807";

// Also true if the schema can't be read, so that the query which follows reports that.
bool HasSqlCounters(sqlite3* db) {
  return sqlite3_table_column_metadata(db, "main", "sqlite_sequence", nullptr, nullptr, nullptr, nullptr, nullptr,
                                       nullptr) != SQLITE_ERROR;
}

}  // namespace

bool SharedTransaction::Attempt::Refine(const SqlScope& scope) {
  // An FTS4 index reads its content table's columns when it connects, which any earlier read may have made it do. That
  // matters once the record has dropped the table.
  const bool may_borrow_columns = scope.changes_schema && scope.has_borrowed_columns;
  // An R-tree's connection remembers how its last insert went, even one that was rolled back. That decides where the
  // rows of a removed node go, and so their order.
  const bool moves_rtree_rows = scope.has_rules_2 && scope.removes_rtree_node;
  if ((may_borrow_columns || moves_rtree_rows) && !reconnects) {
    reconnects = true;
  } else if (scope.is_count_close && steps == Steps::kRough) {
    steps = Steps::kExact;
  } else if (scope.lacks_rowids && scope.kind == SqlScope::Kind::kRecord && !rewinds_counters) {
    rewinds_counters = true;
  } else {
    return false;
  }
  return true;
}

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
    if (absl::Status applied = ApplyToVerdict(record, rules); !applied.ok()) return applied;
  }
  return absl::OkStatus();
}

absl::Status SharedTransaction::ApplyToVerdict(const CommittedRecord& record, RecordRules rules) {
  for (Attempt attempt;;) {
    const absl::StatusOr<Ending> ending = ApplyWhole(record, rules, &attempt);
    if (!ending.ok()) return ending.status();
    if (*ending == Ending::kApplied) {
      kept_.push_back(
          {record.offset, record.epoch, record.time, std::string(record.data), std::string(record.sender), attempt});
    }
    absl::Status status = IsInTransaction(db_) ? absl::OkStatus() : Repeat(record, rules);
    if (!status.ok() || *ending != Ending::kOpen) return status;
    if (record.result != nullptr) record.result->clear();
    if (record.sent != nullptr) record.sent->clear();
  }
}

absl::Status SharedTransaction::BeginRecord(const Attempt& attempt) {
  if (attempt.steps == Attempt::Steps::kExact || attempt.reconnects) runner_->ForgetSchema();
  absl::Status marked = runner_->RunOwn("SAVEPOINT quorate_record");
  return marked.ok() && attempt.rewinds_counters ? RemoveUsedUpCounters() : marked;
}

absl::Status SharedTransaction::RemoveUsedUpCounters() {
  return HasSqlCounters(db_) ? runner_->RunOwn(absl::StrCat("DELETE ", kUsedUpCounters)) : absl::OkStatus();
}

absl::Status SharedTransaction::NoteChanges(const SqlScope& scope) {
  const absl::StatusOr<uint64_t> hash = runner_->HashOfChanges(scope);
  if (hash.ok() && *hash != 0) hashes_[scope.offset] = *hash;
  return hash.status();
}

uint64_t SharedTransaction::HashOfChanges(Offset begin, Offset end) const {
  uint64_t sum = 0;
  for (auto at = hashes_.lower_bound(begin); at != hashes_.end() && at->first < end; ++at) sum += at->second;
  return sum;
}

void SharedTransaction::CheckRecordsEnd(SqlScope& scope) {
  if (scope.kind == SqlScope::Kind::kRecord && ViolatesDeferredKey(db_)) scope.Refuse("FOREIGN KEY constraint failed");
  if (!scope.has_rules_2) return;
  // A counter also passes an id whose row is never inserted, and no hook sees that.
  const absl::StatusOr<bool> is_used_up = HasUsedUpCounter();
  scope.fault.Update(is_used_up.status());
  if (is_used_up.value_or(false)) scope.Refuse("the largest rowid is reserved");
}

absl::StatusOr<bool> SharedTransaction::HasUsedUpCounter() {
  static const auto* const query = new std::string(absl::StrCat("SELECT 1 ", kUsedUpCounters));
  return HasSqlCounters(db_) ? runner_->FindsOwn(*query) : false;
}

absl::Status SharedTransaction::KeepRecord(SqlScope& scope) {
  runner_->BeginFlushingSavepoint(scope);
  if (!scope.fault.ok()) return scope.fault;
  // An index whose write has failed is in no state to go on.
  if (!scope.refusal.ok()) return IsInTransaction(db_) ? runner_->RunOwn("ROLLBACK") : absl::OkStatus();
  const absl::Status released = runner_->RunOwn("RELEASE quorate_record");
  return released.ok() && scope.has_rolled_back ? runner_->ReconnectVirtualTables() : released;
}

absl::Status SharedTransaction::UndoRecord(bool has_changed_rows) {
  absl::Status undone;
  // The runner can't enlist a virtual table that it hasn't seen being made, so only a whole rollback reaches it.
  if (IsInTransaction(db_) && record_->has_new_virtual_table && is_repeatable_) return runner_->RunOwn("ROLLBACK");
  if (IsInTransaction(db_)) {
    undone = runner_->RunOwn("ROLLBACK TO quorate_record");
    if (undone.ok()) undone = runner_->RunOwn("RELEASE quorate_record");
  }
  return undone.ok() && has_changed_rows ? runner_->ReconnectVirtualTables() : undone;
}

absl::StatusOr<SharedTransaction::Ending> SharedTransaction::ApplyWhole(const CommittedRecord& record,
                                                                        RecordRules rules, Attempt* attempt) {
  if (absl::Status begun = BeginRecord(*attempt); !begun.ok()) return begun;
  const bool is_early = rules == RecordRules::kEarly;
  SqlScope scope{is_early ? SqlScope::Kind::kEarlyRecord : SqlScope::Kind::kRecord, record.offset, record.time,
                 record.data};
  scope.has_rules_2 = rules == RecordRules::kSecond;
  scope.counts_roughly = attempt->steps != Attempt::Steps::kExact;
  record_ = &scope;
  const absl::Cleanup leave = [this] { record_ = nullptr; };
  const int64_t changes = sqlite3_total_changes64(db_);
  const auto schema_version = [&] { return is_early ? SqliteNumber(db_, "PRAGMA main.schema_version") : 0; };
  const int64_t first_schema_version = schema_version();
  absl::Status refusal;
  CommittedRecord passed = record;
  passed.refusal = &refusal;
  // A query that only computes the result can refuse the record, or draw random values. So all members must run it.
  std::string unwanted;
  if (passed.result == nullptr && !is_early) passed.result = &unwanted;
  absl::Status returned;
  const auto call = [&] { returned = apply_(passed); };
  is_early ? call() : runner_->Within(scope, call);
  // No authorizer watches an early record, so after a change of the schema any virtual table may be new.
  if (schema_version() != first_schema_version) scope.has_new_virtual_table |= HasVirtualTable(db_);

  if (!scope.fault.ok()) return scope.fault;
  if (attempt->Refine(scope)) {
    if (absl::Status undone = UndoRecord(/*has_changed_rows=*/true); !undone.ok()) return undone;
    return Ending::kOpen;
  }
  // No program can write to such a table, so a halt would have no way out.
  if (!returned.ok() && !scope.protected_write.empty()) scope.Refuse(scope.protected_write);
  if (scope.refusal.ok() && !returned.ok()) return returned;
  if (scope.refusal.ok() && refusal.ok()) {
    if (!IsInTransaction(db_)) return EndedTransaction(record);
    CheckRecordsEnd(scope);
  }
  const bool is_kept = scope.verdict().ok() && refusal.ok();
  absl::Status ended = scope.fault;
  if (ended.ok()) ended = is_kept ? KeepRecord(scope) : UndoRecord(sqlite3_total_changes64(db_) != changes);
  if (ended.ok() && is_kept && scope.refusal.ok()) ended = NoteChanges(scope);
  if (!ended.ok()) return ended;
  if (is_kept && scope.refusal.ok()) return Ending::kApplied;
  // Before the first migration, a program may put the error into the result, as its members of release 0.5 do.
  if (!is_early || !returned.ok() || is_kept) refusal.Update(scope.refusal);
  if (!refusal.ok() && record.result != nullptr) record.result->clear();
  if (record.refusal != nullptr) *record.refusal = refusal;
  return Ending::kRefused;
}

absl::Status SharedTransaction::Repeat(const CommittedRecord& culprit, RecordRules rules) {
  if (!is_repeatable_) return EndedTransaction(culprit);
  runner_->ForgetSchema();
  if (absl::Status begun = Begin(); !begun.ok()) return begun;
  for (const KeptRecord& kept : kept_) {
    Attempt attempt = kept.attempt;
    attempt.steps = Attempt::Steps::kKnownToFit;
    // Its first run has sent its messages.
    const absl::StatusOr<Ending> ending =
        ApplyWhole({kept.offset, kept.epoch, kept.data, nullptr, kept.time, nullptr, kept.sender}, rules, &attempt);
    if (!ending.ok()) return ending.status();
    if (*ending == Ending::kApplied) continue;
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
  hashes_.clear();
  is_repeatable_ = true;
  absl::Status status = Begin();
  // An update of equal size writes only the pages that differ. REPLACE would write a long queue of messages again.
  constexpr char kStoreNote[] =
      "INSERT INTO quorate_note VALUES (1, ?) ON CONFLICT (id) DO UPDATE SET note = excluded.note";
  if (status.ok()) status = runner_->RunOwn(kStoreNote, {SqlValue::Blob(note)});
  return status.ok() ? files_->Commit([this] { return runner_->RunOwn("COMMIT"); }) : status;
}

absl::Status SharedTransaction::RollBack() {
  kept_.clear();
  hashes_.clear();
  is_repeatable_ = true;
  runner_->ForgetSchema();
  return IsInTransaction(db_) ? runner_->RunOwn("ROLLBACK") : absl::OkStatus();
}

}  // namespace quorate::databases
