// Shards that fail, hang or drain for long, under the options that a ClusterMember sets.
#include <atomic>
#include <future>
#include <stdexcept>

#include "absl/cleanup/cleanup.h"
#include "cluster/data_plane/plane_threads.h"
#include "cluster/data_plane/planes.h"
#include "quorate/system.h"

namespace quorate::shards_test {
namespace {

void IsolateShards(NodeOptions& options) {
  options.hosts_kafka_topics = false;
  options.data_plane_threads = 8;
  options.data_plane_fails_shards = true;
  options.broker_heartbeat_interval = absl::Milliseconds(200);
}

// Waits for a leader's shard whose token is at least `token`.
ShardPtr AwaitOwner(Planes& planes, int32_t partition, int32_t token = 0) {
  ShardPtr found;
  REQUIRE(Soon([&] {
    for (const int node : {1, 2, 3}) {
      found = planes.ShardOf(node, partition);
      if (found != nullptr && found->leads() && found->is_current() && found->token() >= token) return true;
    }
    return false;
  }));
  return found;
}

TEST_CASE("A partition's calls keep their order, and pass a slow partition unless there is one thread") {
  const int threads_max = GENERATE(1, 4);
  std::unique_ptr<Executor> timers = ThreadExecutorFactory()->MakeSerial("timers");
  shards::PlaneThreads threads(ThreadExecutorFactory(), SystemClock(), timers.get(), threads_max);
  std::promise<void> may_return;
  std::vector<std::vector<int>> calls(3);
  std::atomic<int> done = 0;
  threads.Post({{TopicId(), 0}}, [returns = may_return.get_future()] { returns.wait(); });
  for (int i = 0; i < 300; ++i) {
    threads.Post({{TopicId(), i % 3}}, [&, i] {
      calls[static_cast<size_t>(i % 3)].push_back(i);
      ++done;
    });
  }
  CHECK(Soon([&] { return !threads.FindOverdue(absl::Milliseconds(20)).calls.empty(); }));
  CHECK(Soon([&] { return done == (threads_max == 1 ? 0 : 200); }));
  CHECK(threads.FindOverdue(absl::ZeroDuration()).take_all_threads == (threads_max == 1));
  may_return.set_value();
  CHECK(Soon([&] { return done == 300; }));
  threads.End();
  timers.reset();
  for (const std::vector<int>& lane : calls) CHECK(std::ranges::is_sorted(lane));
}

TEST_CASE("A partition that throws everywhere halts no node, and is served once it is cured") {
  const char* const kind = GENERATE("ownership", "replicated");
  CAPTURE(kind);
  std::atomic<int> tries = 0;
  Planes planes(IsolateShards);
  planes.Change([&](Behavior& b) {
    b.on_shard = [&](const ShardPtr& shard) {
      if (shard->id().partition == 0 && ++tries <= 3) throw std::runtime_error("no such mailbox");
    };
  });
  const NewTopic topic{"jobs", 3, 3, {}, {{"quorate.data.plane", kind}, {"quorate.lease.ms", kEndlessLease}}};
  REQUIRE(planes.Admin()->CreateTopics({topic}, false).ok());
  CHECK(AwaitOwner(planes, 0)->token() > 0);
  for (const int node : {1, 2, 3}) {
    RequireOk(planes->node(node)->status().fault);
    AwaitOwner(planes, node - 1);
  }
}

TEST_CASE("A failed shard's successor waits for its promises, and not for its lease") {
  Planes planes;
  RequireOk(planes->CreateTopic(Jobs(1, kEndlessLease)));
  const ShardPtr failed = AwaitOwner(planes, 0);
  const Instant promised_at = SystemClock()->Now();
  REQUIRE(failed->HoldsLease(absl::Milliseconds(300)));
  RequireOk(failed->Fail(absl::InternalError("no such mailbox")));
  CHECK_FALSE(failed->HoldsLease());
  CHECK(ReasonOf(failed->Fail(absl::OkStatus())) == Reason::kLeadershipLost);
  CHECK(AwaitOwner(planes, 0, failed->token() + 1)->leader() != failed->leader());
  CHECK(SystemClock()->Now() - promised_at >= absl::Milliseconds(300));
}

TEST_CASE("A sole owner retries a failed shard with backoff, and each shard keeps its keys") {
  Planes planes({}, {1});
  RequireOk(planes->CreateTopic(Jobs(1, kEndlessLease)));
  const Instant began = SystemClock()->Now();
  for (int i = 0; i < 2; ++i) RequireOk(AwaitOwner(planes, 0)->Fail(absl::InternalError("no such mailbox")));
  const ShardPtr old = AwaitOwner(planes, 0);
  CHECK(SystemClock()->Now() - began >= absl::Milliseconds(600));

  REQUIRE(planes.Admin()->CreatePartitions({{"jobs", 2}}, false).ok());
  for (const char* key : {"a", "b", "c", "d", "e"}) {
    CHECK(old->Owns(key));
    CHECK(AwaitOwner(planes, 0, old->token() + 1)->Owns(key) != AwaitOwner(planes, 1)->Owns(key));
  }
}

TEST_CASE("A call that hangs costs its node only that partition") {
  std::atomic<bool> may_return = false;
  Planes planes([](NodeOptions& options) {
    IsolateShards(options);
    options.data_plane_stall = absl::Seconds(1);
  });
  planes.Change([&](Behavior& b) {
    b.on_shard = [&](const ShardPtr& shard) {
      if (shard->id().partition == 0 && shard->leader() == NodeId(1)) Soon([&] { return may_return.load(); });
    };
  });
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {{NodeId(1)}, {NodeId(1)}}, Jobs(2, kShortLease).configs}));
  CHECK(AwaitOwner(planes, 0)->leader() != NodeId(1));
  CHECK(AwaitOwner(planes, 1)->leader() == NodeId(1));
  may_return = true;
}

