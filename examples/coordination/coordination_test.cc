// Tests the service through its gRPC API, on three real members in this process.
#include <grpcpp/grpcpp.h>

#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "client.h"
#include "quorate/blocking.h"
#include "quorate/test_quorum.h"
#include "server.h"
#include "store.h"

// Stands in for your test framework.
#define REQUIRE(condition) coordination::Require(condition, #condition, __LINE__)

namespace coordination {
namespace {

void Require(bool holds, const char* condition, int line) {
  if (holds) return;
  std::cerr << __FILE__ << ':' << line << ": failed: " << condition << '\n';
  std::_Exit(1);
}

class Service {
 public:
  explicit Service(uint32_t feed_length = 1000) {
    const auto configure = [feed_length](int /*id*/, quorate::QuorumMemberOptions& options) {
      auto store = std::make_shared<Store>();
      store->Configure(options, feed_length);
      return store;
    };
    quorum = quorate::TestQuorum::Create(3, configure).value();
    for (int id = 1; id <= 3; ++id) Serve(id);
  }

  void Kill(int id) {
    servers_.erase(id);  // first, because it uses the member
    quorum->Kill(id);
  }
  void Start(int id) {
    REQUIRE(quorum->Start(id).ok());
    Serve(id);
  }
  // A client that knows only this member, until that restarts.
  Client At(int id) { return Client({addresses[id]}); }

  std::unique_ptr<quorate::TestQuorum> quorum;
  std::map<int, std::string> addresses;

 private:
  void Serve(int id) {
    servers_[id] = std::make_unique<Server>(*quorum->member(id), *quorum->state_machine<Store>(id));
    addresses[id] = absl::StrCat("127.0.0.1:", servers_[id]->Start("127.0.0.1:0").value());
  }

