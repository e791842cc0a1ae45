// File: quorate/quorum_node.h
//
// A member of a Raft quorum in your process: your StateMachine on a replicated log. QuorumMember::node() and a host's
// OpenGroup return one. Create it yourself only to choose all its parts (examples/hello_quorum).
//
//   auto node = quorate::QuorumNode::Create(options, std::move(dependencies));   // checks everything
//   if (!node.ok()) return node.status();                                       // lists all problems
//   (*node)->Start();
//   (*node)->Propose({.records = {"+1"}}, [](absl::StatusOr<quorate::Proposed> r) { … });
//   (*node)->Shutdown(absl::Seconds(5));
//
// Promises: a proposal that completes with OK is on the disks of a majority and applied here; one
// that fails says whether it can still take effect (OutcomeOf). Every callback runs exactly once. No call
// with a callback blocks, none throws, and every one has a finite deadline. A broken invariant or
// disk halts the node, not your process: Describe() and the fault callback say why.
//
// All methods are thread-safe. Callbacks run on the node's apply thread unless noted, one at a time with all of your
// code; they may call any method here. Two can't do there what they do elsewhere: Shutdown refuses (kRefused), and a
// node that is destroyed by its own callback ends in the background (see the destructor). A callback that
// is null means that you don't care. Should your code keep the apply thread for longer than timeouts.apply_stall while
// records or reads wait, a call whose deadline has passed ends on another thread, with an error. Nothing else but
// QuorumOptions::validate and the work of RunBesideApply ever runs beside Apply.
//
// The stores come from a DataDirectory or from memory (quorate/storage_adapters.h), and the transport from
// quorate/transport_adapters.h. On a DataDirectory, the node is backed up and restored as a member is. To serve clients
// and commands, create a ProposalService and a QuorumAdmin before the listener starts. Each of these parts has an
// authorizer of its own. Destroy in this order: whatever calls the node; the node; its listener; its data directory;
// the dependencies that are passed by pointer.
#ifndef QUORATE_QUORUM_NODE_H_
#define QUORATE_QUORUM_NODE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/backup.h"
#include "quorate/client_session.h"
#include "quorate/disk_state_machine.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/health.h"
#include "quorate/host_version.h"
#include "quorate/log_sink.h"
#include "quorate/member_event.h"
#include "quorate/metrics.h"
#include "quorate/quorum_level.h"
#include "quorate/quorum_types.h"
#include "quorate/read_result.h"
#include "quorate/replica_comparison.h"
#include "quorate/state_machine.h"
#include "quorate/storage.h"
#include "quorate/transport.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"
#include "quorate/write_options.h"

