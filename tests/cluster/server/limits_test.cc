// Tests that a client can't exhaust a server's memory, file descriptors or time.
#include <sys/resource.h>

#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "cluster/server/server.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "metadata/image_builder.h"
#include "net/descriptor_budget.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"
#include "transport/harness.h"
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

// Holds Produce requests until the test releases them.
class Keeper {
 public:
  ~Keeper() { AnswerAll(); }
  ApiTable Table() {
    ApiTable table;
    table.Serve<ProduceRequest>({.needs = kAnyone, .pipelined = true},
                                [this](const Call&, ProduceRequest, Reply<ProduceResponse> reply) {
                                  const std::lock_guard<std::mutex> lock(mutex_);
                                  ++seen;
                                  kept_.push_back(std::move(reply));
                                });
    table.Serve<MetadataRequest>(
        {.needs = kAnyone}, [](const Call&, MetadataRequest, Reply<MetadataResponse> reply) { std::move(reply)({}); });
    return table;
  }
  void AnswerAll() {
    std::vector<Reply<ProduceResponse>> kept;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      kept.swap(kept_);
    }
    for (Reply<ProduceResponse>& reply : kept) std::move(reply)({});
  }

  std::atomic<int> seen{0};

 private:
  std::mutex mutex_;
  std::vector<Reply<ProduceResponse>> kept_;
};

// Returns a Produce frame with `bytes` bytes of padding after the request. The server ignores the padding (K-B3).
std::string ProduceOf(size_t bytes, int32_t id) {
  ProduceRequest request;
  request.acks = -1;
  std::string frame = TestClient::Encode(request, 9, id);
  frame.append(bytes, 'x');
  const auto length = static_cast<uint32_t>(frame.size() - 4);
  for (int i = 0; i < 4; ++i) frame[static_cast<size_t>(i)] = static_cast<char>(length >> (24 - 8 * i));
  return frame;
}

// A client that writes more than the server reads. Its writes block, so it needs a thread of its own.
struct Flood {
  Flood(uint16_t port, int requests, size_t bytes) : client(port) {
    writer = std::thread([this, requests, bytes] {
      for (int i = 0; i < requests; ++i) client.Write(ProduceOf(bytes, i));
    });
  }
  ~Flood() { writer.join(); }
  TestClient client;
  std::thread writer;
};

TEST_CASE("A connection's bytes in flight are limited, and reading resumes after the responses", "[kafka]") {
  constexpr size_t kRequestBytes = 8u << 20;
  constexpr int kAtOnce = 3;  // a fourth request would bring the total over 32 MiB
  constexpr int kRequests = 10;
  Keeper keeper;
  TestPort port(keeper.Table());
  Flood flood(port.port(), kRequests, kRequestBytes);
  REQUIRE(WaitUntil([&] { return keeper.seen == kAtOnce; }, absl::Seconds(20)));
  // The server keeps serving other clients while the flooding client waits.
  TestClient other(port.port());
  for (int i = 0; i < 100; ++i) other.Ask<MetadataResponse>(MetadataRequest(), 9, i);
  CHECK(keeper.seen == kAtOnce);
  CHECK(WaitUntil(
      [&] {
        keeper.AnswerAll();
        return keeper.seen == kRequests;
      },
      absl::Seconds(20)));
  keeper.AnswerAll();
  for (int i = 0; i < kRequests; ++i) flood.client.Receive<ProduceResponse>(9, i);
}

TEST_CASE("A producer without a limit of its own keeps hundreds of small requests in flight", "[kafka]") {
  constexpr int kAtOnce = 1024;
  Keeper keeper;
  TestPort port(keeper.Table());
  Flood flood(port.port(), kAtOnce + 1, 0);
  REQUIRE(WaitUntil([&] { return keeper.seen >= kAtOnce; }, absl::Seconds(20)));
  TestClient(port.port()).Ask<MetadataResponse>(MetadataRequest(), 9, 0);
  CHECK(keeper.seen == kAtOnce);
  keeper.AnswerAll();
  CHECK(WaitUntil([&] { return keeper.seen > kAtOnce; }, absl::Seconds(20)));
}

