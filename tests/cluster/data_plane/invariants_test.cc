// Each invariant of lib/cluster/data_plane and lib/cluster/sharded_state is broken once, beside a real instance that
// isn't told of it.
#include <memory>

#include "absl/strings/str_cat.h"
#include "cluster/data_plane/guards.h"
#include "cluster/data_plane/planes.h"
#include "cluster/data_plane/term_keeper.h"
#include "cluster/sharded_state/guards.h"
#include "cluster/sharded_state/replica_table.h"
#include "metadata/image_builder.h"
#include "metadata/raft_founders.h"
#include "metadata/raft_groups.h"
#include "node/member_start.h"
#include "quorate/system.h"
#include "quorate/testing/manual_executor.h"
#include "support/broken_invariant.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::shard_invariants_test {
namespace {

using shards_test::RequireOk;
using shards_test::Soon;

struct Idle final : StateMachine, DataPlane {
  absl::Status Apply(absl::Span<const CommittedRecord> /*records*/) override { return absl::OkStatus(); }
  void OnAcquired(const ShardPtr& /*shard*/) override {}
  void OnHandOver(const ShardPtr& /*shard*/, Task release) override { std::move(release)(); }
  void OnLost(const ShardPtr& /*shard*/) override {}
};

// Node 1 leads the only partition of the Raft topic "groups", and of the replicated topic "logs".
struct GuardedInstance {
  GuardedInstance() {
    ClusterMemberOptions options{
        .cluster_name = "guards", .members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1).front()), .id = self};
    options.storage = {.path = dir / "1", .segment_bytes = 8u << 20};
    options.configure_host = [](QuorumHostOptions& own) { own.storage.segment_bytes = 1u << 20; };
    for (const char* name : {"groups", "logs"})
      options.topics.push_back({.name = name, .partitions = 1, .replicas = 1});
    options.topics[0].state_machines = [](const ReplicaInfo& /*replica*/) { return std::make_unique<Idle>(); };
    options.topics[1].kind = TopicKind::kReplicated;
    options.topics[1].data_plane = &plane;
    member = ClusterMember::Open(std::move(options)).value();
    RequireOk(member->WaitUntilReady(absl::Seconds(60)));
    REQUIRE(Soon([&] { return (image = member->node()->image())->LeaderCount(self) == 2; }));
    group = {image->FindTopic("groups")->id, 0};
    log = {image->FindTopic("logs")->id, 0};
    epoch = image->FindBroker(self)->epoch;
    host = node::RaftPlaneOf(*member)->host();
  }

  [[nodiscard]] MetadataImagePtr With(const metadata::Record& record) const {
    metadata::ImageBuilder builder(image);
    RequireOk(builder.Replay(record));
    return std::move(builder).Build(image->provenance()).image;
  }
  [[nodiscard]] MetadataImagePtr Recovered() const {
    return With(metadata::FeatureLevelRecord{std::string(kUnconfirmedRecoveryFeature), 1});
  }
  // The guard must refuse the step, and halt the node.
  bool Halts(absl::string_view condition, absl::FunctionRef<bool()> guard) {
    bool allows = true;
    const bool breaks = Breaks(condition, [&] { allows = guard(); });
    return breaks && !allows && ReasonOf(std::exchange(fault, absl::OkStatus())) == Reason::kHalted;
  }

  const NodeId self{1};
  const testing::TempDir dir;
  Idle plane;
  std::unique_ptr<ClusterMember> member;
  std::shared_ptr<multiraft::Host> host;
  MetadataImagePtr image;
  PartitionId group;
  PartitionId log;
  BrokerEpoch epoch;
  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  absl::Status fault;
};

struct GuardedPlane : GuardedInstance {
  GuardedPlane() {
    context.self = self;
    context.clock = &clock;
    context.workers = &executors;
    context.log_sink = NullLogSink();
    context.host = host.get();
    context.halt = [this](absl::Status why) { fault = std::move(why); };
    context.image = image;
    context.epoch = epoch;
    context.known.topics = {{group.topic, "groups", 1}};
  }
  raft_topics::Context context;
};

