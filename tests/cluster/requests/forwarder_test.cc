// The forwarder against a scripted network: where a request goes, when it is tried again, and what its caller hears.
#include "cluster/requests/forwarder.h"

#include <atomic>
#include <deque>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/succession.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/stamp.h"
#include "quorate/status.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::requests {
namespace {

using quorate::testing::ManualClock;
using quorate::testing::ManualExecutor;

struct Sent {
  std::string to;  // empty: handled here
  std::string payload;
  absl::Duration timeout;
  RpcReply reply;
};

// As if the answer of this node's handler were bytes, too.
RpcReply InBytes(ControllerReply reply) {
  return [reply = std::move(reply)](absl::StatusOr<std::string> answer) mutable {
    if (answer.ok()) {
      std::move(reply)(ControllerResponse{nullptr, *std::move(answer)});
    } else {
      std::move(reply)(answer.status());
    }
  };
}

class ScriptedClient : public RpcClient {
 public:
  explicit ScriptedClient(std::deque<Sent>* sent) : sent_(sent) {}
  void Call(const Endpoint& to, absl::string_view, std::string payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) override {
    sent_->push_back({to.Address(), std::move(payload), timeout, std::move(done)});
  }

 private:
  std::deque<Sent>* const sent_;
};

struct Fixture {
  explicit Fixture(size_t waiting_max = 10) {
    forwarder = Forwarder::Make(
        NodeId(1), &clock, &executor, &client, waiting_max,
        [this](ControllerCall call, ControllerReply reply) {
          sent.push_back({"", call.payload(), call.timeout, InBytes(std::move(reply))});
        },
        [](absl::AnyInvocable<void(std::string) &&> done) { std::move(done)("no leader is known: for a test"); });
  }
  ~Fixture() {
    forwarder->Stop(Reason::kShuttingDown, "the test is over");
    for (Sent& one : sent) {
      if (one.reply) std::move(one.reply)(absl::CancelledError("the test is over"));
    }
    executor.RunUntilIdle();
  }

  // Like Lead, but the executor doesn't run yet.
  void Announce(int32_t leader, int32_t epoch, bool active_here = false) const {
    Leadership leadership;
    leadership.leader = NodeId(leader);
    leadership.epoch = Epoch(epoch);
    if (leader >= 0) leadership.endpoint = {"CONTROLLER", "node-" + std::to_string(leader), 9093};
    leadership.is_self = active_here;
    forwarder->OnLeadership(leadership, active_here);
  }

  void Lead(int32_t leader, int32_t epoch, bool active_here = false) {
    Announce(leader, epoch, active_here);
    executor.RunUntilIdle();
  }

  void Send(bool here_or_nowhere = false, bool idempotent = false, absl::Duration timeout = absl::Seconds(5)) {
    ControllerCall call;
    call.method = method;
    call.payload = [] { return std::string("p"); };
    call.timeout = timeout;
    call.here_or_nowhere = here_or_nowhere;
    call.mark = !idempotent || all_are_admin;
    call.idempotent = idempotent;
    call.cluster = cluster;
    forwarder->Send(std::move(call), [this](absl::StatusOr<ControllerResponse> a) {
      answers.push_back(a.ok() ? absl::StatusOr<std::string>(std::move(a->bytes)) : a.status());
    });
    executor.RunUntilIdle();
  }

  Sent Next(absl::Duration within = absl::ZeroDuration()) {
    REQUIRE(executor.RunUntilTrue([&] { return !sent.empty(); }, within));
    Sent one = std::move(sent.front());
    sent.pop_front();
    return one;
  }