  std::map<int, std::unique_ptr<Server>> servers_;
};

constexpr absl::Duration kLong = absl::Hours(1);

// Returns the first change after the position with an event of that kind.
Change Await(Client client, const Position& after, Event::KindCase kind) {
  Change found;
  const auto look = [&](const Change& change) {
    for (const Event& event : change.events()) {
      if (event.kind_case() == kind) found = change;
    }
    return !found.has_position();
  };
  REQUIRE(client.Watch(after, look).ok());
  return found;
}

void ALockHasOneHolderAndRisingTokens() {
  Service service;
  Client client = service.At(1);
  const Position first = client.Execute(Open(kLong)).value().position();
  const Position second = client.Execute(Open(kLong)).value().position();
  const Result held = client.Execute(Acquire("printer", first)).value();
  REQUIRE(held.outcome() == Result::DONE);
  REQUIRE(client.Execute(Acquire("printer", second)).value().outcome() == Result::LOCK_IS_HELD);
  REQUIRE(client.Execute(Release("printer", second)).value().outcome() == Result::LOCK_IS_NOT_YOURS);

  REQUIRE(client.Execute(Close(first)).value().outcome() == Result::DONE);
  REQUIRE(client.Execute(Renew(first)).value().outcome() == Result::NO_SESSION);
  const Result taken_over = client.Execute(Acquire("printer", second)).value();
  REQUIRE(taken_over.outcome() == Result::DONE && taken_over.position() > held.position());
  REQUIRE(service.At(2).List().value().locks(0).token() == taken_over.position());
  REQUIRE(client.Execute(Release("printer", second)).value().outcome() == Result::DONE);
  REQUIRE(service.At(3).List().value().locks().empty());

  REQUIRE(absl::IsInvalidArgument(client.Execute(Command()).status()));
  REQUIRE(absl::IsInvalidArgument(client.Execute(Acquire(std::string(1000, 'x'), second)).status()));
}

void ARepeatedCommandAppliesOnce() {
  Service service;
  const int leader = service.quorum->leader().value();
  ExecuteRequest request;
  request.set_client(service.quorum->member(leader)->OpenSession().value().ToString());
  *request.mutable_command() = Increment("orders");
  const auto send_to = [&](int id) {
    const auto channel = grpc::CreateChannel(service.addresses[id], grpc::InsecureChannelCredentials());
    grpc::ClientContext call;
    Result result;
    REQUIRE(Coordination::NewStub(channel)->Execute(&call, request, &result).ok());
    return result.value();
  };
  REQUIRE(send_to(leader) == 1);
  service.Kill(leader);
  REQUIRE(service.quorum->leader().ok());
  REQUIRE(send_to(leader % 3 + 1) == 1);
  request.set_sequence(1);
  REQUIRE(send_to(leader % 3 + 1) == 2);
}

void AnOutageEndsNoSessionButSilenceDoes() {
  constexpr absl::Duration kLifetime = absl::Seconds(3);
  Service service;
  Client client = service.At(1);
  const Position session = client.Execute(Open(kLifetime)).value().position();
  REQUIRE(client.Execute(Acquire("printer", session)).value().outcome() == Result::DONE);

  for (int id = 1; id <= 3; ++id) service.Kill(id);
  absl::SleepFor(kLifetime);  // the outage
  const absl::Time outage_end = absl::Now();
  for (int id = 1; id <= 3; ++id) service.Start(id);

  const Change expiry = Await(service.At(2), session, Event::kExpired);
  REQUIRE(expiry.time_ms() >= absl::ToUnixMillis(outage_end + kLifetime));
  REQUIRE(expiry.events(1).released().name() == "printer");
}

void ASnapshotHasTheWholeState() {
  Service service(/*feed_length=*/3);
  Client client = service.At(1);
  const Position session = client.Execute(Open(kLong)).value().position();
  const Position token = client.Execute(Acquire("printer", session)).value().position();
  const Position seen = client.Execute(Increment("orders")).value().position();
  REQUIRE(client.Execute(Increment("orders")).ok());
  // The leader trims the first change.
  while (client.Watch({}, [](const Change&) { return false; }).ok()) absl::SleepFor(absl::Milliseconds(50));

  REQUIRE(quorate::TakeSnapshotAndWait(*service.quorum->member(1)->node()).ok());
  const auto copy_of_state = [&] {
    return service.quorum->member(1)->Read([&] { return service.quorum->state_machine<Store>(1)->state; }).value();
  };
  const State before = copy_of_state();
  service.Kill(1);
  service.Start(1);
  const State after = copy_of_state();
  REQUIRE(after.last_applied >= before.last_applied && after.deadlines.size() == 1);

  client = service.At(1);
  REQUIRE(absl::IsOutOfRange(client.Watch({}, [](const Change&) { return false; })));
  Position never = seen;
  never.set_epoch(seen.epoch() + 1000);
  REQUIRE(absl::IsOutOfRange(client.Watch(never, [](const Change&) { return false; })));
  REQUIRE(Await(service.At(1), seen, Event::kIncremented).events().rbegin()->incremented().value() == 2);
  REQUIRE(client.List().value().locks(0).token() == token);
  REQUIRE(client.Execute(Increment("orders")).value().value() == 3);
  REQUIRE(client.Execute(Release("printer", session)).value().outcome() == Result::DONE);
}

void AWatchLeavesAMemberThatIsCutOff() {
  Service service;
  Client writer = service.At(2);
  REQUIRE(writer.Execute(Increment("orders")).ok());
  std::vector<int64_t> values;
  const auto collect = [&](const Change& change) {
    for (const Event& event : change.events()) {
      if (event.has_incremented()) values.push_back(event.incremented().value());
    }
    if (values.size() == 1 && change.events().rbegin()->has_incremented()) {
      REQUIRE(service.quorum->Isolate(1).ok());
      for (int i = 0; i < 2; ++i) REQUIRE(writer.Execute(Increment("orders")).ok());
    }
    return values.size() < 3;
  };
  REQUIRE(Client({service.addresses[1], service.addresses[3]}).Watch({}, collect).ok());
  REQUIRE(values == std::vector<int64_t>({1, 2, 3}));
}

}  // namespace
}  // namespace coordination

int main() {
  coordination::ALockHasOneHolderAndRisingTokens();
  coordination::ARepeatedCommandAppliesOnce();
  coordination::AnOutageEndsNoSessionButSilenceDoes();
  coordination::ASnapshotHasTheWholeState();
  coordination::AWatchLeavesAMemberThatIsCutOff();
  std::cout << "passed\n";
}
