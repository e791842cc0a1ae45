// A *call* is a request from the application: a proposal, a read barrier, a voter change or a leadership transfer. The
// *core* is the Raft state machine. The core returns *effects*, such as writes and messages, and the *engine* performs
// them. A *client session* numbers its proposals, so that the quorum can detect a duplicate.
#include "quorum/writes/calls.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/voter_check.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorum/context/full_disk_text.h"
#include "quorum/context/no_leader_text.h"
#include "quorum/flow/write_window.h"
#include "quorum/state/digest_orders.h"
#include "quorum/state/gathering.h"
#include "quorum/state/session_table.h"
#include "quorum/state/state_versions.h"
#include "quorum/writes/coming_voters.h"

namespace quorate::quorum {

absl::StatusOr<uint64_t> PendingCalls::Add(Instant deadline, CallDone* done) {
  if (calls_.size() >= kCallsMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("the queue of calls is full (limit ", kCallsMax, ")"));
  }
  const uint64_t id = ++last_id_;
  by_deadline_.emplace(deadline, id);
  calls_.emplace(id, Call{deadline, std::move(*done)});
  return id;
}

void PendingCalls::Complete(uint64_t id, absl::Status result) {
  const auto found = calls_.find(id);
  if (found == calls_.end()) return;
  CallDone done = std::move(found->second.done);
  by_deadline_.erase({found->second.deadline, id});
  calls_.erase(found);
  std::move(done)(std::move(result));
}

void PendingCalls::Expire(Instant now, const absl::Status& why) {
  while (!by_deadline_.empty() && by_deadline_.begin()->first <= now) Complete(by_deadline_.begin()->second, why);
}

void PendingCalls::FailAll(const absl::Status& why) {
  // Fail only the calls that exist now, so that the loop ends even if a callback adds a call.
  const uint64_t last = last_id_;
  while (!calls_.empty() && calls_.begin()->first <= last) Complete(calls_.begin()->first, why);
}

Instant PendingCalls::NextDeadline() const {
  return by_deadline_.empty() ? Instant::Infinite() : by_deadline_.begin()->first;
}

namespace {

constexpr size_t kRecordFramingBytes = sizeof(uint32_t);

absl::Status CheckVoter(const VoterChange& change) {
  const auto bad = [&](absl::string_view what) {
    return MakeError(
        Reason::kInvalidArgument, Outcome::kNotApplied,
        absl::StrCat("the voter to ", ToString(change.kind), ", ", change.voter.key.ToString(), ", ", what));
  };
  if (const std::string fault = FindVoterFault(change.voter); !fault.empty()) return bad(fault);
  if (change.voter.key.directory.is_zero()) {
    return bad("has no directory id; a voter is identified by its node id and its directory id");
  }
  if (change.kind == VoterChange::Kind::kRemove) return absl::OkStatus();
  if (change.voter.endpoints.empty()) return bad("has no endpoint, so the other voters couldn't reach it");
  return absl::OkStatus();
}

template <typename Record>
absl::Status CheckRecordSizes(const std::vector<Record>& records, size_t* bytes) {
  *bytes = 0;
  for (const Record& record : records) *bytes += record.size() + kRecordFramingBytes;
  if (records.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a proposal needs at least one record");
  }
  if (*bytes > limits::kProposalBytesMax || records.size() > limits::kBatchRecordsMax) {
    return MakeError(
        Reason::kTooLarge, Outcome::kNotApplied,
        absl::StrCat("a proposal of ", records.size(), " records and ", *bytes, " bytes is over the limit of ",
                     limits::kBatchRecordsMax, " records and ", limits::kProposalBytesMax, " bytes"));
  }
  return absl::OkStatus();
}

// Gives `waiter` the records of a session's proposal, in their log format.
absl::Status EncodeForSession(const ProposalId& id, absl::Span<const absl::string_view> records,
                              const EngineContext& context, ProposalWaiter* waiter) {
  if (id.opens_session() != records.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a proposal with an id needs at least one record, and its session must come from OpenSession");
  }
  if (id.settled_below > SequenceOf(id)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("settled_below is ", id.settled_below, ", above the sequence ", id.sequence));
  }
  if (SequenceOf(id) - id.settled_below >= limits::kSessionWindowMax) {
    return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                     absl::StrCat("sequence ", id.sequence, " must be less than ", limits::kSessionWindowMax,
                                  " ahead of settled_below, which is ", id.settled_below));
  }
  if (id.opens_session()) {
    waiter->records = {
        EncodeOpenSession(context.options.sessions_max, context.dependencies.random, id == kOpenGatheringSession)};
    waiter->packed = {waiter->records.front()};
  } else if (waiter->numbered != nullptr) {
    waiter->packed = PackNumberedRecords(waiter->numbered->ids, records, &waiter->records.emplace_back());
  } else {
    waiter->packed = PackSessionRecords(id, records, &waiter->records.emplace_back());
  }
  return CheckRecordSizes(waiter->packed, &waiter->bytes);
}

