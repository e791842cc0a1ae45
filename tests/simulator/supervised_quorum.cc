#include "simulator/supervised_quorum.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/random_uuid.h"
#include "raft/engine_core.h"
#include "testing/simulator/failure_report.h"
#include "testing/simulator/message_digest.h"

namespace quorate::testing::simulator {
namespace {

constexpr ClusterId kSupervisedCluster{Uuid(0xc1, 0xd15a)};

Endpoint EndpointOfMember(int index) { return {"CONTROLLER", absl::StrCat("node-", index), 9093}; }
DirectoryId FixedDirectory(int index) { return DirectoryId(Uuid(0xd1, 1'000 + static_cast<uint64_t>(index))); }

}  // namespace

class SupervisedQuorum::Replica final : public StateMachine {
 public:
  Replica(SupervisedQuorum* quorum, int index) : quorum_(quorum), index_(index) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    if (const auto& on_apply = quorum_->At(index_).on_apply) on_apply(records.size());
    for (const CommittedRecord& record : records) {
      if (quorum_->timer.Apply(record.data)) continue;
      StateId next = 0;
      if (!absl::SimpleAtoi(record.data, &next)) return absl::DataLossError("a record that nobody proposed");
      const StateId state = quorum_->At(index_).state;
      if (quorum_->parents_.try_emplace(next, state).first->second != state) {
        quorum_->Fail("I-32", absl::StrCat("node ", index_, " applies record ", next, " after ", state,
                                           ", and another node applied it after ", quorum_->parents_[next]));
      }
      quorum_->depths_.try_emplace(next, quorum_->depths_.at(state) + 1);
      quorum_->Reached(index_, next);
    }
    return absl::OkStatus();
  }

  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override { return quorum_->timer.Next(); }

  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return std::make_unique<OneRecord>(absl::StrCat(quorum_->At(index_).state));
  }

  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    const absl::StatusOr<std::optional<absl::string_view>> record = records.Next();
    if (!record.ok()) return record.status();
    StateId state = 0;
    if (!absl::SimpleAtoi(record->value_or(""), &state)) return absl::DataLossError("a snapshot that nobody wrote");
    quorum_->Reached(index_, state);
    return records.Next().status();
  }

 private:
  SupervisedQuorum* const quorum_;
  const int index_;
};

class SupervisedQuorum::TruncationWatch final : public raft::Observer {
 public:
  TruncationWatch(SupervisedQuorum* quorum, int index) : quorum_(quorum), index_(index) {}

  void OnStep(const raft::EngineCore& core, const raft::Effects& effects) override {
    Member& member = quorum_->At(index_);
    for (const raft::LogOperation& operation : effects.log) {
      const auto* cut = std::get_if<raft::TruncateLog>(&operation);
      if (cut == nullptr || cut->new_end >= member.committed) continue;
      quorum_->Fail("I-32", absl::StrCat("node ", index_, " truncates its log to ", cut->new_end.value(),
                                         ", and had committed records up to ", member.committed.value()));
    }
    if (member.held != 0)
      member.committed = std::max(member.committed, std::min(core.high_watermark(), core.durable_end()));
  }

 private:
  SupervisedQuorum* const quorum_;
  const int index_;
};

class SupervisedQuorum::TraceLog final : public LogSink {
 public:
  TraceLog(SupervisedQuorum* quorum, int index) : quorum_(quorum), index_(index) {}
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel /*level*/, absl::string_view component, absl::string_view line) override {
    quorum_->Trace(absl::StrCat("node ", index_, " ", component, " ", line));
  }

 private:
  SupervisedQuorum* const quorum_;
  const int index_;
};

