#include "quorate/quorum_node.h"

#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/guarded_log_sink.h"
#include "base/host_handle.h"
#include "base/probes.h"
#include "base/recognizable.h"
#include "base/threads.h"
#include "base/voter_check.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/engine.h"
#include "quorum/host_node.h"
#include "quorum/state/refusals.h"
#include "quorum/writes/call_together.h"
#include "quorum/writes/known_leader.h"

namespace quorate {
namespace quorum {
namespace {

void CheckVoters(const QuorumOptions& options, std::vector<std::string>* problems) {
  const std::vector<Voter>& voters = options.initial_voters;
  // With others, this node has had its disk replaced: it learns from them, and votes once they let it in. Alone, there
  // is nobody to learn from, nor anybody who needs its address.
  const bool alone = voters.size() == 1 && voters.front().key.id == options.self.id;
  if (alone && !voters.front().key.Matches(options.self)) {
    problems->push_back(absl::StrCat("initial_voters has this node, its only voter, with directory ",
                                     voters.front().key.directory.ToString(), ", but it runs on ",
                                     options.self.directory.ToString()));
  }
  if (!alone) {
    for (const std::string& fault : FindVoterFaults(voters)) {
      problems->push_back(absl::StrCat("initial_voters ", fault));
    }
  }
  for (const Voter& voter : voters) {
    if (voter.endpoints.empty() && voters.size() > 1) {
      problems->push_back(absl::StrCat("initial_voters has voter ", voter.key.id.value(), ", which has no endpoint"));
    }
  }
  for (const Endpoint& server : options.bootstrap_servers) {
    if (const std::string fault = FindAddressFault(server); !fault.empty()) {
      problems->push_back(absl::StrCat("bootstrap_servers ", fault));
    }
  }
  if (voters.empty() && options.bootstrap_servers.empty()) {
    problems->push_back("initial_voters and bootstrap_servers are both empty: there is no quorum to found or to join");
  }
}

void CheckTimeouts(const QuorumTimeouts& timeouts, std::vector<std::string>* problems) {
  const std::pair<absl::string_view, absl::Duration> all[] = {{"election", timeouts.election},
                                                              {"fetch", timeouts.fetch},
                                                              {"election_backoff_max", timeouts.election_backoff_max},
                                                              {"request", timeouts.request},
                                                              {"retry_backoff", timeouts.retry_backoff},
                                                              {"silence_min", timeouts.silence_min},
                                                              {"disk_stall", timeouts.disk_stall}};
  for (const auto& [name, value] : all) {
    if (value < absl::Milliseconds(1) || value > absl::Hours(1)) {
      problems->push_back(
          absl::StrCat("timeouts.", name, " is ", absl::FormatDuration(value), ", allowed are 1ms to 1h"));
    }
  }
  if (timeouts.apply_stall < absl::ZeroDuration() || timeouts.apply_stall > absl::Hours(1)) {
    problems->push_back(absl::StrCat("timeouts.apply_stall is ", absl::FormatDuration(timeouts.apply_stall),
                                     ", allowed are 0 (never) to 1h"));
  }
  if (timeouts.silence_min > timeouts.fetch) {
    problems->push_back(absl::StrCat("timeouts.silence_min is ", absl::FormatDuration(timeouts.silence_min),
                                     ", which is over timeouts.fetch (", absl::FormatDuration(timeouts.fetch), ")"));
  }
}

void CheckPolicy(const SnapshotPolicy& policy, std::vector<std::string>* problems) {
  if (policy.interval < absl::ZeroDuration() || policy.interval == absl::InfiniteDuration()) {
    problems->push_back(absl::StrCat("snapshots.interval is ", absl::FormatDuration(policy.interval),
                                     ", it must be finite and not negative (0: never by time)"));
  }
}

void CheckMembership(const QuorumOptions& options, std::vector<std::string>* problems) {
  if (const absl::Status valid = ValidatePriority(options.priority); !valid.ok())
    problems->emplace_back(valid.message());
  if (options.auto_join && !options.may_vote) {
    problems->push_back("auto_join is set on a node that may not vote (may_vote is false)");
  }
  if (options.advertised_endpoints.size() > limits::kEndpointsMax) {
    problems->push_back(absl::StrCat("advertised_endpoints has ", options.advertised_endpoints.size(),
                                     " endpoints, the limit is ", limits::kEndpointsMax));
  }
  for (const Endpoint& endpoint : options.advertised_endpoints) {
    if (const std::string fault = FindAddressFault(endpoint); !fault.empty()) {
      problems->push_back(absl::StrCat("advertised_endpoints ", fault));
    }
  }
  if (options.auto_join && options.advertised_endpoints.empty()) {
    problems->push_back("auto_join is set without advertised_endpoints: a voter must say where it is reached");
  }
}

}  // namespace

absl::Status ValidatePriority(int priority) {
  if (priority >= kPriorityNever && priority <= kPriorityMax) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("priority is ", priority, ", allowed are ", int{kPriorityNever},
                                " (only as the last resort) to ", int{kPriorityMax}));
}

absl::Status ValidateOptions(const QuorumOptions& options) {
  std::vector<std::string> problems;
  if (options.cluster_id.is_zero()) problems.push_back("cluster_id is not set");
  if (options.self.id.value() < 0) {
    problems.push_back(absl::StrCat("self.id is ", options.self.id.value(), ", ids start at 0"));
  }
  if (options.self.directory.is_zero()) problems.push_back("self.directory is not set");
  if (options.host_version < 0) {
    problems.push_back(absl::StrCat("host_version is ", options.host_version, ", it must not be negative"));
  }
  if (options.migrations_max < 0) {
    problems.push_back(absl::StrCat("migrations_max is ", options.migrations_max, ", it must not be negative"));
  }
  if (options.sessions_max == 0 || options.sessions_max > limits::kSessionsMax) {
    problems.push_back(
        absl::StrCat("sessions_max is ", options.sessions_max, ", allowed are 1 to ", limits::kSessionsMax));
  }
  if (options.scrub_interval < absl::ZeroDuration() || options.scrub_interval == absl::InfiniteDuration()) {
    problems.push_back(absl::StrCat("scrub_interval is ", absl::FormatDuration(options.scrub_interval),
                                    ", it must be finite and not negative (0: never)"));
  }
  CheckVoters(options, &problems);
  CheckMembership(options, &problems);
  CheckTimeouts(options.timeouts, &problems);
  CheckPolicy(options.snapshots, &problems);
  if (options.batch_bytes_max < 1024 || options.batch_bytes_max > limits::kProposalBytesMax) {
    problems.push_back(absl::StrCat("batch_bytes_max is ", options.batch_bytes_max, ", allowed are 1024 to ",
                                    limits::kProposalBytesMax));
  }
  if (options.pending_bytes_max < options.batch_bytes_max ||
      options.pending_bytes_max > limits::kPendingProposalBytesMax) {
    problems.push_back(absl::StrCat("pending_bytes_max is ", options.pending_bytes_max,
                                    ", allowed are batch_bytes_max (", options.batch_bytes_max, ") to ",
                                    limits::kPendingProposalBytesMax));
  }
  if (options.fetch_credit_bytes < 1024 || options.fetch_credit_bytes > limits::kFetchCreditBytesMax) {
    problems.push_back(absl::StrCat("fetch_credit_bytes is ", options.fetch_credit_bytes, ", allowed are 1024 to ",
                                    limits::kFetchCreditBytesMax));
  }
  if (problems.empty()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("the quorum's options have ", problems.size(),
                                problems.size() == 1 ? " problem: " : " problems: ", absl::StrJoin(problems, "; ")));
}

void FillDefaults(QuorumDependencies* dependencies) {
  if (dependencies->clock == nullptr) dependencies->clock = SystemClock();
  if (dependencies->random == nullptr) dependencies->random = SystemRandom();
  if (dependencies->executors == nullptr) dependencies->executors = ThreadExecutorFactory();
  if (dependencies->log_sink == nullptr) dependencies->log_sink = NullLogSink();
}

namespace {

// A peer that is told "0.0.0.0" calls its own machine. That is right only where all voters run on one.
absl::Status CheckReach(const QuorumOptions& options) {
  std::vector<Voter> voters = options.initial_voters;
  NodeId reader = options.self.id;
  for (Voter& voter : voters) {
    if (voter.key.id != options.self.id || options.advertised_endpoints.empty()) continue;
    voter.endpoints = options.advertised_endpoints;  // which the others are told
    reader = kNoNode;
  }
  const std::string fault = FindAnyAddress(voters, reader);
  if (fault.empty()) return absl::OkStatus();
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("initial_voters ", fault));
}

// What a store knows of itself must be what the node is told to be: to acknowledge on the log of another member is to
// take back what that one had promised.
absl::Status CheckOwner(const QuorumOptions& options, absl::string_view store, const std::optional<StoreOwner>& owner) {
  if (!owner.has_value()) return absl::OkStatus();
  if (owner->cluster_id == options.cluster_id && owner->replica == options.self) return absl::OkStatus();
  return MakeError(Reason::kWrongReplica, Outcome::kNotApplied,
                   absl::StrCat("the ", store, " belongs to node ", owner->replica.ToString(), " of cluster ",
                                owner->cluster_id.ToString(), ", but this node is ", options.self.ToString(),
                                " of cluster ", options.cluster_id.ToString(), ": give each node its own directory"));
}

absl::Status CheckOwners(const QuorumOptions& options, const QuorumDependencies& dependencies) {
  absl::Status mine = CheckOwner(options, "log", dependencies.log->owner());
  if (mine.ok()) mine = CheckOwner(options, "election state", dependencies.election_state->owner());
  if (mine.ok() && dependencies.snapshots != nullptr) {
    mine = CheckOwner(options, "snapshot store", dependencies.snapshots->owner());
  }
  return mine;
}

// What the host holds. Destroyed by one of its own callbacks, a node doesn't call the state machine any more.
class Handle final : public Recognizable<Handle, QuorumNode> {
 public:
  explicit Handle(std::unique_ptr<HostNode> node) : node_(std::move(node)) {}