absl::Status TakeRecords(Proposal& proposal, absl::Span<const absl::string_view> borrowed, const EngineContext& context,
                         ProposalWaiter* waiter) {
  if (!proposal.id.has_value()) {
    waiter->records = std::move(proposal.records);
    return CheckProposal(waiter->records, &waiter->bytes);
  }
  const std::vector<absl::string_view> own(proposal.records.begin(), proposal.records.end());
  return EncodeForSession(*proposal.id, own.empty() ? borrowed : own, context, waiter);
}

absl::Status CheckComingReaders(const EngineContext& context, const PeerVersions& versions, int32_t host_version) {
  for (const NodeId node : ComingVoters(context)) {
    if (versions.HostVersionOf(node).value_or(host_version) >= host_version) continue;
    return MakeError(
        Reason::kUnsupportedVersion, Outcome::kNotApplied,
        absl::StrCat("node ", node.value(), " is about to vote, and can't read records of version ", host_version));
  }
  return absl::OkStatus();
}

int64_t BatchStampMs(const EngineContext& context, const VoterClocks* clocks) {
  return clocks != nullptr ? clocks->StampMs() : absl::ToUnixMillis(context.dependencies.clock->WallNow());
}

}  // namespace

// ---- Accepting calls ----

absl::Status CheckTimeout(absl::Duration timeout) {
  if (timeout > absl::ZeroDuration() && timeout != absl::InfiniteDuration()) return absl::OkStatus();
  return MakeError(
      Reason::kInvalidArgument, Outcome::kNotApplied,
      absl::StrCat("a timeout of ", absl::FormatDuration(timeout), " was given; it must be positive and finite"));
}

absl::Status CheckProposal(const std::vector<std::string>& records, size_t* bytes) {
  return CheckRecordSizes(records, bytes);
}

absl::Status Calls::Refusal() const {
  if (!context_.fault.ok()) {
    return MakeError(Reason::kHalted, Outcome::kNotApplied,
                     absl::StrCat("this node stopped itself: ", context_.fault.message()));
  }
  if (context_.stopping || context_.stopped) {
    return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node is shutting down");
  }
  if (context_.core == nullptr && !context_.damage.empty()) {
    return MakeError(Reason::kNoLeader, Outcome::kNotApplied, NoLeaderText(context_, peers_));
  }
  if (context_.core == nullptr)
    return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this node was not started");
  if (context_.core->role() == ReplicaRole::kLeader) return absl::OkStatus();
  StatusDetail detail;
  detail.outcome = Outcome::kNotApplied;
  const LeaderInfo leader = context_.core->leader();
  if (leader.id == kNoNode || leader.id == context_.options.self.id) {
    detail.reason = Reason::kNoLeader;
    return MakeError(detail, NoLeaderText(context_, peers_));
  }
  detail.reason = Reason::kNotLeader;
  detail.leader = LeaderHint{leader.id, context_.core->epoch(), DefaultEndpoint(leader)};
  return MakeError(detail, absl::StrCat("node ", context_.options.self.id.value(), " doesn't lead; node ",
                                        leader.id.value(), " does, in epoch ", context_.core->epoch().value()));
}