SupervisedQuorum::SupervisedQuorum(Scheduler* scheduler, uint64_t seed, const Deployment& deployment,
                                   const RunOptions& options)
    : scheduler_(scheduler),
      deployment_(deployment),
      options_(options),
      network_(scheduler, seed, deployment.network, deployment.voters,
               {.on_send =
                    [this](int /*node*/, const Message& message) {
                      if (options_.trace) options_.trace(MessageText(scheduler_->now(), message));
                      return !passes || passes(message);
                    },
                .on_deliver = [](int /*node*/, const Message& /*message*/) {},
                .is_paused = [this](int node) { return At(node).machine.paused(); }}) {
  for (int i = 0; i < deployment.voters; ++i) {
    members_.push_back(
        std::make_unique<Member>(scheduler, i, seed * 1'000 + static_cast<uint64_t>(i) * 10, deployment.latencies));
  }
}

SupervisedQuorum::~SupervisedQuorum() {
  for (int i = 0; i < deployment_.voters; ++i) Kill(i, absl::ZeroDuration());
}

FileStorageOptions SupervisedQuorum::StorageOf(int index) {
  Member& member = At(index);
  return {.path = "/data",
          .segment_bytes = 16u << 10,
          .files = &member.files,
          .executors = member.machine.executors(),
          .clock = member.machine.clock()};
}

QuorumOptions SupervisedQuorum::OptionsOf(int index, const DirectoryIdentity& identity) {
  QuorumOptions options{.cluster_id = identity.cluster_id, .self = {identity.node_id, identity.directory_id}};
  options.advertised_endpoints = {EndpointOfMember(index)};
  options.auto_join = deployment_.style == Deployment::Style::kSoleFounder;
  for (int i = 0; i < At(index).listed.value_or(deployment_.voters); ++i) {
    if (!options.auto_join) {
      const bool is_fixed = deployment_.style == Deployment::Style::kFixedDirectories;
      options.initial_voters.push_back(
          {{NodeId(i), is_fixed ? FixedDirectory(i) : DirectoryId()}, {EndpointOfMember(i)}});
    }
    if (At(index).lists_peers) options.bootstrap_servers.push_back(EndpointOfMember(i));
  }
  if (options.auto_join && index == 0) options.initial_voters = {{options.self, options.advertised_endpoints}};
  options.founding = deployment_.founding;
  options.snapshots.log_bytes = deployment_.snapshot_log_bytes;
  options.scrub_interval = absl::Seconds(3);
  // A catch-up then takes many round trips, so that faults strike in the middle of it.
  options.fetch_credit_bytes = 1024;
  options.tail_cache_bytes = 2048;
  return options;
}

absl::Status SupervisedQuorum::Launch(int index) {
  Member& member = At(index);
  FileStorageOptions storage = StorageOf(index);
  if (options_.trace) storage.log_sink = std::make_shared<TraceLog>(this, index);
  if (!member.files.Exists(storage.path + "/meta.properties").value_or(false)) {
    const bool is_fixed = deployment_.style == Deployment::Style::kFixedDirectories;
    const DirectoryId directory = is_fixed ? FixedDirectory(index) : DirectoryId(RandomUuid(&member.random));
    const absl::Status formatted =
        FormatDirectory(&member.files, storage.path, {kSupervisedCluster, NodeId(index), directory});
    if (!formatted.ok()) return formatted;
  }
  const absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(storage);
  if (!directory.ok()) return directory.status();
  member.state = 0;
  member.machine_state = std::make_unique<Replica>(this, index);
  member.observer = std::make_unique<TruncationWatch>(this, index);
  QuorumDependencies dependencies{.log = (*directory)->MakeLogStore(),
                                  .election_state = (*directory)->MakeElectionStateStore(),
                                  .snapshots = (*directory)->MakeSnapshotStore(),
                                  .transport = network_.MakeTransport(index, EndpointOfMember(index)),
                                  .state_machine = member.machine_state.get(),
                                  .clock = storage.clock,
                                  .random = &member.random,
                                  .executors = storage.executors,
                                  .log_sink = storage.log_sink,
                                  .observer = member.observer.get()};
  dependencies.on_fault = [this, index, life = member.life](const absl::Status& cause) {
    scheduler_->After(absl::ZeroDuration(), EventKind::kFault, index, [this, index, life, cause] {
      if (At(index).life == life) Ended(index, cause);
    });
  };
  QuorumOptions options = OptionsOf(index, (*directory)->identity());
  if (member.adjust) member.adjust(options, dependencies);
  absl::StatusOr<std::unique_ptr<QuorumNode>> node = QuorumNode::Create(std::move(options), std::move(dependencies));
  if (!node.ok()) return node.status();
  member.node = *std::move(node);
  return member.node->Start();
}

void SupervisedQuorum::Start(int index) {
  if (At(index).node != nullptr || At(index).stays_down) return;
  Trace(absl::StrCat("machine ", index, ": starts"));
  if (const absl::Status started = Launch(index); !started.ok()) Ended(index, started);
}

void SupervisedQuorum::Ended(int index, const absl::Status& cause) {
  if (!At(index).may_halt || absl::StrContains(cause.message(), "broken invariant"))
    Fail("I-30", absl::StrCat("node ", index, " stopped itself: ", cause.message()));
  Kill(index, absl::Milliseconds(300));
}

void SupervisedQuorum::Kill(int index, absl::Duration down) {
  Member& member = At(index);
  ++member.life;
  if (member.node != nullptr) {
    Trace(absl::StrCat("machine ", index, ": dies"));
    if (member.on_kill) member.on_kill();
    network_.Died(index, /*announced=*/member.random.Below(4) != 0);
    member.files.Crash();
    member.node.reset();
    member.files.Restart(Survival::kRandom);
  }
  scheduler_->After(down, EventKind::kFault, index, [this, index, life = member.life] {
    if (At(index).life == life) Start(index);
  });
}

void SupervisedQuorum::ReplaceDisk(int index, SimDisk disk) {
  Trace(absl::StrCat("machine ", index, ": gets another disk"));
  At(index).files.LoadDisk(std::move(disk));
  ReleaseDisk(index);
}

void SupervisedQuorum::ReleaseDisk(int index) {
  At(index).held = 0;
  At(index).committed = Offset(0);
}

void SupervisedQuorum::Reached(int index, StateId state) {
  Member& member = At(index);
  member.state = state;
  if (!AreOnOneLine(state, member.held)) {
    Fail("I-32", absl::StrCat("node ", index, " had record ", member.held, ", and now has record ", state,
                              " of another history"));
  }
  member.held = std::max(member.held, state);
}

// Along a line the numbers rise, because a leader appends records in the order of their proposals.
bool SupervisedQuorum::Includes(StateId later, StateId earlier) const {
  const auto known = depths_.find(earlier);
  if (known == depths_.end()) return false;
  while (depths_.at(later) > known->second) later = parents_.at(later);
  return later == earlier;
}

void SupervisedQuorum::Trace(const std::string& what) const {
  if (options_.trace) options_.trace(absl::StrCat(TimeText(scheduler_->now()), " ", what));
}

void SupervisedQuorum::Fail(const std::string& invariant, const std::string& what) {
  if (!violation_.has_value()) violation_ = Violation{invariant, what, scheduler_->now()};
}

}  // namespace quorate::testing::simulator
