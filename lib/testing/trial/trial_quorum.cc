#include "testing/trial/trial_quorum.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "quorate/storage_adapters.h"
#include "testing/trial/trial_stores.h"

namespace quorate::testing {
namespace {

// Of virtual time, for one condition. An election takes less than a second.
constexpr absl::Duration kTrialPatience = absl::Seconds(20);
// These end an exchange that goes on while no time passes, such as a fetch that is repeated at once.
constexpr int kTrialRoundsMax = 2000;
constexpr size_t kTrialTasksPerRound = 100;

ReplicaKey TrialKeyOf(int id) { return {NodeId(id), DirectoryId(Uuid(0xd1, 1000 + id))}; }
std::string TrialPathOf(int id) { return absl::StrCat("/member-", id); }

}  // namespace

// Only the trial's thread writes to it.
class TrialQuorum::Warnings final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kWarning; }
  void Write(LogLevel level, absl::string_view, absl::string_view line) override {
    if (!Enabled(level)) return;
    lines_.push_back(absl::StrCat("\n    ", line));
    if (lines_.size() > kKept) lines_.pop_front();
  }
  [[nodiscard]] std::string Latest() const { return absl::StrJoin(lines_, ""); }

 private:
  static constexpr size_t kKept = 3;
  std::deque<std::string> lines_;
};

TrialQuorum::TrialQuorum(const TrialSubject& subject)
    : subject_(subject),
      cluster_(Uuid(0xc1, subject.log != nullptr ? subject.log->cluster_hash() : 0x1122334455667788)),
      network_(subject.transport) {
  for (const int id : kTrialMembers) members_[id].warnings = std::make_shared<Warnings>();
}

absl::Status TrialQuorum::Format() {
  absl::Status status;
  for (const int id : kTrialMembers) {
    status.Update(FormatDirectory(&files_, TrialPathOf(id), {cluster_, NodeId(id), TrialKeyOf(id).directory}));
    status.Update(network_.AddHost(NodeId(id)));
  }
  return status;
}

QuorumOptions TrialQuorum::OptionsOf(int id) const {
  QuorumOptions options{.cluster_id = cluster_, .self = TrialKeyOf(id)};
  // Without directories, as in a list of members from a configuration file.
  for (const int voter : kTrialMembers) {
    options.initial_voters.push_back({{NodeId(voter)}, {{"CONTROLLER", absl::StrCat("member-", voter), 9093}}});
  }
  options.disk_reserve_bytes = 0;
  return options;
}

absl::Status TrialQuorum::AddStores(int id, QuorumDependencies* dependencies) {
  const absl::StatusOr<std::unique_ptr<DataDirectory>> own = DataDirectory::Open({.path = TrialPathOf(id),
                                                                                  .segment_bytes = 64u << 10,
                                                                                  .files = &files_,
                                                                                  .executors = &executors_,
                                                                                  .clock = &clock_});
  if (!own.ok()) return own.status();
  const TrialSubject given = id == kMemberOnTrial ? subject_ : TrialSubject();
  dependencies->log = given.log != nullptr ? PutOnTrial(given.log->Make(), &calls_) : (*own)->MakeLogStore();
  dependencies->election_state = given.election_state != nullptr
                                     ? PutOnTrial(given.election_state->Make(), &calls_, &promised_)
                                     : (*own)->MakeElectionStateStore();
  dependencies->snapshots =
      given.snapshots != nullptr ? PutOnTrial(given.snapshots->Make()) : (*own)->MakeSnapshotStore();
  if (dependencies->log == nullptr || dependencies->election_state == nullptr || dependencies->snapshots == nullptr) {
    return absl::InternalError("Make must return a store");
  }
  return absl::OkStatus();
}

