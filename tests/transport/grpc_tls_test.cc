// Tests gRPC over TLS. Each call must carry the caller's principal, and the error for a failed handshake must name its
// cause. The file also tests the limit on the size of HTTP/2 headers.
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "net/certificates.h"
#include "quorate/status.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "support/wait.h"
#include "transport/grpc_bytes.h"
#include "transport/grpc_relays.h"

namespace quorate::transport_test {
namespace {

using Catch::Matchers::StartsWith;
using matchers::Contains;
using quorate::testing::TestAuthority;

constexpr char kWhoMethod[] = "/test.Tls/Who";
constexpr char kHttp2PrefaceText[] = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// Starts a listener that responds with the caller's principal, address and payload.
std::unique_ptr<GrpcListener> StartWhoListener(const std::optional<TlsOptions>& tls, uint16_t port = 0) {
  auto listener =
      GrpcListener::Create({.bind = {"", "127.0.0.1", port}, .handshake_timeout = absl::Minutes(1), .tls = tls});
  REQUIRE(listener.status() == absl::OkStatus());
  (*listener)->Handle(kWhoMethod, [](const RpcRequest& request, RpcReply reply) {
    std::move(reply)(absl::StrCat(request.principal, " ", request.peer, " ", request.payload));
  });
  REQUIRE((*listener)->Start().ok());
  return *std::move(listener);
}

std::unique_ptr<RpcClient> WhoClient(const std::optional<TlsOptions>& tls) {
  return NewGrpcRpcClient({.connect_timeout = absl::Minutes(1), .tls = tls});
}

absl::StatusOr<std::string> CallWho(RpcClient& client, uint16_t port, const std::string& payload = "") {
  const auto response = std::make_shared<std::promise<absl::StatusOr<std::string>>>();
  auto result = response->get_future();
  client.Call({"", "127.0.0.1", port}, kWhoMethod, payload, absl::Minutes(1),
              [response](absl::StatusOr<std::string> outcome) { response->set_value(std::move(outcome)); });
  return result.get();
}

std::string Http2Frame(uint8_t type, uint8_t flags, size_t size) {
  return std::string{static_cast<char>(size >> 16),
                     static_cast<char>(size >> 8),
                     static_cast<char>(size),
                     static_cast<char>(type),
                     static_cast<char>(flags),
                     0,
                     0,
                     0,
                     static_cast<char>(type == 4 ? 0 : 1)} +
         std::string(size, '\1');
}

TEST_CASE("Each gRPC call over TLS carries its caller's principal and address", "[transport]") {
  const TestAuthority authority;
  const auto listener = StartWhoListener(authority.Server(TlsClientAuth::kRequested));
  const auto alice = WhoClient(authority.Client("alice"));
  const auto nameless = WhoClient(authority.Client());
  for (int i = 0; i < 2; ++i) {
    CHECK_THAT(CallWho(*alice, listener->port()).value_or(""), StartsWith("User:CN=alice ipv4:127.0.0.1:"));
    CHECK_THAT(CallWho(*nameless, listener->port()).value_or(""), StartsWith("User:ANONYMOUS ipv4:127.0.0.1:"));
  }
  std::string large;
  for (int i = 0; large.size() < (3u << 20); ++i)
    absl::StrAppend(&large, i, " and some more text to fill the buffers, ");
  const bool came_back = CallWho(*alice, listener->port(), large).value_or("").ends_with(large);
  CHECK(came_back);
}

TEST_CASE("The listener serves a stock gRPC client that uses grpc::SslCredentials", "[transport]") {
  const TestAuthority authority;
  const auto listener = StartWhoListener(authority.Server(TlsClientAuth::kRequired));
  const TlsOptions bob = authority.Client("bob");
  grpc::GenericStub stub(grpc::CreateChannel(absl::StrCat("127.0.0.1:", listener->port()),
                                             grpc::SslCredentials({bob.trust_pem, bob.key_pem, bob.certificate_pem})));
  grpc::ClientContext context;
  const grpc::ByteBuffer request = transport::ToByteBuffer(std::string("hello"));
  grpc::ByteBuffer response;
  const auto done = std::make_shared<std::promise<std::string>>();
  std::future<std::string> error = done->get_future();
  stub.UnaryCall(&context, kWhoMethod, {}, &request, &response,
                 [done](const grpc::Status& status) { done->set_value(status.error_message()); });
  REQUIRE(error.get().empty());
  CHECK_THAT(transport::TakeString(&response), StartsWith("User:CN=bob "));
}

TEST_CASE("A gRPC call whose TLS handshake fails names the cause, and never falls back to plaintext", "[transport]") {
  const TestAuthority authority;
  const auto secured = StartWhoListener(authority.Server(TlsClientAuth::kRequired));
  const auto plain = StartWhoListener(std::nullopt);
  const auto check = [](const TlsOptions& tls, uint16_t port, const std::string& cause) {
    const absl::Status status = CallWho(*WhoClient(tls), port).status();
    CHECK_THAT(status.ToString(), Contains(cause));
    CHECK(ReasonOf(status) == Reason::kUnreachable);
    CHECK(OutcomeOf(status) == Outcome::kNotApplied);
  };
  check(authority.Client(), secured->port(), "requires a certificate");
  check(TestAuthority("another").Client("alice"), secured->port(), "isn't signed by a trusted authority");
  check({.trust_store_file = "/no/such/file"}, plain->port(), "can't be read");
  check(authority.Client(), plain->port(), "isn't a TLS port");
  CHECK_FALSE(CallWho(*WhoClient(std::nullopt), secured->port()).ok());
  CHECK(secured->counters().served + plain->counters().served == 0);
  CHECK_FALSE(GrpcListener::Create({.bind = {"", "127.0.0.1", 0}, .tls = authority.Client()}).ok());
}

TEST_CASE("A gRPC client over TLS connects again after its connection has closed", "[transport]") {
  const TestAuthority authority;
  const auto listener = StartWhoListener(authority.Server());
  // The client keeps only one channel. So a call to either listener closes the client's connection to the other
  // listener.
  const auto other = StartWhoListener(authority.Server());
  const auto client =
      NewGrpcRpcClient({.connect_timeout = absl::Minutes(1), .channels_max = 1, .tls = authority.Client()});
  for (int i = 0; i < 3; ++i) {
    CHECK(CallWho(*client, listener->port()).status() == absl::OkStatus());
    CHECK(CallWho(*client, other->port()).status() == absl::OkStatus());
  }
  CHECK(listener->counters().served == 3);
  other->Stop(absl::ZeroDuration());
  CHECK_FALSE(CallWho(*client, other->port()).ok());
  CHECK(CallWho(*client, listener->port()).status() == absl::OkStatus());
}

TEST_CASE("The header limit applies to each header block, however its bytes are split", "[transport]") {
  const std::string fine = absl::StrCat(kHttp2PrefaceText, Http2Frame(1, 0, 40), Http2Frame(9, 4, 42),
                                        Http2Frame(0, 0, 500), Http2Frame(1, 4, 91), Http2Frame(1, 0, 0));
  for (const size_t step : {size_t{1}, size_t{7}, fine.size()}) {
    transport::HeaderLimit limit(100);
    bool ok = true;
    for (size_t i = 0; i < fine.size(); i += step) ok = ok && limit.Feed(fine.substr(i, step)).ok();
    for (int i = 0; i < 10; ++i) ok = ok && limit.Feed(Http2Frame(9, 0, 0)).ok();
    CHECK(ok);
    CHECK_FALSE(limit.Feed(Http2Frame(9, 0, 0)).ok());
  }
}

TEST_CASE("The listener closes only the connection that sends an oversized HTTP/2 header", "[transport]") {
  const auto listener = StartWhoListener(std::nullopt);
  const auto client = WhoClient(std::nullopt);
  CHECK_THAT(CallWho(*client, listener->port()).value_or(""), StartsWith(" ipv4:127.0.0.1:"));

  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(listener->port());
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  REQUIRE(::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0);
  // An HPACK header field that declares a value of 256 MiB.
  const std::string field("\x00\x01x\x7f\x81\xff\xff\x7f", 8);
  std::string bytes =
      absl::StrCat(kHttp2PrefaceText, Http2Frame(4, 0, 0), Http2Frame(1, 0, field.size()).substr(0, 9), field);
  for (int i = 0; i < 5; ++i) bytes += Http2Frame(9, 0, 16 << 10);
  ::send(fd, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  const auto is_closed = [fd] {
    char buffer[256];
    const ssize_t n = ::recv(fd, buffer, sizeof(buffer), MSG_DONTWAIT);
    return n == 0 || (n < 0 && errno != EAGAIN);
  };
  CHECK(quorate::testing::WaitUntil(is_closed, absl::Minutes(1)));
  ::close(fd);
  CHECK(CallWho(*client, listener->port()).ok());
}

}  // namespace
}  // namespace quorate::transport_test
