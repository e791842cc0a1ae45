#include "quorum/state/apply/applier.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/state/digest_orders.h"
#include "quorum/state/gathering.h"
#include "quorum/state/refusals.h"
#include "raft/control_records.h"

namespace quorate::quorum {
namespace {

// Old logs have records from before this quorum level, and those have no time.
constexpr int16_t kRecordTimeLevel = 3;

// The host's source, on the snapshot thread: its calls are known as the host's code, like all others. The records of
// the client sessions go first. `source` may be null.
class KnownSource final : public SnapshotSource {
 public:
  KnownSource(HostCode* host, const std::atomic<bool>* abandoned, std::vector<std::string> sessions,
              std::unique_ptr<SnapshotSource> source)
      : host_(host), abandoned_(abandoned), sessions_(std::move(sessions)), source_(std::move(source)) {}
  // The source's destructor is the host's code too, and may release the node's last owner.
  ~KnownSource() override {
    (void)host_->Run(Name, [this] {
      source_.reset();
      return absl::OkStatus();
    });
  }

  absl::StatusOr<std::optional<std::string>> Next() override {
    if (next_session_ < sessions_.size()) return std::make_optional(std::move(sessions_[next_session_++]));
    absl::StatusOr<std::optional<std::string>> next = std::nullopt;
    if (source_ == nullptr) return next;
    const absl::Status called = host_->Run(Name, [&] {
      next = *abandoned_ ? absl::CancelledError("the host has left") : source_->Next();
      return absl::OkStatus();
    });
    if (!called.ok()) return called;
    return next;
  }

 private:
  static std::string Name() { return "the snapshot's source"; }

