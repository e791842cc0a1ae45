// The router's window beside partitions that get more calls than they can finish, in simulated time.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/record.h"
#include "quorate/testing/manual_executor.h"
#include "service/by_key/key_router.h"
#include "service/proposal_codec.h"
#include "support/catch.h"

namespace quorate::hot_partition_test {
namespace {

using service::KeyRequest;

constexpr int32_t kPartitions = 4;
constexpr int32_t kIdle = 3;
constexpr size_t kWindow = 128;
constexpr size_t kRecordBytes = 100;
constexpr absl::Duration kRecordCost = absl::Milliseconds(20);
constexpr int kFinishedPerSecond = 50;

// Each partition finishes its records in order, and refuses those that would wait longer than `patience`.
struct PacedServer final : RpcClient {
  explicit PacedServer(testing::ManualExecutor* time) : executor(time) {}

  void Call(const Endpoint& /*to*/, absl::string_view /*method*/, std::string payload, absl::Duration /*timeout*/,
            RpcReply done) override {
    const KeyRequest request = service::DecodeKeyRequest(payload).value();
    if (request.kind == KeyRequest::Kind::kRoutes) return std::move(done)(service::EncodeKeyRoutes(routes));
    if (request.kind == KeyRequest::Kind::kLeader) return std::move(done)(service::EncodeLeader({NodeId(1), Epoch(1)}));
    const Instant now = executor->clock()->Now();
    Instant& free_at = busy_until[request.partition];
    if (free_at > now + patience) return std::move(done)(MakeError(Reason::kOverloaded, Outcome::kNotApplied, "busy"));
    free_at = std::max(free_at, now) + kRecordCost * std::ssize(request.proposal.records);
    const Proposed result{Offset(9), Epoch(1), request.proposal.records};
    executor->PostAt(free_at,
                     [result, done = std::move(done)]() mutable { std::move(done)(service::EncodeProposed(result)); });
  }

  testing::ManualExecutor* const executor;
  const service::KeyRoutes routes{.topic_id = Uuid(1, 1),
                                  .hosts = {{NodeId(1), {"", "server", 1}}},
                                  .replicas = std::vector(kPartitions, std::vector{NodeId(1)})};
  absl::Duration patience = absl::Milliseconds(200);
  std::map<int32_t, Instant> busy_until;
};

struct Caller {
  struct Tally {
    int open = 0;
    int succeeded = 0;
    int failed = 0;
    int unknown = 0;
  };

  explicit Caller(bool is_bound_by_bytes) {
    auto rpc = std::make_unique<PacedServer>(&executor);
    server = rpc.get();
    service::KeyRouterParts parts{&clock, &executors, std::move(rpc), {{"", "server", 1}}};
    if (is_bound_by_bytes) parts.window_bytes = kWindow * kRecordBytes;
    if (!is_bound_by_bytes) parts.window = kWindow;
    router = service::KeyRouter::Create(std::move(parts)).value();
    for (char key = 'a'; std::ssize(keys) < kPartitions; ++key)
      keys.try_emplace(PartitionOfKey(std::string(1, key), kPartitions), 1, key);
  }

  void Call(int32_t partition) {
    Tally& tally = tallies[partition];
    ++tally.open;
    service::KeyCall call{
        .topic = "carts", .key = keys.at(partition), .is_query = queries, .timeout = absl::Seconds(5)};
    call.records.emplace_back(kRecordBytes - call.key.size(), 'x');
    call.done = [&tally](const absl::StatusOr<Proposed>& result) {
      --tally.open;
      ++(result.ok() ? tally.succeeded : tally.failed);
      if (!result.ok() && OutcomeOf(result.status()) == Outcome::kUnknown) ++tally.unknown;
    };
    router->Call(std::move(call));
  }
  // Offers the first `hot` partitions three times their capacity, and the idle one a fifth of it.
  void Overload(int32_t hot, int seconds) {
    for (int step = 0; step < seconds * kFinishedPerSecond; ++step) {
      for (int32_t call = 0; call < 3 * hot; ++call) Call(call % hot);
      if (step % 5 == 0) Call(kIdle);
      executor.RunFor(kRecordCost);
    }
  }

  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  std::map<int32_t, Tally> tallies;
  std::map<int32_t, std::string> keys;
  bool queries = false;
  PacedServer* server = nullptr;
  std::unique_ptr<service::KeyRouter> router;
};

TEST_CASE("Overloaded partitions leave room in the window for an idle one", "[key_router]") {
  const int32_t hot = GENERATE(1, 3);
  const bool is_bound_by_bytes = GENERATE(false, true);
  const bool queries = GENERATE(false, true);
  const bool leader_refuses = GENERATE(false, true);
  CAPTURE(hot, is_bound_by_bytes, queries, leader_refuses);
  Caller caller(is_bound_by_bytes);
  caller.queries = queries;
  if (!leader_refuses) caller.server->patience = absl::Hours(1);
  caller.Overload(hot, 2);
  const auto before = caller.tallies;
  REQUIRE(before.at(0).failed > 0);

  constexpr int kSeconds = 6;
  caller.Overload(hot, kSeconds);
  CHECK(caller.tallies[kIdle].failed == before.at(kIdle).failed);
  CHECK(caller.tallies[0].succeeded - before.at(0).succeeded > kSeconds * kFinishedPerSecond / 2);
  CHECK(caller.tallies[0].unknown == 0);
}

TEST_CASE("One partition may use the whole window, also after an overload", "[key_router]") {
  Caller caller(/*is_bound_by_bytes=*/GENERATE(false, true));
  caller.queries = GENERATE(false, true);
  caller.server->patience = absl::Hours(1);
  if (GENERATE(false, true)) caller.Overload(/*hot=*/1, 3);
  caller.executor.RunFor(absl::Seconds(10));
  Caller::Tally& tally = caller.tallies[0] = {};
  for (int step = 0; step < 3 * kFinishedPerSecond; ++step) {
    while (std::cmp_less(tally.open, kWindow) && tally.failed == 0) caller.Call(0);
    caller.executor.RunFor(kRecordCost);
  }
  CHECK(tally.failed == 0);
  CHECK(tally.succeeded > 0);
}

}  // namespace
}  // namespace quorate::hot_partition_test