  std::optional<ClusterId> cluster;
  std::string method = "/m";
  bool all_are_admin = false;  // otherwise, an idempotent request is a broker's
  ManualClock clock;
  ManualExecutor executor{&clock};
  std::deque<Sent> sent;
  ScriptedClient client{&sent};
  std::shared_ptr<Forwarder> forwarder;
  std::vector<absl::StatusOr<std::string>> answers;
};

TEST_CASE("A request goes to this node when it is active, else to the leader, marked, with what is left of its time") {
  Fixture f;
  f.Lead(1, 4, true);
  f.Send();
  Sent here = f.Next();
  CHECK(here.to.empty());
  CHECK(here.payload == "p");
  std::move(here.reply)(std::string("done"));
  f.Lead(2, 5);
  f.Send();
  Sent there = f.Next();
  CHECK(there.to == "node-2:9093");
  CHECK(there.payload == std::string("p\x78\x01", 3));
  CHECK(there.timeout == absl::Seconds(5));
  std::move(there.reply)(std::string("done too"));
  REQUIRE(f.answers.size() == 2);
  CHECK(*f.answers[0] == "done");
  CHECK(*f.answers[1] == "done too");
}

TEST_CASE("Only a growth is repeated while an earlier change is pending") {
  Fixture f;
  f.Lead(2, 1);
  const absl::Status busy = MakeError(Reason::kChangePending, Outcome::kNotApplied, "an earlier change is pending");
  absl::Status expected = busy;
  SECTION("another request") {
    f.method = std::string(kRemoveController);
    f.Send();
    f.Next().reply(busy);
  }
  SECTION("a growth") {
    f.method = std::string(kCreatePartitions);
    f.Send();
    f.Next().reply(busy);
    SECTION("whose turn comes") {
      f.Next(absl::Seconds(1)).reply(std::string("grown"));
      expected = absl::OkStatus();
    }
    SECTION("whose deadline passes") {
      Sent again = f.Next(absl::Seconds(1));
      f.executor.RunFor(again.timeout - absl::Microseconds(1));
      std::move(again.reply)(busy);
      f.executor.RunFor(absl::Seconds(1));
    }
  }
  REQUIRE(f.answers.size() == 1);
  CHECK(f.answers[0].status() == expected);
}

TEST_CASE("Without a leader a request waits, is sent when there is one, and else refused at its deadline") {
  Fixture f;
  f.Send();
  f.executor.RunFor(absl::Seconds(1));
  CHECK(f.sent.empty());
  SECTION("a leader comes") {
    f.Lead(3, 1);
    CHECK(f.Next().timeout == absl::Seconds(4));
  }
  SECTION("nobody comes") {
    f.executor.RunFor(absl::Seconds(4));
    REQUIRE(f.answers.size() == 1);
    CHECK(ReasonOf(f.answers[0].status()) == Reason::kNoLeader);
    CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kNotApplied);
    CHECK(f.answers[0].status().message() == "no leader is known: for a test; waited 5s");
  }
}

TEST_CASE("A waiting request is sent once, even if the leadership changes twice before the executor runs") {
  Fixture f;
  const bool is_retry = GENERATE(false, true);
  if (is_retry) f.Lead(3, 1);
  f.Send();
  if (is_retry) std::move(f.Next().reply)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "connection refused"));
  f.Announce(-1, 2);
  f.Announce(2, 2);
  f.executor.RunFor(absl::Seconds(1));
  CHECK(f.sent.size() == 1);
  std::move(f.Next().reply)(std::string("done"));
  CHECK(f.answers == std::vector<absl::StatusOr<std::string>>{"done"});
}

TEST_CASE("Only so many requests wait") {
  Fixture f(2);
  for (int i = 0; i < 3; ++i) f.Send();
  REQUIRE(f.answers.size() == 1);
  CHECK(ReasonOf(f.answers[0].status()) == Reason::kOverloaded);
  f.Lead(2, 1);
  CHECK(f.sent.size() == 2);
}

TEST_CASE("Only so many requests are on their way (I-25)") {
  Fixture f;
  f.Lead(2, 1);
  for (size_t i = 0; i <= Forwarder::kPendingMax; ++i) f.Send();
  REQUIRE(f.answers.size() == 1);
  CHECK(ReasonOf(f.answers[0].status()) == Reason::kOverloaded);
  CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kNotApplied);
  CHECK(f.sent.size() == Forwarder::kPendingMax);
}