  HostCode* const host_;
  const std::atomic<bool>* const abandoned_;
  std::vector<std::string> sessions_;
  size_t next_session_ = 0;
  std::unique_ptr<SnapshotSource> source_;
};

}  // namespace

// ---- Applying ----

absl::Status Applier::Apply(absl::Span<const CommittedChunk> chunks) {
  absl::Status status = parts_.owner->WhyNotApplied();
  for (const CommittedChunk& chunk : chunks) {
    if (status.ok()) status = AddChunk(chunk);
  }
  if (status.ok()) status = Flush();
  if (status.ok() && messages_ != nullptr) messages_->SetLevel(level_);
  if (status.ok()) return status;
  // These are committed, and the other members apply them. A proposal that is complete already ignores the error.
  for (const CommittedChunk& chunk : chunks) {
    for (const ProposalWaiterPtr& waiter : chunk.proposals) waiter->Complete(status);
  }
  return status;
}

absl::Status Applier::AddChunk(const CommittedChunk& chunk) {
  absl::Span<const ProposalWaiterPtr> waiters = chunk.proposals;
  for (const Batch& batch : chunk.batches) {
    size_t own = 0;
    while (own < waiters.size() && waiters[own]->base_offset < batch.end_offset()) ++own;
    if (is_resuming() && own > 0) return parts_.database->Misfit("a new proposal before that");
    absl::Status added = is_resuming() ? Pass(batch) : Add(batch, waiters.first(own));
    if (added.ok() && !marks_.empty()) added = FlushAtMarks();
    if (!added.ok()) return added;
    if (parts_.database != nullptr) parts_.database->NoteVotersIn(batch);
    waiters.remove_prefix(own);
  }
  return absl::OkStatus();
}

absl::Status Applier::FlushAtMarks() {
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
  for (const uint64_t token : std::exchange(marks_, {})) parts_.owner->ReachedMark(token, applied_.end);
  return absl::OkStatus();
}

int16_t Applier::LevelAfter(const Batch& batch) const {
  if (raft::CarriesData(batch)) return level_;
  const auto sets = raft::VoterSetsIn(batch);
  return sets.ok() && !sets->empty() ? sets->back().second.notes().level : level_;
}

// M-112: the time is the highest stamp since the level's record. Snapshots and a database's note store it, so it is a
// function of the log. Before that record they store the last stamp, as earlier releases do.
void Applier::AdvanceTime(const Batch& batch) {
  const int64_t stamp_ms = batch.header().append_time_ms;
  added_time_ms_ = level_ >= kRecordTimeLevel ? std::max(added_time_ms_, stamp_ms) : stamp_ms;
  level_ = LevelAfter(batch);
}

absl::Status Applier::Add(const Batch& batch, absl::Span<const ProposalWaiterPtr> waiters) {
  if (HasVersionRecord(batch)) return ApplyVersionRecord(batch);
  // A flush encodes its refusals for one level, which must not depend on how records are grouped into calls.
  if (!records_.empty() &&
      (records_.size() + batch.record_count() > call_size_.records() || LevelAfter(batch) != level_)) {
    if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
    parts_.owner->BetweenCalls(applied_.end, /*is_inside_batch=*/false);
  }
  added_ = {batch.epoch(), batch.end_offset()};
  AdvanceTime(batch);
  WaitingBatch& waiting = batches_.emplace_back(WaitingBatch{waiters, batch.base_offset(), batch.end_offset()});
  if (raft::CarriesProposals(batch)) return AddSessionBatch(batch, &waiting);
  if (batch.kind() != BatchKind::kData) return absl::OkStatus();
  if (!waiters.empty()) waiting.results.resize(batch.record_count());
  AddRecords(batch.base_offset(), batch.epoch(), batch.Records(), waiters.empty() ? nullptr : waiting.results.data());
  return absl::OkStatus();
}

// The database has this batch already. Only the sessions follow it, with the results from the database's note.
absl::Status Applier::Pass(const Batch& batch) {
  const LogPosition end{batch.epoch(), batch.end_offset()};
  AdvanceTime(batch);
  absl::Status status = parts_.database->CheckFits(batch.base_offset(), end, added_time_ms_);
  if (status.ok() && raft::CarriesProposals(batch)) status = AddSessionBatch(batch, nullptr);
  if (!status.ok()) return status;
  applied_ = end;
  append_time_ms_ = added_time_ms_;
  return absl::OkStatus();
}

// Every member asks for the results, because any of them may have to answer a repetition. A proposal counts as applied
// before the next one is admitted, so that the sessions don't depend on how records are grouped into calls (M-30).
absl::Status Applier::AddSessionBatch(const Batch& batch, WaitingBatch* waiting) {
  const absl::StatusOr<std::vector<LoggedProposal>> proposals = DecodeSessionBatch(batch);
  if (!proposals.ok()) return proposals.status();
  if (waiting != nullptr) waiting->results.resize(batch.record_count());
  for (const LoggedProposal& proposal : *proposals) {
    if (proposal.records.empty()) {
      absl::StatusOr<Proposed> opened = Proposed{proposal.session_number, batch.epoch(), {std::string()}};
      if (!sessions_.Open({batch.epoch(), proposal.session_number}, proposal.offset, proposal.sessions_max)) {
        opened = MakeError(Reason::kOverloaded, Outcome::kNotApplied, "another session has the number that was drawn");
      }
      if (waiting != nullptr) skipped_.emplace(proposal.offset, Skipped{ProposalId(), std::move(opened)});
      continue;
    }
    if (IsMessageProposal(proposal.id) && messages_ != nullptr && level_ >= kMessagesLevel) {
      if (waiting == nullptr) continue;  // the database's note has its effects
      std::string* const result = waiting->results.data() + (proposal.offset - batch.base_offset());
      if (absl::Status added = AddMessages(proposal, batch.epoch(), result); !added.ok()) return added;
      continue;
    }
    if (proposal.id.has_value()) {
      if (waiting != nullptr && proposal.id->session == kDigestMarkSession) marks_.push_back(proposal.id->sequence);
      std::optional<uint32_t> checksum;
      if (level_ >= kProposalChecksumsLevel) checksum = ChecksumOfRecords(proposal.records);
      if (std::optional<absl::StatusOr<Proposed>> response = sessions_.Admit(*proposal.id, proposal.offset, checksum)) {
        if (waiting != nullptr) skipped_.emplace(proposal.offset, Skipped{*proposal.id, *std::move(response)});
        continue;
      }
      sessions_.Remember(*proposal.id, {proposal.offset, batch.epoch()}, checksum);
      if (waiting == nullptr) sessions_.KeepResults(*proposal.id, parts_.database->TakeResults(proposal.offset));
    }
    if (waiting == nullptr) continue;
    std::string* const results = waiting->results.data() + (proposal.offset - batch.base_offset());
    AddRecords(proposal.offset, batch.epoch(), proposal.records, results);
    if (proposal.id.has_value()) {
      admitted_.push_back({*proposal.id, proposal.offset, batch.epoch(), {results, proposal.records.size()}});
    }
  }
  return absl::OkStatus();
}

absl::Status Applier::AddMessages(const LoggedProposal& proposal, Epoch epoch, std::string* result) {
  const auto incoming = messages_->Add(proposal.offset, proposal.records, result);
  if (!incoming.ok()) return incoming.status();
  for (const auto& [index, sender] : *incoming) {
    AddRecords(proposal.offset + static_cast<int64_t>(index), epoch, {proposal.records[index]}, nullptr);
    records_.back().sender = sender;
  }
  return absl::OkStatus();
}

absl::StatusOr<bool> Applier::SettleMessages() {
  absl::StatusOr<bool> has_changed = messages_ == nullptr ? false : messages_->Settle(records_);
  for (const CommittedRecord& record : records_) {
    if (record.sent->empty()) continue;
    if (absl::Status alone = messages_ == nullptr ? CheckSendsNothing(record) : absl::OkStatus(); !alone.ok())
      return alone;
    record.sent->clear();
  }
  if (has_changed.value_or(false) && parts_.database != nullptr) parts_.database->SetMessages(messages_->Encode());
  return has_changed;
}

absl::Status Applier::LoadMessages(absl::string_view bytes) {
  if (messages_ != nullptr) return messages_->Load(bytes);
  if (bytes.empty()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kUnknown,
                   "the state has sent or received messages, so only a partition of sharded state can run it");
}

absl::Time Applier::TimeOf(int64_t stamp_ms) const {
  return level_ >= kRecordTimeLevel && stamp_ms > 0 ? absl::FromUnixMillis(stamp_ms) : absl::InfinitePast();
}

void Applier::AddRecords(Offset base, Epoch epoch, absl::Span<const absl::string_view> data, std::string* results) {
  const absl::Time time = AddedTime();
  for (size_t i = 0; i < data.size(); ++i) {
    records_.push_back(
        {base + static_cast<int64_t>(i), epoch, data[i], results == nullptr ? nullptr : results + i, time});
  }
}

absl::Status Applier::Flush() {
  if (batches_.empty()) return trial_.Undo();
  if (refusals_.size() < records_.size()) refusals_.resize(records_.size());
  sent_.resize(refusals_.size());
  for (size_t i = 0; i < records_.size(); ++i) {
    records_[i].refusal = &refusals_[i];
    records_[i].sent = &sent_[i];
  }
  const absl::StatusOr<bool> has_run = trial_.Settle(records_);
  if (!has_run.ok()) return has_run.status();
  for (absl::Span<const CommittedRecord> left = records_; !*has_run && !left.empty();) {
    const absl::Span<const CommittedRecord> some = left.subspan(0, call_size_.records());
    if (absl::Status applied = CallApply(some); !applied.ok()) return applied;
    left.remove_prefix(some.size());
    if (!left.empty()) parts_.owner->BetweenCalls(left.front().offset, /*is_inside_batch=*/true);
  }
  const absl::StatusOr<bool> has_message_news = SettleMessages();
  if (!has_message_news.ok()) return has_message_news.status();
  if (absl::Status noted = records_.empty() ? absl::OkStatus() : NoteEffects(); !noted.ok()) return noted;
  for (const Admitted& proposal : admitted_) {
    sessions_.KeepResults(proposal.id, {proposal.results.begin(), proposal.results.end()});
  }
  applied_ = added_;
  append_time_ms_ = added_time_ms_;
  const bool has_changed = !records_.empty() || *has_message_news;
  if (parts_.database != nullptr && (has_changed || parts_.database->has_old_history())) {
    if (absl::Status committed = Commit(has_changed); !committed.ok()) return committed;
  }
  // Repetitions copy their results before Complete moves them away.
  for (auto& [offset, skipped] : skipped_) skipped.response = AnswerRepetition(skipped);
  for (WaitingBatch& batch : batches_) Complete(batch);
  batches_.clear();
  records_.clear();
  admitted_.clear();
  skipped_.clear();
  return absl::OkStatus();
}

absl::Status Applier::CallApply(absl::Span<const CommittedRecord> records) {
  if (absl::Status stopped = parts_.owner->WhyNotApplied(); !stopped.ok()) return stopped;
  const Instant began = parts_.clock->Now();
  absl::Status applied = parts_.host->Run(
      [&] {
        return absl::StrCat("the state machine's Apply at offsets ", records.front().offset.value(), "..",
                            records.back().offset.value());
      },
      [&] { return *parts_.abandoned ? absl::OkStatus() : parts_.machine->Apply(records); });
  const Instant ended = parts_.clock->Now();
  call_size_.NoteCall(records.size(), ended - began);
  parts_.owner->Worked(began, ended);
  if (applied.ok()) return applied;
  return MakeError(Reason::kHalted, Outcome::kUnknown,
                   absl::StrCat(applied.message(),
                                ". These records are committed: if one of them is bad, restart with "
                                "an Apply that passes over it (docs/manual/writing-and-reading.md)"));
}

absl::Status Applier::Commit(bool has_records) {
  const Instant began = parts_.clock->Now();
  absl::Status status = parts_.database->Commit(applied_, append_time_ms_, has_records, sessions_);
  const Instant ended = parts_.clock->Now();
  call_size_.NoteCommit(ended - began);
  parts_.owner->Worked(began, ended);
  if (note_budget_.Spend(parts_.database->note_bytes(), parts_.database->results_begin(), applied_.end, sessions_,
                         began)) {
    parts_.owner->WantSnapshot();
  }
  return status;
}

// The table had no results yet for a proposal whose repetition waits for the same call.
absl::StatusOr<Proposed> Applier::AnswerRepetition(Skipped& skipped) const {
  if (ReasonOf(skipped.response.status()) != Reason::kTooLarge) return std::move(skipped.response);
  const auto first = std::ranges::find_if(admitted_, [&](const Admitted& proposal) {
    return proposal.id.session == skipped.id.session && proposal.id.sequence == SequenceOf(skipped.id);
  });
  const uint64_t inquired = InquiredRecord(skipped.id);
  if (first == admitted_.end() || inquired > first->results.size()) return std::move(skipped.response);
  if (inquired != 0)
    return Proposed{first->offset + static_cast<int64_t>(inquired - 1), first->epoch, {first->results[inquired - 1]}};
  return Proposed{first->offset, first->epoch, {first->results.begin(), first->results.end()}};
}

void Applier::Complete(WaitingBatch& batch) {
  for (const ProposalWaiterPtr& waiter : batch.waiters) {
    if (waiter->numbered != nullptr) {
      const Offset end = waiter->base_offset + static_cast<int64_t>(waiter->record_count);
      for (auto at = skipped_.lower_bound(waiter->base_offset); at != skipped_.end() && at->first < end; ++at)
        waiter->numbered->skipped.emplace_back(at->first - waiter->base_offset, std::move(at->second.response));
    } else if (const auto found = skipped_.find(waiter->base_offset); found != skipped_.end()) {
      waiter->Complete(std::move(found->second.response));
      continue;
    }
    const auto first = batch.results.begin() + (waiter->base_offset - batch.base);
    const auto last = first + static_cast<int64_t>(waiter->record_count);
    waiter->Complete(
        Proposed{waiter->base_offset, waiter->epoch, {std::make_move_iterator(first), std::make_move_iterator(last)}});
  }
}

// ---- Trials ----

TrialVerdict Applier::Try(const TrialOrder& order) {
  if (absl::Status stopped = parts_.owner->WhyNotApplied(); !stopped.ok()) return {.failure = std::move(stopped)};
  const Instant began = parts_.clock->Now();
  absl::StatusOr<TrialVerdict> verdict =
      trial_.Run(order, TimeOf(std::max(added_time_ms_, order.stamp_ms)), sessions_, messages_.get());
  parts_.owner->Worked(began, parts_.clock->Now());
  if (verdict.ok()) return *std::move(verdict);
  parts_.owner->Fail(verdict.status());
  UndoTrial();
  return {.failure = verdict.status()};
}

void Applier::UndoTrial() {
  const absl::Status undone = trial_.Undo();
  if (!undone.ok() && !*parts_.abandoned) parts_.owner->Fail(undone);
}

// ---- Versions ----

void Applier::ResumeAt(LogPosition stored, VersionsReport versions, absl::string_view messages) {
  if (absl::Status loaded = LoadMessages(messages); !loaded.ok()) parts_.owner->Fail(loaded);
  stored_ = stored;
  versions_ = std::move(versions.versions);
  is_new_ = versions.is_new;
  ReportVersions({}, stored.end);
}

void Applier::ReportVersions(std::vector<HashedEffect> effects, Offset replaced_at) {
  if (parts_.database == nullptr) return;
  parts_.database->SetVersions(versions_, is_new_);
  parts_.owner->VersionsChanged({versions_, is_new_, std::move(effects), replaced_at});
}

// Before the first migration, a member of an earlier release may pass the state on, and would drop the hash.
absl::Status Applier::NoteEffects() {
  std::vector<HashedEffect> effects;
  for (const CommittedRecord& record : records_) {
    if (record.result != nullptr) EncodeRefusal(*record.refusal, level_, record.result);
    if (record.refusal->ok()) continue;
    *record.refusal = absl::OkStatus();
    if (versions_.migrations == 0) continue;
    versions_.refusals_hash += HashOfRefusal(record.offset);
    effects.push_back({record.offset, HashOfRefusal(record.offset)});
  }
  // Members compare at the ends of batches, which each of them groups in another way.
  for (const WaitingBatch& batch : batches_) {
    if (absl::Status noted = NoteChanges(batch.base, batch.end, &effects); !noted.ok()) return noted;
  }
  std::ranges::sort(effects, {}, &HashedEffect::offset);
  if (std::exchange(is_new_, false) || !effects.empty()) ReportVersions(std::move(effects));
  return absl::OkStatus();
}

absl::Status Applier::NoteChanges(Offset begin, Offset end, std::vector<HashedEffect>* effects) {
  if (!versions_.has_key) return absl::OkStatus();
  const absl::StatusOr<uint64_t> hash = parts_.database->HashOfChanges(begin, end);
  if (!hash.ok() || *hash == 0) return hash.status();
  versions_.changes_hash += *hash;
  effects->push_back({begin, *hash});
  return absl::OkStatus();
}

// M-240: the state stays exactly below a record that this program can't follow.
absl::Status Applier::ApplyVersionRecord(const Batch& batch) {
  if (absl::Status flushed = Flush(); !flushed.ok()) return flushed;
  const absl::StatusOr<VersionRecord> record = DecodeVersionRecord(batch);
  if (!record.ok()) return record.status();
  AdvanceTime(batch);
  const StateVersions before = versions_;
  versions_.host_version = std::max(versions_.host_version, record->host_version);
  const Offset offset = batch.base_offset();
  absl::Status status = record->key.empty() ? Migrate(*record, offset) : AdoptKey(record->key, offset);
  std::vector<HashedEffect> effects;
  if (versions_.refusals_hash != before.refusals_hash) effects.push_back({offset, HashOfRefusal(offset)});
  if (status.ok() && versions_.migrations > before.migrations) status = NoteChanges(offset, offset + 1, &effects);
  if (status.ok()) status = parts_.program->CheckRuns(versions_, absl::StrCat("the log at offset ", offset.value()));
  if (!status.ok()) return status;
  applied_ = {batch.epoch(), batch.end_offset()};
  append_time_ms_ = added_time_ms_;
  if (versions_ == before) return absl::OkStatus();
  ReportVersions(std::move(effects));
  if (record->migration == 0 && record->key.empty()) return absl::OkStatus();
  return parts_.database->Commit(applied_, append_time_ms_, /*has_records=*/true, sessions_);
}

absl::Status Applier::AdoptKey(absl::string_view key, Offset offset) {
  if (versions_.has_key) return absl::OkStatus();
  if (parts_.database == nullptr) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kUnknown,
                     absl::StrCat("the log has a database's key at offset ", offset.value(),
                                  ", and this node runs a plain StateMachine: convert it too"));
  }
  absl::Status status = parts_.owner->WhyNotApplied();
  if (status.ok()) status = parts_.database->AdoptKey(offset, key);
  if (!status.ok()) return status;
  versions_.has_key = true;
  // The key changes the database's rules, so a migration that has failed gets another attempt.
  versions_.failed_hash = 0;
  versions_.failure.clear();
  return status;
}

