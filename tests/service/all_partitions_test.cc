// A question to all partitions, in simulated time, against one scripted server.
#include "service/by_key/all_partitions.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/testing/manual_executor.h"
#include "service/proposal_codec.h"
#include "support/catch.h"

namespace quorate::all_partitions_test {
namespace {

using service::KeyRequest;

// A partition answers with its topic's number and its own.
struct WideServer final : RpcClient {
  explicit WideServer(testing::ManualExecutor* time) : executor(time) {}

  void Call(const Endpoint& /*to*/, absl::string_view /*method*/, std::string payload, absl::Duration /*timeout*/,
            RpcReply done) override {
    const KeyRequest request = service::DecodeKeyRequest(payload).value();
    if (request.kind == KeyRequest::Kind::kRoutes) return std::move(done)(service::EncodeKeyRoutes(routes));
    if (request.topic_id != routes.topic_id)
      return std::move(done)(MakeError(Reason::kNotLeader, Outcome::kNotApplied, "no such replica"));
    if (request.kind == KeyRequest::Kind::kLeader) return std::move(done)(service::EncodeLeader({NodeId(1), Epoch(1)}));
    ++queries;
    most_open = std::max(most_open, ++open);
    if (is_stuck(request.partition)) return;
    const Proposed answer{Offset(9), Epoch(1), {absl::StrCat(request.topic_id.low(), "/", request.partition)}};
    executor->PostAt(executor->clock()->Now() + absl::Milliseconds(1),
                     [this, answer, done = std::move(done)]() mutable {
                       --open;
                       std::move(done)(service::EncodeProposed(answer));
                     });
  }
  void Create(uint64_t topic, size_t partitions) {
    routes.topic_id = Uuid(1, topic);
    routes.replicas.assign(partitions, {NodeId(1)});
  }

  testing::ManualExecutor* const executor;
  service::KeyRoutes routes{.hosts = {{NodeId(1), {"", "server", 1}}}};
  std::function<bool(int32_t)> is_stuck = [](int32_t) { return false; };
  size_t queries = 0;
  size_t open = 0;
  size_t most_open = 0;
};

struct Asker {
  explicit Asker(size_t partitions, size_t window = 4096) {
    auto rpc = std::make_unique<WideServer>(&executor);
    server = rpc.get();
    server->Create(1, partitions);
    service::KeyRouterParts parts{&clock, &executors, std::move(rpc), {{"", "server", 1}}};
    parts.window = window;
    router = service::KeyRouter::Create(std::move(parts)).value();
  }
  void Begin(absl::Duration timeout = absl::Seconds(5)) {
    all.reset();
    service::AskAllPartitions(*router, {"carts", "keys", timeout, [this](service::AllAnswers answers) {
                                          REQUIRE(!all.has_value());
                                          all = std::move(answers);
                                        }});
  }
  // Returns how many partitions of that topic have answered, each in its own place.
  size_t End(int topic = 1) {
    REQUIRE(executor.RunUntilTrue([this] { return all.has_value(); }, absl::Seconds(5.2)));
    size_t right = 0;
    for (size_t i = 0; i < all->value().size(); ++i)
      right += (**all)[i].ok() && (**all)[i]->answer == absl::StrCat(topic, "/", i) ? 1 : 0;
    return right;
  }

  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  std::optional<service::AllAnswers> all;
  WideServer* server = nullptr;
  std::unique_ptr<service::KeyRouter> router;
};

TEST_CASE("Thousands of partitions are asked once each, a few at a time", "[all_partitions]") {
  const size_t window = GENERATE(size_t{4096}, size_t{64});
  Asker asker(2000, window);
  asker.Begin();
  CHECK(asker.End() == 2000);
  CHECK(asker.server->queries == 2000);
  CHECK(asker.server->most_open == std::min(service::kFreshQueriesMax, window / 2));
  asker.executor.RunFor(absl::Seconds(1));
  CHECK(asker.executor.pending() == 0);
}

TEST_CASE("Partitions that give no answer leave the others their time", "[all_partitions]") {
  Asker asker(600);
  asker.server->is_stuck = [](int32_t partition) { return partition < 300; };
  asker.Begin(absl::Seconds(1));
  CHECK(asker.End() == 300);
  CHECK(ReasonOf(asker.all->value().front().status()) == Reason::kDeadlineExceeded);
}

TEST_CASE("Stuck queries are bounded too, and the rest end at the deadline", "[all_partitions]") {
  Asker asker(service::kOpenQueriesMax + 100);
  asker.server->is_stuck = [](int32_t) { return true; };
  asker.Begin(absl::Milliseconds(100));
  CHECK(asker.End() == 0);
  CHECK(asker.server->most_open == service::kOpenQueriesMax);
  CHECK_THAT(asker.all->value().back().status().ToString(), matchers::Contains("wasn't asked"));
}

TEST_CASE("A question to all partitions shares a small window with other calls", "[all_partitions]") {
  Asker asker(20, 8);
  asker.server->is_stuck = [](int32_t) { return true; };
  for (int i = 0; i < 6; ++i) {
    asker.router->Call(
        {.topic = "carts", .is_query = true, .records = {""}, .timeout = absl::Minutes(1), .done = [](const auto&) {}});
  }
  asker.executor.RunFor(absl::Milliseconds(10));
  asker.server->is_stuck = [](int32_t) { return false; };
  asker.Begin();
  CHECK(asker.End() == 20);
}

TEST_CASE("All answers come from one topic, also if it is created again meanwhile", "[all_partitions]") {
  const size_t partitions = GENERATE(size_t{3}, size_t{200}, size_t{300});
  Asker asker(200);
  asker.Begin();
  REQUIRE(asker.executor.RunUntilTrue([&] { return asker.server->queries >= 100; }, absl::Seconds(1)));
  asker.server->Create(2, partitions);
  CHECK(asker.End(2) == partitions);
  CHECK(asker.all->value().size() == partitions);
}

TEST_CASE("A question to all partitions ends once when its router closes, or refuses it", "[all_partitions]") {
  Asker asker(2000);
  asker.Begin(absl::InfiniteDuration());
  CHECK(ReasonOf(asker.all.value().status()) == Reason::kInvalidArgument);
  asker.server->is_stuck = [](int32_t partition) { return partition >= 10; };
  asker.Begin();
  asker.executor.RunFor(absl::Milliseconds(10));
  asker.router->Close();
  CHECK(asker.End() == 10);
  CHECK(ReasonOf(asker.all->value().back().status()) == Reason::kShuttingDown);
}

}  // namespace
}  // namespace quorate::all_partitions_test
