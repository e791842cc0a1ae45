// The core's inside: one replica, the role that it has, and the events that move it.
//
// The role is data (role_state.h): one value with everything that the replica remembers because of it. A transition
// puts the next role in its place, so nothing has to be reset by hand, and a function that only a leader may run takes
// the Leader as its argument. The other side of this: a transition ends the role that it leaves. Code that may have
// brought one about returns, or asks for the role anew (As).
//
// Parts that can be reasoned about alone are classes of their own and are tested alone: VoteTally, Progress,
// ReplicaLog, Outbox, Peers, LeaderWatch, LostRecords, ReadQueue, the rankings and majorities. The protocol itself is
// left here: which event in which role causes which transition. One file has one part of it:
//
//   core.cc       the façade: events come in, due timers run first, effects go out
//   roles.cc      the transitions between roles: the only place where role_ and epoch_ change
//   inbound.cc    checks that requests and answers have in common, and where they go
//   election.cc   pre-votes and votes, asked and given; leaving
//   leader.cc     appends, fetch sessions, high watermark, check-quorum
//   follower.cc   fetching: sessions, validation, truncation; looking for the leader
//   reads.cc      linearizable reads, on the leader and through it
//   membership.cc changes of the voter set, on the leader
//   joining.cc    what a replica asks of the voter set for itself
//   transfer.cc   handing leadership over
//   apply_stall.cc  replicas that would rather not lead, for now or ever
//   snapshots.cc  snapshots: taken, trimmed behind, handed out to followers
//   snapshot_fetch.cc  snapshots loaded from the leader, put in the place of the log
//
// A reader who wants to check a rule searches its id: each M-rule is decided in one place.
#ifndef QUORATE_RAFT_CORE_IMPL_H_
#define QUORATE_RAFT_CORE_IMPL_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quorate/messages.h"
#include "quorate/raft/core.h"
#include "quorate/status.h"
#include "raft/disk_wait.h"
#include "raft/futile_terms.h"
#include "raft/leader_watch.h"
#include "raft/lost_records.h"
#include "raft/membership_rules.h"
#include "raft/outbox.h"
#include "raft/peers.h"
#include "raft/progress.h"
#include "raft/quorum.h"
#include "raft/read_queue.h"
#include "raft/replica_log.h"
#include "raft/role_state.h"
#include "raft/running_change.h"
#include "raft/send_budget.h"
#include "raft/snapshot_intake.h"
#include "raft/successors.h"
#include "raft/timing.h"
#include "raft/transfer.h"
#include "raft/voter_set.h"
#include "raft/votes.h"

namespace quorate::raft {

class CoreImpl final : public Core {
 public:
  CoreImpl(CoreConfig config, RecoveredState recovered, Random* random);

  void Start(Instant now) override;
  void Tick(Instant now) override;
  void Receive(Instant now, const Message& message) override;
  void PeerConnected(Instant now, NodeId peer) override;
  void PeerDisconnected(Instant now, NodeId peer) override;
  void ElectionStateStored(Instant now, uint64_t sequence) override;
  void LogDurable(Instant now, Offset durable_end, uint64_t generation) override;
  void LogRead(Instant now, uint64_t id, absl::StatusOr<std::vector<Batch>> batches) override;
  absl::StatusOr<Offset> Propose(Instant now, absl::Span<const absl::string_view> records, int64_t wall_ms) override;
  void RequestRead(Instant now, uint64_t id) override;
  void CancelRead(uint64_t id) override { reads_.Cancel(id); }
  void RequestVoterChange(Instant now, uint64_t id, const VoterChange& change, Instant deadline, bool dry_run) override;
  void TransferLeadership(Instant now, uint64_t id, std::optional<NodeId> to, Instant deadline) override;
  void ApplyStalled(Instant now, bool stalled) override;
  void SuspectLeader(Instant now, NodeId leader) override;
  void SnapshotTaken(Instant now, const SnapshotInfo& info, LogPosition trim_to) override;
  void SnapshotDamaged(Instant now, LogPosition id) override;
  void SnapshotChunkRead(Instant now, uint64_t id, absl::StatusOr<SnapshotChunk> chunk) override;
  void SnapshotChunkWritten(Instant now, uint64_t id, absl::Status written) override;
  void SnapshotVerified(Instant now, uint64_t id, absl::StatusOr<RecoveredState::VotersAt> voters) override;
  void Resign(Instant now, bool shutting_down) override;
  void Halt(absl::Status cause) override;
  Effects TakeEffects() override;

