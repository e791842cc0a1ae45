// The order of one key's calls (M-223), in simulated time. The server has a real session table, behind a network that
// delays, refuses and loses requests and responses.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "quorate/testing/manual_executor.h"
#include "quorum/state/gathering.h"
#include "quorum/state/session_table.h"
#include "service/by_key/key_router.h"
#include "service/proposal_codec.h"
#include "support/catch.h"
#include "support/extent.h"

namespace quorate::key_order_test {
namespace {

using service::KeyRequest;
using Response = absl::StatusOr<std::string>;

// A record "KEY N" sets the key to N, and a query returns that number. The record "KEY 0" is invalid.
struct NumberServer final : RpcClient {
  NumberServer(testing::ManualExecutor* time, uint64_t seed) : executor(time), random(seed) {}

  void Call(const Endpoint& /*to*/, absl::string_view /*method*/, std::string payload, absl::Duration timeout,
            RpcReply done) override {
    const KeyRequest request = service::DecodeKeyRequest(payload).value();
    const Instant now = executor->clock()->Now();
    if (request.kind == KeyRequest::Kind::kRoutes) {
      executor->PostAt(now + routes_delay,
                       [this, done = std::move(done)]() mutable { std::move(done)(service::EncodeKeyRoutes(routes)); });
      return;
    }
    if (request.kind == KeyRequest::Kind::kLeader) return std::move(done)(service::EncodeLeader({NodeId(1), Epoch(1)}));
    if (Happens()) return std::move(done)(MakeError(Reason::kOverloaded, Outcome::kNotApplied, "busy"));
    if (Happens()) {
      // The request arrives long after its connection has broken.
      executor->PostAt(now + absl::Milliseconds(random() % 2000), [this, request] { Serve(request).IgnoreError(); });
      return std::move(done)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"));
    }
    const absl::Duration jitter = absl::Microseconds(faults_percent == 0 ? 0 : random() % 20'000);
    executor->PostAt(now + std::min(timeout, round_trip + jitter),
                     [this, request, done = std::move(done)]() mutable { std::move(done)(Serve(request)); });
  }

  bool Happens() { return random() % 100 < faults_percent; }

  Response Serve(const KeyRequest& request) {
    if (request.topic_id != routes.topic_id) return MakeError(Reason::kNotLeader, Outcome::kNotApplied, "no replica");
    const std::vector<std::string>& records = request.proposal.records;
    if (request.kind == KeyRequest::Kind::kQuery)
      return service::EncodeProposed(Proposed{end, Epoch(1), {absl::StrCat(numbers[records.front()])}});
    if (std::ranges::any_of(records, [](const std::string& record) { return record.ends_with(" 0"); }))
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "invalid");
    const Offset offset = std::exchange(end, end + std::ssize(records) + 1);
    if (records.empty()) {
      const SessionId session{Epoch(1), offset + (int64_t{1} << quorum::kGatheringBit)};
      sessions.Open(session, offset, /*sessions_max=*/100);
      return service::EncodeProposed(Proposed{session.offset, session.epoch, {""}});
    }
    if (const auto known = sessions.Admit(*request.proposal.id, offset))
      return known->ok() ? Response(service::EncodeProposed(**known)) : known->status();
    ++proposals;
    for (const std::string& record : records) {
      const std::pair<std::string, std::string> parts = absl::StrSplit(record, ' ');
      const int number = std::stoi(parts.second);
      if (std::exchange(numbers[parts.first], number) >= number) ++overtaken;
    }
    const Proposed result{offset, Epoch(1), records};
    sessions.Remember(*request.proposal.id, result);
    return service::EncodeProposed(result);
  }

  testing::ManualExecutor* const executor;
  std::mt19937_64 random;
  uint64_t faults_percent = 0;
  absl::Duration round_trip = absl::Milliseconds(2);
  absl::Duration routes_delay;
  service::KeyRoutes routes{
      .topic_id = Uuid(1, 1), .hosts = {{NodeId(1), {"", "server", 1}}}, .replicas = {{NodeId(1)}}};
  quorum::SessionTable sessions;
  Offset end{1};
  std::map<std::string, int> numbers;
  int proposals = 0;
  int overtaken = 0;
};

struct Pipeline {
  explicit Pipeline(uint64_t seed = 1) {
    auto rpc = std::make_unique<NumberServer>(&executor, seed);
    server = rpc.get();
    router = service::KeyRouter::Create({&clock, &executors, std::move(rpc), {{"", "server", 1}}}).value();
  }

  void Write(const std::string& key, absl::Duration timeout = absl::Minutes(1), bool is_valid = true) {
    const int number = is_valid ? ++begun[key] : 0;
    ++open;
    router->Call({.topic = "numbers",
                  .key = key,
                  .records = {absl::StrCat(key, " ", number)},
                  .timeout = timeout,
                  .done = [this, key, number](const absl::StatusOr<Proposed>& result) {
                    --open;
                    ++(result.ok() ? succeeded : failed);
                    if (result.ok()) written[key].push_back(number);
                  }});
  }