TEST_CASE("A request that may have arrived once is never reported as not applied afterwards") {
  Fixture f;
  f.Lead(2, 1);
  f.Send(false, true);
  std::move(f.Next().reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "connection lost"));
  SECTION("refused by the next one") {
    std::move(f.Next(absl::Milliseconds(10)).reply)(MakeKafkaError(77, "stale"));
    REQUIRE(f.answers.size() == 1);
    CHECK(KafkaErrorOf(f.answers[0].status()) == 77);
  }
  SECTION("no leader any more") {
    f.Lead(-1, 2);
    f.executor.RunFor(absl::Seconds(5));
    REQUIRE(f.answers.size() == 1);
    CHECK(ReasonOf(f.answers[0].status()) == Reason::kNoLeader);
  }
  SECTION("stopped") {
    f.forwarder->Stop(Reason::kShuttingDown, "the test is over");
    REQUIRE(f.answers.size() == 1);
    CHECK(ReasonOf(f.answers[0].status()) == Reason::kShuttingDown);
  }
  CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kUnknown);
}

TEST_CASE("An error that says not applied is tried again; one that leaves it open goes to the caller") {
  Fixture f;
  f.Lead(2, 1);
  SECTION("not applied") {
    f.Send();
    std::move(f.Next().reply)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "connection refused"));
    CHECK(f.answers.empty());
    CHECK(f.Next(absl::Milliseconds(10)).to == "node-2:9093");
  }
  SECTION("not applied, and the leader has changed meanwhile") {
    f.Send();
    Sent first = f.Next();
    f.Lead(3, 2);
    std::move(first.reply)(MakeError(Reason::kNotLeader, Outcome::kNotApplied, "not me"));
    CHECK(f.Next().to == "node-3:9093");
  }
  SECTION("unknown") {
    f.Send();
    std::move(f.Next().reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "connection lost"));
    f.executor.RunUntilIdle();
    REQUIRE(f.answers.size() == 1);
    CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kUnknown);
  }
  SECTION("unknown, but idempotent") {
    f.Send(false, true);
    std::move(f.Next().reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "connection lost"));
    CHECK(f.Next(absl::Milliseconds(10)).payload == "p");
  }
  SECTION("refused for good") {
    f.Send();
    std::move(f.Next().reply)(MakeKafkaError(42, "nonsense"));
    REQUIRE(f.answers.size() == 1);
    CHECK(KafkaErrorOf(f.answers[0].status()) == 42);
  }
}

TEST_CASE("At the deadline a request on its way is unknown, and one that only met refusals is not applied") {
  Fixture f;
  f.Lead(2, 1);
  SECTION("on its way") {
    f.Send();
    Sent lost = f.Next();
    f.executor.RunFor(absl::Seconds(5));
    REQUIRE(f.answers.size() == 1);
    CHECK(ReasonOf(f.answers[0].status()) == Reason::kDeadlineExceeded);
    CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kUnknown);
    // Too late: exactly one answer.
    std::move(lost.reply)(std::string("late"));
    f.executor.RunUntilIdle();
    CHECK(f.answers.size() == 1);
  }
  SECTION("refusals") {
    f.Send();
    while (f.answers.empty()) {
      if (f.sent.empty()) {
        f.executor.RunFor(absl::Milliseconds(10));
      } else {
        std::move(f.Next().reply)(MakeError(Reason::kUnreachable, Outcome::kNotApplied, "connection refused"));
      }
    }
    CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kNotApplied);
    CHECK(absl::StrContains(f.answers[0].status().message(), "connection refused"));
  }
}

TEST_CASE("What was forwarded is decided here or refused with a hint; a node that is about to lead keeps it") {
  Fixture f;
  f.Lead(2, 1);
  f.Send(true);
  REQUIRE(f.answers.size() == 1);
  CHECK(ReasonOf(f.answers[0].status()) == Reason::kNotLeader);
  CHECK(LeaderHintFrom(f.answers[0].status())->id == NodeId(2));
  f.Lead(1, 2, false);
  f.Send(true);
  CHECK(f.answers.size() == 1);
  f.Lead(1, 2, true);
  CHECK(f.Next().to.empty());
}