// Only the leader judges, because the other members may run another version of the application.
bool Calls::NeedsValidation(const Proposal& proposal) const {
  if (!context_.options.validate || proposal.records.empty() || !Refusal().ok()) return false;
  return !proposal.id.has_value() || (proposal.id->session != kDigestMarkSession && InquiredRecord(*proposal.id) == 0);
}

// A proposal that no leader could take counts as empty, so that it gets its own error.
bool Calls::BeginProposal(const Proposal& proposal, ProposalDone& done) {
  size_t bytes = 0;
  if (!proposal.records.empty() && !CheckProposal(proposal.records, &bytes).ok()) bytes = 0;
  if (absl::Status full = open_proposals_.Begin(bytes); !full.ok()) {
    if (done) std::move(done)(std::move(full));
    return false;
  }
  done = [this, bytes, inner = std::move(done)](absl::StatusOr<Proposed> result) mutable {
    open_proposals_.End(1, bytes);
    if (inner) std::move(inner)(std::move(result));
  };
  return true;
}

void Calls::Validate(Proposal&& proposal, ProposalDone&& done, Extras extras) {
  if (!NeedsValidation(proposal)) return ProposeValid(std::move(proposal), std::move(done), std::move(extras));
  if (!context_.tenancy.sharing().threads) {
    const absl::Status valid = ValidateRecords(context_.options, proposal);
    return valid.ok() ? ProposeValid(std::move(proposal), std::move(done), std::move(extras)) : std::move(done)(valid);
  }
  validator_.Add(std::move(proposal),
                 [this, extras = std::move(extras), done = std::move(done)](absl::StatusOr<Proposal> valid) mutable {
                   if (!valid.ok()) return std::move(done)(valid.status());
                   ProposeValid(*std::move(valid), std::move(done), std::move(extras));
                 });
}

void Calls::Propose(Proposal&& proposal, absl::Span<const absl::string_view> records,
                    std::shared_ptr<NumberedRecords> numbered, ProposalDone&& done) {
  // A trial judges whole proposals. The caller repeats each write alone.
  if (numbered != nullptr && trials_.is_enabled())
    return std::move(done)(MakeError(Reason::kRefused, Outcome::kNotApplied, "this leader tries each write alone"));
  Extras extras{.numbered = std::move(numbered)};
  if (proposal.id.has_value() && !context_.options.validate)
    return ProposeValid(std::move(proposal), std::move(done), std::move(extras), records);
  proposal.records = std::vector<std::string>(records.begin(), records.end());
  Validate(std::move(proposal), std::move(done), std::move(extras));
}

