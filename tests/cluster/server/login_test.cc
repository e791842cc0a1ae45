// Tests SASL logins over real sockets: the server gets requests from a raw test client, and from quorate's own client.
#include "cluster/server/login.h"

#include <atomic>
#include <future>
#include <memory>
#include <string>
#include <utility>

#include "cluster/client/client_connection.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/wait.h"
#include "transport/harness.h"
#include "wire/messages/api_versions.h"
#include "wire/messages/metadata.h"
#include "wire/messages/security.h"

namespace quorate::kafka {
namespace {

using testing::TestClient;
using testing::TestPort;

constexpr int16_t kLoginMetadataVersion = 9;

class SteppedClock final : public Clock {
 public:
  Instant Now() override { return Instant() + absl::Seconds(seconds.load()); }
  absl::Time WallNow() override { return absl::UnixEpoch(); }

  std::atomic<int> seconds{1};
};

// A table whose Metadata handler returns the caller's principal in the cluster id field.
ApiTable PrincipalTable() {
  ApiTable table;
  ServeSasl(&table);
  table.Serve<wire::MetadataRequest>(
      {.needs = kAnyone}, [](const Call& call, const wire::MetadataRequest&, Reply<wire::MetadataResponse> reply) {
        wire::MetadataResponse response;
        response.cluster_id = call.context.principal;
        std::move(reply)(std::move(response));
      });
  return table;
}

ServerOptions WithPlainAccounts(absl::Duration lifetime = absl::ZeroDuration()) {
  ServerOptions options;
  options.accounts["PLAINTEXT"] = std::make_shared<security::SaslAccounts>(
      SaslServerOptions{.mechanisms = {SaslMechanism::kPlain},
                        .plain_accounts = {{"alice", "a-secret"}, {"bob", "b-secret"}},
                        .session_lifetimes = {{SaslMechanism::kPlain, lifetime}}},
      nullptr, "");
  options.failed_login_delay = absl::Milliseconds(1);
  options.login_timeout = absl::Minutes(5);
  return options;
}

std::string PlainToken(const std::string& user, const std::string& password) { return '\0' + user + '\0' + password; }

wire::SaslHandshakeResponse Handshake(TestClient& client, const std::string& mechanism, int16_t version = 1) {
  return client.Ask<wire::SaslHandshakeResponse>(wire::SaslHandshakeRequest{mechanism}, version);
}

wire::SaslAuthenticateResponse LogInAs(TestClient& client, const std::string& user, const std::string& password) {
  REQUIRE(Handshake(client, "PLAIN").error_code == wire::kNone);
  return client.Ask<wire::SaslAuthenticateResponse>(wire::SaslAuthenticateRequest{PlainToken(user, password)}, 2);
}

std::string PrincipalOf(TestClient& client, wire::MetadataRequest request = {}) {
  return client.Ask<wire::MetadataResponse>(request, kLoginMetadataVersion).cluster_id.value_or("");
}

TEST_CASE("Requests carry the principal of the login", "[kafka]") {
  TestPort port(PrincipalTable(), WithPlainAccounts());
  TestClient client(port.port());
  CHECK(client.Ask<wire::ApiVersionsResponse>(wire::ApiVersionsRequest(), 0).error_code == wire::kNone);
  const wire::SaslAuthenticateResponse response = LogInAs(client, "alice", "a-secret");
  CHECK(response.error_code == wire::kNone);
  CHECK(response.error_message == "");
  CHECK(response.session_lifetime_ms == 0);
  CHECK(PrincipalOf(client) == "User:alice");

  TestClient old(port.port());
  CHECK(Handshake(old, "PLAIN", 0).error_code == wire::kNone);
  old.Write(std::string("\0\0\0\x0d", 4) + PlainToken("bob", "b-secret"));
  CHECK(old.Read() == "");
  CHECK(PrincipalOf(old) == "User:bob");
}

TEST_CASE("Nothing is served before the login, or after a failed login", "[kafka]") {
  const auto log = std::make_shared<quorate::testing::MemoryLog>();
  ServerOptions options = WithPlainAccounts();
  options.log_sink = log;
  TestPort port(PrincipalTable(), options);
  TestClient client(port.port());
  SECTION("a Metadata request before the handshake") { client.Send(wire::MetadataRequest(), kLoginMetadataVersion, 1); }
  SECTION("a Metadata request right after the handshake") {
    Handshake(client, "PLAIN");
    client.Send(wire::MetadataRequest(), kLoginMetadataVersion, 1);
  }
  SECTION("a token without a handshake") {
    const wire::SaslAuthenticateRequest request{PlainToken("alice", "a-secret")};
    CHECK(client.Ask<wire::SaslAuthenticateResponse>(request, 2).error_code == wire::kIllegalSaslState);
  }
  SECTION("a mechanism that the listener doesn't offer") {
    const wire::SaslHandshakeResponse response = Handshake(client, "GSSAPI");
    CHECK(response.error_code == wire::kUnsupportedSaslMechanism);
    CHECK(response.mechanisms == std::vector<std::string>{"PLAIN"});
  }
  SECTION("a second login attempt in the same packet") {
    const std::string handshake = TestClient::Encode(wire::SaslHandshakeRequest{"PLAIN"}, 1, 1);
    const auto guess = [](const char* password) {
      return TestClient::Encode(wire::SaslAuthenticateRequest{PlainToken("alice", password)}, 2, 2);
    };
    client.Write(handshake + guess("hunter2") + handshake + guess("a-secret"));
    client.Receive<wire::SaslHandshakeResponse>(1, 1);
    CHECK(client.Receive<wire::SaslAuthenticateResponse>(2, 2).error_code == wire::kSaslAuthenticationFailed);
  }
  SECTION("too many ApiVersions requests before the login") {
    for (int i = 0; i < 4; ++i) client.Ask<wire::ApiVersionsResponse>(wire::ApiVersionsRequest(), 0);
    client.Send(wire::ApiVersionsRequest(), 0, 1);
  }
  CHECK(client.IsClosed());
  port.Stop(absl::Seconds(10));
  CHECK(log->Count("event=connection_closed") == 1);
  CHECK(log->Count("hunter2") == 0);
}

TEST_CASE("A login has a frame limit and a deadline", "[kafka]") {
  ServerOptions options = WithPlainAccounts();
  SECTION("the frame limit applies only until the login succeeds") {
    options.login_frame_bytes_max = 100;
    TestPort port(PrincipalTable(), options);
    TestClient early(port.port());
    early.Send(wire::SaslHandshakeRequest{std::string(200, 'x')}, 1, 1);
    CHECK(early.IsClosed());
    TestClient client(port.port());
    LogInAs(client, "alice", "a-secret");
    wire::MetadataRequest large;
    large.topics.emplace().emplace_back().name = std::string(200, 'x');
    CHECK(PrincipalOf(client, large) == "User:alice");
  }
  SECTION("the deadline") {
    options.login_timeout = absl::Milliseconds(20);
    TestPort port(PrincipalTable(), options);
    TestClient client(port.port());
    client.Send(wire::SaslHandshakeRequest{"PLAIN"}, 1, 1);
    client.Read();  // discards the handshake response, if the server sent one before the deadline
    CHECK(client.IsClosed());
    TestClient silent(port.port());
    CHECK(silent.IsClosed());
  }
}

TEST_CASE("A session expires unless the same user logs in again", "[kafka]") {
  SteppedClock clock;
  ServerOptions options = WithPlainAccounts(absl::Minutes(1));
  options.clock = &clock;
  TestPort port(PrincipalTable(), options);
  TestClient client(port.port());
  CHECK(LogInAs(client, "alice", "a-secret").session_lifetime_ms == 60'000);
  clock.seconds += 61;
  SECTION("the client doesn't renew the session") { client.Send(wire::MetadataRequest(), kLoginMetadataVersion, 1); }
  SECTION("another user logs in") {
    CHECK(LogInAs(client, "bob", "b-secret").error_code == wire::kSaslAuthenticationFailed);
  }
  SECTION("the same user renews the session once, and the renewed session expires") {
    CHECK(LogInAs(client, "alice", "a-secret").session_lifetime_ms == 60'000);
    CHECK(PrincipalOf(client) == "User:alice");
    clock.seconds += 61;
    client.Send(wire::MetadataRequest(), kLoginMetadataVersion, 1);
  }
  CHECK(client.IsClosed());
}

TEST_CASE("A listener without SASL refuses SaslHandshake and SaslAuthenticate", "[kafka]") {
  TestPort port(PrincipalTable());
  TestClient client(port.port());
  CHECK(Handshake(client, "PLAIN").error_code == wire::kIllegalSaslState);
  CHECK(client.Ask<wire::SaslAuthenticateResponse>(wire::SaslAuthenticateRequest(), 2).error_code ==
        wire::kIllegalSaslState);
  CHECK(PrincipalOf(client) == "User:ANONYMOUS");
}

TEST_CASE("Only a connection that logs in as a node may exceed the connection limit", "[kafka]") {
  ServerOptions options = WithPlainAccounts();
  options.connections_max = 1;
  options.may_be_node = [](const CallContext& context) { return context.principal == "User:bob"; };
  TestPort port(PrincipalTable(), options, kControllerListeners);
  TestClient first(port.port());
  CHECK(LogInAs(first, "alice", "a-secret").error_code == wire::kNone);
  TestClient second(port.port());
  Handshake(second, "PLAIN");
  second.Send(wire::SaslAuthenticateRequest{PlainToken("alice", "a-secret")}, 2, 1);
  CHECK(second.IsClosed());
  TestClient node(port.port());
  CHECK(LogInAs(node, "bob", "b-secret").error_code == wire::kNone);
}

absl::Status CallMetadata(client::ClientConnection& connection) {
  std::promise<absl::Status> done;
  std::future<absl::Status> result = done.get_future();
  client::ClientCall call;
  call.api = &wire::ApiOf(wire::ApiKey::kMetadata);
  call.timeout = absl::Minutes(1);
  call.encode = [](const wire::RequestHeader& header) {
    return wire::EncodeRequestFrame(header, wire::MetadataRequest());
  };
  call.done = [done = std::move(done)](const absl::StatusOr<client::ClientCall::Response>& response) mutable {
    done.set_value(response.status());
  };
  connection.Call(std::move(call));
  return result.get();
}

TEST_CASE("An outgoing connection renews its session without reconnecting", "[kafka]") {
  // The client uses the real clock. The server's clock stands still during a call, so no session expires mid-call.
  SteppedClock clock;
  ServerOptions options = WithPlainAccounts(absl::Milliseconds(1));
  options.clock = &clock;
  TestPort port(PrincipalTable(), options);
  client::ClientConnectionOptions given;
  given.locate = [&] { return Endpoint{"", "127.0.0.1", port.port()}; };
  given.connect_timeout = absl::Minutes(1);
  given.credentials = client::Credentials::Of({.sasl = SaslOptions{SaslMechanism::kPlain, "alice", "a-secret"}});
  const auto connection = client::ClientConnection::Make(port.threads->Next(), given);
  for (int i = 0; i < 3; ++i) {
    CHECK(CallMetadata(*connection).ok());
    const Instant expired = SystemClock()->Now() + absl::Milliseconds(1);
    CHECK(quorate::testing::WaitUntil([&] { return SystemClock()->Now() > expired; }, absl::Minutes(1)));
    ++clock.seconds;
  }
  CHECK(port.server->counters().connections == 1);
  connection->Stop();
}

}  // namespace
}  // namespace quorate::kafka
