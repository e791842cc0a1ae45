// Tests the ids of workers, the end of their registrations, and registrations with declared topics.
#include "controller/workers.h"

#include "controller/cluster.h"
#include "controller/errors.h"
#include "metadata/hosting.h"

namespace quorate::controller {
namespace {

struct WorkerCluster : Cluster {
  int AssignId() {
    Draft draft(image(), end());
    const auto assigned = AssignWorkerId({kCluster}, TestConfig(), draft);
    REQUIRE(assigned.ok());
    Commit(std::move(draft).Take());
    return assigned->id.value();
  }
  absl::Status Enrol(int id, std::initializer_list<absl::string_view> features, uint64_t incarnation = 1) {
    BrokerRegistrationRequest request = Registration(id, incarnation);
    request.features.push_back(metadata::FeatureOf(metadata::Hosting::kApplication));
    for (const absl::string_view name : features) request.features.push_back({std::string(name)});
    return Take(controller().RegisterBroker(request, ctx())).status();
  }
  int StartWorker() {
    const int id = AssignId();
    REQUIRE(Enrol(id, {metadata::kWorkerFeature}).ok());
    REQUIRE_FALSE(Send(Beat(id)).is_fenced);
    return id;
  }
  void Idle(int seconds) {
    for (; seconds > 0; --seconds) {
      Pass(absl::Seconds(1));
      for (int ticks = 0; controller().NextDeadline() <= now(); ++ticks) {
        REQUIRE(ticks < 100);
        REQUIRE(Take(controller().Tick(ctx())).ok());
      }
    }
  }
  bool Knows(int id) const { return image()->FindBroker(NodeId(id)) != nullptr; }
};

TEST_CASE("a worker's id is new, also after a controller change and a recovery", "[workers]") {
  WorkerCluster c;
  const int first = c.AssignId();
  CHECK(first == metadata::kWorkerIdMin.value());
  c.Elect();
  CHECK(c.AssignId() == first + 1);
  c.Register(first + 2);
  const int last = c.StartWorker();
  CHECK(last == first + 3);
  REQUIRE(c.Recover().ok());
  const int recovered = c.AssignId();
  CHECK(recovered > last + 4'000'000);
  c.Idle(19);
  CHECK_FALSE(c.Knows(last));
  REQUIRE(c.Recover().ok());
  CHECK(c.AssignId() > recovered + 4'000'000);

  c.Commit({metadata::WorkerIdsRecord{INT32_MAX - first}});
  Draft draft(c.image(), c.end());
  CHECK(KafkaErrorOf(AssignWorkerId({kCluster}, TestConfig(), draft).status()) == kInvalidRegistration);
  CHECK(KafkaErrorOf(AssignWorkerId({ClusterId(Uuid(1, 2))}, TestConfig(), draft).status()) == kInconsistentClusterId);
}

TEST_CASE("the controller forgets a worker that has left or is silent, and no other broker", "[workers]") {
  WorkerCluster c;
  c.Start({1});
  const int leaving = c.StartWorker();
  const int silent = c.StartWorker();
  const int stuck = c.StartWorker();
  const PartitionId job{c.Create({"jobs", -1, -1, {{0, Nodes({silent})}}, {{"quorate.data.plane", "ownership"}}}).id,
                        0};
  BrokerHeartbeatRequest last = c.Beat(leaving);
  last.want_shut_down = true;
  CHECK(c.Send(last).should_shut_down);
  CHECK_FALSE(c.Knows(leaving));

  c.Fence(stuck);
  c.Idle(15);
  if (GENERATE(false, true)) {
    c.Elect();
    c.Idle(15);
  }
  CHECK(c.Knows(silent));
  c.Fence(stuck);
  const int starting = c.AssignId();
  REQUIRE(c.Enrol(starting, {metadata::kWorkerFeature}).ok());
  c.Idle(4);
  CHECK_FALSE(c.Knows(silent));
  CHECK((c.Knows(1) && c.Knows(stuck) && c.Knows(starting)));
  c.Idle(18);
  CHECK(c.image()->broker_count() == 1);

  // The worker was only cut off, or another one comes.
  const int next = GENERATE(false, true) ? silent : c.AssignId();
  REQUIRE(c.Enrol(next, {metadata::kWorkerFeature}, 2).ok());
  REQUIRE_FALSE(c.Send(c.Beat(next)).is_fenced);
  c.Idle(3);
  CHECK(c.At(job).leader == NodeId(next));
}

TEST_CASE("a registration can't change between worker and node, or drop a replicated topic", "[workers]") {
  WorkerCluster c;
  const int worker = c.StartWorker();
  c.Fence(worker);
  CHECK(KafkaErrorOf(c.Enrol(worker, {}, 2)) == kInvalidRegistration);

  REQUIRE(c.Enrol(1, {metadata::kDeclaringFeature, "topic:logs", "topic:jobs"}).ok());
  REQUIRE_FALSE(c.Send(c.Beat(1)).is_fenced);
  REQUIRE(c.Create({"logs", 1, 1, {}, {{"quorate.data.plane", "replicated"}}}).status.ok());
  REQUIRE(c.Create({"jobs", 1, 1, {}, {{"quorate.data.plane", "ownership"}}}).status.ok());
  c.Fence(1);
  CHECK(KafkaErrorOf(c.Enrol(1, {metadata::kWorkerFeature}, 2)) == kInvalidRegistration);
  CHECK(KafkaErrorOf(c.Enrol(1, {metadata::kDeclaringFeature, "topic:jobs"}, 2)) == kInvalidRegistration);
  CHECK(c.Enrol(1, {metadata::kDeclaringFeature, "topic:logs"}, 2).ok());
}

}  // namespace
}  // namespace quorate::controller
