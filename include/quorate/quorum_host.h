// File: quorate/quorum_host.h
//
// Thousands of Raft groups in one process. They share a port, a few threads, a memory budget, and one log with one
// sync. An idle group sends nothing. Each group is an ordinary QuorumNode.
//
//   auto host = quorate::QuorumHost::Open({.cluster_name = "store", .members = "1@a:9093,2@b:9093,3@c:9093",
//                                          .id = quorate::NodeId(1), .storage = {.path = "/var/lib/store"}});
//   const quorate::ClusterId shard = *quorate::ParseClusterId("shard-7");
//   (*host)->CreateGroup(shard, *quorate::ParseMembers("1@a:9093,2@b:9093,3@c:9093"));  // once, on each voter
//   auto node = (*host)->OpenGroup({.cluster_id = shard}, &state_machine);              // at every start
//
// A group's replica has the node id of its host. docs/manual/many-groups.md is the guide.
//
// Link quorate::multiraft. All methods are thread-safe. Those without a callback may block, for 30 s at most unless
// they take a timeout or read a log. The host and its nodes may be destroyed in any order.
#ifndef QUORATE_QUORUM_HOST_H_
#define QUORATE_QUORUM_HOST_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "quorate/cluster_name.h"
#include "quorate/quorum_member.h"
#include "quorate/quorum_node.h"
#include "quorate/storage_adapters.h"
#include "quorate/transport_adapters.h"

namespace quorate {

// Groups of one host, not counting deleted ones.
inline constexpr size_t kGroupsPerHostMax = 200'000;

// Writes slow down rather than exceed these bounds, which bench/compare/groups/budgets.py checks:
// * Resident memory: 32 MiB, plus 36 KiB for each group, plus three times `memory_bytes`. That leaves out your states,
//   their client sessions, and about 50 bytes for each batch in the logs.
// * HostDescription::memory_bytes: twice `memory_bytes` on three hosts. Each further host adds its uncommitted records.
// * The groups' logs: 1.25 times `log_bytes`, plus `memory_bytes`. That leaves out logs that no snapshot shortens
//   within 2 s.
// * The log's files: twice `log_bytes` or twice the logs' peak, whichever is more, plus four segments. That leaves out
//   90 bytes for each batch, the end of a segment that a large batch leaves unused, and records that arrive in one
//   piece of more than an eighth of `log_bytes`.
// * Threads: 64 with the defaults, about 20 of them permanent. Each call that blocks on a slow disk or in your code, or
//   has computed for 3 s, adds one, up to 256 in each of three pools.
//
// Each caller that has written leaves a session with its last results in the group, up to QuorumOptions::sessions_max
// and 32 MiB of results. Sessions are replicated state, so no host can drop them for its budget. Keep clients alive, or
// lower that option.
//
// An ExecutorFactory doesn't supply the three pools, which also run the state machines. Nor does it supply the threads
// of the status server, name lookups and gRPC. IP addresses and the TCP transport avoid the last two.
struct QuorumHostOptions {
  // As in QuorumMemberOptions. `members` lists hosts, and must have this one. A host that it lacks is learned when that
  // host connects, so a new host lists all others, and the cluster grows without a restart.
  std::string cluster_name = {};
  std::string members = {};
  NodeId id = kNoNode;
  FileStorageOptions storage = {};  // an empty directory is formatted
  TcpListenerOptions listener = {};
  std::optional<TlsOptions> tls = {};
  PeerAuthorizer authorize_peer = {};
  // A thread of its own calls it. If it falls 3 MiB behind, lines are dropped and counted.
  std::shared_ptr<LogSink> log_sink = {};  // a group's lines end with "group=ID"
  // Open calls it before the port opens, so that the application can add its own methods.
  // `authorize_peer` doesn't guard those, so with `tls` they must check RpcRequest::principal themselves. A method that
  // blocks holds up the port, so pass its work to a thread of your own. A caller uses NewTcpRpcClient.
  std::function<absl::Status(RpcServer* server)> attach_rpc = {};