  absl::Status Start() override { return node_->Start(); }
  void Propose(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) override {
    if (!done || proposal.records.size() != 1) return ProposeKeepingMarks(std::move(proposal), std::move(done));
    ProposeKeepingMarks(std::move(proposal), [done = std::move(done)](absl::StatusOr<Proposed> proposed) mutable {
      FailIfRefused(&proposed);
      std::move(done)(std::move(proposed));
    });
  }
  void ProposeKeepingMarks(Proposal proposal, ProposalDone done) const {
    node_->Propose(std::move(proposal), std::move(done));
  }
  void CallTogether(absl::FunctionRef<void()> make_calls) const { node_->CallTogether(make_calls); }
  void ReadBarrier(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&> done) override {
    node_->ReadBarrier(timeout, std::move(done));
  }
  void Write(Proposal proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) override {
    node_->Write(std::move(proposal), std::move(done));
  }
  void RunBesideApply(DeferredAnswer work, absl::Duration timeout, DeferredDone done) override {
    node_->RunBesideApply(std::move(work), timeout, std::move(done));
  }
  void SetVoters(std::vector<Voter> voters, VoterChangeOptions options,
                 absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->SetVoters(std::move(voters), options, std::move(done));
  }
  void CompareReplicas(absl::Duration timeout,
                       absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&> done) override {
    node_->CompareReplicas(timeout, std::move(done));
  }
  [[nodiscard]] bool IsInCallback() const override { return node_->IsCalling(); }
  void ReadStale(absl::AnyInvocable<void(LogPosition) &&> read) override { node_->ReadStale(std::move(read)); }
  void AddVoter(Voter voter, VoterChangeOptions options, absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->AddVoter(std::move(voter), options, std::move(done));
  }
  void RemoveVoter(ReplicaKey key, VoterChangeOptions options,
                   absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->RemoveVoter(key, options, std::move(done));
  }
  void TransferLeadership(std::optional<NodeId> to, absl::Duration timeout,
                          absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->TransferLeadership(to, timeout, std::move(done));
  }
  absl::Status SetPriority(int priority) override { return node_->SetPriority(priority); }
  void SuspectLeader(NodeId leader) override { node_->SuspectLeader(leader); }
  void TakeSnapshot(absl::AnyInvocable<void(absl::StatusOr<LogPosition>) &&> done) override {
    node_->TakeSnapshot(std::move(done));
  }
  void Backup(const std::string& directory, absl::Duration timeout,
              absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) override {
    node_->Backup(directory, timeout, std::move(done));
  }
  uint64_t WatchLeadership(absl::AnyInvocable<void(const Leadership&)> watcher) override {
    return node_->WatchLeadership(std::move(watcher));
  }
  uint64_t WatchMembers(absl::AnyInvocable<void(const MemberEvent&)> watcher) override {
    return node_->WatchMembers(std::move(watcher));
  }
  [[nodiscard]] bool backup_awaits_comparison() const { return node_->backup_awaits_comparison(); }
  [[nodiscard]] Leadership leadership() const { return node_->leadership(); }
  void HeedLeadership(LeadershipListener listener) const { node_->HeedLeadership(std::move(listener)); }
  void AttachMessages(std::shared_ptr<MessageState> messages) const { node_->AttachMessages(std::move(messages)); }
  void SetIneligible(Ineligibility reason, bool holds) const { node_->SetIneligible(reason, holds); }
  void Unwatch(uint64_t id) override { node_->Unwatch(id); }
  [[nodiscard]] QuorumDescription Describe() const override { return node_->Describe(); }
  [[nodiscard]] Metrics CollectMetrics() const override { return node_->CollectMetrics(); }
  [[nodiscard]] RollResult CallRoll() const { return node_->CallRoll(); }
  void RaiseHealthProblem(const HealthProblem& problem) override { node_->RaiseHealthProblem(problem); }
  void ClearHealthProblem(absl::string_view kind) override { node_->ClearHealthProblem(kind); }
  [[nodiscard]] HostVersion LowestHostVersion() const override { return node_->LowestHostVersion(); }
  absl::Status Shutdown(absl::Duration deadline) override { return node_->Shutdown(deadline); }
  void ShutdownAsync(absl::Duration deadline, absl::AnyInvocable<void(absl::Status) &&> done) override {
    node_->ShutdownAsync(deadline, std::move(done));
  }