TEST_CASE("Stop answers everybody truthfully and refuses what comes later") {
  Fixture f;
  f.Send();
  f.Lead(2, 1);
  Sent on_its_way = f.Next();
  f.Lead(-1, 2);
  f.Send();
  f.forwarder->Stop(Reason::kShuttingDown, "the test is over");
  f.Send();
  REQUIRE(f.answers.size() == 3);
  CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kUnknown);
  CHECK(OutcomeOf(f.answers[1].status()) == Outcome::kNotApplied);
  for (const auto& answer : f.answers) CHECK(ReasonOf(answer.status()) == Reason::kShuttingDown);
  std::move(on_its_way.reply)(std::string("late"));
  CHECK(f.answers.size() == 3);
}

TEST_CASE("A request that Stop reports as not applied isn't sent while Stop answers the others") {
  Fixture f;
  ControllerCall first;
  first.timeout = absl::Seconds(5);
  // The executor runs in the middle of Stop, as its own thread could.
  f.forwarder->Send(std::move(first), [&f](const absl::StatusOr<ControllerResponse>&) { f.executor.RunUntilIdle(); });
  f.Send();
  f.Announce(2, 1);
  f.forwarder->Stop(Reason::kShuttingDown, "the test is over");
  REQUIRE(f.answers.size() == 1);
  CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kNotApplied);
  CHECK(f.sent.empty());
}

TEST_CASE("Drain waits for a call that Stop overtook on its way into the handler or the client") {
  ManualClock clock;
  ManualExecutor executor(&clock);
  std::deque<Sent> sent;
  ScriptedClient client(&sent);
  std::promise<void> entered;
  std::promise<void> leave;
  std::atomic<bool> left{false};
  const std::shared_ptr<Forwarder> forwarder = Forwarder::Make(
      NodeId(1), &clock, &executor, &client, 10,
      [&](ControllerCall, ControllerReply reply) {
        entered.set_value();
        leave.get_future().wait();
        left = true;
        std::move(reply)(ControllerResponse{nullptr, "too late"});
      },
      [](absl::AnyInvocable<void(std::string) &&> done) { std::move(done)("no leader"); });
  Leadership leadership;
  leadership.leader = NodeId(1);
  forwarder->OnLeadership(leadership, true);
  std::vector<absl::Status> answers;
  std::thread caller([&] {
    ControllerCall call;
    call.method = "/m";
    call.timeout = absl::Seconds(5);
    forwarder->Send(std::move(call),
                    [&](const absl::StatusOr<ControllerResponse>& a) { answers.push_back(a.status()); });
  });
  entered.get_future().wait();
  forwarder->Stop(Reason::kShuttingDown, "the test is over");
  REQUIRE(answers.size() == 1);
  CHECK(OutcomeOf(answers[0]) == Outcome::kUnknown);
  std::thread stopper([&] {
    forwarder->Drain();
    CHECK(left);
  });
  leave.set_value();
  stopper.join();
  caller.join();
  CHECK(answers.size() == 1);
}

TEST_CASE("A timeout must be finite and lie ahead") {
  Fixture f;
  f.Send(false, false, absl::InfiniteDuration());
  f.Send(false, false, absl::ZeroDuration());
  REQUIRE(f.answers.size() == 2);
  CHECK(ReasonOf(f.answers[0].status()) == Reason::kInvalidArgument);
  CHECK(ReasonOf(f.answers[1].status()) == Reason::kDeadlineExceeded);
}

TEST_CASE("A broker's request doesn't wait for a controller that has been replaced, and an admin request briefly") {
  Fixture f;
  f.Lead(2, 1);
  f.Send(/*here_or_nowhere=*/false, /*idempotent=*/true);
  f.Send();
  Sent of_broker = f.Next();
  Sent of_admin = f.Next();
  f.Lead(-1, 2);
  f.Lead(2, 2);
  CHECK(f.sent.empty());
  f.Lead(3, 3);
  Sent again = f.Next();
  CHECK(again.to == "node-3:9093");
  std::move(of_broker.reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "late"));
  CHECK_FALSE(
      f.executor.RunUntilTrue([&] { return !f.sent.empty() || !f.answers.empty(); }, 0.9 * kReplacedLeaderGrace));
  std::move(again.reply)(std::string("new"));
  std::move(of_admin.reply)(std::string("old"));
  CHECK(f.answers == std::vector<absl::StatusOr<std::string>>{"new", "old"});
}

