// The router of calls by key, in simulated time, against three scripted servers with one partition.
#include "service/by_key/key_router.h"

#include <deque>
#include <map>
#include <optional>
#include <set>

#include "quorate/testing/manual_executor.h"
#include "service/proposal_codec.h"
#include "support/catch.h"

namespace quorate::key_router_test {
namespace {

using matchers::Contains;
using service::KeyRequest;
using Written = absl::StatusOr<Proposed>;

Endpoint ServerAt(int id) { return {"", "server", static_cast<uint16_t>(id)}; }
absl::Status LostResponse() { return MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"); }
absl::Status Refusal(Reason reason) { return MakeError(reason, Outcome::kNotApplied, "scripted"); }

struct Servers final : RpcClient {
  void Call(const Endpoint& to, absl::string_view /*method*/, std::string payload, absl::Duration /*timeout*/,
            RpcReply done) override {
    ++requests;
    const KeyRequest request = service::DecodeKeyRequest(payload).value();
    const int server = are_swapped && to.port < 3 ? 3 - to.port : to.port;
    if (request.kind == KeyRequest::Kind::kQuery) return queried.push_back(server);
    if (!frozen.contains(server)) std::move(done)(Respond(server, request));
  }

  absl::StatusOr<std::string> Respond(int server, const KeyRequest& request) {
    if (dead.contains(server)) return Refusal(Reason::kUnreachable);
    if (request.kind == KeyRequest::Kind::kRoutes) return service::EncodeKeyRoutes(routes);
    if (request.topic_id != routes.topic_id) return Refusal(Reason::kNotLeader);
    if (request.kind == KeyRequest::Kind::kLeader) return service::EncodeLeader(leader);
    if (NodeId(server) != leader.id) return MakeError({Reason::kNotLeader, Outcome::kNotApplied, leader}, "scripted");
    if (request.proposal.records.empty()) return service::EncodeProposed(Proposed{Offset(++sessions), leader.epoch});
    ids.push_back(*request.proposal.id);
    time_left = request.proposal.timeout;
    if (errors.empty()) return service::EncodeProposed(Proposed{Offset(9), leader.epoch, request.proposal.records});
    absl::Status error = errors.front();
    errors.pop_front();
    if (recreates) routes.topic_id = Uuid(2, 2);
    return error;
  }

  service::KeyRoutes routes{.topic_id = Uuid(1, 1),
                            .version = {Epoch(1), Offset(50)},
                            .hosts = {{NodeId(1), ServerAt(1)}, {NodeId(2), ServerAt(2)}, {NodeId(3), ServerAt(3)}},
                            .replicas = {{NodeId(1), NodeId(2), NodeId(3)}}};
  LeaderHint leader{NodeId(1), Epoch(1)};
  std::set<int> dead;
  std::set<int> frozen;
  std::deque<absl::Status> errors;  // for the next writes that reach the leader
  bool recreates = false;           // the topic, along with such an error
  std::vector<ProposalId> ids;      // of those writes
  absl::Duration time_left;         // of the last one
  std::vector<int> queried;         // no query ever ends
  bool are_swapped = false;         // the addresses of servers 1 and 2
  int sessions = 0;
  int requests = 0;
};

struct Routed {
  explicit Routed(size_t window = 2) {
    auto rpc = std::make_unique<Servers>();
    servers = rpc.get();
    service::KeyRouterParts parts{&clock, &executors, std::move(rpc), {ServerAt(1), ServerAt(2)}};
    parts.window = window;
    router = service::KeyRouter::Create(std::move(parts)).value();
  }
  void Begin(absl::Duration timeout = absl::Seconds(10)) {
    result.reset();
    service::KeyCall call{.topic = "carts", .records = {"record"}, .timeout = timeout};
    call.done = [this](const Written& written) { result = written.status(); };
    router->Call(std::move(call));
  }
  absl::Status End(absl::Duration limit = absl::Minutes(1)) {
    REQUIRE(executor.RunUntilTrue([this] { return result.has_value(); }, limit));
    return *result;
  }
  absl::Status Write() {
    Begin();
    return End();
  }

  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  std::optional<absl::Status> result;
  Servers* servers = nullptr;
  std::unique_ptr<service::KeyRouter> router;
};

TEST_CASE_METHOD(Routed, "All attempts of a write by key carry one id", "[key_router]") {
  servers->errors = {LostResponse(), Refusal(Reason::kOverloaded)};
  REQUIRE(Write().ok());
  REQUIRE(Write().ok());
  const ProposalId first = servers->ids.front();
  CHECK((servers->ids == std::vector<ProposalId>{first, first, first, {first.session, 1, 1}}));
  executor.RunFor(absl::Seconds(1));
  CHECK(executor.pending() == 0);
}

TEST_CASE_METHOD(Routed, "A write by key changes its session only if it can't have applied (M-220)", "[key_router]") {
  servers->errors = {Refusal(Reason::kSessionExpired)};
  CHECK(Write().ok());
  CHECK(servers->sessions == 2);
  servers->errors = {LostResponse(), Refusal(Reason::kSessionExpired)};
  CHECK(ReasonOf(Write()) == Reason::kSessionExpired);
  CHECK(OutcomeOf(*result) == Outcome::kUnknown);
  CHECK(Write().ok());
}

TEST_CASE_METHOD(Routed, "A re-created topic gets no write that the old one may have (M-221)", "[key_router]") {
  const bool is_in_doubt = GENERATE(false, true);
  servers->recreates = true;
  servers->errors = {is_in_doubt ? LostResponse() : Refusal(Reason::kShuttingDown)};
  CHECK(Write().ok() != is_in_doubt);
  CHECK(servers->ids.size() == (is_in_doubt ? 1U : 2U));
  if (is_in_doubt) CHECK(OutcomeOf(*result) == Outcome::kUnknown);
  CHECK(Write().ok());
  CHECK(servers->sessions == 2);
}

TEST_CASE_METHOD(Routed, "A write by key follows an election closely", "[key_router]") {
  REQUIRE(Write().ok());
  (GENERATE(false, true) ? servers->frozen : servers->dead).insert(1);
  Begin();
  executor.RunFor(absl::Milliseconds(400));
  CHECK(!result.has_value());
  servers->leader = {NodeId(3), Epoch(2)};
  CHECK(End(absl::Milliseconds(100)).ok());
  CHECK(servers->requests < 100);
}

TEST_CASE("One call searches for the leader, and the others follow it", "[key_router]") {
  constexpr int kWrites = 20;
  Routed routed(kWrites);
  REQUIRE(routed.Write().ok());
  routed.servers->leader = {};
  int written = 0;
  for (int i = 0; i < kWrites; ++i) {
    service::KeyCall call{.topic = "carts", .records = {"record"}, .timeout = absl::Seconds(10)};
    call.done = [&written](const Written& result) { written += result.ok() ? 1 : 0; };
    routed.router->Call(std::move(call));
  }
  routed.executor.RunFor(absl::Milliseconds(400));
  CHECK(routed.servers->requests < 100);
  routed.servers->leader = {NodeId(3), Epoch(2)};
  CHECK(routed.executor.RunUntilTrue([&] { return written == kWrites; }, absl::Milliseconds(100)));
}

TEST_CASE_METHOD(Routed, "Writes with short timeouts still leave a frozen leader", "[key_router]") {
  REQUIRE(Write().ok());
  servers->frozen = {1};
  servers->leader = {NodeId(2), Epoch(2)};
  for (int i = 0; i < 5; ++i) {
    Begin(absl::Milliseconds(10));
    End().IgnoreError();
  }
  CHECK(result->ok());
}

TEST_CASE_METHOD(Routed, "A router finds a partition despite poor routes", "[key_router]") {
  servers->leader = {NodeId(3), Epoch(2)};
  SECTION("the first server is frozen") { servers->frozen = {1}; }
  SECTION("the routes name no replicas") { servers->routes.replicas.front().clear(); }
  SECTION("they name only a dead one") {
    servers->routes.replicas.front() = {NodeId(1)};
    servers->dead = {1};
  }
  SECTION("the cluster was founded again") {
    REQUIRE(Write().ok());
    servers->routes.topic_id = Uuid(3, 3);
    servers->routes.version.second = Offset(5);
  }
  CHECK(Write().ok());
}

TEST_CASE_METHOD(Routed, "A router follows two instances that have swapped their addresses", "[key_router]") {
  REQUIRE(Write().ok());
  servers->are_swapped = true;
  std::swap(servers->routes.hosts[NodeId(1)], servers->routes.hosts[NodeId(2)]);
  CHECK(Write().ok());
}

TEST_CASE_METHOD(Routed, "A refused write by key backs off, and names its remaining time", "[key_router]") {
  servers->errors.assign(1000, Refusal(Reason::kOverloaded));
  CHECK(ReasonOf(Write()) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(*result) == Outcome::kNotApplied);
  CHECK(servers->ids.size() < 20);
  CHECK(servers->time_left > absl::Seconds(4));
  CHECK(servers->time_left < absl::Seconds(6));
}

TEST_CASE_METHOD(Routed, "A query stays on a replica that has handed over, for as long as it lives", "[key_router]") {
  router->Call({.topic = "carts",
                .key = "another",
                .is_query = true,
                .records = {"slow"},
                .timeout = absl::Minutes(1),
                .done = [](const Written&) {}});
  executor.RunFor(absl::Seconds(1));
  servers->leader = {NodeId(2), Epoch(2)};
  REQUIRE(Write().ok());
  executor.RunFor(absl::Seconds(5));
  CHECK(servers->queried == std::vector{1});
  servers->frozen = {1};
  executor.RunFor(absl::Seconds(2));
  CHECK((servers->queried == std::vector{1, 2}));
}

TEST_CASE_METHOD(Routed, "A failed write by key says whether it may still apply", "[key_router]") {
  REQUIRE(Write().ok());
  servers->dead = {1, 2, 3};
  CHECK_THAT(std::string(Write().message()), Contains("carts-0 gave no result within 10s; last: scripted"));
  CHECK(OutcomeOf(*result) == Outcome::kNotApplied);
  servers->frozen = {1, 2, 3};
  CHECK(OutcomeOf(Write()) == Outcome::kUnknown);

  Begin();
  Begin();
  CHECK(ReasonOf(Write()) == Reason::kOverloaded);
  executor.RunFor(absl::Seconds(1));
  router->Close();
  CHECK(ReasonOf(*result) == Reason::kShuttingDown);
  CHECK(OutcomeOf(*result) == Outcome::kUnknown);
  CHECK(OutcomeOf(Write()) == Outcome::kNotApplied);
}

TEST_CASE_METHOD(Routed, "The calls to a stuck partition leave room for others", "[key_router]") {
  REQUIRE(Write().ok());
  const bool is_frozen = GENERATE(false, true);
  (is_frozen ? servers->frozen : servers->dead) = {1, 2, 3};
  Begin();
  Begin();
  executor.RunFor(absl::Seconds(3));
  CHECK(!result.has_value());
  CHECK_THAT(std::string(Write().message()), Contains("have no answer yet"));
  result.reset();
  CHECK_THAT(std::string(End().message()), Contains("carts-0 gives no results"));
  CHECK(OutcomeOf(*result) == (is_frozen ? Outcome::kUnknown : Outcome::kNotApplied));
  CHECK_THAT(std::string(Write().message()), Contains("carts-0 gives no results"));
  result.reset();
  CHECK(ReasonOf(End()) == Reason::kDeadlineExceeded);
}

TEST_CASE("Malformed calls by key and routes are refused", "[key_router]") {
  KeyRequest request{.kind = KeyRequest::Kind::kQuery, .topic = "carts"};
  CHECK(!service::DecodeKeyRequest(service::EncodeKeyRequest(request)).ok());
  request.proposal.records = {"question"};
  const std::string bytes = service::EncodeKeyRequest(request);
  CHECK(service::DecodeKeyRequest(bytes).ok());
  CHECK(!service::DecodeKeyRequest(bytes + "x").ok());
  for (size_t size = 0; size < bytes.size(); ++size) CHECK(!service::DecodeKeyRequest(bytes.substr(0, size)).ok());
  request.proposal.id->session.offset = kNoOffset;
  CHECK(!service::DecodeKeyRequest(service::EncodeKeyRequest(request)).ok());

  const std::string routes = service::EncodeKeyRoutes(Servers().routes);
  CHECK(service::DecodeKeyRoutes(routes + "x").ok());
  for (size_t size = 0; size < routes.size(); ++size) CHECK(!service::DecodeKeyRoutes(routes.substr(0, size)).ok());
}

}  // namespace
}  // namespace quorate::key_router_test
