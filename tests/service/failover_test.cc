// Leaders that go while proposals are on their way: each is answered once, and what the answer says is true.
#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorate/testing/manual_executor.h"
#include "service/proposal_cluster.h"
#include "service/proposal_codec.h"
#include "service/proposal_link.h"
#include "support/catch.h"
#include "support/idle_node.h"
#include "support/wait.h"

namespace quorate::service_test {
namespace {

// Proposes unique values in a closed loop of `callers`, through a client, until told to stop.
class Load {
 public:
  Load(ProposalClient* client, std::string name, int callers, bool idempotent)
      : client_(client), name_(std::move(name)) {
    options_.idempotent = idempotent;
    options_.timeout = absl::Seconds(20);
    for (int i = 0; i < callers; ++i) Next();
  }

  void Stop() {
    stopping_ = true;
    REQUIRE(testing::WaitUntil([this] { return open_ == 0; }, absl::Seconds(60)));
  }
  int acknowledged() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return acknowledged_;
  }

  // Against what a member that lived on applied.
  void Check(Tally* tally, bool idempotent) {
    const std::lock_guard<std::mutex> lock(mutex_);
    int unknown = 0;
    for (size_t i = 0; i < outcomes_.size(); ++i) {
      const int times = tally->TimesApplied(absl::StrCat(name_, " ", i));
      INFO(name_ << " " << i << ": " << outcomes_[i].ToString() << ", applied " << times << " times");
      if (!idempotent) CHECK(times <= 1);
      if (outcomes_[i].ok()) {
        CHECK(times >= 1);
      } else if (OutcomeOf(outcomes_[i]) == Outcome::kNotApplied) {
        CHECK(times == 0);
      } else {
        ++unknown;
      }
    }
    if (idempotent) CHECK(unknown == 0);
  }

 private:
  void Next() {
    size_t index = 0;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      index = outcomes_.size();
      outcomes_.push_back(absl::UnknownError("no answer came"));
      times_.push_back(0);
    }
    ++open_;
    client_->Propose(absl::StrCat(name_, " ", index), options_, [this, index](absl::StatusOr<Proposed> result) {
      {
        const std::lock_guard<std::mutex> lock(mutex_);
        outcomes_[index] = result.status();
        if (result.ok()) ++acknowledged_;
        if (++times_[index] != 1) outcomes_[index] = absl::InternalError("answered twice");
      }
      if (!stopping_) Next();
      --open_;
    });
  }

  ProposalClient* const client_;
  const std::string name_;
  ProposeOptions options_;
  std::atomic<bool> stopping_{false};
  std::atomic<int> open_{0};
  std::mutex mutex_;
  std::vector<absl::Status> outcomes_;
  std::vector<int> times_;
  int acknowledged_ = 0;
};

TEST_CASE("M-31: a leader dies under load, and every answer is true of what its successor has", "[slow]") {
  ProposalCluster cluster;
  const int leader = cluster.Leader();
  const int other = (leader + 1) % ProposalCluster::kSize;
  const auto stream = cluster.Client(ProposalMode::kStream);
  const auto unary = cluster.Client(ProposalMode::kUnary);
  const auto again = cluster.Client(ProposalMode::kStream);
  const auto behind = cluster.Client(ProposalMode::kStream, {cluster.endpoint(other)}, /*forwarding=*/true);
  Load by_stream(stream.get(), "stream", 16, false);
  Load by_unary(unary.get(), "unary", 16, false);
  Load idempotent(again.get(), "idempotent", 16, true);
  Load forwarded(behind.get(), "forwarded", 16, false);
  const std::vector<Load*> loads = {&by_stream, &by_unary, &idempotent, &forwarded};
  const auto all_reach = [&](int count) {
    return testing::WaitUntil(
        [&] {
          for (Load* load : loads) {
            if (load->acknowledged() < count) return false;
          }
          return true;
        },
        absl::Seconds(60));
  };
  REQUIRE(all_reach(200));
  cluster.member(leader).Kill();
  std::vector<int> before;
  for (Load* load : loads) before.push_back(load->acknowledged());
  const bool went_on = testing::WaitUntil(
      [&] {
        for (size_t i = 0; i < loads.size(); ++i) {
          if (loads[i]->acknowledged() < before[i] + 200) return false;
        }
        return true;
      },
      absl::Seconds(60));
  CHECK(went_on);
  for (Load* load : loads) load->Stop();
  // The member that is asked must have applied all that was acknowledged.
  REQUIRE(ReadAndWait(*behind, "").ok());
  for (Load* load : loads) load->Check(&cluster.member(other).tally, load == &idempotent);
  CHECK(stream->counters().redirects > 0);
}