TEST_CASE("Only its addressee takes a stamped request, and the sender tries again") {
  Fixture f;
  f.cluster = ClusterId(Uuid(1, 2));
  f.Lead(2, 5);
  f.Send();
  const auto take = [](ClusterId cluster, int32_t node, int32_t epoch, absl::string_view bytes) {
    return StampChecker(cluster, NodeId(node)).Take(&bytes, "", Epoch(epoch));
  };
  Sent first = f.Next();
  CHECK(ReasonOf(take(ClusterId(Uuid(1, 3)), 2, 5, first.payload)) == Reason::kNotLeader);
  CHECK(ReasonOf(take(*f.cluster, 2, 6, first.payload)) == Reason::kNotLeader);
  CHECK(ReasonOf(take(*f.cluster, 2, 5, first.payload.substr(0, 20))) == Reason::kInvalidArgument);
  const absl::Status refusal = take(*f.cluster, 3, 5, first.payload);
  REQUIRE_FALSE(refusal.ok());
  std::move(first.reply)(refusal);
  CHECK(take(*f.cluster, 2, 5, f.Next(absl::Seconds(1)).payload).ok());
}

TEST_CASE("An abandoned stamped request is refused once a later request has arrived") {
  Fixture f;
  f.cluster = ClusterId(Uuid(1, 2));
  StampChecker controller(*f.cluster, NodeId(2));
  const auto takes = [&](absl::string_view bytes) {
    return controller.Take(&bytes, "", Epoch(5)).ok() && bytes == "p";
  };
  f.Lead(2, 5);
  f.Send(false, /*idempotent=*/true);
  f.Send(false, /*idempotent=*/true);
  Sent first = f.Next();
  CHECK(takes(f.Next().payload));
  CHECK(takes(first.payload));  // concurrent requests have no order
  SECTION("the forwarder resends it") {
    std::move(first.reply)(MakeError(Reason::kUnreachable, Outcome::kUnknown, "the connection broke"));
  }
  SECTION("its caller resends it") {
    REQUIRE(f.executor.RunUntilTrue([&] { return f.answers.size() == 2; }, absl::Seconds(6)));
    f.Send(false, /*idempotent=*/true);
  }
  CHECK(takes(f.Next(absl::Seconds(1)).payload));
  CHECK_FALSE(takes(first.payload));
}

TEST_CASE("M-80: an admin request at a replaced controller ends as unknown after the grace") {
  Fixture f;
  f.Lead(2, 1);
  f.Send();
  Sent first = f.Next();
  f.executor.RunFor(absl::Seconds(2));  // slowness alone ends nothing
  f.Lead(3, 2);
  const bool returns = GENERATE(false, true);
  if (returns) f.Lead(2, 3);
  f.executor.RunFor(kReplacedLeaderGrace);
  std::move(first.reply)(std::string("late"));
  CHECK(f.sent.empty());
  REQUIRE(f.answers.size() == 1);
  REQUIRE(f.answers[0].ok() == returns);
  if (!returns) CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kUnknown);
}

TEST_CASE("M-80: a repeatable admin request follows the election") {
  Fixture f;
  f.all_are_admin = true;
  const bool is_stamped = GENERATE(false, true);
  const bool causes_elections = GENERATE(false, true);
  if (is_stamped) f.cluster = ClusterId(Uuid(1, 2));
  if (causes_elections) f.method = kRemoveController;
  f.Lead(2, 1);
  f.Send(/*here_or_nowhere=*/false, /*idempotent=*/true);
  const Sent first = f.Next();
  f.Lead(3, 2);
  CHECK(f.sent.empty() == (!is_stamped || causes_elections));
  Sent again = f.Next(kReplacedLeaderGrace);
  CHECK(again.to == "node-3:9093");
  std::move(again.reply)(MakeKafkaError(42, "refused"));
  REQUIRE(f.answers.size() == 1);
  CHECK(OutcomeOf(f.answers[0].status()) == Outcome::kUnknown);
}

}  // namespace
}  // namespace quorate::requests
