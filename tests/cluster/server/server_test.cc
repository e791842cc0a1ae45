#include "cluster/server/server.h"

#include <algorithm>
#include <atomic>
#include <future>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "base/send_scope.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "net/monotonic.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"
#include "transport/harness.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/fetch.h"
#include "wire/messages/metadata.h"
#include "wire/messages/produce.h"

namespace quorate::kafka {
namespace {

using quorate::testing::MemoryLog;
using quorate::testing::WaitUntil;
using testing::TestClient;
using testing::TestPort;
using wire::MetadataRequest;
using wire::MetadataResponse;
using wire::ProduceRequest;
using wire::ProduceResponse;

constexpr int16_t kProduceVersion = 9;

// Holds the replies to Produce requests until the test sends them. The test uses `timeout_ms` as a request's id.
class Parked {
 public:
  ApiTable Table() {
    ApiTable table;
    table.Serve<ProduceRequest>({.needs = kAnyone, .listeners = kBrokerListeners, .pipelined = true},
                                [this](const Call&, ProduceRequest request, Reply<ProduceResponse> reply) {
                                  const std::lock_guard<std::mutex> lock(mutex_);
                                  order.push_back(request.timeout_ms);
                                  produces_.emplace_back(request.timeout_ms, std::move(reply));
                                });
    table.Serve<MetadataRequest>({.needs = kAnyone, .listeners = kBrokerListeners},
                                 [](const Call&, MetadataRequest request, Reply<MetadataResponse> reply) {
                                   MetadataResponse response;
                                   // The test sends a number as the topic name. The response is padded with that many
                                   // bytes.
                                   if (request.topics.has_value() && !request.topics->empty())
                                     response.cluster_id = std::string(
                                         static_cast<size_t>(std::stoi(*request.topics->front().name)), 'x');
                                   std::move(reply)(std::move(response));
                                 });
    return table;
  }
  size_t count() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return produces_.size();
  }
  // Responds to the held request at index `which % count()`.
  void AnswerOne(size_t which) {
    std::unique_lock<std::mutex> lock(mutex_);
    const auto chosen = produces_.begin() + static_cast<std::ptrdiff_t>(which % produces_.size());
    auto [id, reply] = std::move(*chosen);
    produces_.erase(chosen);
    lock.unlock();
    ProduceResponse response;
    response.throttle_time_ms = id;
    std::move(reply)(std::move(response));
  }
  void CloseFirst() {
    std::unique_lock<std::mutex> lock(mutex_);
    Reply<ProduceResponse> reply = std::move(produces_.front().second);
    produces_.erase(produces_.begin());
    lock.unlock();
    std::move(reply).Close("refused");
  }
  void DropAll() {
    std::vector<std::pair<int32_t, Reply<ProduceResponse>>> dropped;
    const std::lock_guard<std::mutex> lock(mutex_);
    dropped.swap(produces_);
  }

  std::vector<int32_t> order;  // the order in which the handler saw the requests