// The log's text runs, because it may be one that has failed, and that this program has corrected.
absl::Status Applier::Migrate(const VersionRecord& record, Offset offset) {
  if (record.migration <= versions_.migrations) return absl::OkStatus();
  if (parts_.database == nullptr || record.migration > versions_.migrations + 1) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kUnknown,
                     absl::StrCat("the log has migration ", record.migration, " at offset ", offset.value(),
                                  parts_.database == nullptr
                                      ? ", and this node runs a plain StateMachine: convert it too"
                                      : ", and the one before has failed here. Run the other members' program, and "
                                        "move the database away once one of them is ready. The failure: " +
                                            versions_.failure));
  }
  parts_.owner->BetweenCalls(applied_.end, /*is_inside_batch=*/false);
  absl::Status refusal;
  absl::Status status = parts_.owner->WhyNotApplied();
  if (status.ok()) status = parts_.database->Migrate({record.migration, record.text, offset, AddedTime(), &refusal});
  if (!status.ok()) return status;
  const uint64_t hash = ExtendMigrationsHash(versions_.migrations_hash, record.text);
  versions_.failed_hash = refusal.ok() ? 0 : hash;
  versions_.failure = std::string(refusal.message().substr(0, limits::kPeerTextBytesMax));
  if (refusal.ok()) {
    versions_.migrations = record.migration;
    versions_.migrations_hash = hash;
    is_new_ = is_new_ && !record.is_last;
  } else {
    versions_.refusals_hash += HashOfRefusal(offset);
  }
  return absl::OkStatus();
}