TEST_CASE_METHOD(GuardedPlane, "A founding that the metadata don't allow halts the node", "[shard_invariants]") {
  metadata::RaftGroupRecord record = *metadata::FindRaftGroup(*image, group);
  const Voter own{{self, host->disk()}};
  multiraft::Definition first{multiraft::Definition::Origin::kFounder, 0, host->disk(), {own}};
  const auto found = [&] { return GuardFounding(context, group, first); };
  CHECK(Halts("record.voters.empty()", found));
  record.voters.clear();
  context.image = With(record);
  CHECK(found());
  first.voters.push_back({{NodeId(2), host->disk()}});
  CHECK(Halts("founders.size()", found));
  first.voters.clear();
  record.founders.push_back(metadata::YetToBegin(self));
  context.image = With(record);
  CHECK(Halts("HasYetToBegin", found));
  first.directory = DirectoryId(Uuid(7, 7));
  CHECK(Halts("host->disk()", found));
  context.image = Recovered();
  CHECK(Halts("has_unconfirmed_recovery", found));
}

TEST_CASE_METHOD(GuardedPlane, "A deletion without a proof halts the node, and keeps the replica",
                 "[shard_invariants]") {
  raft_topics::Deletion deletion{.group = raft_topics::GroupOf(group), .is_removed = true};
  const auto erase = [&] { return GuardDeletion(context, deletion); };
  CHECK(erase());
  context.image = Recovered();
  CHECK(Halts("has_unconfirmed_recovery", erase));
  context.image = MetadataImage::Empty();
  CHECK(Halts("is_current", erase));

  context.image = image;
  context.known.topics.front().state = raft_topics::KnownTopic::State::kDeleted;
  raft_topics::ReplicaTable table(&context, [](const PartitionId& /*id*/) {});
  CHECK(Halts("loses_data", [&] {
    table.OnEvent({GroupEvent::Kind::kAdded, deletion.group}, {});
    return !table.AwaitJobs(Instant());
  }));
}

struct GuardedShards : GuardedInstance {
  GuardedShards() {
    context->options.self = self;
    context->clock = &clock;
    context->log_sink = NullLogSink();
    context->on_broken = [this](absl::Status why) { fault = std::move(why); };
  }
  const std::shared_ptr<shards::ShardContext> context = std::make_shared<shards::ShardContext>(&executors, &clock, 1);
};

TEST_CASE_METHOD(GuardedShards, "A shard or a removal against the metadata halts the node", "[shard_invariants]") {
  const int32_t token = image->FindPartition(log.topic, 0)->leader_epoch;
  CHECK(GuardAcquisition(*context, *image, epoch, log, token));
  CHECK(Halts("IsRegisteredIn", [&] { return GuardAcquisition(*context, *image, kNoBrokerEpoch, log, token); }));
  CHECK(Halts("is_named", [&] { return GuardAcquisition(*context, *image, epoch, log, token + 1); }));
  const MetadataImagePtr ending = With(metadata::TermRecord{.id = {log, token}, .lease_ms = 1000});
  CHECK(Halts("Blocks", [&] { return GuardAcquisition(*context, *ending, epoch, log, token); }));

  CHECK(GuardRemoval(*context, *With(metadata::RemoveTopicRecord{log.topic}), epoch, log));
  CHECK(Halts("is_assigned", [&] { return GuardRemoval(*context, *image, epoch, log); }));
  CHECK(Halts("has_unconfirmed_recovery", [&] { return GuardRemoval(*context, *Recovered(), epoch, log); }));
}

TEST_CASE_METHOD(GuardedShards, "A term whose lease may hold is neither released nor expired", "[shard_invariants]") {
  metadata::TermRecord term{.id = {log, 0}, .lease_ms = 1000};
  CHECK(GuardExpiry(*context, term, clock.Now()));
  CHECK(Halts("held_until", [&] { return GuardExpiry(*context, term, clock.Now() + absl::Milliseconds(1)); }));

  term.holder = self;
  term.holder_epoch = epoch;
  // The keeper has no way to the controller, so a request would crash the test.
  const auto keeper = std::make_shared<shards::TermKeeper>(
      context, nullptr, [](const metadata::TermRecord&) { return shards::TermKeeper::Use{Instant()}; },
      [](const metadata::TermId&) { return true; });
  keeper->OnImage(With(term), epoch);
  CHECK(Halts("is_relied_on", [&] { return !executor.RunUntilTrue([&] { return !fault.ok(); }, absl::Seconds(1)); }));
}

}  // namespace
}  // namespace quorate::shard_invariants_test