  Instant NextDeadline() const override;
  ReplicaRole role() const override {
    return life_ == Life::kHalted ? ReplicaRole::kHalted : static_cast<ReplicaRole>(role_.index());
  }
  bool is_voter() const override { return voters_in_force().Contains(config_.self); }
  Epoch epoch() const override { return epoch_; }
  const LeaderInfo& leader() const override { return LeaderForPeers(); }
  LogPosition log_start() const override { return log_.start(); }
  LogPosition snapshot() const override;
  std::string missing_records() const override { return lost_records_.Describe(log_.end(), epoch_); }
  std::optional<Instant> snapshot_asked_at() const override;
  LogPosition log_end() const override { return log_.end(); }
  Offset durable_end() const override { return log_.durable_end(); }
  absl::Duration silence_timeout() const override {
    return As<Follower>() != nullptr ? leader_.patience() : absl::ZeroDuration();
  }
  std::optional<Instant> disk_waits_since() const override { return disk_wait_.since(); }
  Offset high_watermark() const override { return high_watermark_; }
  Offset epoch_start() const override;
  bool handing_over() const override;
  const std::vector<Voter>& voters() const override { return voters_in_force().voters(); }
  const std::vector<Voter>* committed_voters() const override;
  RecoveredState::VotersAt VotersAsOf(Offset end) const override;
  Epoch EpochAt(Offset offset) const override;
  std::optional<PendingVoterChange> voter_change() const override;
  bool transferring() const override;
  std::vector<ReplicaProgress> Progress() const override;
  std::vector<Batch> ReadTail(Offset from, size_t bytes_max) const override {
    return log_.tail().Read(from, bytes_max);
  }

 private:
  // ---- core.cc -----------------------------------------------------------------------------------
  // The present role if it is this one, or null. A halted replica has none.
  template <typename R>
  R* As() {
    return life_ == Life::kHalted ? nullptr : std::get_if<R>(&role_);
  }
  template <typename R>
  const R* As() const {
    return life_ == Life::kHalted ? nullptr : std::get_if<R>(&role_);
  }
  // Begins an event: time moves, and timers that are due run before the event does (F-P06). False: halted.
  bool Begin(Instant now);
  void RunTimers();
  void HaltWith(Reason reason, absl::string_view what);
  void UpdatePeers();
  Peers::Addresses WantedPeers() const;
  const VoterSet& voters_in_force() const { return log_.voters(); }
  std::vector<ReplicaKey> OtherVoters() const;
  absl::Status NotLeaderError() const;

  // ---- roles.cc ------------------------------------------------------------------------------------
  // In `epoch` without a leader. The election timer goes on where one ran, so that a flood of new epochs can't put
  // elections off for ever (KIP-595).
  void BecomeUnattached(Epoch epoch);
  void BecomeFollower(Epoch epoch, const LeaderInfo& leader);
  void BecomeProspective();
  void BecomeCandidate();
  // `granting`: the voters that elected it.
  void BecomeLeader(const std::vector<ReplicaKey>& granting);
  void BecomeResigned(const Leader& role, bool requested);
  // Answers those who wait for what only the present role can give them.
  void LeaveRole();
  // Moves to `epoch`, forgetting vote and leader of the one before, and stores it (M-01).
  void EnterEpoch(Epoch epoch, ReplicaKey vote, const LeaderInfo& leader);
  void StoreElection();
  // The other voters, as they would lead after this replica.
  std::vector<Successor> Successors(const Leader& role, bool only_fetching) const;

  // ---- inbound.cc ------------------------------------------------------------------------------------
  void AskLeader(uint64_t request_id, MessageBody body);
  // The beginning of all responses: the outcome, this replica's epoch, and who leads it.
  template <typename T>
  T Response(PeerError error) const {
    T response;
    response.error = error;
    response.epoch = epoch_;
    response.leader = LeaderForPeers();
    return response;
  }
  void Reply(const Message& request, MessageBody body) { outbox_.Answer(Asker::Of(request), std::move(body)); }
  const LeaderInfo& LeaderForPeers() const;
  std::vector<Endpoint> EndpointsOf(NodeId id) const;
  bool IsForUs(const Message& message) const;
  // The rules that all answers share. True: the answer is of our epoch and its content may be looked at.
  bool AcceptAnswer(const Message& message, Epoch epoch, const LeaderInfo& leader);
  // This replica as the leader of `epoch`, for requests that only that leader serves; null: it isn't.
  Leader* LeaderOf(Epoch epoch) { return epoch == epoch_ ? As<Leader>() : nullptr; }
  PeerError WhyNotLeaderOf(Epoch epoch) const;
  void OnRequest(const Message& message);
  void OnResponse(const Message& message);

