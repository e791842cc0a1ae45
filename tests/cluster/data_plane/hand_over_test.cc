// Hand-overs, growth and re-creation, on real threads and sockets. With kEndlessLease, a test passes only if nobody
// waits for a lease.
#include <atomic>
#include <future>

#include "cluster/data_plane/planes.h"

namespace quorate::shards_test {
namespace {

// The next hand-over's release goes to `kept`, and later ones release at once.
void KeepNextRelease(Planes& planes, std::promise<Task>& kept) {
  planes.Change([&](Behavior& b) {
    b.on_hand_over = [&kept, is_first = std::make_shared<std::atomic<bool>>(true)](Task release) {
      is_first->exchange(false) ? kept.set_value(std::move(release)) : std::move(release)();
    };
  });
}

TEST_CASE("A sole owner that restarts doesn't wait for itself") {
  Planes planes({}, {1});
  RequireOk(planes->CreateTopic(Jobs(3, kEndlessLease)));
  REQUIRE(planes.ComesTo({3, 0, 0}));
  RequireOk(planes->Stop(1));
  RequireOk(planes->Start(1));
  CHECK(planes.ComesTo({3, 0, 0}));
}

TEST_CASE("A release counts although the successor has stopped during the drain") {
  std::promise<Task> kept;
  Planes planes;
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {{NodeId(1)}}, Jobs(1, kEndlessLease).configs}));
  REQUIRE(planes.ComesTo({1, 0, 0}));
  const ShardPtr old = planes.ShardOf(1);
  KeepNextRelease(planes, kept);
  RequireOk(Move(*planes.Admin(), 0, 2));
  Task release = kept.get_future().get();
  RequireOk(planes->Stop(2));
  std::move(release)();
  CHECK(Soon([&] {
    const ShardPtr first = planes.ShardOf(1);
    return (first != nullptr && first != old) || planes.ShardOf(3) != nullptr;
  }));
}

TEST_CASE("After a growth or a re-creation, no shard begins beside an old lease, or with an old token") {
  const bool grows = GENERATE(true, false);
  CAPTURE(grows);
  std::atomic<int> begun = 0;
  std::atomic<int> overlaps = 0;
  std::atomic<int> old_tokens = 0;
  Planes planes;
  RequireOk(planes->CreateTopic({"jobs", -1, -1, {{NodeId(1)}}, Jobs(1, kShortLease).configs}));
  RequireOk(Move(*planes.Admin(), 0, 2));
  ShardPtr old;
  REQUIRE(Soon([&] { return (old = planes.ShardOf(2)) != nullptr; }));
  planes.Change([&](Behavior& b) {
    b.on_hand_over = [](const Task& /*release*/) {};
    b.on_shard = [&, old](const ShardPtr& shard) {
      if (shard->id().partition == 0) return;
      overlaps += old->HoldsLease() ? 1 : 0;
      old_tokens += shard->token() <= old->token() ? 1 : 0;
      ++begun;
    };
  });
  if (grows) {
    REQUIRE(planes.Admin()->CreatePartitions({{"jobs", 3}}, false).ok());
  } else {
    REQUIRE(planes.Admin()->DeleteTopics({"jobs"}).ok());
    REQUIRE(planes.Admin()->CreateTopics({Jobs(3, kShortLease)}, false).ok());
  }
  REQUIRE(Soon([&] { return begun >= 2; }));
  planes.Change([](Behavior& b) { b = {}; });
  CHECK(overlaps == 0);
  CHECK(old_tokens == 0);
}

}  // namespace
}  // namespace quorate::shards_test