// ---- Capturing ----

CapturedState Applier::WithSessions(SnapshotKind kind, std::unique_ptr<SnapshotSource> source) const {
  std::vector<std::string> sessions = sessions_.Encode(EncodeVersions(versions_));
  // M-251. The other kinds stand for a database, whose note has the messages.
  std::vector<std::string> messages;
  if (kind == SnapshotKind::kWhole && messages_ != nullptr)
    messages = SessionTable::EncodeMessages(messages_->Encode());
  std::ranges::move(messages, std::back_inserter(sessions));
  CapturedState captured{applied_, append_time_ms_, nullptr, sessions.size(), kind};
  captured.message_records = messages.size();
  captured.versions = versions_;
  captured.source =
      std::make_unique<KnownSource>(parts_.host, parts_.abandoned, std::move(sessions), std::move(source));
  return captured;
}

// Between two chunks, so the state is that of a batch boundary (M-21). A failure costs this snapshot, not the node: the
// state itself is as good as before (F-H07).
absl::StatusOr<CapturedState> Applier::CaptureWhole() {
  if (absl::Status stopped = parts_.owner->WhyNotApplied(); !stopped.ok()) return stopped;
  if (is_resuming()) return absl::UnavailableError("the log hasn't reached the database's position yet");
  CapturedState captured{applied_, append_time_ms_, nullptr};
  captured.versions = versions_;
  // All voters have a database by now, and a whole snapshot would lack its schema.
  if (versions_.migrations > 0 || versions_.has_key) return captured;
  const auto call = [&]() -> absl::Status {
    if (*parts_.abandoned) return absl::OkStatus();
    absl::StatusOr<std::unique_ptr<SnapshotSource>> source = parts_.machine->CaptureSnapshot();
    if (!source.ok()) return source.status();
    if (*source != nullptr) captured = WithSessions(SnapshotKind::kWhole, *std::move(source));
    return absl::OkStatus();
  };
  const absl::Status called =
      parts_.host->Run([] { return std::string("the state machine's CaptureSnapshot"); }, call, Reason::kUnspecified);
  if (!called.ok()) return called;
  return captured;
}

