// Tests logins with tokens on a Kafka port, and the fetches of keys and tokens from a scripted issuer on loopback.
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "broker/oauth/issuer_client.h"
#include "broker/oauth/key_ring.h"
#include "broker/oauth/signing_key.h"
#include "broker/oauth/token_fetcher.h"
#include "cluster/server/login.h"
#include "cluster/server/test_client.h"
#include "cluster/server/test_port.h"
#include "net/http/listener.h"
#include "net/sockets.h"
#include "net/tls_context.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/wait.h"
#include "transport/harness.h"
#include "wire/messages/metadata.h"
#include "wire/messages/security.h"

namespace quorate::oauth {
namespace {

using quorate::testing::MemoryLog;
using quorate::testing::WaitUntil;
using testing::KeySetOf;
using testing::SigningKey;

constexpr absl::Duration kIssuerPatience = absl::Seconds(30);

std::string HttpText(const std::string& body, int status = 200, const std::string& headers = "") {
  return absl::StrCat("HTTP/1.1 ", status, " X\r\n", headers, "Content-Length: ", body.size(), "\r\n\r\n", body);
}

// Gives every request the same bytes, and leaves the connection open. So an incomplete response hangs.
class ScriptedIssuer {
 public:
  explicit ScriptedIssuer(std::string response) : response_(std::move(response)) {
    REQUIRE(net::Listen(socket_, {"", "127.0.0.1", 0}).ok());
    thread_ = std::thread([this] {
      while (!stopping_) Serve();
    });
  }
  ~ScriptedIssuer() {
    stopping_ = true;
    ::shutdown(socket_, SHUT_RDWR);
    thread_.join();
    for (const int fd : connections_) ::close(fd);
    ::close(socket_);
  }

  [[nodiscard]] std::string url() const {
    return absl::StrCat("http://127.0.0.1:", *net::LocalPort(socket_), "/a?b=c");
  }
  void Respond(std::string response) {
    const std::lock_guard<std::mutex> lock(mutex_);
    response_ = std::move(response);
  }
  std::vector<std::string> requests() {
    const std::lock_guard<std::mutex> lock(mutex_);
    return requests_;
  }

 private:
  static bool IsWhole(absl::string_view request) {
    constexpr absl::string_view kLength = "Content-Length: ";
    const size_t head = request.find("\r\n\r\n"), at = request.find(kLength);
    if (head == absl::string_view::npos || at == absl::string_view::npos) return head != absl::string_view::npos;
    size_t length = 0;
    const absl::string_view rest = request.substr(at + kLength.size());
    return absl::SimpleAtoi(rest.substr(0, rest.find('\r')), &length) && request.size() >= head + 4 + length;
  }

  void Serve() {
    pollfd readable{socket_, POLLIN, 0};
    ::poll(&readable, 1, -1);
    const int fd = ::accept4(socket_, nullptr, nullptr, SOCK_CLOEXEC);
    if (fd < 0) return;
    connections_.push_back(fd);
    std::string request;
    for (char c = 0; !IsWhole(request) && ::recv(fd, &c, 1, 0) == 1;) request += c;
    std::unique_lock<std::mutex> lock(mutex_);
    requests_.push_back(request);
    const std::string response = response_;
    lock.unlock();
    ::send(fd, response.data(), response.size(), MSG_NOSIGNAL);
  }

  const int socket_ = *net::Bind({"", "127.0.0.1", 0});
  std::atomic<bool> stopping_{false};
  std::vector<int> connections_;
  std::mutex mutex_;
  std::string response_;
  std::vector<std::string> requests_;
  std::thread thread_;
};

class TokenClock final : public Clock {
 public:
  Instant Now() override { return Instant() + absl::Seconds(seconds.load()); }
  absl::Time WallNow() override { return absl::FromUnixSeconds(seconds); }

  std::atomic<int> seconds{1000};
};

struct NamedKey {
  std::string id;
  SigningKey key = SigningKey::Ec();