void Calls::ProposeValid(Proposal&& proposal, ProposalDone&& done, Extras extras,
                         absl::Span<const absl::string_view> borrowed) {
  auto waiter = std::make_shared<ProposalWaiter>();
  waiter->done = std::move(done);
  waiter->numbered = std::move(extras.numbered);
  waiter->in_session = proposal.id.has_value();
  absl::Status refusal = TakeRecords(proposal, borrowed, context_, waiter.get());
  if (refusal.ok()) refusal = Refusal();
  if (refusal.ok() && proposal.expected_epoch.has_value() && *proposal.expected_epoch != context_.core->epoch()) {
    refusal = MakeError(Reason::kEpochMismatch, Outcome::kNotApplied,
                        absl::StrCat("the proposal expects epoch ", proposal.expected_epoch->value(),
                                     ", but this node leads epoch ", context_.core->epoch().value()));
  }
  if (refusal.ok()) refusal = CheckTimeout(proposal.timeout);
  // A session may open, so that it is the write which learns the cause.
  if (refusal.ok() && !context_.awaited_migration.empty() && !(waiter->in_session && proposal.id->opens_session()))
    refusal = MakeError(Reason::kLeaderNotReady, Outcome::kNotApplied, context_.awaited_migration);
  if (refusal.ok()) {
    // A client may need a new session before it can free space.
    const bool frees_space = proposal.frees_space || (proposal.id.has_value() && proposal.id->opens_session());
    refusal = CheckRoom(waiter->bytes, frees_space);
  }
  if (refusal.ok() && proposal.host_version > 0) {
    refusal = peers_.CheckReaders(proposal.host_version);
    if (refusal.ok() && proposal.host_version > named_version_.second)
      refusal = CheckComingReaders(context_, peers_.versions(), proposal.host_version);
    waiter->host_version = proposal.host_version;
    if (proposal.host_version > context_.core->agreed_host_version()) peers_.AgreeOnHostVersion();
  }
  if (refusal.ok()) refusal = context_.tenancy.AdmitProposal(waiter->bytes, proposals_.bytes());
  if (refusal.ok()) {
    waiter->record_count = waiter->in_session ? waiter->packed.size() : waiter->records.size();
    waiter->proposed_at = context_.Now();
    waiter->deadline = waiter->proposed_at + proposal.timeout;
    waiter->is_hasty = proposal.timeout <= kHoldMax;
    waiter->epoch = context_.core->epoch();
    waiter->opens_session = waiter->in_session && proposal.id->opens_session();
    waiter->id = proposal.id.value_or(ProposalId());
    waiter->frees_space = proposal.frees_space;
    waiter->skips_queue = extras.skips_queue || waiter->opens_session || waiter->id.session == kDigestMarkSession;
    refusal = proposals_.Add(waiter, context_.options.pending_bytes_max);
  }
  if (!refusal.ok()) waiter->Complete(refusal);
}

absl::StatusOr<Offset> Calls::ProposeOnStrand(std::vector<std::string> records, absl::Duration timeout,
                                              ProposalDone done) {
  auto waiter = std::make_shared<ProposalWaiter>();
  if (absl::Status bad = CheckProposal(records, &waiter->bytes); !bad.ok()) return bad;
  if (absl::Status refusal = Refusal(); !refusal.ok()) return refusal;
  waiter->record_count = records.size();
  waiter->records = std::move(records);
  waiter->proposed_at = context_.Now();
  waiter->deadline = waiter->proposed_at + timeout;
  waiter->epoch = context_.core->epoch();
  waiter->base_offset = NextOffset();
  waiter->offset_promised = true;
  waiter->done = std::move(done);
  const Offset base_offset = waiter->base_offset;
  if (absl::Status full = proposals_.Add(std::move(waiter), context_.options.pending_bytes_max); !full.ok())
    return full;
  GuardPromises();
  return base_offset;
}

absl::Status Calls::CheckRoom(uint64_t bytes, bool frees_space) const {
  HostResources& host = context_.tenancy.resources();
  if (absl::Status own = host.AdmitToDisk(bytes, frees_space); !own.ok()) return own;
  if (absl::Status others = host.AdmitToVoters(context_.core->voters()); !others.ok()) return others;
  return context_.disk_room.Admit(log_.logged_bytes() + proposals_.queued_bytes() + bytes, frees_space);
}

void Calls::GuardPromises() {
  context_.core->HoldControlRecords(proposals_.has_promises() && !context_.core->holds_proposals());
}

Offset Calls::NextOffset() const { return context_.core->log_end().end + proposals_.queued_records(); }