namespace quorate {
namespace raft {
class Observer;
}

struct QuorumOptions {
  ClusterId cluster_id = {};
  ReplicaKey self = {};
  // The voters that the quorum starts with; the log's own record of them wins once there is one. Empty: join
  // as an observer of an existing quorum, found through `bootstrap_servers`.
  std::vector<Voter> initial_voters = {};
  std::vector<Endpoint> bootstrap_servers = {};
  // False: never votes nor leads, whatever the log says (a broker-only node).
  bool may_vote = true;
  // How much this node wants to lead (quorate/voter_change.h). The default is the highest value, so to prefer one node,
  // lower the others'. That decides the next election or hand-over, and doesn't depose a working leader.
  uint8_t priority = kPriorityDefault;
  // Where this node is reached by other members: what it joins with, and what it makes known when the voter set says
  // otherwise. Empty: as the voter set says.
  std::vector<Endpoint> advertised_endpoints = {};
  // While it is no voter: asks the leader to become one, unless an operator has removed it (KIP-1186).
  bool auto_join = false;
  SnapshotPolicy snapshots = {};
  QuorumTimeouts timeouts = {};
  size_t batch_bytes_max = 1u << 20;       // one batch of merged proposals
  size_t pending_bytes_max = 64u << 20;    // proposals that wait; over it: kOverloaded
  size_t tail_cache_bytes = 8u << 20;      // newest log kept in memory, for followers and apply
  uint32_t fetch_credit_bytes = 4u << 20;  // what a leader may send ahead of our acknowledgement
  // What this program's state machine can read, as a number of the host's own (quorate/host_version.h).
  int32_t host_version = 0;
  // Client sessions that the quorum keeps (quorate/client_session.h). The leader's value applies.
  uint32_t sessions_max = 4096;
  // The pause between two background checks of the log and the snapshots. 0: damage is found only when it is read.
  absl::Duration scrub_interval = absl::Minutes(10);
  // When empty members may found the quorum (quorate/history.h).
  Founding founding = Founding::kDefault;
  // The state machine already has data, with which a new quorum begins. This node must found it as the only voter. The
  // others join empty, and copy its state. Unset it once this node has been ready.
  // A plain StateMachine works too, if it has CaptureSnapshot. Fill it before the node opens, at each start with this
  // option, because the node can't tell that the data are missing. docs/manual/databases.md has the steps.
  bool existing_state = false;
  // This node raises the quorum's level no higher (quorate/quorum_level.h). It doesn't lower a level that has risen.
  // A value below kQuorumLevelMin counts as that, with a warning.
  int level_max = kQuorumLevelMax;
  // The leader shows it each record before it appends it. An error or an exception refuses the whole proposal with
  // kInvalidArgument. It runs on any thread, also beside Apply, and holds up the node: let it be a quick function of
  // the record alone.
  std::function<absl::Status(absl::string_view record)> validate = {};
  // Returns a checksum of the whole state, for CompareReplicas: at most 1,024 bytes, and equal for equal states. It
  // runs on the apply thread, between two calls of Apply. An error or an exception costs only that comparison.
  // A release that computes it in another way must raise `host_version`, or a comparison during the roll outvotes it.
  std::function<absl::StatusOr<std::string>()> digest = {};
  // Proposals fail with kDiskFull while the log's disk has less free (docs/manual/recover.md). Unset: 64 MiB, and
  // less on a disk below 1,280 MiB. 0: no reserve. It needs QuorumDependencies::files and ::snapshots, which a
  // QuorumMember sets. A QuorumHost's groups share their host's reserve instead.
  std::optional<uint64_t> disk_reserve_bytes = {};
  // While this node votes, the quorum applies no migration with a higher number (DatabaseProgram::migrations). That
  // keeps a rollback possible. It undoes none.
  int32_t migrations_max = INT32_MAX;
};

// What the node runs on. Pointers outlive the node; unique_ptrs are the node's.
struct QuorumDependencies {
  std::unique_ptr<LogStore> log = {};
  std::unique_ptr<ElectionStateStore> election_state = {};
  std::unique_ptr<SnapshotStore> snapshots = {};  // null: takes none, and can't follow a leader whose log begins later
  std::unique_ptr<Transport> transport = {};
  StateMachine* state_machine = nullptr;
  Clock* clock = nullptr;                  // null: SystemClock()
  Random* random = nullptr;                // null: SystemRandom()
  ExecutorFactory* executors = nullptr;    // null: ThreadExecutorFactory()
  std::shared_ptr<LogSink> log_sink = {};  // null: NullLogSink()
  // Runs once if the node halts itself, with the cause. On any thread, which it holds. An exception is dropped.
  absl::AnyInvocable<void(absl::Status)> on_fault = {};
  // For quorate's own simulators and benchmarks; leave it null.
  raft::Observer* observer = nullptr;
  // Instead of `state_machine`. It needs `snapshots` and `checkpoint_directory`.
  DiskStateMachine* disk_state_machine = nullptr;
  // Holds checkpoints on their way to or from the database, best on its file system. The node owns the folders "made",
  // "sending" and "received" in it, and empties them at each start. A download lies in "incoming".
  std::string checkpoint_directory = {};
  // For `checkpoint_directory` and the disk's reserve. Null: PosixFileSystem() with a DiskStateMachine, else no
  // reserve.
  FileSystem* files = nullptr;
};

struct Proposal {
  std::vector<std::string> records = {};  // all or none of them, in order; at least one
  // If set: refuse (kEpochMismatch) unless this node leads exactly that epoch.
  std::optional<Epoch> expected_epoch = {};
  absl::Duration timeout = absl::Seconds(5);
  // Above 0: refuse (kUnsupportedVersion) unless the programs of all voters can read records of that version.
  int32_t host_version = 0;
  // If set: the records apply once, however often a proposal with this id is made (quorate/client_session.h).
  std::optional<ProposalId> id = {};
  // The records make the state smaller, so they may use QuorumOptions::disk_reserve_bytes.
  bool frees_space = false;
};
struct Proposed {
  Offset base_offset = {};  // of the first record
  Epoch epoch = {};
  std::vector<std::string> results = {};  // what Apply left for each record; see ResultOrRefusal
};

struct ReplicaStatus {
  ReplicaKey key;
  Offset log_end = kNoOffset;  // what it acknowledged; kNoOffset: not heard of yet
  absl::Time last_fetch;       // InfinitePast: never
  absl::Time last_caught_up;
  std::vector<Endpoint> endpoints;  // empty for an observer
};

struct QuorumDescription {
  ClusterId cluster_id;
  ReplicaKey self;
  ReplicaRole role = ReplicaRole::kUnattached;
  bool is_voter = false;
  Epoch epoch;
  NodeId leader = kNoNode;
  Endpoint leader_endpoint;
  // Follower: how long its leader may be silent now before this node asks for an election; it adapts to the leader's
  // rhythm between QuorumTimeouts::silence_min and fetch. Zero in every other role.
  absl::Duration silence_timeout;
  Offset log_start, log_end, durable_end, high_watermark, applied_end;
  // Known to every node from its log; positions and times only to the leader.
  std::vector<ReplicaStatus> voters;
  std::vector<ReplicaStatus> observers;
  // The set in force comes from a record that may not be committed yet; then this is the set before it.
  std::optional<std::vector<Voter>> committed_voters;
  std::optional<PendingVoterChange> voter_change;  // only on the leader
  LogPosition snapshot;                            // the newest here; {0, 0}: none
  // How long the oldest write under way on this node's disk, be it of the log or of a vote, has taken so far; zero:
  // there is none. A leader resigns when it reaches timeouts.disk_stall.
  absl::Duration disk_age;
  // How long the state machine has been at what it was given; zero: it has applied everything. From
  // timeouts.apply_stall on it is stuck.
  absl::Duration apply_age;
  bool apply_stalled = false;
  absl::Status fault;       // why it halted; OK while it runs
  std::string damage = {};  // what awaits repair in the log or the snapshots; empty: nothing
  HistoryId history = {};   // the one that this node is bound to; zero: none yet
  // Names the peers that belong to another history, and the way out. Empty if there are none.
  std::string history_conflict = {};
  // The causes of those `problems` that block readiness. Empty once this node knows a leader, votes if it is meant to,
  // and has applied what was committed when it last started or installed a snapshot.
  std::string not_ready = {};
  uint8_t priority = kPriorityDefault;  // from the options or SetPriority
  bool asleep = false;                  // an idle group of a QuorumHost, which sends nothing
  // The level that this node knows to be committed (quorate/quorum_level.h). It is 0 from an AdminClient, and from a
  // Node below quorate.version 13.
  int16_t level = 0;
  // All that is wrong with this member, worst first (docs/manual/problems.md). Empty from an AdminClient.
  std::vector<HealthProblem> problems = {};
  // The epoch of the log's last record. The better of two logs has the higher one, and only then the higher log_end.
  // Zero from an AdminClient.
  Epoch log_epoch = {};
  // How `history` began. An AdminClient reports neither.
  HistoryId parent_history = {};  // the one that it was recovered from, or zero
  bool is_restored = false;       // it or an ancestor began with a backup, or with existing state
};

class QuorumNode {
 public:
  // Validates everything and reports all problems in one kInvalidArgument. Starts nothing.
  static absl::StatusOr<std::unique_ptr<QuorumNode>> Create(QuorumOptions options, QuorumDependencies dependencies);
  // A callback may destroy the node. The destructor then returns at once, and a background thread finishes the shutdown
  // and completes the pending calls. Until then, keep alive what those calls use, and all dependencies that are passed
  // by pointer except the state machine. The log sink is released last.
  virtual ~QuorumNode() = default;  // = Shutdown(0)