  [[nodiscard]] std::string Published() const { return key.Published(absl::StrCat(R"("kid":")", id, "\"")); }
  [[nodiscard]] std::string Token(const std::string& user, int expires = 2000) const {
    return key.Sign({{"alg", "ES256"}, {"kid", id}}, testing::ClaimsOf(user, absl::FromUnixSeconds(expires)));
  }
};

// A Kafka port that offers OAUTHBEARER. Its Metadata handler returns the caller's principal as the cluster id.
struct TokenPort {
  explicit TokenPort(const std::string& url, OAuthServerOptions tokens = testing::ExpectingClaims()) {
    tokens.key_set.url = url;
    tokens.verifier = verifier = *StartKeyRing(tokens, &clock, log);
    kafka::ApiTable table;
    kafka::ServeSasl(&table);
    table.Serve<wire::MetadataRequest>(
        {.needs = kafka::kAnyone},
        [](const kafka::Call& call, const wire::MetadataRequest&, kafka::Reply<wire::MetadataResponse> reply) {
          wire::MetadataResponse response;
          response.cluster_id = call.context.principal;
          std::move(reply)(std::move(response));
        });
    kafka::ServerOptions options;
    options.accounts["PLAINTEXT"] = std::make_shared<security::SaslAccounts>(
        SaslServerOptions{.mechanisms = {SaslMechanism::kOAuthBearer}, .oauth = tokens}, nullptr, "");
    options.failed_login_delay = absl::Milliseconds(1);
    options.clock = &clock;
    options.log_sink = log;
    port = std::make_unique<kafka::testing::TestPort>(std::move(table), options);
  }

  TokenClock clock;
  const std::shared_ptr<MemoryLog> log = std::make_shared<MemoryLog>();
  std::shared_ptr<security::TokenVerifier> verifier;
  std::unique_ptr<kafka::testing::TestPort> port;
};

class TokenClient : public kafka::testing::TestClient {
 public:
  explicit TokenClient(const TokenPort& server) : TestClient(server.port->port()) {}