void Calls::ReadBarrier(absl::Duration timeout, ReadDone done) {
  absl::Status refusal;
  if (!context_.fault.ok() || context_.stopping || context_.stopped || context_.core == nullptr) refusal = Refusal();
  if (refusal.ok()) refusal = CheckTimeout(timeout);
  if (!refusal.ok()) {
    std::move(done)(refusal);
    return;
  }
  reads_.Add(context_.Now() + timeout, std::move(done));
}

void Calls::ChangeVoters(const VoterChange& change, VoterChangeOptions options, CallDone done) {
  absl::Status refusal = Refusal();
  if (refusal.ok()) refusal = CheckVoter(change);
  if (refusal.ok()) refusal = CheckTimeout(options.timeout);
  const Instant deadline = context_.Now() + options.timeout;
  const absl::StatusOr<uint64_t> id = refusal.ok() ? voter_changes_.Add(deadline, &done) : refusal;
  if (!id.ok()) return std::move(done)(id.status());
  context_.core->RequestVoterChange(context_.Now(), *id, change, deadline, options.dry_run);
}

void Calls::TransferLeadership(std::optional<NodeId> to, absl::Duration timeout, CallDone done) {
  absl::Status refusal = Refusal();
  if (refusal.ok()) refusal = CheckTimeout(timeout);
  const Instant deadline = context_.Now() + timeout;
  const absl::StatusOr<uint64_t> id = refusal.ok() ? transfers_.Add(deadline, &done) : refusal;
  if (!id.ok()) return std::move(done)(id.status());
  context_.core->TransferLeadership(context_.Now(), *id, to, deadline);
}

// ---- Passing calls to the core ----

// The leader appends nothing during a leadership transfer, so queued proposals wait. If the transfer fails, this node
// appends the proposals. If the transfer succeeds, LeadershipLost fails the proposals, and their callers resend them to
// the new leader.
bool Calls::MayAppend() const {
  return context_.fault.ok() && context_.core->role() == ReplicaRole::kLeader && !context_.core->transferring() &&
         !context_.core->holds_proposals() && !level_gate_.HoldsRecords() &&
         (clocks_ == nullptr || !clocks_->HoldsRecords());
}

bool Calls::IsBatchDue() {
  if (trials_.HoldsBatch()) return false;
  if (!proposals_.tried().empty()) return MayAppend() && context_.turns.MayAppend();
  if (!proposals_.has_queued() || !MayAppend() || !context_.turns.MayAppend()) return false;
  // A turn at the host's window would be lost by waiting.
  return (context_.turns.Has(Work::kWindow) || !AwaitsLog()) && admission_.MayAppend();
}

bool Calls::AwaitsLog() const {
  if (trials_.HoldsBatch()) return true;
  // Normally, proposals wait until the previous append is synced, or until they fill a batch. A new leader makes one
  // exception: it appends its first proposals without waiting for the sync of its LeaderChange record. The proposals
  // thus reach the log before the followers begin to fetch. Each follower then receives the LeaderChange record and the
  // proposals in one message, and needs only one sync for both.
  const bool is_new = context_.core->high_watermark() <= context_.core->epoch_start();
  const bool must_wait = log_.appends_in_flight() > (is_new ? 1 : 0) || (!is_new && batch_pace_.awaits_commit());
  if (!must_wait || proposals_.queued_bytes() >= context_.options.batch_bytes_max) return false;
  // M-70: the followers have committed everything without this disk, so they would idle until it has synced.
  return context_.core->high_watermark() != context_.core->log_end().end || !log_.HasRoom();
}

absl::StatusOr<Offset> Calls::AppendOwn(absl::string_view record) {
  return context_.core->ProposeInSessions(context_.Now(), {record}, BatchStampMs(context_, clocks_));
}

