// What a cluster says about followers that don't acknowledge, on real threads and sockets.
#include <future>
#include <optional>
#include <string>

#include "absl/strings/match.h"
#include "cluster/data_plane/logs.h"
#include "quorate/health.h"

namespace quorate::shards_test {
namespace {

std::optional<HealthProblem> SilenceIn(Planes& planes, HealthSeverity least) {
  for (const HealthProblem& problem : CheckHealth(*planes.Admin(), least)) {
    if (problem.kind == "follower_silent") return problem;
  }
  return std::nullopt;
}

TEST_CASE("A topic isn't in sync or healthy until its followers have acknowledged to their leader") {
  Planes planes([](NodeOptions& options) { options.broker.replica_lag_time_max = absl::Minutes(10); });
  const auto in_sync = [&](int node) { return planes->node(node)->WaitUntilInSync(absl::ZeroDuration()); };
  const auto awaits = [&](int node, const std::string& follower) {
    const absl::Status status = in_sync(node);
    REQUIRE_FALSE(status.ok());
    return absl::StrContains(status.message(), "Shard::Acknowledge of node " + follower);
  };
  REQUIRE(Soon([&] { return in_sync(1).ok() && in_sync(3).ok(); }));
  CreateLog(planes);
  for (const int node : {3, 1}) CHECK(Soon([&] { return awaits(node, "2"); }));

  std::optional<HealthProblem> problem;
  REQUIRE(Soon([&] { return (problem = SilenceIn(planes, HealthSeverity::kWarning)).has_value(); }));
  CHECK_THAT(problem.value_or(HealthProblem()).message, matchers::Contains("on node 1, log-0 commits nothing"));
  CHECK_THAT(problem.value_or(HealthProblem()).remedy, matchers::Contains("Shard::Acknowledge"));

  // Bytes that never reach Report don't count.
  RequireOk(Acknowledge(planes, 2, 1, At(0, 0)).status());
  RequireOk(planes.ShardOf(3)->Acknowledge(At(0, 0)).status());
  CHECK(Soon([&] { return awaits(2, "3"); }));
  RequireOk(Acknowledge(planes, 3, 1, At(0, 0)).status());
  CHECK(Soon([&] { return in_sync(3).ok(); }));
  CHECK_FALSE(SilenceIn(planes, HealthSeverity::kNotice).has_value());

  // A new leader has heard nobody.
  planes.Change([](Behavior& b) { b.logs = {{1, EpochEnds()}, {2, EpochEnds()}, {3, EpochEnds()}}; });
  RequireOk(planes.ShardOf(1)->Resign());
  REQUIRE(planes.ComesTo({0, 1, 0}));
  CHECK(Soon([&] { return awaits(2, "1") || awaits(2, "3"); }));

  REQUIRE(planes.Admin()->DeleteTopics({"log"}).ok());
  CHECK(Soon([&] { return in_sync(2).ok(); }));
}

TEST_CASE("Errors and health name the missing acknowledgement, also after the followers have left the ISR") {
  Planes planes([](NodeOptions& options) { options.broker.replica_lag_time_max = absl::Seconds(1); });
  CreateLog(planes);
  const ShardPtr leader = planes.ShardOf(1);
  if (GENERATE(false, true)) {
    for (const int node : {2, 3}) Acknowledge(planes, node, 1, At(0, 0)).IgnoreError();
  }
  RequireOk(leader->ReportDurable(Offset(1)));
  REQUIRE(Soon([&] { return leader->info().isr.size() == 1; }));
  CHECK_THAT(leader->CheckWritable().ToString(), matchers::Contains("Shard::Acknowledge of node 2"));
  std::promise<absl::Status> committed;
  RequireOk(leader->AwaitCommitted(Offset(1), absl::Milliseconds(1),
                                   [&](absl::Status status) { committed.set_value(std::move(status)); }));
  CHECK_THAT(committed.get_future().get().ToString(), matchers::Contains("Shard::Acknowledge of node 2"));
  CHECK(Soon([&] {
    const HealthProblem problem = SilenceIn(planes, HealthSeverity::kNotice).value_or(HealthProblem());
    return problem.severity == HealthSeverity::kNotice && absl::StrContains(problem.remedy, "Shard::Acknowledge");
  }));
}

}  // namespace
}  // namespace quorate::shards_test