  void Query(const std::string& key) {
    ++open;
    router->Call({.topic = "numbers",
                  .key = key,
                  .is_query = true,
                  .records = {key},
                  .timeout = absl::Minutes(1),
                  .done = [this, key, before = begun[key]](const absl::StatusOr<Proposed>& result) {
                    --open;
                    if (result.ok()) seen.push_back({key, before, std::stoi(result->results.front())});
                  }});
  }

  void Finish() {
    REQUIRE(executor.RunUntilTrue([this] { return open == 0; }, absl::Minutes(2)));
    executor.RunFor(absl::Seconds(3));
  }

  // The queries that have missed a write before them, or seen one after them.
  int CountWrongAnswers() {
    return static_cast<int>(std::ranges::count_if(seen, [this](const Seen& query) {
      const auto is_missed = [&](int number) { return number > query.answer && number <= query.writes_before; };
      return query.answer > query.writes_before || std::ranges::any_of(written[query.key], is_missed);
    }));
  }

  struct Seen {
    std::string key;
    int writes_before;
    int answer;
  };

  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  std::map<std::string, int> begun;
  std::map<std::string, std::vector<int>> written;
  std::vector<Seen> seen;
  int open = 0;
  int succeeded = 0;
  int failed = 0;
  NumberServer* server = nullptr;
  std::unique_ptr<service::KeyRouter> router;
};

TEST_CASE_METHOD(Pipeline, "A query sees the write just before it, though nobody waits", "[key_order]") {
  for (int i = 0; i < 500; ++i) {
    Write("key");
    Query("key");
  }
  Finish();
  CHECK(seen.size() == 500);
  CHECK(CountWrongAnswers() == 0);
}

TEST_CASE("One key's calls keep their order through refusals, lost requests and failures", "[key_order]") {
  const auto seed = GENERATE(range<uint64_t>(1, testing::ShortOrLong<uint64_t>(41, 2001)));
  CAPTURE(seed);
  Pipeline calls(seed);
  calls.server->faults_percent = 5 + seed % 4 * 10;
  std::mt19937_64 random(seed);
  for (int i = 0; i < 300; ++i) {
    const std::string key = absl::StrCat("key", random() % 3);
    const absl::Duration timeout = random() % 8 == 0 ? absl::Milliseconds(5 + random() % 100) : absl::Minutes(1);
    random() % 8 == 0 ? calls.Query(key) : calls.Write(key, timeout, /*is_valid=*/random() % 40 != 0);
    calls.executor.RunFor(absl::Milliseconds(random() % 4 == 0 ? random() % 30 : 0));
  }
  calls.Finish();
  CHECK(calls.succeeded > 100);
  CHECK(calls.server->overtaken == 0);
  CHECK(calls.CountWrongAnswers() == 0);
}

TEST_CASE_METHOD(Pipeline, "One key's calls keep their order when the topic is created again", "[key_order]") {
  Write("key");
  Finish();
  server->routes.topic_id = Uuid(2, 2);
  for (int i = 0; i < 200; ++i) {
    i % 10 == 9 ? Query("key") : Write("key");
    executor.RunFor(absl::Microseconds(200));
  }
  Finish();
  CHECK(failed == 0);
  CHECK(server->overtaken == 0);
  CHECK(CountWrongAnswers() == 0);
}

TEST_CASE_METHOD(Pipeline, "A write outlives its topic if the new routes overtake its refusal", "[key_order]") {
  Write("key");
  Finish();
  server->round_trip = absl::Milliseconds(20);
  server->routes_delay = absl::Milliseconds(GENERATE(range(0, 100, 3)));
  server->routes.topic_id = Uuid(2, 2);
  for (int i = 0; i < 50; ++i) {
    Write(absl::StrCat("key", i));
    executor.RunFor(absl::Milliseconds(3));
  }
  Finish();
  CHECK(failed == 0);
}

TEST_CASE_METHOD(Pipeline, "One key's writes share proposals, and hold up no other key", "[key_order]") {
  for (int i = 0; i < 20'000; ++i) Write("hot");
  Write("cold");
  REQUIRE(executor.RunUntilTrue([this] { return !written["cold"].empty(); }, absl::Seconds(1)));
  CHECK(written["hot"].size() < 100);
  Finish();
  CHECK(server->proposals < 150);
}

TEST_CASE_METHOD(Pipeline, "A key with more writes than it can finish still finishes its share", "[key_order]") {
  server->round_trip = absl::Milliseconds(100);
  const auto offer_for = [this](int seconds) {
    for (int step = 0; step < 100 * seconds; ++step) {
      for (int i = 0; i < 100; ++i) Write("hot", absl::Seconds(1));
      executor.RunFor(absl::Milliseconds(10));
    }
  };
  offer_for(6);
  const int before = succeeded;
  offer_for(2);
  // Ten proposals of 256 writes fit into a second.
  CHECK(succeeded - before > 4500);
  CHECK(failed > 0);
}

TEST_CASE_METHOD(Pipeline, "Calls that wait for their key end when the router closes", "[key_order]") {
  server->round_trip = absl::Seconds(10);
  for (int i = 0; i < 20; ++i) i % 5 == 4 ? Query("key") : Write("key");
  executor.RunFor(absl::Seconds(15));
  router->Close();
  CHECK(open == 0);
}

}  // namespace
}  // namespace quorate::key_order_test
