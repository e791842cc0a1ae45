// Calls that wait at a leader while another is elected. The services are real, and their nodes are scripted. No
// connection ever breaks, so only the news of the election can end a call before its deadline.
#include <atomic>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "base/succession.h"
#include "quorate/blocking.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "service/proposal_cluster.h"
#include "service/proposal_link.h"
#include "support/catch.h"
#include "support/idle_node.h"
#include "support/wait.h"

namespace quorate::service_test::election {
namespace {

constexpr absl::Duration kCallTimeout = absl::Seconds(15);

// What a member does when it is asked who leads.
enum class Asked : uint8_t { kResponds, kIsMute, kLacksMethod };

class Scripted final : public testing::IdleNode {
 public:
  explicit Scripted(int number, Asked asked = Asked::kResponds, ProposalServiceOptions options = {}) {
    id = NodeId(number);
    options.node = this;
    options.listener = listener_.get();
    service_ = ProposalService::Create(std::move(options)).value();
    if (asked != Asked::kResponds) {
      listener_->Handle(service::MethodOf("", "Leader"), [this, asked](RpcRequest, RpcReply reply) {
        if (asked == Asked::kLacksMethod) return std::move(reply)(absl::UnimplementedError("no such method"));
        const std::lock_guard<std::mutex> lock(held_mutex_);
        questions_.push_back(std::move(reply));
      });
    }
    REQUIRE(listener_->Start().ok());
  }
  ~Scripted() override {
    service_->Stop(absl::ZeroDuration());
    listener_->Stop(absl::ZeroDuration());
  }

  [[nodiscard]] Endpoint endpoint() const { return {"", "127.0.0.1", listener_->port()}; }
  void Follow(const Scripted& leader, int epoch) { Learn({Epoch(epoch), leader.id, leader.endpoint()}); }

  void Propose(Proposal proposal, service::ProposedDone done) override {
    const QuorumDescription view = Describe();
    // A client that was paused for a second may try a follower first.
    if (view.leader != id) {
      StatusDetail detail;
      detail.reason = Reason::kNotLeader;
      detail.outcome = Outcome::kNotApplied;
      detail.leader = LeaderHint{view.leader, view.epoch, view.leader_endpoint};
      return std::move(done)(MakeError(detail, "this member doesn't lead"));
    }
    if (proposal.expected_epoch.value_or(view.epoch) != view.epoch)
      return std::move(done)(MakeError(Reason::kEpochMismatch, Outcome::kNotApplied, "another epoch"));
    in_session = proposal.id.has_value();
    const Proposed result{Offset(1), view.epoch, std::move(proposal.records)};
    records += static_cast<int>(result.results.size());
    Respond([result, done = std::move(done)]() mutable { std::move(done)(result); });
  }
  void ReadBarrier(absl::Duration, absl::AnyInvocable<void(absl::StatusOr<Offset>) &&> done) override {
    Respond([done = std::move(done)]() mutable { std::move(done)(Offset(1)); });
  }

  // Returns once the member holds back `count` responses.
  void AwaitHeld(size_t count) {
    const auto has_all = [&] {
      const std::lock_guard<std::mutex> lock(held_mutex_);
      return held_.size() >= count;
    };
    REQUIRE(testing::WaitUntil(has_all, kCallTimeout));
  }
  void Release() {
    holds = false;
    const std::lock_guard<std::mutex> lock(held_mutex_);
    for (Task& respond : std::exchange(held_, {})) std::move(respond)();
  }

  std::atomic<bool> holds = false;
  std::atomic<int> records = 0;
  std::atomic<bool> in_session = false;  // the last proposal

 private:
  void Respond(Task respond) {
    if (!holds) return std::move(respond)();
    const std::lock_guard<std::mutex> lock(held_mutex_);
    held_.push_back(std::move(respond));
  }