 private:
  std::mutex mutex_;
  std::vector<std::pair<int32_t, Reply<ProduceResponse>>> produces_;
};

ProduceRequest Produce(int32_t id) {
  ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = id;
  return request;
}

TEST_CASE("The admission callback can delay or refuse a new connection", "[kafka]") {
  Parked parked;
  std::atomic<int> admitted = 0;
  ServerOptions options;
  options.admit = [&](const std::string&, const std::string&) {
    return ++admitted == 1 ? std::optional(absl::Milliseconds(100)) : std::nullopt;
  };
  TestPort port(parked.Table(), options);
  const Instant began = net::MonotonicNow();
  TestClient delayed(port.port());
  delayed.Ask<MetadataResponse>(MetadataRequest(), 9);
  CHECK(net::MonotonicNow() - began >= absl::Milliseconds(100));
  TestClient refused(port.port());
  refused.Send(MetadataRequest(), 9, 1);
  CHECK(refused.IsClosed());
}

TEST_CASE("A throttled client's next request waits until the throttle time has passed", "[kafka]") {
  ApiTable table;
  table.Serve<MetadataRequest>({.needs = kAnyone}, [](const Call&, MetadataRequest, Reply<MetadataResponse> reply) {
    const StatusDetail over{.retry_after = absl::Milliseconds(100), .kafka_error = wire::kThrottlingQuotaExceeded};
    std::move(reply)(MetadataResponse(), MakeError(over, "over the quota"));
  });
  TestPort port(std::move(table));
  TestClient client(port.port());
  const Instant began = net::MonotonicNow();
  for (int i = 0; i < 3; ++i) client.Send(MetadataRequest(), 9, i);
  for (int i = 0; i < 3; ++i) CHECK(client.Receive<MetadataResponse>(9, i).throttle_time_ms == 100);
  CHECK(net::MonotonicNow() - began >= absl::Milliseconds(200));
}

TEST_CASE("A throttled client isn't idle", "[kafka]") {
  ApiTable table;
  table.Serve<MetadataRequest>({.needs = kAnyone}, [](const Call&, MetadataRequest, Reply<MetadataResponse> reply) {
    const StatusDetail over{.retry_after = absl::Milliseconds(1500), .kafka_error = wire::kThrottlingQuotaExceeded};
    std::move(reply)(MetadataResponse(), MakeError(over, "over the quota"));
  });
  ServerOptions options;
  options.idle_max = absl::Seconds(1);
  TestPort port(std::move(table), options);
  TestClient client(port.port());
  for (int i = 0; i < 2; ++i) CHECK(client.Ask<MetadataResponse>(MetadataRequest(), 9).throttle_time_ms == 1500);
}

TEST_CASE("Responses are sent in request order, whatever order they complete in", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  constexpr int kRounds = 40;
  constexpr int kInFlight = 5;
  std::mt19937 random(3);
  for (int round = 0; round < kRounds; ++round) {
    const int first = round * kInFlight;
    for (int i = 0; i < kInFlight; ++i) client.Send(Produce(first + i), kProduceVersion, first + i);
    REQUIRE(WaitUntil([&] { return parked.count() == kInFlight; }, absl::Seconds(20)));
    // Two threads answer at once.
    const size_t lots[] = {random(), random(), random(), random(), random()};
    std::thread other([&] {
      parked.AnswerOne(lots[0]);
      parked.AnswerOne(lots[1]);
    });
    for (int i = 2; i < kInFlight; ++i) parked.AnswerOne(lots[i]);
    other.join();
    for (int i = 0; i < kInFlight; ++i)
      CHECK(client.Receive<ProduceResponse>(kProduceVersion, first + i).throttle_time_ms == first + i);
  }
  CHECK(parked.order.size() == kRounds * kInFlight);
  CHECK(std::is_sorted(parked.order.begin(), parked.order.end()));
}

TEST_CASE("Responses that complete inside nested send scopes are all sent, in request order", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  constexpr int kInFlight = 5;
  for (int i = 0; i < kInFlight; ++i) client.Send(Produce(i), kProduceVersion, i);
  REQUIRE(WaitUntil([&] { return parked.count() == kInFlight; }, absl::Seconds(20)));
  bool has_run = false;
  {
    const SendScope outer;
    for (size_t i = 0; i < kInFlight; ++i) {
      const SendScope inner;
      parked.AnswerOne(i);
      SendScope::Defer([&] { has_run = true; });
    }
    CHECK_FALSE(has_run);
  }
  CHECK(has_run);
  for (int i = 0; i < kInFlight; ++i) CHECK(client.Receive<ProduceResponse>(kProduceVersion, i).throttle_time_ms == i);
}

TEST_CASE("A thread sends responses up to its SendScope's limit and leaves the rest to the I/O threads", "[kafka]") {
  const SendScope::Limit limit = GENERATE(SendScope::Limit{.sends = 1}, SendScope::Limit{.bytes = 20});
  Parked parked;
  TestPort port(parked.Table());
  TestClient first(port.port());
  TestClient second(port.port());
  first.Send(Produce(1), kProduceVersion, 1);
  REQUIRE(WaitUntil([&] { return parked.count() == 1; }, absl::Seconds(20)));
  for (const int id : {2, 3}) second.Send(Produce(id), kProduceVersion, id);
  REQUIRE(WaitUntil([&] { return parked.count() == 3; }, absl::Seconds(20)));

  // Inside a SendScope, a thread that completes requests also sends their responses, up to `limit`. The I/O threads
  // send the rest. Block the I/O threads, so that the clients get only the responses that the test's thread sends.
  std::promise<void> unblock;
  const std::shared_future<void> unblocked = unblock.get_future().share();
  for (size_t i = 0; i < port.threads->size(); ++i) {
    port.threads->Next()->Post([unblocked] { unblocked.wait(); });
  }
  {
    const SendScope sends(limit);
    for (int i = 0; i < 3; ++i) parked.AnswerOne(0);
  }
  CHECK(first.Receive<ProduceResponse>(kProduceVersion, 1).throttle_time_ms == 1);
  CHECK(second.IsSilentFor(absl::Milliseconds(20)));
  unblock.set_value();
  for (const int id : {2, 3}) CHECK(second.Receive<ProduceResponse>(kProduceVersion, id).throttle_time_ms == id);
}

TEST_CASE("K-B4: a request for a different API waits until all earlier requests have their responses", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  client.Write(TestClient::Encode(Produce(1), kProduceVersion, 1) + TestClient::Encode(MetadataRequest(), 9, 2) +
               TestClient::Encode(Produce(3), kProduceVersion, 3) + TestClient::Encode(MetadataRequest(), 9, 4));
  REQUIRE(WaitUntil([&] { return parked.count() == 1; }, absl::Seconds(10)));
  CHECK_FALSE(WaitUntil([&] { return port.server->counters().requests > 1; }, absl::Milliseconds(20)));
  parked.AnswerOne(0);
  client.Receive<ProduceResponse>(kProduceVersion, 1);
  client.Receive<MetadataResponse>(9, 2);
  REQUIRE(WaitUntil([&] { return parked.count() == 1; }, absl::Seconds(10)));
  parked.AnswerOne(0);
  client.Receive<ProduceResponse>(kProduceVersion, 3);
  client.Receive<MetadataResponse>(9, 4);
}

TEST_CASE("K-B1: a request that can't be served closes the connection without a response", "[kafka]") {
  Parked parked;
  const auto log = std::make_shared<MemoryLog>();
  ServerOptions options;
  options.request_bytes_max = 10'000;
  options.log_sink = log;
  TestPort port(parked.Table(), options);
  TestClient client(port.port());
  client.Ask<MetadataResponse>(MetadataRequest(), 9);
  SECTION("an unknown API") { client.Write(std::string("\0\0\0\x0a\0\x22\0\0\0\0\0\x01\xff\xff", 14)); }
  SECTION("an API that this listener doesn't serve") { client.Send(wire::FetchRequest(), 12, 1); }
  SECTION("Produce v2, which is advertised but not served") {
    client.Write(std::string("\0\0\0\x14\0\0\0\x02\0\0\0\x01\xff\xff\0\x01\0\0\0\0\0\0\0\0", 24));
  }
  SECTION("a body that ends early") { client.Write(std::string("\0\0\0\x0b\0\x03\0\x01\0\0\0\x01\xff\xff\x01", 15)); }
  SECTION("a frame without room for a header") { client.Write(std::string("\0\0\0\x02\0\x03", 6)); }
  SECTION("too large a frame") { client.Write(std::string("\0\0\x27\x11\0\x03", 6)); }
  SECTION("a length prefix of two gigabytes") { client.Write(std::string("\x7f\xff\xff\xff\0\x03", 6)); }
  CHECK(client.IsClosed());
  CHECK(WaitUntil([&] { return log->Count("event=connection_closed") == 1; }, absl::Seconds(10)));
  CHECK(port.server->counters().refused_requests == 1);
}

TEST_CASE("K-B3: trailing bytes after a request are ignored, and the client id may be null", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  // A Metadata request of version 1 for all topics, followed by three extra bytes.
  client.Write(std::string("\0\0\0\x11\0\x03\0\x01\0\0\0\x07\xff\xff\xff\xff\xff\xffxyz", 21));
  client.Receive<MetadataResponse>(1, 7);
}

TEST_CASE("K-P1: the server sends no response to acks=0, and closes the connection on an error", "[kafka]") {
  ApiTable table;
  std::atomic<int> seen{0};
  table.Serve<ProduceRequest>({.needs = kAnyone, .pipelined = true},
                              [&seen](const Call&, ProduceRequest request, Reply<ProduceResponse> reply) {
                                ++seen;
                                if (request.acks != 0) return std::move(reply)({});
                                if (request.timeout_ms == 0) return std::move(reply).Nothing();
                                std::move(reply).Close("the topic isn't led here");
                              });
  TestPort port(std::move(table));
  TestClient client(port.port());
  ProduceRequest silent;
  for (int i = 0; i < 100; ++i) client.Send(silent, kProduceVersion, i);
  client.Ask<ProduceResponse>(Produce(0), kProduceVersion, 100);
  CHECK(seen == 101);
  silent.timeout_ms = 1;
  client.Send(silent, kProduceVersion, 101);
  CHECK(client.IsClosed());
}

TEST_CASE("After a handler has closed the connection, later pipelined requests get no response", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  for (int i = 0; i < 4; ++i) client.Send(Produce(i), kProduceVersion, i);
  REQUIRE(WaitUntil([&] { return parked.count() == 4; }, absl::Seconds(20)));
  parked.AnswerOne(0);
  parked.AnswerOne(1);
  parked.CloseFirst();
  parked.AnswerOne(0);
  CHECK(client.Receive<ProduceResponse>(kProduceVersion, 0).throttle_time_ms == 0);
  CHECK(client.IsClosed());
}

TEST_CASE("A client that delays reading still gets all its responses", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient slow(port.port());
  MetadataRequest large;
  large.topics.emplace();
  large.topics->emplace_back().name = "30000";
  std::string requests;
  constexpr int kRequests = 400;
  for (int i = 0; i < kRequests; ++i) requests += TestClient::Encode(large, 8, i);
  slow.Write(requests);
  // The server keeps serving other clients while the slow client doesn't read.
  TestClient other(port.port());
  for (int i = 0; i < 50; ++i) other.Ask<MetadataResponse>(MetadataRequest(), 9, i);
  for (int i = 0; i < kRequests; ++i) REQUIRE(slow.Receive<MetadataResponse>(8, i).cluster_id->size() == 30'000);
}

TEST_CASE("A client that half-closes its connection still gets its responses", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  client.Send(Produce(1), kProduceVersion, 1);
  client.Send(Produce(2), kProduceVersion, 2);
  const bool is_held = GENERATE(false, true);
  // A request for another API is held until both Produce requests have their responses.
  if (is_held) client.Send(MetadataRequest(), 9, 3);
  client.HalfClose();
  REQUIRE(WaitUntil([&] { return parked.count() == 2; }, absl::Seconds(10)));
  REQUIRE(client.IsSilentFor(absl::Milliseconds(50)));
  parked.AnswerOne(1);
  parked.AnswerOne(0);
  client.Receive<ProduceResponse>(kProduceVersion, 1);
  client.Receive<ProduceResponse>(kProduceVersion, 2);
  if (is_held) client.Receive<MetadataResponse>(9, 3);
  CHECK(client.IsClosed());
}

TEST_CASE("The server releases a disconnected client's connection even if its request never completes", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  auto client = std::make_unique<TestClient>(port.port());
  client->Send(Produce(1), kProduceVersion, 1);
  REQUIRE(WaitUntil([&] { return parked.count() == 1; }, absl::Seconds(10)));
  client.reset();
  CHECK(WaitUntil([&] { return port.server->counters().live == 0; }, absl::Seconds(20)));
  parked.DropAll();
}

TEST_CASE("F-X06: connections are limited, in total and for one address", "[kafka]") {
  Parked parked;
  ServerOptions options;
  SECTION("in total") { options.connections_max = 2; }
  SECTION("for one address") { options.connections_per_address_max = 2; }
  // All clients here share one address. By default an address gets half of `connections_max`, which would be only 1 in
  // the section "in total". Raise the per-address limit, so that this section reaches the total limit.
  if (options.connections_max == 2) options.connections_per_address_max = 2;
  TestPort port(parked.Table(), options);
  auto first = std::make_unique<TestClient>(port.port());
  TestClient second(port.port());
  first->Ask<MetadataResponse>(MetadataRequest(), 9);
  second.Ask<MetadataResponse>(MetadataRequest(), 9);
  TestClient third(port.port());
  third.Send(MetadataRequest(), 9, 1);
  CHECK(third.IsClosed());
  CHECK(port.server->counters().refused_connections == 1);
  first.reset();
  REQUIRE(WaitUntil([&] { return port.server->counters().live == 1; }, absl::Seconds(10)));
  TestClient fourth(port.port());
  fourth.Ask<MetadataResponse>(MetadataRequest(), 9);
}

TEST_CASE("A starting broker serves no connection before Open, so that no client gets incomplete metadata", "[kafka]") {
  Parked parked;
  ServerOptions options;
  options.waits_for_open = true;
  TestPort port(parked.Table(), options);
  CHECK_FALSE(TestClient::IsListening(port.port()));
  CHECK(TestClient::IsListening(port.Open("CONTROLLER", kControllerListeners)->port()));
  net::AcceptLoopOptions rival;
  rival.bind = {"PLAINTEXT", "127.0.0.1", port.port()};
  const absl::Status taken = net::AcceptLoop::Create(std::move(rival)).status();
  CHECK(ReasonOf(taken) == Reason::kInUse);
  REQUIRE(port.server->Listen().ok());
  TestClient early(port.port());
  TestClient gone(port.port());
  early.Send(MetadataRequest(), 9, 1);
  gone.Send(MetadataRequest(), 9, 1);
  REQUIRE(WaitUntil([&] { return port.loop->counters().handed_over == 2; }, absl::Seconds(10)));
  CHECK(port.server->counters().live == 0);
  SECTION("Open is called") {
    port.server->Open();
    early.Receive<MetadataResponse>(9, 1);
    TestClient late(port.port());
    late.Ask<MetadataResponse>(MetadataRequest(), 9);
  }
  SECTION("the server stops before Open is called") {
    port.Stop(absl::Seconds(10));
    CHECK(early.IsClosed());
  }
}

TEST_CASE("If too many connections wait for Open, the oldest is closed and none is served early", "[kafka]") {
  Parked parked;
  ServerOptions options;
  options.waits_for_open = true;
  options.connections_max = options.connections_per_address_max = 2;
  TestPort port(parked.Table(), options);
  REQUIRE(port.server->Listen().ok());
  std::vector<std::unique_ptr<TestClient>> clients;
  for (uint64_t i = 1; i <= 3; ++i) {
    clients.emplace_back(std::make_unique<TestClient>(port.port()))->Send(MetadataRequest(), 9, 1);
    REQUIRE(WaitUntil([&] { return port.loop->counters().handed_over == i; }, absl::Seconds(10)));
  }
  REQUIRE(clients[2]->IsSilentFor(absl::Milliseconds(50)));
  CHECK(clients[0]->IsClosed());
  CHECK(port.server->counters().requests == 0);
  CHECK(port.server->counters().refused_connections == 1);
  port.server->Open();
  clients[1]->Receive<MetadataResponse>(9, 1);
  clients[2]->Receive<MetadataResponse>(9, 1);
}

TEST_CASE("The server serves hundreds of connections at once", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  std::vector<std::unique_ptr<TestClient>> clients;
  for (int i = 0; i < 300; ++i) clients.push_back(std::make_unique<TestClient>(port.port()));
  for (int round = 0; round < 3; ++round) {
    for (const auto& client : clients) client->Send(MetadataRequest(), 9, round);
    for (const auto& client : clients) client->Receive<MetadataResponse>(9, round);
  }
  CHECK(port.server->counters().requests == 900);
  clients.clear();
  CHECK(WaitUntil([&] { return port.server->counters().live == 0; }, absl::Seconds(10)));
}

TEST_CASE("Stop closes idle connections at once, and waits a limited time for responses in flight", "[kafka]") {
  Parked parked;
  TestPort port(parked.Table());
  TestClient client(port.port());
  TestClient idle(port.port());
  idle.Ask<MetadataResponse>(MetadataRequest(), 9);
  client.Send(Produce(1), kProduceVersion, 1);
  client.Send(Produce(2), kProduceVersion, 2);
  REQUIRE(WaitUntil([&] { return parked.count() == 2; }, absl::Seconds(10)));
  SECTION("the response arrives in time") {
    std::thread stopping([&] { port.Stop(absl::Seconds(20)); });
    CHECK(idle.IsClosed());
    parked.AnswerOne(1);
    parked.AnswerOne(0);
    client.Receive<ProduceResponse>(kProduceVersion, 1);
    client.Receive<ProduceResponse>(kProduceVersion, 2);
    CHECK(client.IsClosed());
    stopping.join();
  }
  SECTION("the response never arrives") {
    port.Stop(absl::Milliseconds(10));
    CHECK(client.IsClosed());
    // Late replies are dropped harmlessly.
    parked.AnswerOne(0);
    parked.DropAll();
  }
}

}  // namespace
}  // namespace quorate::kafka