 private:
  const HostHandle<HostNode> node_;
};

// A DiskStateMachine also serves as the node's `state_machine`.
absl::Status PrepareStateMachine(const QuorumOptions& options, QuorumDependencies* dependencies) {
  const auto refuse = [](absl::string_view why) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why);
  };
  DiskStateMachine* const disk = dependencies->disk_state_machine;
  if ((options.existing_state || disk != nullptr) && dependencies->snapshots == nullptr) {
    return refuse("disk_state_machine and existing_state need a snapshot store");
  }
  if (disk == nullptr) {
    const bool is_misplaced =
        dependencies->state_machine != nullptr && dependencies->state_machine->keeps_state_on_disk();
    return is_misplaced ? refuse("pass a DiskStateMachine as disk_state_machine, not as state_machine")
                        : absl::OkStatus();
  }
  if (dependencies->state_machine != nullptr) return refuse("set either state_machine or disk_state_machine, not both");
  if (disk->never_blocks()) return refuse("a DiskStateMachine waits for its disk, so never_blocks must be false");
  if (dependencies->checkpoint_directory.empty()) return refuse("disk_state_machine needs a checkpoint_directory");
  if (dependencies->files == nullptr) dependencies->files = PosixFileSystem();
  absl::StatusOr<std::string> directory = dependencies->files->AbsolutePath(dependencies->checkpoint_directory);
  if (!directory.ok()) return directory.status();
  dependencies->checkpoint_directory = *std::move(directory);
  dependencies->state_machine = disk;
  return absl::OkStatus();
}

}  // namespace

