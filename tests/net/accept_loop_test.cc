#include "net/accept_loop.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>

#include <atomic>
#include <cerrno>
#include <memory>
#include <mutex>
#include <vector>

#include "quorate/status.h"
#include "support/catch.h"
#include "transport/harness.h"

namespace quorate::net {
namespace {

using testing::MemoryLog;
using testing::RawClient;
using testing::WaitFor;

const std::string kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// Takes what the loop hands over and keeps it open until told otherwise.
struct Port {
  explicit Port(AcceptLoopOptions changes = {}) {
    AcceptLoopOptions options = std::move(changes);
    options.bind = {"PLAINTEXT", "127.0.0.1", 0};
    if (options.connections_max == 0) options.connections_max = 100;
    if (options.connections_per_address_max == 0) options.connections_per_address_max = 100;
    if (options.handshake_timeout == absl::ZeroDuration()) options.handshake_timeout = absl::Seconds(10);
    if (options.log_sink == nullptr) options.log_sink = log;
    options.on_http2 = [this](AcceptedConnection connection) {
      const std::lock_guard<std::mutex> lock(mutex);
      taken.push_back(std::move(connection));
    };
    absl::StatusOr<std::unique_ptr<AcceptLoop>> created = AcceptLoop::Create(std::move(options));
    REQUIRE(created.ok());
    loop = *std::move(created);
    REQUIRE(loop->Start().ok());
  }
  ~Port() {
    loop->Stop();
    CloseTaken();
  }
  size_t TakenCount() {
    const std::lock_guard<std::mutex> lock(mutex);
    return taken.size();
  }
  void CloseTaken() {
    const std::lock_guard<std::mutex> lock(mutex);
    for (const AcceptedConnection& connection : taken) ::close(connection.fd);
    taken.clear();
  }