TEST_CASE("With exactly_once, proposals are repeated across a leader's death and each applies once", "[slow]") {
  ProposalCluster cluster;
  const int leader = cluster.Leader();
  const int other = (leader + 1) % ProposalCluster::kSize;
  std::vector<std::unique_ptr<ProposalClient>> clients;
  std::vector<std::unique_ptr<Load>> loads;
  for (const ProposalClientOptions& options : std::vector<ProposalClientOptions>{
           {.servers = cluster.endpoints(), .exactly_once = true},
           {.servers = cluster.endpoints(), .mode = ProposalMode::kUnary, .exactly_once = true},
           {.servers = {cluster.endpoint(other)}, .forwarding = true, .exactly_once = true}}) {
    clients.push_back(ProposalClient::Create(options).value());
    // The first session needs a word from every voter.
    REQUIRE(testing::WaitUntil([&] { return ProposeAndWait(*clients.back(), "first").ok(); }, absl::Seconds(60)));
    loads.push_back(std::make_unique<Load>(clients.back().get(), absl::StrCat("once", loads.size()), 16, false));
  }
  for (const bool kill : {true, false}) {
    for (const auto& load : loads) {
      const int goal = load->acknowledged() + 100;
      CHECK(testing::WaitUntil([&] { return load->acknowledged() >= goal; }, absl::Seconds(60)));
    }
    if (kill) cluster.member(leader).Kill();
  }
  for (const auto& load : loads) load->Stop();
  REQUIRE(ReadAndWait(*clients.back(), "").ok());
  for (const auto& load : loads) {
    load->Check(&cluster.member(other).tally, /*idempotent=*/false);  // never twice
    load->Check(&cluster.member(other).tally, /*idempotent=*/true);   // never unknown
  }
}

TEST_CASE("A client whose session has expired opens another, unnoticed by its caller", "[slow]") {
  ProposalCluster cluster;
  const auto client = ProposalClient::Create({.servers = cluster.endpoints(), .exactly_once = true}).value();
  REQUIRE(testing::WaitUntil([&] { return ProposeAndWait(*client, "before").ok(); }, absl::Seconds(60)));
  // On a busy machine, an election or an overload fails some openings, and the client's session would then survive.
  int64_t missing = QuorumOptions().sessions_max;
  const auto open_missing = [&] {
    Answers<SessionId> opened;
    QuorumNode& node = *cluster.member(cluster.Leader()).node;
    for (int64_t i = 0; i < missing; ++i) node.OpenSession(absl::Seconds(30), opened.Next());
    for (const absl::StatusOr<SessionId>& session : opened.Wait()) missing -= session.ok() ? 1 : 0;
    return missing == 0;
  };
  REQUIRE(testing::WaitUntil(open_missing, absl::Seconds(120)));
  const uint64_t retries = client->counters().retries;
  CHECK(ProposeAndWait(*client, "after").ok());
  CHECK(client->counters().retries > retries);
  CHECK(ReadAndWait(*client, "after").value().answer == "1");
}