  // For the state machines and all callbacks; 1 to 256. A thread that blocks for long is replaced meanwhile, up to 256
  // at a time.
  int apply_threads = 4;
  // For all groups' waiting proposals and unapplied records; at least 16 MiB. Over it: kOverloaded.
  // One stuck group can't take all of it.
  size_t memory_bytes = 256u << 20;
  // Above this size of all groups' logs together, groups take snapshots sooner than their SnapshotPolicy says. At a
  // quarter more, records wait for those.
  uint64_t log_bytes = uint64_t{1} << 30;
  // The silence after which a host counts as dead; 50 ms to 1 h. A broken connection counts at once.
  absl::Duration host_timeout = absl::Seconds(1);
  // Hands leadership to hosts that lead fewer groups, but never to a voter with a lower priority.
  // A new group's first leader is chosen without regard to priorities above 0. To choose the leaders yourself, set this
  // to false, and call QuorumNode::TransferLeadership on the leader.
  bool balance_leaders = true;
  // QuorumOptions::level_max for all groups. The lower of the two applies.
  int level_max = kQuorumLevelMax;
  // The snapshots that groups take at the same time, and likewise the checkpoints that exist for peers; 1 to 256.
  // A Checkpoint that never returns keeps its place among these, and its group reports `checkpoint_slow`. Other groups'
  // checkpoints wait for it, for up to five minutes, if such calls have taken all places, or if the disk may lack room
  // for another copy.
  int snapshots_max = 4;
  // What all groups together send of snapshots and checkpoints; at least 32 KiB. 0: no limit but each group's own.
  uint64_t snapshot_bytes_per_second = SnapshotPolicy().send_bytes_per_second;
  // Proposals fail with kDiskFull while the disk has less free; groups can still be deleted and moved. Unset: as in
  // QuorumOptions, but at least four segments, up to a quarter of the disk. 0: no reserve.
  // The log needs free space even to shorten itself. So set at least four segments, at least the smaller of 64 MiB and
  // sixteen segments, and at least eight times the largest record.
  std::optional<uint64_t> disk_reserve_bytes = {};
  // StatusServer(":8080") serves the host's probes, metrics and status page. Link quorate::status.
  MemberService::Factory http = {};
  // A group with fewer voters has the problem "too_few_voters", unless the cluster has no more hosts than it has
  // voters.
  size_t voters_min = 3;
  // For the other hosts' messages; 1 to 64. Raise it if the thread "quorate-peer" is always busy while cores are idle.
  int receive_threads = 1;
  // AdminCommands() serves `quorate health`, `member` and `backup create` on the port. Link quorate::requests.
  MemberService::Factory admin = {};
  // Decides on those commands. It needs `tls`. Null: they are for the callers that `authorize_peer` accepts.
  MemberAuthorizer authorize_admin = {};
};

// What an application gives to one group. The state machine must outlive the node.
// A state machine's fault halts only its replica. Destroy the node and open the group again, both outside `on_fault`.
struct GroupDependencies {
  StateMachine* state_machine = nullptr;
  DiskStateMachine* disk_state_machine = nullptr;  // instead of `state_machine`
  std::string checkpoint_directory = {};           // for that; empty: a folder in the host's directory
  absl::AnyInvocable<void(absl::Status)> on_fault = {};
};

// An event has only the group's id. With several kinds of state machine, the application must tell the kind from that.
struct GroupEvent {
  enum class Kind : uint8_t {
    kAdded,    // this host has a replica of the group: open it
    kRemoved,  // the group no longer needs this replica: destroy the node, and call DeleteGroup with `generation`
  };
  Kind kind = Kind::kAdded;
  ClusterId group = {};
  uint32_t generation = 0;  // of this replica (QuorumHost::CreateGroup)
};

struct PeerHostStatus {
  NodeId id = kNoNode;
  Endpoint endpoint = {};
  bool up = false;        // both hosts hear each other
  bool draining = false;  // or its disk is full
  uint32_t leaders = 0;
  int16_t known_level = 0;  // the highest that its release knows; 0: it hasn't connected yet
  // As its heartbeats say.
  bool sick = false;
  bool recovering = false;  // it was sick or had a congested link lately, so the balancer gives it no leaders yet
  absl::Duration oldest_work = {};
};

struct HostDescription {
  size_t groups = 0;
  size_t open = 0;  // of these; a halted one doesn't count
  size_t leaders = 0;
  size_t asleep = 0;
  bool draining = false;
  std::vector<PeerHostStatus> peers = {};
  size_t memory_bytes = 0;      // in use, of QuorumHostOptions::memory_bytes
  uint64_t log_bytes = 0;       // of all groups' logs
  uint64_t log_disk_bytes = 0;  // the same with what isn't freed yet
  uint64_t log_syncs = 0;       // since the start
  uint64_t messages_sent = 0;   // by groups, likewise
  absl::Status fault = {};      // the disk's error, which has halted all groups
  int16_t level = 0;            // the lowest of the open groups (quorate/quorum_level.h); 0: none is open
  NodeId id = kNoNode;
  std::vector<HealthProblem> problems = {};  // the host's own; QuorumHost::Health adds those of its groups
  bool sick = false;                         // it is much slower than its peers, and lets them lead
  absl::Duration oldest_work = {};           // how long a write, a task, or the data on most of its links have waited
  uint64_t disk_free_bytes = 0;
  uint64_t disk_reserve_bytes = 0;
};

struct HostHealth {
  // Worst first. All groups with the same kind of problem share one entry. A probe fails if an entry blocks it.
  std::vector<HealthProblem> problems = {};
  // By the kind of their problem; sorted. A host knows only its own replicas, so ask every running host, and join the
  // answers. A group lacks a working copy if any host lists it under `voter_unreachable`, `too_few_voters`, `not_open`,
  // `not_voting` or `replica_unsound`. Under `voter_behind` the copy only lags, and under `no_leader` the group may
  // have no majority.
  std::map<std::string, std::vector<ClusterId>> groups = {};
};

class QuorumHost {
 public:
  // Blocks while the log is recovered.
  static absl::StatusOr<std::unique_ptr<QuorumHost>> Open(QuorumHostOptions options);
  virtual ~QuorumHost() = default;  // calls Shutdown with a deadline of zero