absl::StatusOr<CapturedState> Applier::Capture() {
  absl::StatusOr<CapturedState> whole = CaptureWhole();
  if (whole.ok()) note_budget_.set_snapshots_are_whole(whole->source != nullptr);
  if (!whole.ok() || whole->source != nullptr || parts_.database == nullptr) return whole;
  // The snapshot lets the log go, so the database must not fall behind it.
  if (absl::Status synced = SyncDatabase(); !synced.ok()) return synced;
  return WithSessions(SnapshotKind::kSmall, nullptr);
}

// A failed sync may have dropped the pages that it couldn't write, so it isn't repeated (F-D09).
absl::Status Applier::SyncDatabase() {
  absl::Status status = parts_.database->Commit(applied_, append_time_ms_, /*has_records=*/false, sessions_);
  if (status.ok()) status = parts_.database->Sync();
  if (!status.ok()) parts_.owner->Fail(status);
  return status;
}

void Applier::CaptureForPeer(CaptureDone done) {
  if (parts_.database == nullptr) return std::move(done)(CaptureWhole());
  if (parts_.database->makes_checkpoint()) {
    return parts_.database->AfterCheckpoint(
        [this, done = std::move(done)]() mutable { CaptureForPeer(std::move(done)); });
  }
  absl::StatusOr<CapturedState> whole = CaptureWhole();
  if (!whole.ok() || whole->source != nullptr) return std::move(done)(std::move(whole));
  if (absl::Status status = parts_.database->Commit(applied_, append_time_ms_, /*has_records=*/false, sessions_);
      !status.ok()) {
    parts_.owner->Fail(status);
    return std::move(done)(std::move(status));
  }
  parts_.database->Checkpoint(
      [this, captured = *std::move(whole), sessions = sessions_.Encode(EncodeVersions(versions_)),
       done = std::move(done)](absl::StatusOr<std::unique_ptr<CheckpointSource>> files) mutable {
        if (!files.ok()) return std::move(done)(files.status());
        captured.kind = SnapshotKind::kCheckpoint;
        captured.folder = (*files)->folder();
        captured.session_records = sessions.size();
        captured.source =
            std::make_unique<KnownSource>(parts_.host, parts_.abandoned, std::move(sessions), *std::move(files));
        std::move(done)(std::move(captured));
      });
}