  // Recovers log and election state (blocks for that), then joins the quorum. Once; an error after Shutdown, also after
  // one that came meanwhile.
  virtual absl::Status Start() = 0;

  // Appends records and waits until they are committed and applied here. Must be sent to the leader:
  // elsewhere it fails at once with kNotLeader and a hint, or with kNoLeader.
  // It fails if Apply refuses its only record; with several, see ResultOrRefusal. Unlike Write, it repeats nothing, so
  // check OutcomeOf before you do.
  virtual void Propose(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) = 0;

  // Opens a client session, on the leader. May be repeated. A quorum's first session is refused (kUnsupportedVersion)
  // until all its members are known to run a release with sessions.
  void OpenSession(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<SessionId>) &&> done);

  // Completes with an offset once everything that was committed when it was called is applied here: what the
  // state machine shows from then on is linearizable. No log entry is written (thesis 6.4). Any node.
  virtual void ReadBarrier(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&> done) = 0;

  // Runs `read` on the apply thread with the position that the state machine reflects: the explicitly stale read. What
  // it sees was committed, and may be old: on a node that is cut off, arbitrarily old. When limits::kPendingReadsMax of
  // them wait already, `read` is refused: it runs at once, within the call, with an end of kNoOffset, and must not look
  // at the state then. A replica whose state a comparison has outvoted refuses it too, on the apply thread.
  virtual void ReadStale(absl::AnyInvocable<void(LogPosition) &&> read) = 0;