  // ---- election.cc -----------------------------------------------------------------------------------
  ElectionRound NewRound();
  ElectionRound* Round();  // null: none runs
  void AskForVotes(ElectionRound& round);
  void CountRound();
  void CountPreVotes(Prospective& role);
  void CountVotes(Candidate& role);
  // Nodes whose votes aren't to be expected.
  std::set<NodeId> OutOfReach() const;
  void PreElectionFailed();
  void RunTimersOf(Unattached& role);
  void RunTimersOf(Prospective& role);
  void RunTimersOf(Candidate& role);
  void RunTimersOf(Resigned& role);
  Instant DeadlineOf(const Unattached& role) const;
  Instant DeadlineOf(const Prospective& role) const;
  Instant DeadlineOf(const Candidate& role) const;
  Instant DeadlineOf(const Resigned& role) const;
  // When the wait for the next step of an election ends; null: the present role waits for none.
  Instant* ElectionDeadline();
  // While an epoch or a vote is being stored nothing new can be said, and the clock of an election stands still.
  bool SaysNothingNew() const { return disk_wait_.storing_since().has_value(); }
  void GoOnWithElection(absl::Duration stored_for);
  void On(const Message& message, const VoteRequest& request);
  void On(const Message& message, const VoteResponse& response);
  bool IsUpToDate(const LogPosition& asker) const;
  bool GrantsPreVote(const VoteRequest& request) const;
  // Knows of no leader, or has reason to doubt that it is alive.
  bool MissesLeader() const;
  bool GrantsVote(const Message& message, const VoteRequest& request) const;
  bool RanksBefore(const ReplicaKey& asker, const LogPosition& asker_end) const;
  void On(const Message& message, const EndEpochRequest& request);
  void On(const Message& message, const EndEpochResponse& response);
  void SendEndEpoch(Resigned& role);

  // ---- leader.cc -------------------------------------------------------------------------------------
  absl::StatusOr<Offset> AppendAsLeader(Leader& role, BatchKind kind, absl::Span<const absl::string_view> records,
                                        int64_t wall_ms);
  void AppendLeaderChange(Leader& role, const std::vector<ReplicaKey>& granting);
  void SendBeginEpoch(Leader& role);
  void On(const Message& message, const BeginEpochResponse& response);
  void On(const Message& message, const FetchRequest& request);
  void OpenFetch(Leader& role, const Message& message, const FetchRequest& request, raft::Progress& replica);
  // Asks a new life of a replica to show that it came after the one that we know.
  void AskForProof(Leader& role, const Message& message, const FetchRequest& request, const raft::Progress& replica);
  std::optional<FetchResponse> CheckPosition(const FetchRequest& request) const;
  // The largest value that a majority of the voters in force has reached, and nobody else counts (M-07, I-16): `own` is
  // this replica's, `none` that of a voter of whom nothing is known.
  template <typename T, typename ValueOf>
  T MajorityReached(const Leader& role, T own, T none, ValueOf value_of) const;
  void AdvanceHighWatermark(Leader& role);
  void PushAll(Leader& role);
  void PushTo(Leader& role, const ReplicaKey& key, raft::Progress& replica);
  void SendBatches(const Leader& role, const ReplicaKey& key, raft::Progress& replica, std::vector<Batch> batches);
  FetchResponse FetchAnswer(PeerError error, uint64_t session) const;
  FetchResponse PushMessage(const Leader& role, const raft::Progress& replica) const;
  void SendPush(const ReplicaKey& key, raft::Progress& replica, FetchResponse response);
  bool FetchedLately(const Leader& role, const ReplicaKey& key) const;
  void RunTimersOf(Leader& role);
  Instant DeadlineOf(const Leader& role) const;
  // A majority of the voters fetched, and heard this leader, until then (M-09).
  Instant MajorityContact(const Leader& role) const;
  bool DiskHangs(const Leader& role) const;