  std::mutex held_mutex_;  // guards the next two
  std::vector<Task> held_;
  std::vector<RpcReply> questions_;
  const std::unique_ptr<GrpcListener> listener_ = GrpcListener::Create({.bind = {"", "127.0.0.1", 0}}).value();
  std::unique_ptr<ProposalService> service_;
};

struct Trio {
  explicit Trio(Asked asked) : first(0, asked) {
    for (Scripted* member : {&first, &second, &witness}) member->Follow(first, 1);
  }
  // Adds a client, which has made one proposal when this returns.
  void Connect(ProposalClientOptions options) {
    if (options.servers.empty()) options.servers = {first.endpoint(), witness.endpoint()};
    clients.push_back(ProposalClient::Create(std::move(options)).value());
    REQUIRE(ProposeAndWait(*clients.back(), "before", {.timeout = kCallTimeout}).ok());
  }
  void ConnectInEveryWay() {
    Connect({});
    Connect({.mode = ProposalMode::kUnary});
    Connect({.servers = {witness.endpoint()}, .forwarding = true});
  }
  // Each client makes a proposal, to which the first leader doesn't respond.
  void ProposeIntoSilence(ProposeOptions options) {
    first.holds = true;
    options.timeout = kCallTimeout;
    for (const auto& client : clients) client->Propose("x", options, answers.Next());
    first.AwaitHeld(clients.size());
  }
  // The first leader doesn't hear of it.
  void Elect() {
    for (Scripted* member : {&second, &witness}) member->Follow(second, 2);
  }
  std::vector<absl::StatusOr<Proposed>> Results() {
    std::vector<absl::StatusOr<Proposed>> all = answers.Wait();
    REQUIRE(all.size() == clients.size());
    return all;
  }
  void CheckCommittedIn(int epoch) {
    for (const absl::StatusOr<Proposed>& result : Results()) {
      INFO(result.status());
      CHECK(result.value_or(Proposed()).epoch == Epoch(epoch));
    }
  }

