// Applying metadata must not block the node's serial executor (its strand), which also handles Raft elections.
#include "node/metadata_applier.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "metadata/record_codec.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

constexpr int kManyPartitions = 9000;

// A single-voter quorum with a MetadataApplier, in virtual time.
struct Lone {
  Lone() {
    QuorumOptions options;
    options.cluster_id = ClusterId(Uuid(1, 2));
    options.self = {NodeId(1), DirectoryId(Uuid(3, 4))};
    options.initial_voters = {{options.self, {{"CONTROLLER", "node-1", 9093}}, 0, 1}};
    QuorumDependencies dependencies;
    dependencies.log = NewMemoryLogStore(&executor);
    dependencies.election_state = NewMemoryElectionStateStore(&executor);
    dependencies.transport = network->MakeTransport({"CONTROLLER", "node-1", 9093});
    dependencies.clock = &clock;
    dependencies.random = &random;
    dependencies.executors = &executors;
    dependencies.log_sink = NullLogSink();
    engine = std::make_unique<quorum::Engine>(options, std::move(dependencies), &applier);
    applier.Attach(engine.get());
    REQUIRE(engine->Start().ok());
    REQUIRE(executor.RunUntilTrue([&] { return leads; }, absl::Seconds(10)));
  }
  ~Lone() {
    engine->Close();
    applier.Close();
    engine.reset();
    executor.RunUntilIdle();
  }

  void Propose(const std::vector<metadata::Record>& records, quorum::ProposalDone done) {
    Proposal proposal;
    for (const metadata::Record& record : records) proposal.records.push_back(metadata::EncodeRecord(record));
    engine->Propose(std::move(proposal), std::move(done));
  }

  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  Xoshiro random{7};
  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(&executor, &clock);
  ImageSlot slot;
  bool leads = false;
  int images = 0;
  MetadataApplier applier{&slot,
                          {[this](const MetadataImagePtr&, const MetadataDelta&) { ++images; },
                           [this](const Leadership& now) { leads = now.is_self; }, [](const absl::Status&) {}},
                          executors.MakeSerial("image")};
  std::unique_ptr<quorum::Engine> engine;
};

std::vector<metadata::Record> WideTopic() {
  const TopicId id(Uuid(7, 1));
  std::vector<metadata::Record> records = {metadata::TopicRecord{id, "wide"}};
  PartitionInfo info;
  info.replicas = info.isr = {NodeId(1)};
  info.leader = NodeId(1);
  for (int32_t p = 0; p < kManyPartitions; ++p) records.emplace_back(metadata::PartitionRecord{{id, p}, info});
  return records;
}

TEST_CASE("Other events keep running while a commit of thousands of records is applied") {
  Lone node;
  const int before = node.images;
  absl::StatusOr<Proposed> answer = absl::UnknownError("none yet");
  bool had_result = false;
  node.Propose(WideTopic(), [&](absl::StatusOr<Proposed> proposed) {
    answer = std::move(proposed);
    had_result = node.slot.Load()->partition_count() == kManyPartitions;
  });
  // Post an event after each of the node's tasks. `turns` counts the events that run while committed records are still
  // being applied. It would stay 0 if applying the records blocked the executor.
  int turns = 0;
  while (!answer.ok() && node.executor.RunOne()) {
    node.engine->RunOnStrand([&] {
      CHECK((node.slot.Load()->partition_count() == 0 || node.images > before));
      if (node.engine->high_watermark() > node.engine->applied_end()) ++turns;
    });
  }
  REQUIRE(answer.ok());
  CHECK(had_result);
  CHECK(node.images == before + 1);
  CHECK(turns > 0);
}

TEST_CASE("Other events keep running while the deletion of thousands of partitions is applied") {
  Lone node;
  const auto ignore = [](const absl::StatusOr<Proposed>&) {};
  node.Propose(WideTopic(), ignore);
  REQUIRE(node.executor.RunUntilTrue([&] { return node.slot.Load()->partition_count() > 0; }, absl::Seconds(10)));
  node.executor.RunUntilIdle();
  node.Propose({metadata::RemoveTopicRecord{TopicId(Uuid(7, 1))}}, ignore);
  int turns = 0;
  while (node.slot.Load()->partition_count() > 0 && node.executor.RunOne()) {
    node.engine->RunOnStrand([&] { turns += node.engine->high_watermark() > node.engine->applied_end() ? 1 : 0; });
  }
  CHECK(node.slot.Load()->partition_count() == 0);
  CHECK(turns > 0);
}

TEST_CASE("A proposal's callback runs exactly once if the node stops while applying the proposal") {
  const bool halts = GENERATE(false, true);
  int answers = 0;
  absl::Status answer;
  {
    Lone node;
    node.Propose(WideTopic(), [&](absl::StatusOr<Proposed> proposed) {
      ++answers;
      answer = proposed.status();
    });
    REQUIRE(node.executor.RunUntilTrue(
        [&] { return node.engine->high_watermark() > node.engine->applied_end() + kManyPartitions; },
        absl::Seconds(10)));
    REQUIRE(answers == 0);
    if (halts) node.engine->RunOnStrand([&] { node.engine->Halt(absl::InternalError("a disk failed")); });
  }
  CHECK(answers == 1);
  // A graceful shutdown applies the committed records.
  CHECK(answer.ok() == !halts);
  if (halts) CHECK(OutcomeOf(answer) == Outcome::kUnknown);
}

}  // namespace
}  // namespace quorate::node