// M-240: the version precedes the proposal in the same epoch, so every log that has the proposal has the version.
absl::Status Calls::AppendNamedVersion(const std::vector<ProposalWaiterPtr>& proposals) {
  const Epoch epoch = context_.core->epoch();
  int32_t version = 0;
  for (const ProposalWaiterPtr& waiter : proposals) {
    if (waiter->epoch == epoch) version = std::max(version, waiter->host_version);
  }
  if (version == 0 || std::pair(epoch, version) <= named_version_) return absl::OkStatus();
  const absl::StatusOr<Offset> appended = AppendOwn(EncodeVersionRecord({.host_version = version}));
  if (appended.ok()) named_version_ = {epoch, version};
  return appended.status();
}

// Appends the queued proposals as one batch. Returns true if there are effects to perform now.
bool Calls::AppendProposals() {
  if (!IsBatchDue()) return false;

  std::vector<ProposalWaiterPtr> taken = proposals_.tried().empty() ? admission_.TakeBatch() : proposals_.TakeTried();
  std::vector<ProposalWaiterPtr> batch;
  std::vector<absl::string_view> records;
  batch.reserve(taken.size());
  records.reserve(taken.size());
  const bool in_sessions =
      std::any_of(taken.begin(), taken.end(), [](const ProposalWaiterPtr& waiter) { return waiter->in_session; });
  const absl::Status named = AppendNamedVersion(taken);
  int64_t wall_ms = BatchStampMs(context_, clocks_);
  if (named.ok() && !trials_.Passes(taken, &wall_ms)) return true;
  Offset next = context_.core->log_end().end;
  for (ProposalWaiterPtr& waiter : taken) {
    if (waiter->epoch != context_.core->epoch() || (waiter->offset_promised && waiter->base_offset != next)) {
      // Fail the proposal. Either the proposal was accepted in an earlier epoch, or another record has taken the offset
      // that was promised to the caller.
      waiter->Complete(MakeError(
          Reason::kEpochMismatch, Outcome::kNotApplied,
          absl::StrCat("the leadership in epoch ", waiter->epoch.value(), " ended before the proposal was appended")));
      proposals_.Drop(*waiter);
      continue;
    }
    waiter->base_offset = next;
    next += static_cast<int64_t>(waiter->record_count);
    if (waiter->in_session) {
      records.insert(records.end(), waiter->packed.begin(), waiter->packed.end());
    } else {
      if (in_sessions) AddSessionPrefixes(absl::MakeSpan(waiter->records));
      records.insert(records.end(), waiter->records.begin(), waiter->records.end());
    }
    batch.push_back(std::move(waiter));
  }
  if (batch.empty()) return false;
  const Instant now = context_.Now();
  absl::StatusOr<Offset> appended = !named.ok()   ? named
                                    : in_sessions ? context_.core->ProposeInSessions(now, records, wall_ms)
                                                  : context_.core->Propose(now, records, wall_ms);
  if (appended.ok()) batch_pace_.Appended(now, next, std::ssize(records));
  if (appended.ok()) admission_.NoteAppended(now, batch);
  for (ProposalWaiterPtr& waiter : batch) {
    if (appended.ok()) {
      proposals_.AddAppended(std::move(waiter));
    } else {
      waiter->Complete(appended.status());
      proposals_.Drop(*waiter);
    }
  }
  return true;
}

bool Calls::AskForReads() {
  if (!reads_.MayProbe()) return false;
  const Instant now = context_.Now();
  if (!reads_.WantsProbe(now)) return false;
  context_.core->RequestRead(now, reads_.BeginProbe(now));
  return true;
}

// ---- Completing calls ----

void Calls::Complete(raft::Effects& effects) {
  for (raft::ReadOutcome& outcome : effects.reads) FinishRead(std::move(outcome));
  for (raft::VoterChangeOutcome& outcome : effects.voter_changes) {
    voter_changes_.Complete(outcome.id, std::move(outcome.status));
  }
  for (raft::TransferOutcome& outcome : effects.transfers) transfers_.Complete(outcome.id, std::move(outcome.status));
}