std::optional<LeaderHint> LeaderKnownTo(const QuorumNode& node) {
  const Handle* const own = Handle::Recognize(&node);
  if (own == nullptr) return std::nullopt;
  const Leadership newest = own->leadership();
  return LeaderHint{newest.leader, newest.epoch, newest.endpoint};
}

void ProposeKeepingMarks(QuorumNode& node, Proposal proposal, ProposalDone done) {
  const Handle* const own = Handle::Recognize(&node);
  if (own == nullptr) return node.Propose(std::move(proposal), std::move(done));
  own->ProposeKeepingMarks(std::move(proposal), std::move(done));
}

void CallTogether(QuorumNode& node, absl::FunctionRef<void()> make_calls) {
  const Handle* const own = Handle::Recognize(&node);
  own == nullptr ? make_calls() : own->CallTogether(make_calls);
}

bool BackupAwaitsComparison(const QuorumNode& node) {
  const Handle* const own = Handle::Recognize(&node);
  return own != nullptr && own->backup_awaits_comparison();
}

void HeedLeadership(QuorumNode& node, LeadershipListener listener) {
  if (const Handle* const own = Handle::Recognize(&node)) own->HeedLeadership(std::move(listener));
}

void AttachMessageState(QuorumNode& node, std::shared_ptr<MessageState> messages) {
  if (const Handle* const own = Handle::Recognize(&node)) own->AttachMessages(std::move(messages));
}