TEST_CASE("All connections share a byte budget, and each makes progress eventually", "[kafka]") {
  constexpr size_t kRequestBytes = 1u << 20;
  constexpr int kClients = 8;
  constexpr int kRequests = 4;
  Keeper keeper;
  ServerOptions options;
  options.queued_request_bytes_max = 4 * kRequestBytes;
  TestPort port(keeper.Table(), options);
  {
    std::vector<std::unique_ptr<Flood>> floods;
    for (int i = 0; i < kClients; ++i) floods.push_back(std::make_unique<Flood>(port.port(), kRequests, kRequestBytes));
    REQUIRE(WaitUntil([&] { return keeper.seen >= 3; }, absl::Seconds(20)));
    // The budget can be exceeded slightly, because each I/O thread may finish the request that it is reading.
    CHECK_FALSE(WaitUntil([&] { return keeper.seen > 8; }, absl::Milliseconds(50)));
    CHECK(WaitUntil(
        [&] {
          keeper.AnswerAll();
          return keeper.seen == kClients * kRequests;
        },
        absl::Seconds(20)));
    keeper.AnswerAll();
    for (const auto& flood : floods) {
      for (int i = 0; i < kRequests; ++i) flood->client.Receive<ProduceResponse>(9, i);
    }
  }
}

TEST_CASE("Connections use at most half of the file descriptors", "[kafka]") {
  Keeper keeper;
  ServerOptions options;
  options.connections_per_address_max = 1000;
  options.log_sink = std::make_shared<MemoryLog>();
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const rlimit low{20, before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &low) == 0);
  const auto threads = *net::IoThreads::Start(1);
  const std::shared_ptr<Server> server = Server::Make(threads.get(), keeper.Table(), options);
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &before) == 0);
  const auto port = server->Listener("PLAINTEXT", kBrokerListeners);
  std::vector<int> others;
  for (int i = 0; i < 11; ++i) {
    int pair[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, pair) == 0);
    others.push_back(pair[1]);
    port->OnConnection({pair[0], "", "127.0.0.1:" + std::to_string(i + 1)});
  }
  CHECK(server->counters().connections == 10);
  const std::string request = TestClient::Encode(MetadataRequest(), 9, 1);
  REQUIRE(::write(others.back(), request.data(), request.size()) == static_cast<ssize_t>(request.size()));
  CHECK(WaitUntil([&] { return server->counters().refused_connections == 1; }, absl::Seconds(10)));
  server->Stop(absl::Seconds(1));
  for (const int other : others) ::close(other);
}

TEST_CASE("A connection that never finishes its request is closed, and the reason is logged", "[kafka]") {
  Keeper keeper;
  const auto log = std::make_shared<MemoryLog>();
  ServerOptions options;
  options.frame_period = absl::Milliseconds(50);
  options.log_sink = log;
  TestPort port(keeper.Table(), options);
  TestClient client(port.port());
  client.Ask<MetadataResponse>(MetadataRequest(), 9);
  client.Write(ProduceOf(1000, 1).substr(0, 500));
  CHECK(client.IsClosed());
  CHECK(WaitUntil([&] { return log->Count("a frame began and never ended") == 1; }, absl::Seconds(10)));
  // A client that waits for a response isn't disconnected.
  TestClient patient(port.port());
  patient.Write(ProduceOf(0, 1));
  REQUIRE(WaitUntil([&] { return keeper.seen == 1; }, absl::Seconds(10)));
  CHECK_FALSE(WaitUntil([&] { return port.server->counters().live == 0; }, absl::Milliseconds(120)));
  keeper.AnswerAll();
  patient.Receive<ProduceResponse>(9, 1);
}