  // ---- The quorum itself. As Propose, these must be sent to the leader (kNotLeader and a hint elsewhere); each ends
  // with one terminal status and may be repeated: what is so already is OK. The refusals are in docs/manual/errors.md.
  // SetVoters does the work of the first two, from any member.
  //
  // Adds a voter once its endpoint answers as that replica and it has caught up as an observer.
  virtual void AddVoter(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  // Removes a voter, the leader itself included, unless the rest could not go on without it. A key without a
  // directory, such as {NodeId(3)}, means the voter with that id.
  virtual void RemoveVoter(ReplicaKey key, VoterChangeOptions options,
                           absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  // Hands leadership to `to`, or to the best voter: takes no proposals, waits until it has everything, and lets it
  // stand. OK: another node is known to lead. An error: this node leads on, or kUnknown.
  // If `to` is loading a snapshot, or is far behind in applying, the leader first waits for it to catch up, and accepts
  // writes meanwhile.
  virtual void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                                  absl::AnyInvocable<void(absl::Status) &&> done) = 0;
  // Replaces QuorumOptions::priority, until this node ends. Any node, also before Start. A leader that gets
  // kPriorityNever hands over; no other change moves leadership. kInvalidArgument unless it is 0 to kPriorityMax.
  virtual absl::Status SetPriority(int priority);
  // The host knows that the leader `leader` is dead: don't wait for its silence. Harmless when it isn't: the other
  // voters are asked first. No-op unless this node follows it.
  virtual void SuspectLeader(NodeId leader) = 0;
  // Writes a snapshot now. The position that it stands for, once it is durable and verified. Any node.
  virtual void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) = 0;