  std::shared_ptr<MemoryLog> log = std::make_shared<MemoryLog>();
  std::mutex mutex;
  std::vector<AcceptedConnection> taken;
  std::unique_ptr<AcceptLoop> loop;
};

TEST_CASE("HTTP/2 is handed over with the bytes that were read", "[net]") {
  Port port;
  RawClient client(port.loop->port());
  REQUIRE(client.Write(kPreface + "and more"));
  REQUIRE(WaitFor([&] { return port.TakenCount() == 1; }));
  const std::lock_guard<std::mutex> lock(port.mutex);
  CHECK(port.taken[0].first_bytes == kPreface);
  CHECK(port.taken[0].peer.substr(0, 10) == "127.0.0.1:");
  char rest[16] = {};
  CHECK(::recv(port.taken[0].fd, rest, sizeof(rest), 0) == 8);
  CHECK(std::string(rest) == "and more");
  // Whoever vanishes without a word is found out by the kernel.
  int probes = 0;
  socklen_t size = sizeof(probes);
  REQUIRE(::getsockopt(port.taken[0].fd, SOL_SOCKET, SO_KEEPALIVE, &probes, &size) == 0);
  CHECK(probes == 1);
}

TEST_CASE("Each kind of wrong client has a line of its own in the log", "[net]") {
  Port port;
  for (const std::string said : {"GET / HTTP/1.1\r\n\r\n", "\x16\x03\x01", "garbage", "GET / HTTP/1.1\r\n\r\n"}) {
    RawClient client(port.loop->port());
    REQUIRE(client.Write(said));
    client.ReadToEnd();
  }
  CHECK(port.log->Count("event=connection_refused") == 3);
}

TEST_CASE("a preface that comes byte by byte", "[net]") {
  Port port;
  RawClient client(port.loop->port());
  for (const char c : kPreface) REQUIRE(client.Write(std::string(1, c)));
  REQUIRE(WaitFor([&] { return port.TakenCount() == 1; }));
}

TEST_CASE("F-X03: garbage is closed, HTTP/1 is told", "[net]") {
  Port port;
  std::string named;
  SECTION("garbage") {
    RawClient client(port.loop->port());
    REQUIRE(client.Write("\x01\x02garbage"));
    CHECK(client.ReadToEnd().empty());
    named = "reason=unknown_protocol first_bytes=\"\\x01\\x02garbage\"";
  }
  SECTION("a frame of two gigabytes") {
    RawClient client(port.loop->port());
    REQUIRE(client.Write(std::string("\x7f\xff\xff\xff\0\x03", 6)));
    CHECK(client.ReadToEnd().empty());
    named = "reason=unknown_protocol first_bytes=\"\\x7f";
  }
  SECTION("TLS hears of it in its own words") {
    RawClient client(port.loop->port());
    std::string hello("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", 11);
    hello.resize(517, 'r');
    REQUIRE(client.Write(hello));
    CHECK(client.ReadToEnd() == std::string("\x15\x03\x01\x00\x02\x02\x28", 7));
    named = "reason=tls_on_plain_port";
  }
  SECTION("GET") {
    RawClient client(port.loop->port());
    REQUIRE(client.Write("GET /metrics HTTP/1.1\r\nHost: localhost\r\nAccept: */*\r\n\r\n"));
    const std::string answer = client.ReadToEnd();
    CHECK(answer.substr(0, 24) == "HTTP/1.1 400 Bad Request");
    CHECK(answer.find("gRPC port of a quorate node") != std::string::npos);
    CHECK(answer.find("<timeout>") == std::string::npos);
    named = "reason=http1";
  }
  SECTION("POST with a body that doesn't end") {
    RawClient client(port.loop->port());
    REQUIRE(client.Write("POST /x HTTP/1.1\r\nContent-Length: 100000\r\n\r\n" + std::string(20'000, 'x')));
    CHECK(client.ReadToEnd().find("400 Bad Request") != std::string::npos);
    named = "reason=http1";
  }
  REQUIRE(WaitFor([&] { return port.loop->counters().refused_protocol == 1; }));
  CHECK(port.log->Count("event=connection_refused") == 1);
  CHECK(port.log->Count(named) == 1);
  // The port serves on.
  RawClient good(port.loop->port());
  REQUIRE(good.Write(kPreface));
  REQUIRE(WaitFor([&] { return port.TakenCount() == 1; }));
}

class TakenByKafka final : public ConnectionHandler {
 public:
  void OnConnection(AcceptedConnection connection) override {
    first_bytes = connection.first_bytes;
    ++taken;  // before the client sees the end and looks
    ::close(connection.fd);
  }
  std::string first_bytes;
  std::atomic<int> taken{0};
};

TEST_CASE("Kafka's protocol goes to its handler, where there is one", "[net]") {
  const std::string request("\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff", 14);
  AcceptLoopOptions options;
  SECTION("served") {
    const auto kafka = std::make_shared<TakenByKafka>();
    options.kafka = kafka;
    Port port(std::move(options));
    RawClient client(port.loop->port());
    REQUIRE(client.Write(request));
    CHECK(client.ReadToEnd().empty());
    CHECK(kafka->taken == 1);
    CHECK(kafka->first_bytes == request);
  }
  SECTION("not served") {
    Port port(std::move(options));  // NOLINT(bugprone-use-after-move): each section has a run of its own
    RawClient client(port.loop->port());
    REQUIRE(client.Write(request));
    CHECK(client.ReadToEnd().empty());
    REQUIRE(WaitFor([&] { return port.log->Count("reason=kafka_is_not_served_here") == 1; }));
  }
}

TEST_CASE("A command that tries Kafka's protocol on a port without it causes no warning", "[net]") {
  struct Warnings final : LogSink {
    [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kWarning; }
    void Write(LogLevel, absl::string_view, absl::string_view) override { ++count; }
    std::atomic<int> count{0};
  };
  const auto warnings = std::make_shared<Warnings>();
  AcceptLoopOptions options;
  options.log_sink = warnings;
  Port port(std::move(options));
  RawClient client(port.loop->port());
  REQUIRE(client.Write(std::string("\0\0\0\x17\0\x12\0\0\0\0\0\x01\0\x0d", 14) + "quorate-admin"));
  CHECK(client.ReadToEnd().empty());
  CHECK(warnings->count == 0);
}

TEST_CASE("F-X03: who says nothing is closed at the handshake timeout", "[net]") {
  AcceptLoopOptions options;
  options.handshake_timeout = absl::Milliseconds(50);
  Port port(std::move(options));
  RawClient silent(port.loop->port());
  RawClient slow(port.loop->port());
  REQUIRE(slow.Write("PRI * HT"));
  CHECK(silent.ReadToEnd().empty());
  CHECK(slow.ReadToEnd().empty());
  CHECK(port.loop->counters().handshake_timeouts == 2);
  SECTION("and one that hangs up is forgotten at once") {
    {
      RawClient gone(port.loop->port());
      REQUIRE(gone.Write("PR"));
    }
    REQUIRE(WaitFor([&] { return port.loop->counters().handshake_timeouts == 3; }));
  }
}

TEST_CASE("F-X06: caps in total and per address, freed when connections end", "[net]") {
  AcceptLoopOptions options;
  SECTION("total") { options.connections_max = 3; }
  SECTION("per address") { options.connections_per_address_max = 3; }
  Port port(std::move(options));
  std::vector<std::unique_ptr<RawClient>> clients;
  for (size_t i = 1; i <= 3; ++i) {
    clients.push_back(std::make_unique<RawClient>(port.loop->port()));
    REQUIRE(clients.back()->Write(kPreface));
    REQUIRE(WaitFor([&] { return port.TakenCount() == i; }));
  }
  RawClient fourth(port.loop->port());
  CHECK(fourth.ReadToEnd().empty());
  CHECK(port.loop->counters().refused_cap == 1);
  // Closed by their new owner, of which the loop isn't told.
  port.CloseTaken();
  RawClient fifth(port.loop->port());
  REQUIRE(fifth.Write(kPreface));
  REQUIRE(WaitFor([&] { return port.TakenCount() == 1; }));
  CHECK(port.loop->counters().refused_cap == 1);
}

TEST_CASE("a port in use is found out at once", "[net]") {
  Port port;
  AcceptLoopOptions options;
  options.bind = {"PLAINTEXT", "127.0.0.1", port.loop->port()};
  const absl::Status status = AcceptLoop::Create(std::move(options)).status();
  CHECK(ReasonOf(status) == Reason::kInUse);
  CHECK(status.message().find(std::to_string(port.loop->port())) != absl::string_view::npos);
}

TEST_CASE("a name that can't be resolved", "[net]") {
  AcceptLoopOptions options;
  options.bind = {"PLAINTEXT", "no such host", 0};
  const auto loop = AcceptLoop::Create(std::move(options));
  CHECK(ReasonOf(loop.status()) == Reason::kUnreachable);
}

TEST_CASE("an empty host takes IPv4 and IPv6", "[net]") {
  AcceptLoopOptions options;
  options.bind = {"PLAINTEXT", "", 0};
  options.connections_max = 10;
  options.connections_per_address_max = 10;
  options.handshake_timeout = absl::Seconds(10);
  std::atomic<int> taken{0};
  std::string peer;
  options.on_http2 = [&](AcceptedConnection connection) {
    peer = connection.peer;
    ::close(connection.fd);
    ++taken;
  };
  auto loop = *AcceptLoop::Create(std::move(options));
  REQUIRE(loop->Start().ok());
  RawClient client(loop->port());
  REQUIRE(client.Write(kPreface));
  REQUIRE(WaitFor([&] { return taken.load() == 1; }));
  loop->Stop();
  CHECK(peer.substr(0, 10) == "127.0.0.1:");
}

TEST_CASE("accept fails for a while and recovers by itself", "[net]") {
  std::atomic<int> failures{5};
  AcceptLoopOptions options;
  int error = 0;
  SECTION("EMFILE") { error = EMFILE; }
  SECTION("ENFILE") { error = ENFILE; }
  SECTION("ENOMEM") { error = ENOMEM; }
  SECTION("ECONNABORTED") { error = ECONNABORTED; }
  options.accept = [&failures, error](int fd, sockaddr* address, unsigned int* length) {
    if (failures.load() > 0) {
      --failures;
      errno = error;
      return -1;
    }
    return ::accept4(fd, address, length, SOCK_NONBLOCK | SOCK_CLOEXEC);
  };
  Port port(std::move(options));
  // While descriptors are short a caller may be turned away; one of the next gets through.
  REQUIRE(WaitFor([&] {
    RawClient client(port.loop->port());
    return client.Write(kPreface) && WaitFor([&] { return port.TakenCount() > 0; }, std::chrono::milliseconds(200));
  }));
  CHECK(failures.load() == 0);
  CHECK((port.loop->counters().accept_failures > 0) == (error != ECONNABORTED));
}

// The fault that kills gRPC's own listener (fault model, section 7), with real descriptors. In a child process,
// because the limit is the process's.
int ServeAtTheDescriptorLimit() {
  rlimit limit{64, 64};
  if (::setrlimit(RLIMIT_NOFILE, &limit) != 0) return 10;
  std::atomic<int> taken{0};
  AcceptLoopOptions options;
  options.bind = {"PLAINTEXT", "127.0.0.1", 0};
  options.connections_max = 1000;
  options.connections_per_address_max = 1000;
  options.handshake_timeout = absl::Seconds(10);
  std::vector<int> held;
  options.on_http2 = [&](AcceptedConnection connection) {
    held.push_back(connection.fd);
    ++taken;
  };
  auto loop = AcceptLoop::Create(std::move(options));
  if (!loop.ok()) return 11;
  if (!(*loop)->Start().ok()) return 16;
  std::vector<int> eaten;
  for (int fd = ::open("/dev/null", O_RDONLY); fd >= 0; fd = ::open("/dev/null", O_RDONLY)) eaten.push_back(fd);
  ::close(eaten.back());
  eaten.pop_back();
  RawClient first((*loop)->port());  // takes the last descriptor
  const uint64_t failures_wanted = 3;
  if (!WaitFor([&] { return (*loop)->counters().accept_failures >= failures_wanted || first.ReadToEnd(1).empty(); }))
    return 12;
  if ((*loop)->counters().accept_failures == 0) return 13;
  first.Close();
  for (const int fd : eaten) ::close(fd);
  RawClient second((*loop)->port());
  if (!second.Write(kPreface)) return 14;
  if (!WaitFor([&] { return taken.load() >= 1; })) return 15;
  (*loop)->Stop();
  return 0;
}

TEST_CASE("the port survives running out of descriptors", "[net]") {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(ServeAtTheDescriptorLimit());
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
}

TEST_CASE("Overflow slots are few, and known clients lose theirs first and peers last", "[net]") {
  // So few descriptors give four slots of each kind.
  const auto registry = std::make_shared<ConnectionRegistry>(
      ConnectionRegistry::Options{.total_max = 0, .per_address_max = 1, .descriptors = DescriptorBudget(64)});
  std::vector<int> sockets, evicted;
  std::vector<std::shared_ptr<OverflowSlot>> slots;
  Instant now;
  const auto connect = [&](bool awaits_hello = false) {
    const int index = static_cast<int>(slots.size());
    now = now + absl::Milliseconds(1);
    sockets.push_back(::socket(AF_INET, SOCK_STREAM, 0));
    slots.push_back(registry->Admit(sockets.back(), "x", {}, now));
    slots.back()->OnEviction([&evicted, index] { evicted.push_back(index); }, awaits_hello);
    registry->Evict(now);
    return slots.back();
  };
  connect(/*awaits_hello=*/true);
  connect();
  CHECK_FALSE(connect()->Claim(CallerKind::kClient));
  for (int i = 0; i < 3; ++i) connect();
  CHECK(evicted == std::vector{2, 5});
  now = now + kOverflowGrace;
  connect();
  CHECK(evicted == std::vector{2, 5, 1});
  CHECK_FALSE(slots[1]->Claim(CallerKind::kNode));

  // Callers that pose as nodes can't take the peers' slots.
  for (const size_t i : {3U, 4U, 6U}) CHECK(slots[i]->Claim(CallerKind::kNode));
  CHECK(connect()->Claim(CallerKind::kNode));
  CHECK_FALSE(connect()->Claim(CallerKind::kNode));
  CHECK(slots[0]->Claim(CallerKind::kPeer));
  registry->Evict(now + kOverflowTimeout);
  CHECK(evicted == std::vector{2, 5, 1, 8});
  CHECK(registry->refused() == 4);
  for (const int socket : sockets) ::close(socket);
}

TEST_CASE("connections are recognised by their inode", "[net]") {
  ConnectionRegistry registry({.total_max = 2, .per_address_max = 2});
  const int a = ::socket(AF_INET, SOCK_STREAM, 0);
  const int b = ::socket(AF_INET, SOCK_STREAM, 0);
  registry.Add(a, "x");
  registry.Add(b, "x");
  CHECK_FALSE(registry.HasRoom("y"));
  CHECK(registry.CountOf("x") == 2);
  // The number lives on, as another socket and as another kind of file.
  ::close(a);
  const int again = ::socket(AF_INET, SOCK_STREAM, 0);
  REQUIRE(again == a);
  CHECK(registry.HasRoom("y"));
  CHECK(registry.size() == 1);
  ::close(b);
  const int file = ::open("/dev/null", O_RDONLY);
  REQUIRE(file == b);
  registry.Sweep();
  CHECK(registry.size() == 0);
  CHECK(registry.CountOf("x") == 0);
  ::close(again);
  ::close(file);
}

}  // namespace
}  // namespace quorate::net