  Scripted first;
  Scripted second{1};
  Scripted witness{2};
  Answers<Proposed> answers;
  Answers<ReadAnswer> reads;
  std::vector<std::unique_ptr<ProposalClient>> clients;
};

TEST_CASE("M-80: repeatable calls go to the successor without a grace") {
  Trio trio(Asked::kResponds);  // so that no grace ever ends
  const bool in_session = GENERATE(false, true);
  trio.Connect({.exactly_once = in_session});
  trio.Connect({.mode = ProposalMode::kUnary, .exactly_once = in_session});
  if (in_session) trio.Connect({.forwarding = true, .exactly_once = true});
  trio.ProposeIntoSilence({.idempotent = !in_session});
  for (const auto& client : trio.clients) client->Read("", kCallTimeout, trio.reads.Next());
  trio.Elect();
  // A leader whose state machine hangs knows its successor, but ends no call.
  if (GENERATE(false, true)) trio.first.Follow(trio.second, 2);
  trio.CheckCommittedIn(2);
  const std::vector<absl::StatusOr<ReadAnswer>> reads = trio.reads.Wait();
  CHECK(reads.size() == trio.clients.size());
  for (const auto& read : reads) CHECK(read.ok());
  CHECK(trio.second.records == std::ssize(trio.clients));
}

TEST_CASE("M-80: a default client's Write leaves a frozen leader, and refuses to block in a callback") {
  Trio trio(Asked::kIsMute);
  trio.Connect({});
  ProposalClient& client = *trio.clients.front();
  REQUIRE(client.Write("a", {.timeout = kCallTimeout}).value_or("") == "a");
  trio.first.holds = true;
  absl::Status nested;
  const auto written = Await<absl::StatusOr<std::string>>([&](auto done) {
    client.Write("b", {.timeout = kCallTimeout}, [&, done](const absl::StatusOr<std::string>& result) {
      nested = client.Write("c").status();
      done(result);
    });
    trio.first.AwaitHeld(1);
    trio.Elect();
  });
  CHECK(written.value_or("") == "b");
  CHECK(ReasonOf(nested) == Reason::kRefused);
  CHECK(ReasonOf(client.WriteByKey("key", "d").status()) == Reason::kInvalidArgument);
}

TEST_CASE("M-80: a follower gives a session's forwarded proposal back without a grace") {
  Trio trio(Asked::kResponds);
  trio.Connect({.servers = {trio.witness.endpoint()}, .forwarding = true, .exactly_once = true});
  trio.ProposeIntoSilence({});
  trio.Elect();
  trio.CheckCommittedIn(2);
}

TEST_CASE("M-80: other proposals at a frozen leader end as unknown, and aren't repeated") {
  Trio trio(Asked::kIsMute);
  trio.ConnectInEveryWay();
  trio.ProposeIntoSilence({});
  trio.Elect();
  for (const absl::StatusOr<Proposed>& result : trio.Results()) {
    CHECK(ReasonOf(result.status()) == Reason::kLeadershipLost);
    CHECK(OutcomeOf(result.status()) == Outcome::kUnknown);
  }
  CHECK(trio.second.records == 0);
  for (const auto& client : trio.clients) CHECK(ProposeAndWait(*client, "after", {.timeout = kCallTimeout}).ok());
}

TEST_CASE("M-80: a read leaves a frozen leader that was replaced before the client began") {
  Trio trio(Asked::kIsMute);
  trio.first.holds = true;
  trio.Elect();
  const auto client = ProposalClient::Create({.servers = {trio.first.endpoint(), trio.witness.endpoint()}}).value();
  CHECK(ReadAndWait(*client, "", kCallTimeout).ok());
}

TEST_CASE("M-80: calls stay with a slow leader, and with a former one that lives") {
  Trio slow(Asked::kIsMute);
  Trio former(Asked::kResponds);
  Trio of_older_release(Asked::kLacksMethod);
  const std::vector<Trio*> trios = {&slow, &former, &of_older_release};
  for (Trio* trio : trios) trio->ConnectInEveryWay();
  for (Trio* trio : trios) trio->ProposeIntoSilence({.idempotent = trio == &slow});
  slow.witness.Follow(slow.first, 2);
  former.Elect();
  of_older_release.Elect();
  const auto has_retried = [&] {
    uint64_t retries = 0;
    for (const Trio* trio : trios) {
      for (const auto& client : trio->clients) retries += client->counters().retries;
    }
    return retries > 0;
  };
  CHECK_FALSE(testing::WaitUntil(has_retried, 1.5 * kReplacedLeaderGrace / testing::kSlowdown));
  for (Trio* trio : trios) trio->first.Release();
  for (Trio* trio : trios) {
    trio->CheckCommittedIn(1);
    for (const auto& client : trio->clients) CHECK(client->counters().retries == 0);
  }
}

TEST_CASE("A forwarded proposal reaches only the cluster and the epoch that its forwarder knows") {
  Trio trio(Asked::kResponds);
  SECTION("the leader was elected again") { trio.first.Follow(trio.first, 3); }
  SECTION("its address belongs to another cluster") { trio.witness.cluster = ClusterId(Uuid(7, 7)); }
  const auto client = ProposalClient::Create({.servers = {trio.witness.endpoint()}, .forwarding = true}).value();
  client->Propose("late", {.timeout = kCallTimeout}, trio.answers.Next());
  REQUIRE(testing::WaitUntil([&] { return client->counters().retries > 1 || trio.answers.come() > 0; }, kCallTimeout));
  CHECK(trio.answers.come() == 0);
  CHECK(trio.first.records == 0);
}

TEST_CASE("A forwarded idempotent proposal has an id, which keeps a late copy from applying") {
  Trio trio(Asked::kResponds);
  trio.Connect({.servers = {trio.witness.endpoint()}, .forwarding = true});
  REQUIRE(ProposeAndWait(*trio.clients.front(), "x", {.timeout = kCallTimeout, .idempotent = true}).ok());
  CHECK(trio.first.in_session);
}

TEST_CASE("A client whose stream stalls stays with the leader that the members name") {
  Trio trio(Asked::kResponds);
  trio.Connect({});
  trio.ProposeIntoSilence({});
  const auto has_left = [&] { return trio.clients.front()->counters().redirects > 0; };
  CHECK_FALSE(testing::WaitUntil(has_left, absl::Milliseconds(1500) / testing::kSlowdown));
  trio.first.Release();
  trio.CheckCommittedIn(1);
}

TEST_CASE("M-80: only a caller that may propose or read learns who leads") {
  using Operation = ProposalAccess::Operation;
  const Operation allowed = GENERATE(Operation::kPropose, Operation::kRead, Operation::kForward);
  Scripted member(1, Asked::kResponds,
                  {.authorize = [allowed](const ProposalAccess& access) { return access.operation == allowed; }});
  Answers<std::string> answers;
  const std::unique_ptr<RpcClient> rpc = NewGrpcRpcClient();
  rpc->Call(member.endpoint(), service::MethodOf("", "Leader"), "", kCallTimeout, answers.Next());
  const absl::Status status = answers.Wait().at(0).status();
  CHECK(status.ok() == (allowed != Operation::kForward));
  if (!status.ok()) CHECK(KafkaErrorOf(status) == kafka_errors::kClusterAuthorizationFailed);
}

}  // namespace
}  // namespace quorate::service_test::election