TEST_CASE("Leadership is handed over under load, and no proposal is lost sight of") {
  ProposalCluster cluster;
  const auto client = cluster.Client(ProposalMode::kStream);
  Load load(client.get(), "handed", 32, false);
  for (int round = 0; round < 3; ++round) {
    const int before = load.acknowledged();
    const int leader = cluster.Leader();
    cluster.member(leader).node->TransferLeadership(NodeId((leader + 1) % 3), absl::Seconds(10), [](absl::Status) {});
    CHECK(testing::WaitUntil([&] { return load.acknowledged() >= before + 200; }, absl::Seconds(60)));
  }
  load.Stop();
  REQUIRE(ReadAndWait(*client, "").ok());
  load.Check(&cluster.member(cluster.Leader()).tally, false);
}

TEST_CASE("A service stops with calls under way: each is answered, and the node goes on") {
  ProposalCluster cluster;
  const int leader = cluster.Leader();
  const auto stream = cluster.Client(ProposalMode::kStream, {cluster.endpoint(leader)});
  const auto unary = cluster.Client(ProposalMode::kUnary, {cluster.endpoint(leader)});
  REQUIRE(ProposeAndWait(*stream, "first").ok());
  REQUIRE(ProposeAndWait(*unary, "first").ok());
  // Nothing is committed any more, so everything stays under way.
  for (int i = 0; i < ProposalCluster::kSize; ++i) {
    if (i != leader) cluster.member(i).Kill();
  }
  Answers<Proposed> answers;
  ProposeOptions brief;
  brief.timeout = absl::Seconds(3);
  for (int i = 0; i < 50; ++i) stream->Propose("x", brief, answers.Next());
  for (int i = 0; i < 50; ++i) unary->Propose("x", brief, answers.Next());
  ProposalService* const service = cluster.member(leader).service.get();
  CHECK(testing::WaitUntil(
      [&] { return service->counters().proposals + service->counters().refused >= 102 || answers.come() > 0; },
      absl::Seconds(20)));
  service->Stop(absl::ZeroDuration());
  CHECK(service->counters().live_streams == 0);
  service->Stop(absl::Seconds(1));
  const auto all = answers.Wait();
  REQUIRE(all.size() == 100);
  for (const auto& one : all) CHECK_FALSE(one.ok());
  CHECK(answers.OnceEach());
  CHECK(ReasonOf(ProposeAndWait(*unary, "late", brief).status()) == Reason::kDeadlineExceeded);
}

TEST_CASE("A client is closed with calls under way, and answers them all before Close returns") {
  ProposalCluster cluster;
  const int leader = cluster.Leader();
  for (const ProposalMode mode : {ProposalMode::kStream, ProposalMode::kUnary}) {
    const auto client = cluster.Client(mode, {cluster.endpoint(leader)});
    REQUIRE(ProposeAndWait(*client, "first").ok());
    Answers<Proposed> answers;
    for (int i = 0; i < 500; ++i) client->Propose("x", {}, answers.Next());
    client->Close();
    CHECK(answers.come() == 500);
    CHECK(answers.OnceEach());
    client->Propose("y", {}, answers.Next());
    const auto all = answers.Wait();
    REQUIRE(all.size() == 501);
    CHECK(ReasonOf(all.back().status()) == Reason::kShuttingDown);
    CHECK(OutcomeOf(all.back().status()) == Outcome::kNotApplied);
    client->Close();
  }
}

// A real proposal service, in front of a node that fails every proposal with `error`. The service's leader_endpoint
// appends to the listener's name, so a hint shows how often it was translated.
class FailingMember final : public testing::IdleNode {
 public:
  explicit FailingMember(absl::Status error, Leadership leadership = {}) : error_(std::move(error)) {
    Learn(leadership);
    listener_ = GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}).value();
    ProposalServiceOptions options;
    options.node = this;
    options.listener = listener_.get();
    options.leader_endpoint = [](const LeaderHint& leader) {
      return Endpoint{absl::StrCat(leader.endpoint.listener, "+CLIENTS"), leader.endpoint.host, leader.endpoint.port};
    };
    service_ = ProposalService::Create(std::move(options)).value();
    REQUIRE(listener_->Start().ok());
  }
  ~FailingMember() override {
    listener_->Stop(absl::ZeroDuration());
    service_->Stop(absl::ZeroDuration());
  }

  [[nodiscard]] Endpoint endpoint() const { return {"", "127.0.0.1", listener_->port()}; }

  void Propose(Proposal, absl::AnyInvocable<void(absl::StatusOr<Proposed>) &&> done) override {
    std::move(done)(error_);
  }

 private:
  const absl::Status error_;
  std::unique_ptr<GrpcListener> listener_;
  std::unique_ptr<ProposalService> service_;
};