  // ---- follower.cc -----------------------------------------------------------------------------------
  void On(const Message& message, const BeginEpochRequest& request);
  void On(const Message& message, const FetchResponse& response);
  void OnSessionPush(Follower& role, const FetchResponse& response);
  void OpenSession(Follower& role);
  void SendFetch(Follower& role);
  FetchRequest FetchFrom(uint64_t session) const;
  void HeardLeader(Follower& role);
  // The leader is certainly gone, or doesn't lead: stand for election, or look for another.
  void LeaderIsGone();
  void TruncateTo(Follower& role, const LogPosition& diverging);
  // False: something in `batches` is not what a leader of this epoch would send; the rest was dropped.
  bool AppendFetched(Follower& role, const FetchResponse& response);
  // Stops the node when what was fetched can never be appended.
  void RefuseFetched(const absl::Status& why);
  bool ConflictsBelowHighWatermark(const Batch& batch);
  void RaiseHighWatermark(Offset leader_high_watermark);
  void HeardOfNoLeader(Unattached& role, const ReplicaKey& from);
  void Discover(Unattached& role);
  void RunTimersOf(Follower& role);
  Instant DeadlineOf(const Follower& role) const;

  // ---- snapshots.cc --------------------------------------------------------------------------------------
  // False, and halted: log and snapshot as they were recovered don't fit together.
  bool CheckRecovered();
  void TrimLog(LogPosition start);
  // The leader's log doesn't reach back to this position, or can't tell whether it is its own.
  bool NeedsSnapshot(const FetchRequest& request) const;
  const SnapshotInfo* FindSnapshot(LogPosition id) const;
  void On(const Message& message, const SnapshotRequest& request);
  SnapshotResponse SnapshotAnswer(PeerError error, const SnapshotRequest& request) const;
  // Begins the reads that may begin now.
  void ReadSnapshots(Leader& role);
  void AnswerPiece(Leader& role, const Message& message, absl::StatusOr<SnapshotChunk> chunk);

  // ---- snapshot_fetch.cc ---------------------------------------------------------------------------------
  void On(const Message& message, const SnapshotResponse& response);
  // The leader of our session says that our position is only to be had as a snapshot.
  void OnSnapshotOffered(Follower& role, LogPosition id);
  void OnPiece(const SnapshotResponse& response);
  void OnOtherFile();
  void AskForPiece();
  void WritePiece(Bytes data);
  void VerifyDownload();
  // The part that was received is of no use.
  void AbandonDownload();
  // ... and the same will not be tried again at once.
  void DownloadFailed();
  void InstallVerified(Follower& role);
  // The leader sends us its log: nobody waits for a snapshot.
  void ForgetDownload();

  // ---- reads.cc --------------------------------------------------------------------------------------
  void On(const Message& message, const ReadRequest& request);
  void On(const Message& message, const ReadResponse& response);
  void RunReads();
  void StartLeaderRound(Leader& role);
  void FinishLeaderRound(const Leader& role);
  void ForwardReads(Follower& role);
  void Answer(const PendingRead& read, absl::StatusOr<Offset> offset);
  void FailReads(Reason reason, absl::string_view why);

  // ---- membership.cc: the leader's side of voter changes -------------------------------------------------
  void On(const Message& message, const VoterChangeRequest& request);
  void On(const Message& message, const ProbeRequest& request);
  void On(const Message& message, const ProbeResponse& response);
  void AskForChange(Leader& role, const VoterChange& change, ChangeAsker asker);
  MembershipView LookAtVoters(const Leader& role) const;
  absl::Status DryRun(const Leader& role, const VoterChange& change) const;
  absl::Status NotFetchingError(const ReplicaKey& key) const;
  void BeginChange(Leader& role);
  // Does the next thing that is due: a deadline, the next phase, the end. Also lets a leader go that is no voter any
  // more.
  void StepVoterChange(Leader& role);
  void ExpireChangeAskers(Leader& role);
  void StepProbe(Leader& role);
  void StepCatchUp(Leader& role);
  void AppendVoters(Leader& role);
  void UpdateSelf(Leader& role);
  void EndChange(Leader& role, const absl::Status& status);
  void FailChange(Leader& role, Reason reason, absl::string_view why);
  void AnswerChange(const ChangeAsker& asker, const absl::Status& status);