  // Calls `watcher` with the present leadership and then on each change. Only the latest value is
  // delivered when several come at once. Returns an id for Unwatch; after that returned, the watcher
  // isn't running and never runs again (unless Unwatch is called from it).
  virtual uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) = 0;
  // The same for the voter set and, on the leader, for its followers (quorate/member_event.h).
  virtual uint64_t WatchMembers(absl::AnyInvocable<void(const MemberEvent&)> /*watcher*/) { return 0; }
  virtual void Unwatch(uint64_t id) = 0;

  [[nodiscard]] virtual QuorumDescription Describe() const = 0;
  // As QuorumMember::WaitUntilInSync. Unlike the other calls, it blocks, in real time.
  absl::Status WaitUntilInSync(absl::Duration timeout) const;
  // The metrics quorate_quorum_*, quorate_node_ready and quorate_health_problems (docs/manual/metrics.md).
  [[nodiscard]] virtual Metrics CollectMetrics() const { return {}; }
  // Adds a problem of the application's to QuorumDescription::problems, or replaces the one of its kind, until it is
  // cleared. Use a few fixed kinds, because each becomes a metric's label.
  virtual void RaiseHealthProblem(const HealthProblem& /*problem*/) {}
  virtual void ClearHealthProblem(absl::string_view /*kind*/) {}
  // The least that the program of any voter, or of this node, can read. Any node; also from Apply and CaptureSnapshot.
  [[nodiscard]] virtual HostVersion LowestHostVersion() const { return {}; }

  // Hands leadership over if it leads, completes every pending call, stops every thread. OK: no host code
  // is running any more. DeadlineExceeded: stopped all the same, without the orderly hand-over. Idempotent. What is
  // committed and not yet applied when `deadline` has passed is left to the next start; only a call of your code that
  // is under way then is waited for, and the log says which one it is.
  virtual absl::Status Shutdown(absl::Duration deadline) = 0;
  // The same without waiting, for hosts that have no thread to spare: `done` runs once, on a thread of the node, when
  // it takes part no more. The node is then to be destroyed, but not by `done`.
  virtual void ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done) = 0;

  // ---- On any member (docs/manual/writing-and-reading.md). Each call follows the leader through elections until its
  // timeout, and fails with kUnsupportedVersion if it needs a member that runs an older release.
  // Like Propose, and applies the records once however often they have to be sent. OK: they are applied here. Writes
  // that overlap may be applied in any order. `id` and `expected_epoch` work as in WriteOptions.
  // While 262,144 other writes wait for their callbacks, `done` gets its refusal inside the call.
  virtual void Write(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done);
  // Runs `work` on one of the node's reader threads, beside Apply. An exception becomes the error. Unlike the other
  // callbacks, `done` may run on any thread.
  virtual void RunBesideApply(DeferredAnswer work, absl::Duration timeout,
                              absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done);
  // Adds and removes one voter at a time until the voters are these. Their keys need no directory. Start the new ones
  // first. From then on no other node joins by itself. After an error the change may be half done: repeat the call.
  virtual void SetVoters(std::vector<Voter> voters, VoterChangeOptions options,
                         absl::AnyInvocable<void(absl::Status) &&> done);
  // Collects QuorumOptions::digest from all voters and this member, at one offset.
  virtual void CompareReplicas(absl::Duration timeout,
                               absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&> done);
  // Whether the calling thread is inside a callback or the state machine of this node, where it must not wait for it.
  [[nodiscard]] virtual bool IsInCallback() const { return false; }

  // Writes a backup into `directory`, which must be missing or empty (quorate/backup.h). It has everything that was
  // committed before the call, and is durable and verified when `done` runs. Any node, one backup at a time.
  virtual void Backup(const std::string& directory, absl::Duration timeout,
                      absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done);

  // ---- As on a QuorumMember, for a host's group. Link quorate::member or quorate::multiraft. The forms without `done`
  // block, and fail with kRefused inside a callback of this node or its state machine.
  absl::StatusOr<std::string> Write(std::string record, const WriteOptions& options = {});
  void Write(std::string record, const WriteOptions& options, WriteDone done);
  absl::StatusOr<WriteResults> WriteAll(std::vector<std::string> records, const WriteOptions& options = {});
  void WriteAll(std::vector<std::string> records, const WriteOptions& options, WriteAllDone done);
  template <typename F>
  ReadResult<F> Read(F read, absl::Duration timeout = absl::Seconds(5)) {
    ReadResult<F> result;
    const absl::Status ran = RunReadAndWait([&] { result = internal::ResultOf(read); }, timeout);
    if (!ran.ok()) result = ran;
    return result;
  }
  template <typename F>
  void Read(F read, absl::AnyInvocable<void(ReadResult<F>) &&> done, absl::Duration timeout = absl::Seconds(5)) {
    const auto result = std::make_shared<ReadResult<F>>();
    RunRead([result, read = std::move(read)]() mutable { *result = internal::ResultOf(read); }, timeout,
            [result, done = std::move(done)](const absl::Status& ran) mutable {
              if (!ran.ok()) *result = ran;
              if (done) std::move(done)(std::move(*result));
            });
  }

 private:
  void RunRead(absl::AnyInvocable<void()> read, absl::Duration timeout, absl::AnyInvocable<void(absl::Status) &&> done);
  absl::Status RunReadAndWait(absl::AnyInvocable<void()> read, absl::Duration timeout);
};

}  // namespace quorate

#endif  // QUORATE_QUORUM_NODE_H_