// Returns server options whose metadata lists broker 2. The server then treats client id "broker-2" as a follower.
ServerOptions WithSecondBroker() {
  BrokerInfo broker;
  broker.id = NodeId(2);
  broker.epoch = BrokerEpoch(1);
  broker.endpoints = {{{"PLAINTEXT", "127.0.0.1", 9092}, SecurityProtocol::kPlaintext}};
  metadata::ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(metadata::RegisterBrokerRecord{broker}).ok());
  ServerOptions options;
  options.facts.image = [image = std::move(builder).Build({Offset(1), Epoch(1)}).image] { return image; };
  return options;
}

template <typename Request>
void SendAs(TestClient* client, const std::string& client_id, const Request& request, int16_t version) {
  client->Write(wire::Join(wire::EncodeRequestFrame({&wire::ApiOf(Request::kKey), version, 1, client_id}, request)));
}

// Returns the frame of `request`, with `bytes` bytes of padding after it.
template <typename Request>
std::string PaddedAs(const std::string& client_id, const Request& request, size_t bytes) {
  std::string frame = wire::Join(wire::EncodeRequestFrame({&wire::ApiOf(Request::kKey), 9, 1, client_id}, request));
  frame.append(bytes, 'x');
  const auto length = static_cast<uint32_t>(frame.size() - 4);
  for (size_t i = 0; i < 4; ++i) frame[i] = static_cast<char>(length >> (24 - 8 * i));
  return frame;
}

void IdentifyAs(TestClient* client, const std::string& client_id) {
  SendAs(client, client_id, MetadataRequest(), 9);
  client->Receive<MetadataResponse>(9, 1);
}