  // Gives this host a replica of a new group, durably. Call it with the same arguments on each voter's host: the group
  // begins once all of them have opened it. A voter needs only its id if this host knows its address. Without voters,
  // the replica joins an existing group as an observer. Repeat it until it succeeds, but not at later starts: on a new
  // disk, it can't tell that the group has moved away. To use the id of a deleted group again, pass a higher
  // `generation`.
  //
  // A new group waits for all its voters, so name only running hosts, and add the others later with MoveGroup. If one
  // host was given a generation that is too high, delete its replica, call CreateGroup there with the right generation
  // and no voters, and move the group to that host.
  absl::Status CreateGroup(ClusterId group, std::vector<Voter> voters, uint32_t generation = 0) {
    return CreateGroups({group}, std::move(voters), generation);
  }
  // The same for many groups, with one sync. It creates all of them or, if one is refused, none.
  virtual absl::Status CreateGroups(absl::Span<const ClusterId> groups, std::vector<Voter> voters,
                                    uint32_t generation = 0) = 0;

  // Starts this host's replica of the group `options.cluster_id`. It never creates one. The host sets `self`,
  // `initial_voters`, `bootstrap_servers`, `advertised_endpoints`, `auto_join` and `founding`. It also lengthens the
  // timeouts that are left at their defaults, because it detects dead hosts itself.
  // `election`, `request` and `disk_stall` become 3 s, `fetch` and `silence_min` 10 s, `election_backoff_max` 2 s, and
  // `retry_backoff` 100 ms.
  //
  // The call overrides the caller's `founding`, and refuses options with one of the other fields that the host sets.
  //
  // While the host commits in 16 or more groups at once, a follower may apply the last of a run of writes 100 ms late.
  // Write and Read don't wait for that. Unlike an idle voter, an observer keeps fetching a few times a second.
  virtual absl::StatusOr<std::unique_ptr<QuorumNode>> OpenGroup(QuorumOptions options,
                                                                GroupDependencies dependencies) = 0;
  absl::StatusOr<std::unique_ptr<QuorumNode>> OpenGroup(QuorumOptions options, StateMachine* state_machine) {
    return OpenGroup(std::move(options), GroupDependencies{.state_machine = state_machine});
  }

  // Erases this host's replica, whose node must have been shut down. A tombstone keeps it from coming back by itself.
  // Call it on each host to delete the group. May be repeated. It refuses a replica of another generation (kRefused),
  // so a late call leaves the next group of that id alone.
  // The tombstone takes about 50 bytes. A DiskStateMachine's database stays, so remove it yourself. A host that has
  // missed a deletion keeps its replica until this call, or until a MoveGroup of a higher generation reaches it. Its
  // watcher then gets kRemoved and, after DeleteGroup, kAdded.
  virtual absl::Status DeleteGroup(ClusterId group, uint32_t generation = 0) = 0;
  [[nodiscard]] virtual std::vector<ClusterId> Groups() const = 0;  // sorted; open or not
  // The generation of this host's replica; nullopt if it has none.
  [[nodiscard]] virtual std::optional<uint32_t> GenerationOf(ClusterId group) const = 0;