// ---- Loading ----

absl::Status Applier::Load(const SnapshotToLoad& snapshot) {
  std::string encoded;
  std::string messages;
  absl::Status status =
      sessions_.Load(*snapshot.records, snapshot.records->head().session_records, &encoded, &messages);
  const absl::StatusOr<StateVersions> versions = status.ok() ? DecodeVersions(encoded) : status;
  if (!versions.ok()) return versions.status();
  versions_ = *versions;
  status = parts_.program->CheckRuns(versions_, "the snapshot");  // M-240
  if (status.ok()) status = parts_.database == nullptr ? LoadWhole(snapshot) : LoadDatabase(snapshot, messages);
  if (status.ok()) status = LoadMessages(parts_.database == nullptr ? messages : parts_.database->stored_messages());
  if (!status.ok()) return status;
  if (parts_.database != nullptr) {
    // The database may be ahead of the snapshot.
    VersionsReport stored = parts_.database->stored_versions();
    versions_ = std::move(stored.versions);
    is_new_ = stored.is_new;
    ReportVersions({}, std::max(parts_.database->stored().end, snapshot.position.end));
  }
  applied_ = snapshot.position;
  append_time_ms_ = added_time_ms_ = snapshot.append_time_ms;
  level_ = raft::VoterSet(snapshot.records->head().voters).notes().level;
  if (messages_ != nullptr) messages_->SetLevel(level_);
  return absl::OkStatus();
}