TEST_CASE("A follower's large request is read while producers that wait for it fill the byte budget", "[kafka]") {
  Keeper keeper;
  ServerOptions options = WithSecondBroker();
  options.queued_request_bytes_max = 200'000;
  TestPort port(keeper.Table(), options);
  // A producer that runs inside a broker's process has that broker's client id.
  const std::string producer_id = GENERATE("client", "broker-2");
  TestClient producer(port.port());
  IdentifyAs(&producer, producer_id);
  producer.Write(PaddedAs(producer_id, ProduceRequest(), 10'000));
  producer.Write(PaddedAs(producer_id, ProduceRequest(), 300'000));
  REQUIRE(WaitUntil([&] { return keeper.seen == 2; }, absl::Seconds(10)));

  TestClient follower(port.port());
  IdentifyAs(&follower, "broker-2");
  for (const size_t bytes : {10'000, 100'000, 10'000}) {
    follower.Write(PaddedAs("broker-2", MetadataRequest(), bytes));
    follower.Receive<MetadataResponse>(9, 1);
  }
  TestClient stranger(port.port());
  IdentifyAs(&stranger, "broker-3");
  stranger.Write(PaddedAs("broker-3", MetadataRequest(), 10'000));
  CHECK(stranger.IsSilentFor(absl::Milliseconds(30)));
  keeper.AnswerAll();
  stranger.Receive<MetadataResponse>(9, 1);
}

TEST_CASE("The requests of clients that claim to be brokers use bounded memory", "[kafka]") {
  constexpr int kClients = 20;
  Keeper keeper;
  ServerOptions options = WithSecondBroker();
  options.queued_request_bytes_max = 40'000;
  TestPort port(keeper.Table(), options);
  std::vector<std::unique_ptr<TestClient>> clients;
  for (int i = 0; i < kClients; ++i)
    IdentifyAs(clients.emplace_back(std::make_unique<TestClient>(port.port())).get(), "broker-2");
  for (const auto& client : clients) client->Write(PaddedAs("broker-2", ProduceRequest(), 20'000));
  REQUIRE(WaitUntil([&] { return keeper.seen >= 1; }, absl::Seconds(10)));
  CHECK_FALSE(WaitUntil([&] { return keeper.seen > 5; }, absl::Milliseconds(50)));
  CHECK(WaitUntil(
      [&] {
        keeper.AnswerAll();
        return keeper.seen == kClients;
      },
      absl::Seconds(20)));
  keeper.AnswerAll();
}

TEST_CASE("A throttled client's next request takes no memory from other clients", "[kafka]") {
  ApiTable table;
  table.Serve<ProduceRequest>(
      {.needs = kAnyone, .pipelined = true}, [](const Call&, ProduceRequest, Reply<ProduceResponse> reply) {
        const StatusDetail over{.retry_after = absl::Minutes(5), .kafka_error = wire::kThrottlingQuotaExceeded};
        std::move(reply)(ProduceResponse(), MakeError(over, "over the quota"));
      });
  table.Serve<MetadataRequest>(
      {.needs = kAnyone}, [](const Call&, MetadataRequest, Reply<MetadataResponse> reply) { std::move(reply)({}); });
  ServerOptions options;
  options.queued_request_bytes_max = 10'000;
  TestPort port(std::move(table), options);
  TestClient throttled(port.port());
  const bool is_pipelined = GENERATE(false, true);
  throttled.Write(ProduceOf(0, 1) + (is_pipelined ? ProduceOf(20'000, 2) : ""));
  REQUIRE(throttled.Receive<ProduceResponse>(9, 1).throttle_time_ms > 0);
  if (!is_pipelined) throttled.Write(ProduceOf(20'000, 2));
  REQUIRE(throttled.IsSilentFor(absl::Milliseconds(30)));

  TestClient other(port.port());
  IdentifyAs(&other, "client");
  other.Write(PaddedAs("client", MetadataRequest(), 5000));
  other.Receive<MetadataResponse>(9, 1);
}

TEST_CASE("A per-listener max.connections limits that listener's clients, but not followers", "[kafka]") {
  Keeper keeper;
  ServerOptions options = WithSecondBroker();
  options.listener_connections_max = {{"PLAINTEXT", 1}, {"OTHER", 0}};
  TestPort port(keeper.Table(), options);
  for (int round = 0; round < 2; ++round) {
    REQUIRE(WaitUntil([&] { return port.server->counters().live == 0; }, absl::Seconds(10)));
    TestClient first(port.port());
    SendAs(&first, "client", MetadataRequest(), 9);
    first.Receive<MetadataResponse>(9, 1);
    TestClient second(port.port());
    SendAs(&second, "client", MetadataRequest(), 9);
    CHECK(second.IsClosed());
    TestClient follower(port.port());
    SendAs(&follower, "broker-2", MetadataRequest(), 9);
    follower.Receive<MetadataResponse>(9, 1);
  }
}

TEST_CASE("Followers and gRPC peers can connect even when clients have used up max.connections", "[kafka]") {
  Keeper keeper;
  ServerOptions options = WithSecondBroker();
  options.connections_max = options.connections_per_address_max = 2;
  // With a limit of 1,024 file descriptors, the server accepts up to 16 connections beyond `connections_max`. These
  // extra connections stay open only if they turn out to come from other nodes.
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const rlimit low{1024, before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &low) == 0);
  TestPort port(keeper.Table(), options);
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &before) == 0);
  std::string said;
  SECTION("the clients send nothing") {}
  SECTION("the clients never finish a request") { said = ProduceOf(1000, 1).substr(0, 500); }
  SECTION("the clients send complete requests") { said = TestClient::Encode(MetadataRequest(), 9, 1); }
  std::vector<std::unique_ptr<TestClient>> clients;
  for (int i = 0; i < 50; ++i) clients.emplace_back(std::make_unique<TestClient>(port.port()))->Write(said);
  REQUIRE(WaitUntil([&] { return port.loop->counters().accepted == 50; }, absl::Seconds(10)));

  TestClient follower(port.port());
  SendAs(&follower, "broker-2", MetadataRequest(), 9);
  follower.Receive<MetadataResponse>(9, 1);
  for (const std::string name : {"client", "broker-3", "broker-app"}) {
    TestClient stranger(port.port());
    SendAs(&stranger, name, MetadataRequest(), 9);
    CHECK(stranger.IsClosed());
  }
  const uint64_t handed_over = port.loop->counters().handed_over;
  TestClient tool(port.port());
  tool.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  CHECK(WaitUntil([&] { return port.loop->counters().live == 1; }, absl::Seconds(10)));
  CHECK(WaitUntil([&] { return port.loop->counters().handed_over > handed_over; }, absl::Seconds(10)));
}

TEST_CASE("A connection that sends nothing is subject only to the idle timeout", "[kafka]") {
  Keeper keeper;
  ServerOptions options;
  SECTION("the connection stays open after the handshake timeout") {
    TestPort port(keeper.Table(), options);
    const auto loop = port.Open("OTHER", kBrokerListeners, 0, absl::Milliseconds(200));
    TestClient silent(loop->port());
    TestClient halting(loop->port());
    halting.Write("PRI");
    CHECK(halting.IsClosed());
    silent.Ask<MetadataResponse>(MetadataRequest(), 9);
  }
  SECTION("the connection is closed at the idle timeout") {
    options.idle_max = absl::Milliseconds(50);
    TestPort port(keeper.Table(), options);
    const auto loop = port.Open("OTHER", kBrokerListeners, 0, absl::Hours(1));
    CHECK(TestClient(loop->port()).IsClosed());
  }
}

TEST_CASE("The server disconnects consumers that stop reading, and keeps serving other clients", "[kafka]") {
  constexpr uint64_t kResponseBytes = 32U << 20;  // far larger than a socket's buffer
  const auto records = std::make_shared<const std::string>(kResponseBytes, 'x');
  ApiTable table;
  table.Serve<wire::FetchRequest>(
      {.needs = kAnyone, .bounds = {.limits_own_response = true}},
      [records](const Call&, wire::FetchRequest, Reply<wire::FetchResponse> reply) {
        wire::FetchResponse response;
        response.responses.emplace_back().partitions.emplace_back().records = {BufferSlice{records, *records}};
        std::move(reply)(std::move(response));
      });
  const auto budget = std::make_shared<ResponseBudget>(3 * kResponseBytes, 0);
  const auto log = std::make_shared<MemoryLog>();
  ServerOptions options = WithSecondBroker();
  options.response_budget = budget;
  options.log_sink = log;
  int64_t consumers_left = 0;
  SECTION("consumers are evicted at once when the response budget is exceeded") {
    options.stall_timeout = absl::Hours(1);
    consumers_left = 3;
  }
  SECTION("consumers are evicted after the stall timeout when over half of the budget is in use") {
    options.stall_timeout = absl::Milliseconds(50);
    consumers_left = 1;
  }
  TestPort port(std::move(table), options);
  {
    TestClient follower(port.port());
    SendAs(&follower, "broker-2", wire::FetchRequest(), 12);
    std::vector<std::unique_ptr<TestClient>> stalled;
    for (int i = 0; i < 10; ++i)
      stalled.emplace_back(std::make_unique<TestClient>(port.port()))->Send(wire::FetchRequest(), 12, 1);
    REQUIRE(WaitUntil(
        [&] { return port.server->counters().requests == 11 && port.server->counters().live <= 1 + consumers_left; },
        absl::Seconds(20)));
    CHECK(budget->used() <= 3 * kResponseBytes);
    CHECK(log->Count("doesn't read its responses") >= 1);
    CHECK(follower.Read().value_or("").size() > kResponseBytes);
    TestClient healthy(port.port());
    healthy.Send(wire::FetchRequest(), 12, 1);
    CHECK(healthy.Read().value_or("").size() > kResponseBytes);
  }
  CHECK(WaitUntil([&] { return budget->used() == 0; }, absl::Seconds(10)));
}

TEST_CASE("The descriptor budget leaves a tenth of the file descriptors unassigned", "[kafka]") {
  for (const int limit : {256, 1024, 1 << 20}) {
    const net::DescriptorBudget budget(limit);
    const int listeners = 2 * (budget.rpc_connections() + budget.unidentified_connections());
    CHECK(budget.clients() + budget.journal_files() + budget.response_files() + budget.cluster_connections() +
              budget.unidentified_connections() + listeners <=
          limit - limit / 10);
  }
}

}  // namespace
}  // namespace quorate::kafka