  void Offer(const std::string& token, const std::string& header = "n,,") {
    REQUIRE(Ask<wire::SaslHandshakeResponse>(wire::SaslHandshakeRequest{"OAUTHBEARER"}, 1).error_code == wire::kNone);
    Send(wire::SaslAuthenticateRequest{header + "\1auth=Bearer " + token + "\1trace=7\1\1"}, 2, 1);
  }
  wire::SaslAuthenticateResponse LogIn(const std::string& token, const std::string& header = "n,,") {
    Offer(token, header);
    return Receive<wire::SaslAuthenticateResponse>(2, 1);
  }
  std::string Principal() { return Ask<wire::MetadataResponse>(wire::MetadataRequest(), 9).cluster_id.value_or(""); }
  bool IsShutOut() {
    Send(wire::MetadataRequest(), 9, 1);
    return IsClosed();
  }
};

TEST_CASE("A session lasts as long as its token, and only the same user can renew it", "[oauth]") {
  const NamedKey key{"k"};
  const quorate::testing::TempDir dir;
  TokenPort server("file://" + dir.Write("keys.json", KeySetOf(key.Published())));
  TokenClient client(server);
  CHECK(client.LogIn(key.Token("a,b", 1060), "n,a=a=2Cb,").session_lifetime_ms == 60'000);
  CHECK(client.Principal() == "User:a,b");
  SECTION("the token expires") { server.clock.seconds += 60; }
  SECTION("a later token extends the session") {
    CHECK(client.LogIn(key.Token("a,b", 1120)).session_lifetime_ms == 120'000);
    server.clock.seconds += 119;
    CHECK(client.Principal() == "User:a,b");
    server.clock.seconds += 1;
  }
  SECTION("another user's token") {
    CHECK(client.LogIn(key.Token("admin")).error_code == wire::kSaslAuthenticationFailed);
  }
  SECTION("another authorization id") {
    CHECK(client.LogIn(key.Token("a,b"), "n,a=admin,").error_code == wire::kSaslAuthenticationFailed);
  }
  SECTION("a malformed message") {
    CHECK(client.LogIn(key.Token("a,b"), "p=tls-unique,,").error_code == wire::kSaslAuthenticationFailed);
  }
  SECTION("a refused token that isn't acknowledged") {
    CHECK_FALSE(client.LogIn(key.Token("a,b", 1)).auth_bytes.empty());
  }
  CHECK(client.IsShutOut());
}

TEST_CASE("A refused token gets Kafka's two responses, and only the log has the cause", "[oauth]") {
  const NamedKey key{"k"};
  const quorate::testing::TempDir dir;
  TokenPort server("file:" + dir.Write("keys.json", KeySetOf(key.Published())));
  TokenClient client(server);
  const std::string token = key.Token("ann", 1);
  const wire::SaslAuthenticateResponse first = client.LogIn(token);
  CHECK(first.error_code == wire::kNone);
  CHECK(first.auth_bytes == R"({"status":"invalid_token"})");
  // A valid token in place of the acknowledgement is no second attempt.
  const std::string next = GENERATE(true, false) ? "\1" : "n,,\1auth=Bearer " + key.Token("ann") + "\1\1";
  const auto second = client.Ask<wire::SaslAuthenticateResponse>(wire::SaslAuthenticateRequest{next}, 2);
  CHECK(second.error_code == wire::kSaslAuthenticationFailed);
  CHECK(second.error_message == first.auth_bytes);
  CHECK(client.IsClosed());
  CHECK(WaitUntil([&] { return server.log->Count("the token has expired") == 1; }, kIssuerPatience));
  CHECK(server.log->Count(token.substr(token.rfind('.'))) == 0);
}

TEST_CASE("The first token of a new key logs in, and a withdrawn key stops working", "[oauth]") {
  const NamedKey old_key{"old"}, new_key{"new"};
  ScriptedIssuer issuer(HttpText(KeySetOf(old_key.Published())));
  TokenPort server(issuer.url());
  TokenClient early(server), late(server);
  early.LogIn(old_key.Token("ann"));
  issuer.Respond(HttpText(KeySetOf(new_key.Published())));
  late.LogIn(new_key.Token("bob"));
  CHECK(late.Principal() == "User:bob");
  CHECK(early.Principal() == "User:ann");
  CHECK_FALSE(server.verifier->Verify(old_key.Token("ann")).ok());
  CHECK(absl::StartsWith(issuer.requests().at(0), "GET /a?b=c HTTP/1.1\r\n"));
  CHECK(server.log->Count("b=c") == 0);
}

TEST_CASE("Unknown keys cause at most one fetch per second", "[oauth]") {
  const NamedKey key{"k"};
  ScriptedIssuer issuer(HttpText(KeySetOf(key.Published())));
  const Instant began = SystemClock()->Now();
  TokenPort server(issuer.url());
  int count = 0;
  REQUIRE(WaitUntil(
      [&] {
        server.verifier->FetchKeyOf(NamedKey{absl::StrCat(++count), key.key}.Token("eve"));
        return issuer.requests().size() >= 3;
      },
      kIssuerPatience));
  CHECK(SystemClock()->Now() - began >= absl::Seconds(1));
}

TEST_CASE("An issuer's failure keeps the keys, and only a key set replaces them", "[oauth]") {
  const NamedKey key{"k"}, stranger{"s"};
  ScriptedIssuer issuer(HttpText(KeySetOf(key.Published()))), elsewhere(HttpText(KeySetOf(stranger.Published())));
  OAuthServerOptions options = testing::ExpectingClaims();
  options.refresh_interval = options.key_set.backoff_max = absl::Milliseconds(5);
  options.keys_age_max = absl::Seconds(100);
  TokenPort server(issuer.url(), options);
  const auto is_valid = [&] { return server.verifier->Verify(key.Token("ann")).ok(); };
  REQUIRE(WaitUntil(is_valid, kIssuerPatience));
  const std::pair<std::string, std::string> failures[] = {
      {HttpText(KeySetOf(""), 500), "the HTTP status is 500"},
      {HttpText("", 302, "Location: " + elsewhere.url() + "\r\n"), "the HTTP status is 302"},
      {HttpText("<html>"), "isn't a JSON Web Key Set"},
      {"SSH-2.0\r\n", "isn't HTTP"},
      {"HTTP/1.1 200 " + std::string(100'000, 'x') + "\r\n", "headers are larger than 32 KiB"},
      {"HTTP/1.1 100 Continue\r\n\r\n" + HttpText("", 418), "the HTTP status is 418"},
      {HttpText(KeySetOf("") + std::string(1 << 20, ' ')), "larger than 1 MiB"}};
  for (const auto& failure : failures) {
    issuer.Respond(failure.first);
    INFO(failure.second);
    CHECK(WaitUntil([&] { return server.log->Count(failure.second) > 0; }, kIssuerPatience));
    CHECK(is_valid());
  }
  CHECK(elsewhere.requests().empty());
  server.clock.seconds += 101;
  CHECK(security::IsIssuerFailure(server.verifier->Verify(key.Token("ann")).status()));
  issuer.Respond(HttpText(KeySetOf(key.Published())));
  CHECK(WaitUntil(is_valid, kIssuerPatience));
  issuer.Respond("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\n{\"ke\r\n7\r\nys\":[]}\r\n0\r\n\r\n");
  CHECK(WaitUntil([&] { return !is_valid(); }, kIssuerPatience));
}

TEST_CASE("A hanging issuer holds up no other login, and no stop", "[oauth]") {
  const NamedKey key{"k"}, unknown{"u"};
  ScriptedIssuer issuer(HttpText(KeySetOf(key.Published())));
  OAuthServerOptions options = testing::ExpectingClaims();
  options.key_set.timeout = absl::Hours(1);
  TokenPort server(issuer.url(), options);
  REQUIRE(WaitUntil([&] { return server.log->Count("oauth_keys_loaded") == 1; }, kIssuerPatience));
  issuer.Respond("HTTP/1.1 200 OK\r\n");
  TokenClient waiting(server);
  waiting.Offer(unknown.Token("eve"));
  REQUIRE(WaitUntil([&] { return issuer.requests().size() == 2; }, kIssuerPatience));
  for (size_t i = 0; i < server.port->threads->size(); ++i) {
    TokenClient client(server);
    client.LogIn(key.Token("ann"));
    CHECK(client.Principal() == "User:ann");
  }
  server.verifier->Stop();
  CHECK_FALSE(waiting.Receive<wire::SaslAuthenticateResponse>(2, 1).auth_bytes.empty());
  IssuerClient impatient({.url = issuer.url(), .timeout = absl::Milliseconds(50)});
  CHECK_FALSE(impatient.Fetch().ok());
}

TEST_CASE("Without any keys, a login ends without a verdict, so that the client tries again", "[oauth]") {
  ScriptedIssuer issuer(HttpText("", 503));
  TokenPort server(issuer.url());
  TokenClient client(server);
  client.Offer(NamedKey{"k"}.Token("ann"));
  CHECK(client.IsClosed());

  const quorate::testing::TempDir dir;
  OAuthServerOptions options;
  REQUIRE(mkfifo((dir / "pipe").c_str(), 0600) == 0);
  for (const std::string& path : {dir / "missing", dir.Write("empty", KeySetOf("")), dir.path(), dir / "pipe"}) {
    options.key_set.url = "file:" + path;
    CHECK_FALSE(StartKeyRing(options, SystemClock(), NullLogSink()).ok());
  }
}

TEST_CASE("An HTTPS issuer needs a trusted certificate for its name", "[oauth]") {
  const TlsCertificate authority = *MakeCertificateAuthority({"issuers"});
  const TlsCertificate own = *IssueCertificate(authority, {"issuer", {"localhost"}});
  const std::string body(100'000, 'k');
  const auto listener = *http::Listener::Start(
      {.bind = {"", "127.0.0.1", 0}, .tls = *net::TlsContext::Create(TlsOptionsOf(own, authority))},
      [&](const http::Request&) { return http::Response{.body = body}; }, ThreadExecutorFactory());
  const auto fetch = [&](const std::string& host, const TlsCertificate& trusted) {
    return IssuerClient({absl::StrCat("https://", host, ":", listener->port()), TlsOptionsOf({}, trusted)}).Fetch();
  };
  CHECK((fetch("localhost", authority).value_or(IssuerClient::Document()).body == body));
  CHECK(absl::StrContains(fetch("127.0.0.1", authority).status().message(), "certificate"));
  CHECK(absl::StrContains(fetch("localhost", *MakeCertificateAuthority({"others"})).status().message(), "certificate"));
}

TEST_CASE("An HTTPS issuer may ask for a certificate, and its name may go unchecked", "[oauth]") {
  const TlsCertificate authority = *MakeCertificateAuthority({"issuers"});
  TlsOptions demanding = TlsOptionsOf(*IssueCertificate(authority, {"issuer", {"issuer.example"}}), authority);
  demanding.client_auth = TlsClientAuth::kRequired;
  const auto listener = *http::Listener::Start(
      {.bind = {"", "127.0.0.1", 0}, .tls = *net::TlsContext::Create(demanding)},
      [](const http::Request&) { return http::Response{.body = "keys"}; }, ThreadExecutorFactory());
  const auto fetch = [&](const TlsCertificate& own, const TlsCertificate& trusted) {
    TlsOptions tls = TlsOptionsOf(own, trusted);
    tls.verify_host_name = false;
    return IssuerClient({absl::StrCat("https://127.0.0.1:", listener->port()), tls}).Fetch();
  };
  const TlsCertificate node = *IssueCertificate(authority, {"node"});
  CHECK(fetch(node, authority).value_or(IssuerClient::Document()).body == "keys");
  CHECK_FALSE(fetch({}, authority).ok());
  CHECK_FALSE(fetch(node, *MakeCertificateAuthority({"others"})).ok());
}

TEST_CASE("A fetch ignores the proxy variables, and refuses a malformed URL without showing it", "[oauth]") {
  ScriptedIssuer issuer(HttpText("issuer")), proxy(HttpText("proxy"));
  const auto environment = std::to_array({"http_proxy", "no_proxy", "NO_PROXY"});
  std::vector<std::pair<const char*, std::string>> before;
  for (const char* const name : environment) {
    if (const char* const value = std::getenv(name)) before.emplace_back(name, value);
    ::unsetenv(name);
  }
  ::setenv("http_proxy", proxy.url().c_str(), 1);
  CHECK(IssuerClient({.url = issuer.url()}).Fetch().value_or(IssuerClient::Document()).body == "issuer");
  ::unsetenv("http_proxy");
  for (const auto& [name, value] : before) ::setenv(name, value.c_str(), 1);
  for (const char* const url : {"http://127.0.0.1:hunter2/", "http://hunter2 x/", "http://a:hunter2@127.0.0.1/"}) {
    const IssuerClient client({.url = url});
    CHECK_FALSE(client.status().ok());
    CHECK_FALSE(absl::StrContains(absl::StrCat(client.shown_url(), client.status().message()), "hunter2"));
  }
}

TEST_CASE("A client asks with its credentials, and no error shows them", "[oauth]") {
  ScriptedIssuer issuer(HttpText(R"({"access_token":"first","expires_in":"3600"})"));
  OAuthLoginOptions options{{issuer.url()}, "billing", "hunter2+", "read write"};
  const absl::StatusOr<OAuthToken> token = FetchOAuthToken(options);
  REQUIRE(token.ok());
  CHECK(token->value == "first");
  CHECK(token->expires_at > SystemClock()->WallNow() + absl::Minutes(50));
  CHECK(absl::StrContains(issuer.requests().at(0), "Authorization: Basic " + absl::Base64Escape("billing:hunter2+")));
  CHECK(absl::EndsWith(issuer.requests().at(0), "\r\n\r\ngrant_type=client_credentials&scope=read%20write"));
  options.url_encodes_credentials = true;
  issuer.Respond(HttpText(R"({"error":"invalid_client","error_description":"hunter2+ is wrong"})", 401));
  const absl::Status refused = FetchOAuthToken(options).status();
  CHECK(absl::StrContains(issuer.requests().at(1), absl::Base64Escape("billing:hunter2%2B")));
  CHECK(security::IsLoginFailure(refused));
  CHECK(absl::EndsWith(refused.message(), "the HTTP status is 401, invalid_client"));
  issuer.Respond(HttpText(R"({"access_token":"a\u0001role=admin"})"));
  CHECK_FALSE(FetchOAuthToken(options).ok());
  issuer.Respond(HttpText("", 503));
  CHECK(security::IsIssuerFailure(FetchOAuthToken(options).status()));

  const quorate::testing::TempDir dir;
  const std::string stored = NamedKey{"k"}.Token("ann", 1234);
  const auto read =
      FetchOAuthToken({.token_endpoint = {"file:" + dir.Write("token", "\xef\xbb\xbf" + stored + "\r\n")}});
  REQUIRE(read.ok());
  CHECK(read->value == stored);
  CHECK(read->expires_at == absl::FromUnixSeconds(1234));
}

TEST_CASE("A client keeps a valid token through an outage, and replaces a refused or an old one", "[oauth]") {
  ScriptedIssuer issuer(HttpText(R"({"access_token":"first","expires_in":3600})"));
  const auto log = std::make_shared<MemoryLog>();
  const auto source = StartTokenSource({{issuer.url()}, "billing", "hunter2"}, log);
  const auto becomes = [&](const std::string& token) {
    return WaitUntil([&] { return source->Current().value_or("") == token; }, kIssuerPatience);
  };
  CHECK(becomes("first"));
  issuer.Respond(HttpText("", 503));
  source->OnRefused();
  CHECK(WaitUntil([&] { return log->Count("event=oauth_token_failed") == 1; }, kIssuerPatience));
  CHECK(source->Current().value_or("") == "first");
  issuer.Respond(HttpText(R"({"access_token":"second","expires_in":1})"));
  CHECK(becomes("second"));
  issuer.Respond(HttpText(R"({"access_token":"third","expires_in":3600})"));
  CHECK(becomes("third"));
}

}  // namespace
}  // namespace quorate::oauth