// Makes one unary call. A ProposalClient would retry, and follow the hint.
absl::Status ProposeOnceAt(const Endpoint& server) {
  Answers<std::string> answers;
  const std::unique_ptr<RpcClient> rpc = NewGrpcRpcClient(GrpcRpcClientOptions());
  const std::vector<absl::string_view> records(1, "x");
  rpc->Call(server, service::MethodOf("", "Propose"),
            service::EncodePropose(service::WireProposal(), records, /*no_forwarding=*/false), absl::Seconds(30),
            answers.Next());
  const auto all = answers.Wait();
  REQUIRE(all.size() == 1);
  return all[0].status();
}

TEST_CASE("Every leader hint passes through leader_endpoint exactly once") {
  for (const Reason reason : {Reason::kNotLeader, Reason::kLeadershipLost}) {
    StatusDetail detail;
    detail.reason = reason;
    detail.leader = LeaderHint{NodeId(2), Epoch(4), {"PEERS", "node-2", 9093}};
    FailingMember deposed(MakeError(detail, "node 2 leads now"));
    FailingMember follower(absl::InternalError("not forwarded"), Leadership{Epoch(3), NodeId(1), deposed.endpoint()});
    for (const bool forwarded : {false, true}) {
      const absl::Status error = ProposeOnceAt(forwarded ? follower.endpoint() : deposed.endpoint());
      INFO("forwarded: " << forwarded << ", " << error.ToString());
      CHECK(ReasonOf(error) == reason);
      const std::optional<LeaderHint> hint = LeaderHintFrom(error);
      REQUIRE(hint.has_value());
      CHECK(hint->endpoint.listener == "PEERS+CLIENTS");
    }
  }
}

TEST_CASE("A retry that falls due during Close isn't sent") {
  const auto listener = GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}).value();
  listener->Handle(service::MethodOf("", "Propose"), [](RpcRequest, RpcReply reply) {
    std::move(reply)(MakeError(Reason::kOverloaded, Outcome::kNotApplied, "the queue is full"));
  });
  REQUIRE(listener->Start().ok());
  testing::ManualClock clock;
  testing::ManualExecutor executor(&clock);
  testing::ManualExecutorFactory executors(&executor);
  Answers<Proposed> answers;
  ProposalClientOptions options;
  options.servers.push_back(Endpoint{"", "127.0.0.1", listener->port()});
  options.mode = ProposalMode::kUnary;
  options.clock = &clock;
  options.executors = &executors;
  const auto client = ProposalClient::Create(std::move(options)).value();
  ProposeOptions patient;
  patient.timeout = absl::Seconds(60);
  // Close answers the calls in order. The second call's backoff ends while the first call's callback runs.
  client->Propose("first", patient,
                  [&executor](const absl::StatusOr<Proposed>&) { executor.RunFor(absl::Seconds(1)); });
  client->Propose("second", patient, answers.Next());
  // The timers are the client's sweep and the two retries.
  REQUIRE(testing::WaitUntil([&] { return executor.pending() == 3; }, absl::Seconds(60)));
  client->Close();
  const auto all = answers.Wait();
  REQUIRE(all.size() == 1);
  CHECK(ReasonOf(all[0].status()) == Reason::kShuttingDown);
  CHECK(OutcomeOf(all[0].status()) == Outcome::kNotApplied);
  CHECK(client->counters().sent == 2);
  listener->Stop(absl::ZeroDuration());
}