absl::Status TrialQuorum::Start(int id) {
  TrialMember& member = members_.at(id);
  absl::StatusOr<std::unique_ptr<TrialMachine>> machine =
      subject_.database != nullptr ? NewTrialDatabase(subject_.database, id, &calls_) : NewTrialRecordList();
  if (!machine.ok()) return machine.status();
  member.machine = *std::move(machine);

  QuorumDependencies dependencies{.transport = network_.MakeTransport(NodeId(id)),
                                  .clock = &clock_,
                                  .random = &random_,
                                  .executors = &executors_,
                                  .log_sink = member.warnings};
  member.machine->AddTo(&dependencies);
  if (absl::Status added = AddStores(id, &dependencies); !added.ok()) return added;
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = QuorumNode::Create(OptionsOf(id), std::move(dependencies));
  if (const absl::Status started = node.ok() ? (*node)->Start() : node.status(); !started.ok()) {
    return absl::InternalError(absl::StrCat("member ", id, " doesn't start: ", started.message()));
  }
  member.node = *std::move(node);
  return absl::OkStatus();
}

void TrialQuorum::Stop(int id) {
  network_.Isolate(NodeId(id));
  members_.at(id).node.reset();
  members_.at(id).machine.reset();
  network_.TakeDown(NodeId(id));
  network_.Isolate(isolated_);
}

void TrialQuorum::Isolate(int id) {
  isolated_ = NodeId(id);
  network_.Isolate(isolated_);
}

void TrialQuorum::Reconnect() { Isolate(kNoNode.value()); }

absl::Status TrialQuorum::DeliverCalls() {
  const auto completed = [this] { return calls_.all_completed(); };
  if (subject_.log != nullptr) subject_.log->RunUntil(completed);
  if (subject_.election_state != nullptr) subject_.election_state->RunUntil(completed);
  if (subject_.database != nullptr) calls_.AwaitAll(subject_.database->checkpoint_timeout());
  return calls_.Deliver();
}

absl::Status TrialQuorum::Settle() {
  for (int round = 0; round < kTrialRoundsMax; ++round) {
    executor_.RunUntilIdle(kTrialTasksPerRound);
    for (const auto& [id, member] : members_) {
      if (member.node == nullptr) continue;
      const absl::Status fault = member.node->Describe().fault;
      if (!fault.ok()) return absl::InternalError(absl::StrCat("member ", id, " halted: ", fault.message()));
    }
    if (!executor_.idle()) continue;
    if (calls_.idle() && network_.idle()) return absl::OkStatus();
    if (absl::Status delivered = calls_.idle() ? network_.Deliver() : DeliverCalls(); !delivered.ok()) return delivered;
  }
  return absl::InternalError("the members repeat their calls or messages without end");
}

absl::Status TrialQuorum::RunUntil(absl::FunctionRef<bool()> condition, absl::string_view otherwise) {
  const Instant deadline = clock_.Now() + kTrialPatience;
  while (true) {
    if (absl::Status settled = Settle(); !settled.ok() || condition()) return settled;
    if (clock_.Now() >= deadline) {
      return absl::DeadlineExceededError(
          absl::StrCat(otherwise, " within ", absl::FormatDuration(kTrialPatience), " of virtual time"));
    }
    clock_.AdvanceTo(std::min(executor_.NextTimer(), deadline));
  }
}

std::string TrialQuorum::Report() const {
  std::string report;
  for (const auto& [id, member] : members_) {
    absl::StrAppend(&report, "\n  member ", id, ": ");
    if (member.node == nullptr) {
      absl::StrAppend(&report, "down");
    } else {
      const QuorumDescription now = member.node->Describe();
      absl::StrAppend(&report, takes_part(id) ? "" : "isolated, ", quorate::ToString(now.role), " in epoch ",
                      now.epoch.value(), ", log from ", now.log_start.value(), " to ", now.log_end.value(),
                      ", applied to ", now.applied_end.value(), ", snapshot at ", now.snapshot.end.value());
    }
    absl::StrAppend(&report, member.warnings->Latest());
  }
  return report;
}

}  // namespace quorate::testing