absl::Status Applier::LoadWhole(const SnapshotToLoad& snapshot) {
  return parts_.host->Run(
      [&] { return absl::StrCat("the state machine's LoadSnapshot up to offset ", snapshot.position.end.value()); },
      [&] {
        if (*parts_.abandoned) return absl::OkStatus();
        const absl::Status status = parts_.machine->LoadSnapshot(*snapshot.records, snapshot.position);
        // Half a state must not pass for a whole one, whatever the state machine made of the error.
        return status.ok() ? snapshot.records->status() : status;
      });
}

absl::Status Applier::LoadDatabase(const SnapshotToLoad& snapshot, const std::string& messages) {
  Database& database = *parts_.database;
  const SnapshotHead& head = snapshot.records->head();
  absl::Status status = database.CheckFits(head.position.end, head.position, snapshot.append_time_ms);
  if (!status.ok()) return status;
  database.NoteSnapshot(head.position.end);
  database.NoteVoters(head.voters.voters);
  // A node starts only from a small snapshot that its database has reached (StoreRecovery).
  if (head.kind == SnapshotKind::kSmall) return absl::OkStatus();
  if (database.stored().end >= head.position.end) {
    // The checkpoint's file is about to shrink, and the database may have come this far without a sync.
    return head.kind == SnapshotKind::kCheckpoint ? database.Sync() : absl::OkStatus();
  }
  if (status = database.PrepareReplacement(head); !status.ok()) return status;
  if (head.kind == SnapshotKind::kCheckpoint) {
    return database.Install(*snapshot.records, head.position, [this] { parts_.owner->Progressed(); });
  }
  database.SetVersions(versions_, /*is_new=*/false);
  database.SetMessages(messages);
  status = LoadWhole(snapshot);
  return status.ok() ? database.Commit(head.position, snapshot.append_time_ms, /*has_records=*/true, sessions_)
                     : status;
}

}  // namespace quorate::quorum