// A server of unary proposals. If it hangs, its connections stay alive, but it responds to no proposal.
class UnaryServer {
 public:
  explicit UnaryServer(bool hangs) {
    listener_ = GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}).value();
    listener_->Handle(service::MethodOf("", "Propose"), [this, hangs](RpcRequest, RpcReply reply) {
      if (!hangs) return std::move(reply)(service::EncodeProposed(Proposed{Offset(1), Epoch(1)}));
      const std::lock_guard<std::mutex> lock(mutex_);
      held_.push_back(std::move(reply));
    });
    REQUIRE(listener_->Start().ok());
  }
  ~UnaryServer() { listener_->Stop(absl::ZeroDuration()); }

  [[nodiscard]] Endpoint endpoint() const { return {"", "127.0.0.1", listener_->port()}; }

 private:
  std::mutex mutex_;
  std::vector<RpcReply> held_;  // guarded by mutex_
  std::unique_ptr<GrpcListener> listener_;
};

TEST_CASE("Calls that expire at a hung server don't drive the client away from the next one") {
  UnaryServer hung(/*hangs=*/true);
  UnaryServer healthy(/*hangs=*/false);
  testing::ManualClock clock;
  testing::ManualExecutor executor(&clock);
  testing::ManualExecutorFactory executors(&executor);
  Answers<Proposed> answers;
  ProposalClientOptions options;
  options.servers = {hung.endpoint(), healthy.endpoint()};
  options.mode = ProposalMode::kUnary;
  options.clock = &clock;
  options.executors = &executors;
  const auto client = ProposalClient::Create(std::move(options)).value();
  client->Propose("first", {.timeout = absl::Seconds(30)}, answers.Next());
  client->Propose("second", {.timeout = absl::Seconds(31)}, answers.Next());
  executor.RunFor(absl::Seconds(32));
  CHECK(answers.come() == 2);
  REQUIRE(client->counters().redirects == 1);
  CHECK(ProposeAndWait(*client, "third", {.timeout = absl::Seconds(30)}).ok());
}

TEST_CASE("A unary client leaves a server that lets a deadline pass in silence") {
  UnaryServer hung(/*hangs=*/true);
  UnaryServer healthy(/*hangs=*/false);
  ProposalClientOptions options;
  options.servers = {hung.endpoint(), healthy.endpoint()};
  options.mode = ProposalMode::kUnary;
  const auto client = ProposalClient::Create(std::move(options)).value();
  // On a busy machine, a sweep may come too late to see the call.
  for (int i = 0; i < 5 && client->counters().redirects == 0; ++i) {
    const absl::StatusOr<Proposed> late = ProposeAndWait(*client, "x", {.timeout = absl::Milliseconds(100)});
    CHECK(ReasonOf(late.status()) == Reason::kDeadlineExceeded);
  }
  REQUIRE(client->counters().redirects == 1);
  CHECK(ProposeAndWait(*client, "y", {.timeout = absl::Seconds(30)}).ok());
}

TEST_CASE("Nobody is there: calls wait for a server until their deadline, and one that comes up late is found") {
  ProposalClientOptions options;
  options.servers = {{"", "127.0.0.1", 1}};
  const auto client = ProposalClient::Create(std::move(options));
  REQUIRE(client.ok());
  ProposeOptions brief;
  brief.timeout = absl::Milliseconds(200);
  const absl::StatusOr<Proposed> refused = ProposeAndWait(**client, "x", brief);
  CHECK(ReasonOf(refused.status()) == Reason::kDeadlineExceeded);
  CHECK(OutcomeOf(refused.status()) == Outcome::kNotApplied);
  CHECK((*client)->counters().retries > 0);

  ProposalCluster cluster;
  const auto patient = cluster.Client(ProposalMode::kStream, {{"", "127.0.0.1", 1}, cluster.endpoint(0)});
  CHECK(ProposeAndWait(*patient, "x").ok());
}

}  // namespace
}  // namespace quorate::service_test
