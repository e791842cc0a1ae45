#include "base/problem_kinds.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "base/utf8.h"
#include "quorate/status.h"

namespace quorate {
namespace {
namespace problem_table {

using enum Blocks;
using enum HealthSeverity;

constexpr char kStartControllers[] =
    "Start a majority of the controllers, and check that they can reach each other. Only if a majority has lost its "
    "disks for good, stop all nodes, and run quorate member recover on the survivors' directories";
constexpr char kStartInstances[] =
    "Start the missing instances, or finish the topic's restore. If most disks of a partition are lost, run quorate "
    "partitions recover --topic TOPIC, which shows what a recovery would lose";
constexpr char kMakeRoom[] = "Enlarge the disk, delete topics, or lower their retention";
constexpr char kPublishKeys[] =
    "Let the issuer publish its keys, or correct sasl.oauthbearer.jwks.endpoint.url. Restart no other node until then";
constexpr char kRestartPlane[] = "Restart the application, or raise data_plane_stall";
constexpr char kAcknowledge[] =
    "Let each follower call Shard::Acknowledge from OnFollow on and after each append, and let the leader pass those "
    "bytes to Shard::Report. If they do, check their connection";
constexpr char kStopNoOther[] = "Wait, and stop no other member meanwhile";
constexpr char kReplaceCertificate[] =
    "Replace the key store or trust store file; the node loads the new file within seconds, or logs why it can't";

// A finding that may last in a working cluster must be a notice, because errors and warnings fail `quorate health`.
constexpr ProblemKind kOfNodes[] = {
    {"unreachable", kError, kNextStop},
    {"history_conflict", kError, kNextStop, "Decide which history to keep, and let the other members rejoin it"},
    {"history_conflict/node", kError, kNextStop, "See \"Two histories\" in docs/manual/recover.md"},
    {"history_conflict/host", kError, kNextStop,
     "Decide which history to keep. Call DeleteGroup on the other hosts, and MoveGroup to them"},
    {"history_conflict/topic", kError, kNextStop,
     "Compare the replicas with quorate partitions describe, and give the wrong one's instance a new disk"},
    {"no_quorum", kError, kNextStop, kStartControllers},
    {"partitions_offline", kError, kNothing},
    {"partitions_without_majority", kError, kNextStop, kStartInstances},
    {"partitions_without_majority/failed", kError, kNextStop,
     "Its instances run, so recover nothing. Remove the cause that raft_replica_failed names"},
    {"partitions_failing", kError, kNothing},
    {"partitions_waiting", kError, kNothing,
     "Wait until its session (broker.session.timeout.ms) and then its lease (quorate.lease.ms) have run out"},
    {"partitions_waiting/lease", kError, kNothing,
     "Wait until the lease (quorate.lease.ms) has run out, and check the former owner's OnHandOver and OnLost"},
    {"import_pending", kError, kNothing,
     "Stop each broker, run quorate storage import-log-dirs --config FILE KAFKA_DIR, and start it again"},
    {"leader_lacks_records", kError, kNothing},
    {"under_min_isr", kError, kNothing},
    {"disk_offline", kError, kNextStop,
     "Check the disk. If it doesn't recover, repair or replace it, and restart the node"},
    {"directory_gone", kError, kNextStop},
    {"disk_full", kError, kNextStop, kMakeRoom},
    {"disk_full/near", kWarning, kNothing},
    {"disk_full/behind", kError, kReadiness},
    {"records_refused", kError, kNextStop,
     "Enlarge the disk, delete topics, or lower their retention. If space is free, check the inodes, the quota and "
     "ulimit -n"},
    {"records_refused/directory", kError, kNothing,
     "Correct that directory or its permissions, or make room on its disk; the node tries again by itself"},
    {"issuer_keys_missing", kError, kNextStop, kPublishKeys},
    {"issuer_keys_missing/since_start", kError, kReadiness, kPublishKeys},
    {"limit_reached", kError, kNothing},
    {"listener_missing", kError, kNothing},
    {"address_shared", kError, kNothing,
     "Give each broker an address of its own in advertised.listeners, or in an instance's options, and restart it"},
    {"id_shared", kError, kNextStop,
     "Stop the process that started later, and restart no other until then. Give it an id of its own, and an empty "
     "directory"},
    {"auto_create_failed", kError, kNothing,
     "Start more brokers, correct the replication factor or the limit in the configuration, or create the topic with "
     "quorate topics"},
    {"brokers_down", kError, kNothing, "Start them, and read their logs"},
    {"data_plane_stuck", kError, kNothing, kRestartPlane},
    {"raft_replica_failed", kError, kNextStop,
     "Remove the cause, and the replica opens again. Or move the partition to another instance"},
    {"raft_replica_failed/ahead", kError, kNextStop,
     "Keep this replica, which has writes that its leader lacks. See \"Older copies\" in "
     "docs/manual/recover.md"},
    {"raft_replica_failed/undeclared", kError, kReadiness,
     "Declare the topic again, move its replicas to other instances, or run quorate topics --delete --topic TOPIC. "
     "If all instances are fenced, give that command an address in members"},
    {"raft_recovery_waits", kError, kNextStop},
    {"raft_topic_hidden", kError, kNothing},
    {"raft_replica_hangs", kError, kNextStop,
     "Look for a factory or a state machine that hangs, and restart the instance"},
    {"raft_replica_unwell", kWarning, kNextStop},
    {"raft_host_unwell", kWarning, kNextStop},
    {"raft_replica_stray", kWarning, kNothing},
    {"dead_letters", kError, kNothing,
     "Remove the cause, and run quorate partitions repeat-dead-letters --topic TOPIC --partition PARTITION. To give "
     "them up instead, use quorate partitions drop-dead-letters --topic TOPIC --partition PARTITION"},
    {"messages_stuck", kError, kNothing, "Remove that cause. The messages then go on by themselves"},
    {"messages_stuck/conflict", kError, kNothing,
     "Restore both topics from one backup. Or accept that some messages are lost or arrive twice, and run quorate "
     "partitions resume-messages --topic TOPIC --partition PARTITION"},
    {"data_plane_hangs", kWarning, kNothing, kRestartPlane},
    {"data_plane_hangs/stopped", kError, kNothing, "End the process"},
    {"shard_failed", kWarning, kNothing, "Remove the cause in the application; the partition is tried again by itself"},
    {"follower_silent", kWarning, kNextStop, kAcknowledge},
    {"follower_silent/new", kNotice, kNextStop, kStopNoOther},
    {"follower_silent/outside", kNotice, kNothing, kAcknowledge},
    {"broker_fenced", kWarning, kNothing, "Start it again"},
    {"broker_silent", kWarning, kNextStop,
     "Check that the broker is running, and that its advertised.listeners can be reached"},
    {"voter_lost", kWarning, kNextStop, "Start it, or check that the controllers can reach each other"},
    {"not_serving", kWarning, kReadiness, "Wait. If it lasts, read this node's log"},
    {"disk_low", kWarning, kNothing, kMakeRoom},
    {"under_replicated", kWarning, kNothing},
    {"under_replicated/no_spare", kWarning, kNextStop, kStopNoOther},
    {"too_few_replicas", kWarning, kNextStop},
    {"replica_behind", kWarning, kNextStop, kStopNoOther},
    {"replicas_copying", kWarning, kReadiness, "Wait, and replace no other disk meanwhile"},
    {"replicas_copying/closed", kWarning, kReadiness,
     "Replace no other disk. If this lasts, remove what keeps that replica from opening, or move it elsewhere"},
    {"internal_topic_replicas", kWarning, kNothing},
    {"transaction_open", kWarning, kNothing,
     "Check that its producer runs, and that its partitions accept writes. It is aborted at its timeout"},
    {"transaction_open/hanging", kWarning, kNothing,
     "Run quorate transactions find-hanging --max-transaction-timeout 5, which says how to abort it"},
    {"certificate_expiring", kWarning, kNothing, kReplaceCertificate},
    {"certificate_expiring/invalid", kError, kNextStop, kReplaceCertificate},
    {"listens_elsewhere", kWarning, kNothing,
     "Listen at 0.0.0.0 in an IPv4 network, or at :: in an IPv6 one: set listener.bind.host, or a node's listeners"},
    {"issuer_unreachable", kWarning, kNextStop,
     "Bring the issuer back, or correct the listener's OAuth settings. Restart no other node until then"},
    {"clock_wrong", kWarning, kNothing, "Synchronize the nodes' clocks, and let the nodes reach each other"},
    {"replicas_lost", kWarning, kNothing},
    {"lossy_election", kWarning, kNothing},
    {"metadata_lost", kWarning, kNothing},
    {"import_interrupted", kWarning, kNothing,
     "Keep clients away from the topics that were being imported: delete them, and begin their move again. Then run "
     "quorate cluster confirm-recovery"},
    {"move_failed", kWarning, kNothing,
     "Remove the cause, or name the replica's present directory in the file of the move. Then run quorate "
     "reassign-partitions --execute --reassignment-json-file FILE"},
    {"recovery_unconfirmed", kWarning, kNothing,
     "Check the topics' and brokers' configs, the ACLs and the users, then run quorate cluster confirm-recovery"},
    {"topic_missing", kWarning, kReadiness, "Remove the cause, or stop declaring the topic"},
    {"topic_missing/others", kWarning, kNothing, "Start or update the other instances that declare it"},
    {"topic_missing/deleted", kWarning, kNothing},
    {"single_copy", kNotice, kNothing,
     "Run quorate topics --alter --topic TOPIC --replication-factor FACTOR. Any factor ends this notice, 1 too"},
    {"single_copy/growing", kNotice, kNextStop,
     "Wait. If this lasts, start the other brokers and make room on their disks, or set the topic's factor with "
     "quorate topics --alter"},
    {"too_few_replicas/growing", kNotice, kNextStop,
     "Wait. If this lasts, start the other brokers and make room on their disks, or set the topic's factor with "
     "quorate topics --alter"},
    {"topic_differs", kNotice, kNothing,
     "Change the declaration, or the topic with quorate topics --alter or quorate configs --alter"},
    {"clients_refused", kNotice, kNothing,
     "If that client is entitled, check this node's clock, and the expected issuer, audience and claims"},
    {"clients_refused/timestamps", kNotice, kNothing,
     "Synchronize the clocks, or raise message.timestamp.after.max.ms or before.max.ms. event=produce_refused names "
     "the topic"},
    {"node_login_failed", kNotice, kNothing, "If that is a node, correct its credentials. Look for event=login_failed"},
    {"instance_absent", kNotice, kNothing},
    {"no_brokers", kNotice, kNothing, "Start a node with the role broker; if one runs, read its log"},
    {"two_voters", kNotice, kNothing, "Add a third controller; see docs/manual/change.md"},
    {"controller_not_voting", kNotice, kNothing,
     "If it should vote, run quorate member set LIST, with the address of its controller listener. If it is retired, "
     "stop it or take that role away"},
};

// Members and hosts also have some of the kinds above.
constexpr ProblemKind kOfQuorums[] = {
    {"halted", kError, kLiveness, "Remove the cause, and restart this process"},
    {"stopping", kWarning, kReadiness, "Start it again"},
    {"no_leader", kError, kReadiness, "Start the missing members, and check that they reach each other"},
    {"no_leader/repair", kError, kReadiness,
     "Wait while this member copies what it lacks, and keep the others running"},
    {"no_leader/reached", kError, kReadiness,
     "All voters run. Take the step that the cause names, or else wait for the election"},
    {"no_leader/empty", kError, kReadiness,
     "Start the other voters, and check that they reach each other. A first start needs all of them"},
    {"no_leader/node", kError, kReadiness, kStartControllers},
    {"no_leader/host", kError, kReadiness,
     "Start the missing hosts, and wait while this one copies its replicas. Call DeleteGroup here only if the group "
     "was deleted. Use quorate member recover only if most of the group's disks are lost, and no host names a leader "
     "for it"},
    {"no_leader/topic", kError, kReadiness, kStartInstances},
    {"not_voting", kWarning, kReadiness, "Wait, unless the cause names a step to take"},
    {"not_voting/node", kWarning, kReadiness, "Replace no other disk until this node is ready"},
    {"not_voting/host", kWarning, kReadiness,
     "Wait, above all while this host copies its replicas. If it lasts, call MoveGroup to this host on the group's "
     "leader, or DeleteGroup here"},
    {"not_voting/topic", kWarning, kReadiness, kStopNoOther},
    {"catching_up", kWarning, kReadiness, kStopNoOther},
    {"apply_stalled", kError, kReadiness,
     "Find what the call waits for, or restart this member. Wait if it is a migration, which a restart begins again."},
    {"database_unsound", kError, kReadiness},
    {"replica_unsound", kError, kReadiness},
    {"certificate_refused", kError, kNextStop, kReplaceCertificate},
    {"certificate_refused/since_start", kError, kReadiness, kReplaceCertificate},
    {"voter_unreachable", kWarning, kNextStop, "Start that member, or check its address and its certificate"},
    {"voter_unreachable/node", kWarning, kNextStop, "Start it, or check that the controllers can reach each other"},
    {"voter_unreachable/host", kWarning, kNextStop,
     "Start that host and open the group there, or replace the voter with MoveGroup"},
    {"voter_behind", kWarning, kNextStop, "Wait, or look at that member's own problems"},
    {"voter_silent", kWarning, kNextStop, "Check that its process runs, and isn't frozen"},
    {"too_few_voters", kWarning, kNextStop,
     "Start that member. If it is retired, remove it from the voters, or from the list of members"},
    {"too_few_voters/host", kWarning, kNextStop,
     "Add a voter by MoveGroup, or run quorate member set LIST --group=GROUP_ID. Or lower voters_min"},
    {"too_few_voters/topic", kWarning, kNextStop,
     "Start the partition's instances, and wait for their copies. After a recovery, confirm it first"},
    {"apply_behind", kWarning, kReadiness, "Read and write at other members, and speed this one up or lower the load"},
    {"apply_behind/refusing", kWarning, kNothing, "Write at other members, and speed this one up or lower the load"},
    {"overloaded", kWarning, kNothing, "Lower the load, or speed up the state machine, the disks or the links"},
    {"slow_disk", kWarning, kNextStop, "Check the disk, and replace it if this lasts"},
    {"damaged", kWarning, kNextStop, "Keep the other members running, because the repair needs them"},
    {"transfer_failing", kError, kNextStop,
     "The member tries again. If that fails too, check the room on its disk, and the sender's log."},
    {"checkpoint_failing", kError, kNothing, "Remove that cause, or transfer the leadership."},
    {"checkpoint_slow", kWarning, kNothing,
     "Wait if the state is large. Otherwise find what Checkpoint waits for, or transfer the leadership."},
    {"replica_differs", kError, kNothing,
     "Compare again while all voters run one version. Start only a member that reports replica_unsound empty."},
    {"migration_failed", kError, kNothing,
     "Roll out a program with another text for that migration. If the data were the cause, correct them first."},
    {"migration_blocked", kWarning, kNothing, "Remove that cause, or hold the migration with migrations_max"},
    {"migration_held", kNotice, kNothing, "Once you need no rollback, restart it without migrations_max"},
    {"timer_failing", kError, kNothing,
     "Remove that cause: correct the program or the clock, or finish the upgrade. The timers then go on by themselves"},
    {"readers_hang", kWarning, kNothing, "Bound the work of deferred queries"},
    {"readers_hang/all", kError, kReadiness,
     "Restart this process if that lasts, and bound the work of deferred queries"},
    {"leader_work_failed", kError, kNothing,
     "Remove the cause. The work starts anew with the next leader, or after a restart if this is the only voter"},
    {"leader_work_hangs", kError, kReadiness,
     "Let while_leading return when its context ends. Restart this process if it doesn't return"},
    {"releases_differ", kWarning, kNothing,
     "Run one release on all members, because two may refuse different records. Then compare the replicas."},
    {"peer_too_old", kNotice, kNothing, "Upgrade that process as the message says, or stop it"},
    {"settings_differ", kWarning, kNothing,
     "Give all members the same settings, and change a pragma by a migration. Then compare the replicas."},
    {"members_outdated", kWarning, kNothing,
     "Pass the present list at its next start. If its own list is the wanted one, run quorate member set LIST"},
    {"log_unbounded", kWarning, kNothing,
     "Implement CaptureSnapshot and LoadSnapshot, or remove the cause of their failure, which the log names"},
    {"groups_not_ready", kError, kReadiness, "See the groups' problems"},
    {"host_stalled", kError, kReadiness, "Read and write at other hosts, and check this one's disk, network and load"},
    {"isolated", kError, kReadiness, "Start the other hosts, and check the addresses and the certificates"},
    {"not_open", kError, kReadiness,
     "If it has halted, the log has the cause and its remedy. Otherwise open the group, or delete it"},
    {"not_open/topic", kWarning, kReadiness, kStopNoOther},
    {"groups_not_ready/topic", kWarning, kReadiness, "See the replicas' problems"},
    {"apply_hangs", kError, kReadiness,
     "Find what the state machine or a callback waits for, or restart this process. Wait if it is a migration, which a "
     "restart begins again."},
    {"apply_hangs/callback", kError, kNextStop, "Find what the callback waits for, or restart this process"},
    {"host_sick", kWarning, kNextStop},
    {"link_congested", kWarning, kNextStop,
     "Check the network between these hosts. If calls time out here, repeat them at a third host."},
    {"duplicate_host", kWarning, kNothing, "Stop the one that started later."},
    {"host_down", kNotice, kNothing, "Start it. If it is retired, move its groups away and take it out of members"},
    {"host_down/refused", kWarning, kNothing},
    {"host_down/topic", kNotice, kNothing, "Start it. If it is retired, run quorate cluster unregister --id ID"},
    {"draining", kNotice, kNothing, "Stop it, or call EndDrain"},
    {"draining/topic", kNotice, kNothing, "Wait until it has stopped, or has reached the controllers"},
};

struct NamesOnNode {
  absl::string_view kind;
  absl::string_view of_controllers;
  absl::string_view of_raft_topics;
};

// Any other kind stays as it is for the controllers, and is raft_replica_unwell or raft_host_unwell for Raft topics.
constexpr NamesOnNode kNamesOnNode[] = {
    {"no_leader", "no_quorum", "partitions_without_majority"},
    {"not_voting", "voter_lost", "replica_behind"},
    {"catching_up", "replica_behind", "replica_behind"},
    {"voter_unreachable", "voter_lost", "under_replicated"},
    {"voter_behind", "voter_lost", "under_replicated"},
    {"too_few_voters", "voter_lost", "under_replicated"},
    {"not_open", "", "replica_behind"},
    {"groups_not_ready", "", "not_serving"},
    {"isolated", "", "not_serving"},
};
// No release has reported these under another name.
constexpr absl::string_view kSameOnNode[] = {
    "clock_wrong",     "stopping",        "replicas_copying",  "host_down",        "draining",
    "overloaded",      "log_unbounded",   "migration_blocked", "migration_failed", "migration_held",
    "releases_differ", "settings_differ", "peer_too_old"};

constexpr absl::string_view kOfOwnCopies[] = {"replica_behind", "raft_replica_failed", "raft_replica_hangs"};
constexpr absl::string_view kSharedByNodes[] = {
    "no_quorum",          "voter_lost",       "history_conflict", "under_replicated", "partitions_without_majority",
    "single_copy",        "too_few_replicas", "topic_missing",    "topic_differs",    "host_down",
    "import_interrupted", "lossy_election",   "address_shared"};

const ProblemKind* Find(absl::string_view key) {
  for (const absl::Span<const ProblemKind> rows : {absl::MakeConstSpan(kOfQuorums), absl::MakeConstSpan(kOfNodes)}) {
    for (const ProblemKind& row : rows) {
      if (row.key == key) return &row;
    }
  }
  return nullptr;
}

absl::string_view CaseOf(QuorumOwner owner) {
  if (owner == QuorumOwner::kMember) return "";
  if (owner == QuorumOwner::kHost) return "/host";
  return owner == QuorumOwner::kTopic ? "/topic" : "/node";
}

}  // namespace problem_table
}  // namespace

absl::Span<const ProblemKind> KindsOfNodes() { return problem_table::kOfNodes; }

HealthProblem MakeProblem(absl::string_view key, std::string message, absl::string_view remedy) {
  // The test problem_kinds finds a key without a row.
  const ProblemKind* const found = problem_table::Find(key);
  const ProblemKind row = found != nullptr ? *found : ProblemKind{key, HealthSeverity::kError, Blocks::kNextStop};
  return {std::string(row.name()), std::move(message), std::string(remedy.empty() ? row.remedy : remedy), row.severity,
          row.blocks};
}

HealthProblem MakeProblem(QuorumOwner owner, absl::string_view kind, std::string message) {
  const ProblemKind* const own = problem_table::Find(absl::StrCat(kind, problem_table::CaseOf(owner)));
  return MakeProblem(own != nullptr ? own->key : kind, std::move(message));
}

HealthProblem WithArgument(HealthProblem problem, absl::string_view placeholder, absl::string_view value) {
  absl::StrReplaceAll({{placeholder, ShellWord(value)}}, &problem.remedy);
  return problem;
}

// The topic comes last, because its name may contain a placeholder.
HealthProblem WithPartition(HealthProblem problem, absl::string_view topic, int32_t partition) {
  return WithArgument(WithArgument(std::move(problem), "PARTITION", absl::StrCat(partition)), "TOPIC", topic);
}

std::string ListOfMembers(absl::Span<const Voter> voters) {
  return absl::StrJoin(voters, ",", [](std::string* out, const Voter& voter) {
    absl::StrAppend(out, voter.key.id.value(), "@",
                    voter.endpoints.empty() ? "HOST:PORT" : voter.endpoints.front().Address());
  });
}

std::string RemedyForLostController(const ReplicaKey& voter, size_t voters) {
  // Any id matches a static voter whose directory the quorum hasn't recorded.
  return absl::StrCat(
      "Start it, or check that the controllers can reach each other; if its machine is gone for good, start a new node "
      "with its id; only to shrink the quorum to ",
      voters - 1, " voters, run quorate metadata-quorum remove-controller --controller-id ", voter.id.value(),
      " --controller-directory-id ",
      voter.directory.is_zero() ? "$(quorate storage random-uuid)" : voter.directory.ToString());
}

std::string RemedyByImport(absl::string_view partition) {
  const size_t dash = partition.rfind('-');
  return absl::StrCat("stop the broker, and run quorate storage import-partition DIRECTORY --config FILE --topic ",
                      ShellWord(partition.substr(0, dash)), " --partition ", ShellWord(partition.substr(dash + 1)),
                      ", and likewise for any other");
}

absl::string_view RemedyForHandshake(absl::string_view failure) {
  if (!absl::StrContains(failure, "TLS") || !absl::StrContains(failure, "certificate")) return "";
  if (absl::StrContains(failure, "expired"))
    return "Replace the file of the expired certificate. A running node loads it within seconds, so restart none";
  return "Correct the certificate or the trust store that the cause names";
}

HealthProblem RefusedPeerProblem(QuorumOwner owner, absl::string_view peer, const absl::Status& why) {
  const bool is_host = owner == QuorumOwner::kHost || owner == QuorumOwner::kTopic;
  std::string cause = absl::StrCat("the connection to ", peer, " is refused: ", ReadableText(why.message()));
  absl::string_view remedy = RemedyForHandshake(why.message());
  if (absl::StrContains(why.message(), "may not be a peer")) {
    // The probes show only the cause, so it names the setting.
    const bool is_node = owner != QuorumOwner::kMember && owner != QuorumOwner::kHost;
    absl::StrAppend(&cause, is_node ? ", which takes a place in super.users" : "");
    remedy = is_node ? "Add that principal to super.users on every node, and restart them"
                     : "Correct the certificate, or let authorize_peer and authorize accept that principal everywhere";
  } else if (ReasonOf(why) == Reason::kWrongReplica) {
    remedy = "Give each node an id of its own, and list each under its own address";
  } else if (ReasonOf(why) == Reason::kWrongCluster) {
    remedy = "Correct the address, or else the cluster's id or name on the node that has the wrong one";
  } else if (remedy.empty()) {
    remedy = "That peer runs, so correct what the cause names";
  }
  return MakeProblem(is_host ? "host_down/refused" : "voter_unreachable", std::move(cause), remedy);
}

HealthProblem OfSparePart(HealthProblem problem) {
  problem.blocks = std::min(problem.blocks, Blocks::kNextStop);
  return problem;
}

HealthProblem OfObserver(HealthProblem problem) {
  if (problem.kind == "voter_lost") problem.blocks = Blocks::kNothing;
  return problem;
}

HealthProblem QuoteProblem(absl::string_view where, const HealthProblem& problem) {
  return {problem.kind, absl::StrCat(where, problem.message), problem.remedy, problem.severity, problem.blocks};
}

HealthProblem OfNodePart(NodePart part, HealthProblem problem) {
  for (const problem_table::NamesOnNode& names : problem_table::kNamesOnNode) {
    if (names.kind != problem.kind) continue;
    problem.kind = std::string(part == NodePart::kControllers ? names.of_controllers : names.of_raft_topics);
    return problem;
  }
  if (part == NodePart::kControllers ||
      std::ranges::count(problem_table::kSameOnNode, absl::string_view(problem.kind)) > 0)
    return problem;
  problem.kind = part == NodePart::kHost ? "raft_host_unwell" : "raft_replica_unwell";
  return problem;
}

bool FailsOwnSync(const HealthProblem& problem) {
  return problem.blocks >= Blocks::kReadiness ||
         std::ranges::count(problem_table::kOfOwnCopies, absl::string_view(problem.kind)) > 0;
}

bool IsSharedByNodes(absl::string_view kind) { return std::ranges::count(problem_table::kSharedByNodes, kind) > 0; }

void SortProblems(std::vector<HealthProblem>* problems) {
  std::ranges::stable_sort(*problems, [](const HealthProblem& one, const HealthProblem& other) {
    return std::tie(one.blocks, one.severity) > std::tie(other.blocks, other.severity);
  });
}

}  // namespace quorate