void Calls::FinishRead(raft::ReadOutcome outcome) {
  if (outcome.offset.ok()) {
    reads_.Confirmed(outcome.id, *outcome.offset, context_.Now());
  } else {
    reads_.Refused(outcome.id, context_.Now() + context_.options.timeouts.retry_backoff, outcome.offset.status());
  }
}

// Fails the overdue voter changes and leadership transfers. The engine must perform the core's effects before it calls
// this method, because those effects may fail the same calls with more precise errors.
void Calls::ExpireCalls() {
  if (voter_changes_.empty() && transfers_.empty()) return;
  const absl::Status late =
      MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                "the call's deadline passed before the outcome was known; it may still take effect");
  voter_changes_.Expire(context_.Now(), late);
  transfers_.Expire(context_.Now(), late);
}

void Calls::EndCalls(Offset applied_end) {
  trials_.AfterEvents(applied_end);
  bool more = proposals_.FinishSome(kEndsPerTurn);
  more |= reads_.FinishSome(kEndsPerTurn);
  if (context_.awaited_migration.empty()) more |= reads_.CompleteUpTo(applied_end, kEndsPerTurn);
  if (more) context_.strand.Run([] {});  // an empty task makes the engine call EndCalls again later
}

absl::Status Calls::UnknownFate(Reason reason, absl::string_view why) const {
  StatusDetail detail;
  detail.reason = reason;
  detail.outcome = Outcome::kUnknown;
  if (context_.core != nullptr) {
    const LeaderInfo leader = context_.core->leader();
    if (leader.id != kNoNode && leader.id != context_.options.self.id) {
      detail.leader = LeaderHint{leader.id, context_.core->epoch(), DefaultEndpoint(leader)};
    }
  }
  return MakeError(detail, absl::StrCat(why, " before the proposal was applied here; it may still take effect"));
}

void Calls::LeadershipLost() {
  // A proposal above the high watermark may still be committed, so its outcome is unknown. A proposal that is still
  // queued fails as not applied (rule M-31 in docs/internals/rules.md).
  absl::Status refusal = Refusal();
  if (refusal.ok()) {
    refusal =
        MakeError(Reason::kLeadershipLost, Outcome::kNotApplied, "leadership changed before the proposal was appended");
  }
  const absl::Status open_fate = UnknownFate(Reason::kLeadershipLost, "this node lost its leadership");
  trials_.End();
  proposals_.KeepBelow(context_.core->high_watermark());
  proposals_.Fail(refusal, open_fate);
}

void Calls::LogReplaced() {
  proposals_.FailKept(UnknownFate(Reason::kLeadershipLost, "this node lost its leadership"));
}

void Calls::FailCalls(const absl::Status& refusal, absl::string_view why) {
  const Reason reason = ReasonOf(refusal);
  admission_.Reset();
  trials_.End();
  proposals_.FailKept(UnknownFate(reason, why));
  proposals_.Fail(refusal, UnknownFate(reason, why));
  if (context_.stopped) proposals_.FinishSome(SIZE_MAX);  // EndCalls won't run again, so finish them all now.
  const absl::Status unknown = MakeError(reason, Outcome::kUnknown,
                                         absl::StrCat(why, " before the outcome was known; it may still take effect"));
  voter_changes_.FailAll(unknown);
  transfers_.FailAll(unknown);
  validator_.FailAll(refusal);
  reads_.FailAll(refusal);
  if (context_.stopped) reads_.FinishSome(SIZE_MAX);
}

void Calls::OnTime(Instant now) {
  proposals_.Expire(now, kEndsPerTurn);
  if (now >= reads_.NextDeadline()) reads_.Expire(now, kEndsPerTurn, FullDiskText(context_));
}

Instant Calls::NextDeadline() const {
  return std::min({proposals_.NextDeadline(), admission_.NextDeadline(), reads_.NextDeadline(),
                   voter_changes_.NextDeadline(), transfers_.NextDeadline(), trials_.NextDeadline()});
}

}  // namespace quorate::quorum