void SetIneligible(QuorumNode& node, Ineligibility reason, bool holds) {
  if (const Handle* const own = Handle::Recognize(&node)) own->SetIneligible(reason, holds);
}

RollResult CallRoll(const QuorumNode& node) {
  if (const Handle* const own = Handle::Recognize(&node)) return own->CallRoll();
  return [] { return std::vector<HealthProblem>(); };
}

}  // namespace quorum

absl::Status QuorumNode::WaitUntilInSync(absl::Duration timeout) const {
  return AwaitProbe(Blocks::kNextStop, timeout, [this](absl::Duration patience) {
    return CheckInSync([this] { return Describe().problems; }, [this] { return quorum::CallRoll(*this); }, patience);
  });
}

absl::StatusOr<std::unique_ptr<QuorumNode>> QuorumNode::Create(QuorumOptions options, QuorumDependencies dependencies) {
  return quorum::CreateNode(std::move(options), std::move(dependencies), quorum::LoneTenancy());
}

absl::StatusOr<std::unique_ptr<QuorumNode>> quorum::CreateNode(QuorumOptions options, QuorumDependencies dependencies,
                                                               Tenancy& tenancy) {
  absl::Status valid = quorum::ValidateOptions(options);
  if (valid.ok()) valid = quorum::CheckReach(options);
  if (valid.ok()) valid = quorum::PrepareStateMachine(options, &dependencies);
  if (!valid.ok()) return valid;
  if (dependencies.log == nullptr || dependencies.election_state == nullptr || dependencies.transport == nullptr ||
      dependencies.state_machine == nullptr) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "a QuorumNode needs a log, an election state store, a transport and a state machine");
  }
  if (absl::Status foreign = quorum::CheckOwners(options, dependencies); !foreign.ok()) return foreign;
  // A host has guarded the sink of its groups.
  if (!tenancy.sharing().threads) dependencies.log_sink = GuardSink(std::move(dependencies.log_sink));
  quorum::FillDefaults(&dependencies);
  if (tenancy.sharing().disk) options.disk_reserve_bytes = 0;  // the groups share one log, which their host bounds
  try {
    auto node = std::make_unique<quorum::HostNode>(std::move(options), std::move(dependencies), tenancy);
    return std::make_unique<quorum::Handle>(std::move(node));
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

void QuorumNode::OpenSession(absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<SessionId>) &&> done) {
  Propose({.timeout = timeout, .id = ProposalId()}, quorum::WithSessionId(std::move(done)));
}

void QuorumNode::Write(Proposal /*proposal*/, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) {
  if (done)
    std::move(done)(MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this QuorumNode lacks Write"));
}

void QuorumNode::RunBesideApply(DeferredAnswer /*work*/, absl::Duration /*timeout*/,
                                absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
  if (done)
    std::move(done)(MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this QuorumNode has no readers"));
}

void QuorumNode::SetVoters(std::vector<Voter> /*voters*/, VoterChangeOptions /*options*/,
                           absl::AnyInvocable<void(absl::Status) &&> done) {
  if (done)
    std::move(done)(MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this QuorumNode lacks SetVoters"));
}

void QuorumNode::CompareReplicas(absl::Duration /*timeout*/,
                                 absl::AnyInvocable<void(absl::StatusOr<ReplicaComparison>) &&> done) {
  if (done)
    std::move(done)(
        MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this QuorumNode lacks CompareReplicas"));
}

absl::Status QuorumNode::SetPriority(int /*priority*/) {
  return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this QuorumNode can't change its priority");
}

void QuorumNode::Backup(const std::string& /*directory*/, absl::Duration /*timeout*/,
                        absl::AnyInvocable<void(absl::StatusOr<BackupInfo>) &&> done) {
  if (done)
    std::move(done)(MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied, "this QuorumNode takes no backups"));
}

absl::string_view ToString(ReplicaRole role) {
  switch (role) {
    case ReplicaRole::kUnattached:
      return "unattached";
    case ReplicaRole::kProspective:
      return "prospective";
    case ReplicaRole::kCandidate:
      return "candidate";
    case ReplicaRole::kLeader:
      return "leader";
    case ReplicaRole::kFollower:
      return "follower";
    case ReplicaRole::kResigned:
      return "resigned";
    case ReplicaRole::kHalted:
      return "halted";
  }
  return "unknown";
}

}  // namespace quorate