TEST_CASE("A slow description of one log delays no other partition's election") {
  std::atomic<bool> is_slow = true;
  Planes planes([](NodeOptions& options) {
    IsolateShards(options);
    options.data_plane_stall = absl::Minutes(10);
  });
  const absl::Cleanup release = [&] { is_slow = false; };
  RequireOk(planes->CreateTopic({.name = "log",
                                 .assignments = {{NodeId(2)}, {NodeId(2)}},
                                 .configs = {{"quorate.data.plane", "replicated"}, {"quorate.lease.ms", "0"}}}));
  REQUIRE(planes.ComesTo({0, 2, 0}));
  RequireOk(planes->Stop(2));
  planes.Change([&](Behavior& b) {
    b.logs[2] = EpochEnds();
    b.on_describe = [&](const PartitionId& id) {
      testing::WaitUntil([&] { return id.partition > 0 || !is_slow; }, absl::Minutes(5));
    };
  });
  RequireOk(planes->Start(2));
  CHECK(planes.ComesTo({0, 1, 0}));
  is_slow = false;
  CHECK(planes.ComesTo({0, 2, 0}));
}

TEST_CASE("A drain outlasts the lease, and its missed deadline is a failover") {
  const absl::Duration lease = absl::Seconds(2 * testing::kSlowdown);
  Planes planes([lease](NodeOptions& options) { options.data_plane_drain = lease; });
  const std::string lease_ms = std::to_string(absl::ToInt64Milliseconds(lease));
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {{NodeId(1)}}, Jobs(1, lease_ms.c_str()).configs}));
  const ShardPtr old = AwaitOwner(planes, 0);
  planes.Change([](Behavior& b) { b.on_hand_over = [](const Task& /*release*/) {}; });
  RequireOk(Move(*planes.Admin(), 0, 2));
  REQUIRE(Soon([&] { return !old->is_current(); }));
  const Instant beyond_lease = SystemClock()->Now() + lease * 1.2;
  CHECK(Soon([&] { return old->HoldsLease(beyond_lease - SystemClock()->Now()); }));
  AwaitOwner(planes, 0, old->token() + 1);
  CHECK(SystemClock()->Now() > beyond_lease);
  planes.Change([](Behavior& b) { b = {}; });
}

}  // namespace
}  // namespace quorate::shards_test
