#include "testing/simulator/quorum_faults.h"

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/election_state.h"
#include "quorate/storage_adapters.h"
#include "quorate/testing/manual_executor.h"

namespace quorate::testing::simulator {

namespace {

constexpr int kRecords = 5;

}  // namespace

class Stranger::Nothing final : public StateMachine {
 public:
  absl::Status Apply(absl::Span<const CommittedRecord>) override { return absl::OkStatus(); }
};

Stranger::Stranger(Cluster* cluster, uint64_t seed)
    : cluster_(cluster),
      cluster_id_(Uuid(0xb2, seed + 77'777)),
      key_{NodeId(cluster->size()), DirectoryId(Uuid(0xd2, 1'000))},
      endpoint_{"CONTROLLER", "stranger", 9093},
      machine_(&cluster->scheduler(), cluster->size(), seed * 31 + 8, Latencies()),
      files_(seed * 31 + 9),
      random_(seed * 31 + 10) {}

SimulatedStorage Stranger::StorageWith(ExecutorFactory* executors, Clock* clock) {
  SimulatedStorage storage;
  storage.files = &files_;
  storage.path = "/data";
  storage.identity.cluster_id = cluster_id_;
  storage.identity.node_id = key_.id;
  storage.identity.directory_id = key_.directory;
  storage.segment_bytes = 1 << 20;
  storage.executors = executors;
  storage.clock = clock;
  return storage;
}

// A Stranger is a node of another cluster. This function writes its log, which holds a few records of `epoch`.
absl::Status Stranger::Prepare(Epoch epoch) {
  ManualClock clock;
  ManualExecutor executor(&clock);
  ManualExecutorFactory executors(&executor);
  const SimulatedStorage storage = StorageWith(&executors, &clock);
  const StorageAdapter adapter = FileStorageAdapter();
  if (absl::Status formatted = adapter.format(storage); !formatted.ok()) return formatted;
  absl::StatusOr<Stores> stores = adapter.open(storage);
  if (!stores.ok()) return stores.status();
  const absl::StatusOr<LogBounds> opened = stores->log->Open([](const Batch&) { return absl::OkStatus(); });
  if (!opened.ok()) return opened.status();
  const absl::StatusOr<std::optional<ElectionState>> loaded = LoadElectionState(*stores->election_state);
  if (!loaded.ok()) return loaded.status();
  const std::vector<absl::string_view> records(kRecords, "1 k0 w another-cluster");
  Batch::Header header;
  header.epoch = epoch;
  header.cluster_hash = cluster_id_.value().low();
  absl::StatusOr<Batch> batch = Batch::Make(header, records);
  if (!batch.ok()) return batch.status();
  stores->log->Append({*std::move(batch)}, [](absl::StatusOr<Offset>) {});
  ElectionState state;
  state.epoch = epoch;
  StoreElectionState(*stores->election_state, state, [](absl::Status) {});
  executor.RunUntilIdle();
  stores->log.reset();
  stores->election_state.reset();
  stores->snapshots.reset();
  return absl::OkStatus();
}

absl::Status Stranger::Launch() {
  QuorumOptions options;
  options.cluster_id = cluster_id_;
  options.self = key_;
  options.initial_voters = {AsVoter()};
  for (const Voter& voter : cluster_->initial_voters()) {
    options.initial_voters.push_back({{voter.key.id, DirectoryId()}, voter.endpoints, 0, 1});
  }
  options.advertised_endpoints = {endpoint_};
  options.timeouts = cluster_->At(0).timeouts;
  absl::StatusOr<Stores> stores = FileStorageAdapter().open(StorageWith(machine_.executors(), machine_.clock()));
  if (!stores.ok()) return stores.status();
  storage_ = std::move(stores->owner);
  state_ = std::make_unique<Nothing>();
  QuorumDependencies dependencies;
  dependencies.log = std::move(stores->log);
  dependencies.election_state = std::move(stores->election_state);
  dependencies.snapshots = std::move(stores->snapshots);
  dependencies.transport = cluster_->network().MakeTransport(cluster_->size(), endpoint_);
  dependencies.state_machine = state_.get();
  dependencies.clock = machine_.clock();
  dependencies.random = &random_;
  dependencies.executors = machine_.executors();
  absl::StatusOr<std::unique_ptr<QuorumNode>> made = QuorumNode::Create(std::move(options), std::move(dependencies));
  if (!made.ok()) return made.status();
  process_ = *std::move(made);
  return process_->Start();
}

bool Stranger::Start(Epoch epoch) { return Prepare(epoch).ok() && Launch().ok(); }

void Stranger::Stop() {
  if (process_ == nullptr) return;
  cluster_->network().Died(cluster_->size(), /*announced=*/true);
  files_.Crash();
  process_.reset();
  storage_.reset();
}

bool QuorumFaults::DoToQuorum(const FaultAction& fault, int index) {
  Cluster::Node& node = target_.cluster->At(index);
  // Don't call into a paused process. A real caller would be a thread of that process, and would be paused too.
  if (!node.up || node.process == nullptr || node.machine.paused()) return false;
  switch (fault.kind) {
    case FaultKind::kSnapshot:
      node.process->TakeSnapshot([](absl::StatusOr<LogPosition>) {});
      return true;
    case FaultKind::kTransfer: {
      std::optional<NodeId> to;
      if (fault.b % 2 == 0) to = NodeId(static_cast<int32_t>(fault.b));
      node.process->TransferLeadership(to, node.timeouts.fetch * 2, [](absl::Status) {});
      return true;
    }
    case FaultKind::kSuspect:
      node.process->SuspectLeader(node.state->leadership().leader);
      return true;
    case FaultKind::kAddVoter:
    case FaultKind::kRemoveVoter:
      if (fault.b != 0) (void)ChangeVoters(FaultKind::kAddVoter, (index + 1) % target_.cluster->size());
      return ChangeVoters(fault.kind, index);
    case FaultKind::kFalseLeader:
      return ClaimLeadership(index);
    case FaultKind::kStranger:
      return LetAStrangerCome(fault);
    default:
      return false;
  }
}

// Sends a follower a forged BeginEpochRequest that names a second leader for the current epoch. An epoch can't have two
// leaders, so the follower must halt (F-N17, M-25).
bool QuorumFaults::ClaimLeadership(int index) {
  Cluster::Node& node = target_.cluster->At(index);
  const QuorumDescription now = node.process->Describe();
  if (now.role != ReplicaRole::kFollower || now.leader == kNoNode || node.machine.paused()) return false;
  for (int other = 0; other < target_.cluster->size(); ++other) {
    const Cluster::Node& liar = target_.cluster->At(other);
    if (other == index || liar.key.id == now.leader) continue;
    Message lie;
    lie.cluster_id = now.cluster_id;
    lie.from = liar.key;
    lie.from_incarnation = lie.request_incarnation = IncarnationId(Uuid(1, 1));
    lie.to = node.key;
    lie.request_id = 1;
    lie.body = BeginEpochRequest{now.epoch, {liar.endpoint}};
    lie.standing = {.history = target_.cluster->referee().At(index).history};
    node.excuse = "it was told of two leaders in one epoch";
    target_.cluster->network().Inject(index, lie);
    return true;
  }
  return false;
}

// Makes a node of another cluster contact this one (F-N09, M-38).
bool QuorumFaults::LetAStrangerCome(const FaultAction& fault) {
  if (stranger_ != nullptr) return false;
  stranger_ = std::make_unique<Stranger>(target_.cluster, target_.plan.seed);
  // Pick an epoch above this cluster's newest, so that the stranger's log looks more up to date than any log here.
  const Epoch epoch = target_.cluster->referee().newest_epoch() + static_cast<int32_t>(1 + target_.random.Below(50));
  if (!stranger_->Start(epoch)) {
    target_.cluster->referee().Fail("I-28", "the node of another cluster can't be started on a disk of its own");
    return false;
  }
  target_.After(fault.a, Scheduler::kNobody, [this] { stranger_.reset(); });
  const int leader = target_.cluster->ActingLeader();
  if (fault.b == 0 || leader < 0 || target_.plan.config.dynamic_voters == 0) return true;
  VoterChangeOptions options;
  options.timeout = target_.cluster->At(leader).timeouts.fetch * 5;
  QuorumNode* const process = target_.cluster->At(leader).process.get();
  if (process != nullptr && !target_.cluster->At(leader).machine.paused()) {
    process->AddVoter(stranger_->AsVoter(), options, [](absl::Status) {});
  }
  return true;
}

// Returns whether a majority of the voters would still have intact disks after node `index` is removed. In a real
// cluster the operator checks this. The leader can't, because it doesn't know whether a machine that is down will ever
// come back.
bool QuorumFaults::CanDoWithout(int index, int leader) {
  size_t left = 0;
  size_t sound = 0;
  for (const Voter& voter : target_.cluster->referee().At(leader).voters().voters()) {
    if (voter.key.id == NodeId(index)) continue;
    const Cluster::Node& node = target_.cluster->At(voter.key.id.value());
    ++left;
    sound += node.key == voter.key && !node.lost && !node.gone ? 1 : 0;
  }
  return sound > left / 2;
}

bool QuorumFaults::ChangeVoters(FaultKind kind, int index) {
  // Send the change even if the leader has only just been elected. This tests that such a leader refuses it (M-32).
  const int leader = target_.cluster->ActingLeader();
  if (leader < 0 || target_.plan.config.dynamic_voters == 0 || target_.cluster->At(leader).process == nullptr ||
      target_.cluster->At(leader).machine.paused()) {
    return false;
  }
  Cluster::Node& node = target_.cluster->At(index);
  VoterChangeOptions options;
  options.timeout = node.timeouts.fetch * 5;
  if (kind == FaultKind::kAddVoter) {
    target_.cluster->referee().Asked(node.key);
    target_.cluster->At(leader).process->AddVoter({node.key, {node.endpoint}, 0, 1}, options, [](absl::Status) {});
  } else if (removals_ == 0 && CanDoWithout(index, leader)) {
    // Take the ReplicaKey from the voter set. The node's own key differs if its disk has been replaced.
    for (const Voter& voter : target_.cluster->referee().At(leader).voters().voters()) {
      if (voter.key.id != node.key.id) continue;
      // Remove one voter at a time, because CanDoWithout doesn't check the loss of two.
      ++removals_;
      target_.cluster->At(leader).process->RemoveVoter(voter.key, options, [this](absl::Status) { --removals_; });
    }
  }
  return true;
}

}  // namespace quorate::testing::simulator