  // Reports each present group as added, and then every change. Groups also arrive by MoveGroup, and come back by
  // themselves after a lost disk. `watcher` runs on one thread at a time, may block, and may call the host. It replaces
  // an earlier watcher.
  virtual void WatchGroups(absl::AnyInvocable<void(const GroupEvent&)> watcher) = 0;

  // Makes host `to` a voter once it has caught up, and then removes the voter on `from`. Either may be kNoNode. Call it
  // on the host that leads the group; elsewhere it fails with kNotLeader and a hint. May be repeated.
  //
  // `to` has caught up when its state machine has applied all that was committed when the move began. The call only
  // makes sure that `to` votes and `from` doesn't, so if both voted before, the group ends with one voter fewer. A move
  // fails if the leader changes, and a repetition on the new leader goes on from there. Beyond 1,024 moves at a time, a
  // host refuses with kOverloaded.
  //
  // To give up a move from host 1 to host 4, move the group back from 4 to 1, because host 4 may vote already. Then
  // call DeleteGroup on host 4. If host 1 still votes but can't catch up, move from 4 to kNoNode instead.
  //
  // A host with a full disk gets kRemoved as usual, unless it has run on another disk and is back on its former, full
  // one. After a move off such a host, don't wait for the watcher: destroy the group's node there, and call
  // DeleteGroup.
  virtual void MoveGroup(ClusterId group, NodeId from, NodeId to, absl::Duration timeout,
                         absl::AnyInvocable<void(absl::Status) &&> done) = 0;

  // Hands over all leaderships, and takes no new ones unless a group has nobody else. That lasts until EndDrain or a
  // restart, also after kDeadlineExceeded.
  // It moves no data, and the host goes on voting.
  virtual absl::Status Drain(absl::Duration timeout) = 0;
  virtual void EndDrain() = 0;

  // FormNewQuorum (quorate/quorum_recovery.h) for a group that has lost its majority, and isn't open. It can lose
  // committed records. `accept_loss` also gives up damaged records, and all after them.
  //
  // Recover only if no replica names a leader, and never from a replica of an older generation. Shut the group's node
  // down on all hosts. Call this on the survivor with the highest `log_epoch`, and among equals the highest `log_end`,
  // and DeleteGroup on the others. Then open the group, and add voters with MoveGroup from kNoNode.
  virtual absl::Status RecoverGroup(ClusterId group, bool accept_loss = false) = 0;

  // QuorumNode::Describe and Backup of this host's replica, for a caller without the node. The replica must be open.
  [[nodiscard]] virtual std::optional<QuorumDescription> DescribeGroup(ClusterId group) const = 0;
  virtual void BackUpGroup(ClusterId group, const std::string& directory, absl::Duration timeout,
                           absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) = 0;

  [[nodiscard]] virtual HostDescription Describe() const = 0;
  [[nodiscard]] virtual uint16_t port() const = 0;

  // All that is wrong with this host and its groups (docs/manual/many-groups.md). It looks at every group, so a state
  // machine that `never_blocks` must not call it. Calls in quick succession may share one look.
  [[nodiscard]] virtual HostHealth Health() const = 0;
  // The metrics of the host, with no series for single groups. It calls Health.
  [[nodiscard]] virtual Metrics CollectMetrics() const = 0;
  // As in QuorumNode.
  virtual void RaiseHealthProblem(const HealthProblem& problem) = 0;
  virtual void ClearHealthProblem(absl::string_view kind) = 0;

  // Drains for up to `deadline`, stops all groups, and closes the port and the log. The directory is released when the
  // host and all its nodes are destroyed. It waits for a running watcher or callback of MoveGroup. Refused (kRefused)
  // inside those.
  virtual absl::Status Shutdown(absl::Duration deadline) = 0;

  // ---- As on a QuorumMember. Don't call them from a callback or a state machine.
  [[nodiscard]] std::vector<HealthProblem> Problems() const { return Health().problems; }
  // Until at least half of the groups serve here and, on a new disk, all replicas are copied back.
  // A particular group may still be starting. It is ready when its node's Describe().not_ready is empty.
  absl::Status WaitUntilReady(absl::Duration timeout);
  // Until any one host may stop or lose its disk. It asks all hosts, so it covers their groups too.
  virtual absl::Status WaitUntilInSync(absl::Duration timeout) = 0;
  absl::Status RunUntilSignalled(absl::Duration shutdown_deadline = absl::Seconds(30));
};

}  // namespace quorate

#endif  // QUORATE_QUORUM_HOST_H_