  // ---- joining.cc: what this replica asks of the voter set for itself -------------------------------------
  std::optional<VoterChange> WishedChange() const;
  void UpdateWish();
  void SendWish();
  void On(const Message& message, const VoterChangeResponse& response);

  // ---- transfer.cc -----------------------------------------------------------------------------------
  void BeginTransfer(uint64_t id, const ReplicaKey& target, bool named, Instant deadline);
  absl::StatusOr<ReplicaKey> NamedSuccessor(const Leader& role, NodeId id) const;
  absl::StatusOr<ReplicaKey> BestSuccessor(const Leader& role) const;
  void StepTransfer();
  void StepHandedOver();
  void EndTransfer(absl::Status status);
  Instant TransferDeadline() const;

  // ---- apply_stall.cc ----------------------------------------------------------------------------------
  uint8_t Priority() const;     // that holds at present
  bool MayLead() const;         // may stand for election
  bool CountsInQuorum() const;  // a voter of the set in force, or of the one before while that isn't committed
  // Would rather not lead, but may have to: it can be the only one that has the last committed record.
  bool IsLastResort() const;
  static constexpr int kInAMoment = 0;
  static constexpr int kOthersFirst = 4;  // those that like to lead have several rounds before
  // A last resort asks for pre-votes after so many election timeouts, unless it hears a leader first. What was set
  // before stays if it comes sooner.
  void StandAtLast(int timeouts);
  void SeekRelief(Leader& role);

  const CoreConfig config_;
  const Timing timing_;
  enum class Life : uint8_t { kNew, kRuns, kHalted } life_ = Life::kNew;
  Instant now_;
  Outbox outbox_;
  Effects effects_;
  uint64_t last_work_id_ = 0;  // of effects that read, write and verify

  // Raft's persistent state, and what follows from it.
  ReplicaLog log_;
  Epoch epoch_;
  ReplicaKey voted_for_;
  Offset high_watermark_;
  LostRecords lost_records_;
  std::vector<SnapshotInfo> snapshots_;  // the newest first; at most two: a follower may be loading the one before
  DiskWait disk_wait_;

  Role role_;
  LeaderWatch leader_;            // of epoch_; a Prospective replica remembers here whom it followed
  NodeId leader_hint_ = kNoNode;  // led when this node stopped
  Peers peers_;

  // Elections, over roles and epochs.
  bool shutting_down_ = false;
  bool apply_stalled_ = false;
  struct PastRounds {
    absl::Duration round_trip;  // of the last pre-votes that were won
    absl::Duration stored_for;  // the last epoch or vote took so long
    FutileTerms futile;
    int failed = 0;  // in a row
  };
  PastRounds past_rounds_;
  // Unattached, Follower: when a last resort stands. It runs on when hearsay makes this node follow a leader that is
  // dead.
  Instant last_resort_at_ = Instant::Infinite();
  // From this node's start until it follows somebody, votes, or stands: the voters that know no leader either.
  std::optional<VoteTally> leaderless_;

  // Work that outlives a role.
  ReadQueue reads_;  // empty in roles that serve none
  std::optional<RunningTransfer> transfer_;
  SnapshotIntake intake_;
  SendBudget snapshot_budget_;  // what was sent is still on its way, whoever leads
  struct Wish {
    std::optional<VoterChange> change;
    Instant ask_at = Instant::Infinite();
    uint64_t request_id = 0;  // of the request that runs; 0: none
  };
  Wish wish_;

  // As the driver last saw it, to tell whether leadership changed.
  struct Seen {
    ReplicaRole role = ReplicaRole::kUnattached;
    Epoch epoch;
    NodeId leader = kNoNode;
    friend bool operator==(const Seen&, const Seen&) = default;
  };
  Seen seen_;
};

// ---- Only used inside ------------------------------------------------------------------------------------

template <typename T, typename ValueOf>
T CoreImpl::MajorityReached(const Leader& role, T own, T none, ValueOf value_of) const {
  const std::vector<Voter>& voters = voters_in_force().voters();
  std::vector<T> values;
  values.reserve(voters.size());
  for (const Voter& voter : voters) {
    const raft::Progress* replica = role.replicas.Find(voter.key);
    if (voter.key.Matches(config_.self)) {
      values.push_back(own);
    } else {
      values.push_back(replica == nullptr ? none : value_of(*replica));
    }
  }
  return ReachedByMajority(std::move(values), none);
}

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_CORE_IMPL_H_
