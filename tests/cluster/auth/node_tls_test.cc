// Tests certificate renewal through AlterConfigs, the expiry warning, and HTTPS on a running node.
#include <poll.h>
#include <unistd.h>

#include <filesystem>
#include <future>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "net/bytes.h"
#include "net/certificates.h"
#include "net/dial.h"
#include "net/output_queue.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/admin_client.h"
#include "quorate/health.h"
#include "quorate/kafka_errors.h"
#include "quorate/node.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate {
namespace {

using matchers::Contains;

class NodeWithTls {
 public:
  static constexpr absl::Duration kTimeout = absl::Minutes(1);

  NodeWithTls() {
    TlsOptions tls{.key_store_file = Store("old.pem", absl::Minutes(10)), .trust_pem = authority.own().certificate_pem};
    tls.key_store_password = "store-password";
    options.listeners.front() = {"SSL", "127.0.0.1", 0};
    options.advertised_listeners.clear();
    options.inter_broker_listener = "SSL";
    options.security.listeners["SSL"].tls = tls;
    options.http_listener = "127.0.0.1:0";
    options.security.http_tls = authority.Server();
  }

  std::string Store(const std::string& name, absl::Duration lifetime, const std::string& subject = "node") {
    const TlsCertificate made = authority.Issue({subject, {"127.0.0.1"}, lifetime});
    return dir.Write(name, made.key_pem + made.certificate_pem);
  }

  void Start() {
    admin = nullptr;
    node = nullptr;
    absl::StatusOr<std::unique_ptr<Node>> made = Node::Create(options, {});
    REQUIRE(made.status() == absl::OkStatus());
    node = *std::move(made);
    REQUIRE(node->Start() == absl::OkStatus());
    REQUIRE(node->WaitUntilBrokerRunning(kTimeout) == absl::OkStatus());
    admin = *AdminClient::Create(
        {.servers = {node->bound_endpoints().front()}, .timeout = kTimeout, .security = {.tls = authority.Client()}});
  }

  absl::Status Set(const std::string& key, const std::string& value, bool validate_only = false) {
    const auto results =
        admin->AlterConfigs({{{ConfigResource::Type::kBroker, "1"}, {{.key = key, .value = value}}}}, validate_only);
    return results.ok() ? results->front().status : results.status();
  }

  std::string Problems() {
    std::string text;
    for (const HealthProblem& problem : CheckHealth(*admin)) {
      if (problem.kind == "certificate_expiring") text += problem.message;
    }
    return text;
  }

  // Sends a GET over TLS, and returns the whole response.
  std::string Get(const std::string& path) {
    std::promise<net::Dialled> promise;  // must outlive the thread
    const auto thread = *net::IoThread::Start();
    net::Dial::Start(thread.get(), node->http_endpoint().value(),
                     {.timeout = kTimeout, .tls = net::TlsContext::Of(authority.Client())},
                     [&promise](net::Dialled dialled) { promise.set_value(std::move(dialled)); });
    const net::Dialled dialled = promise.get_future().get();
    if (!dialled.status.ok()) return dialled.status.ToString();
    const net::Connection& connection = dialled.connection;
    net::OutputQueue output;
    output.Add({net::InMemory(absl::StrCat("GET ", path, " HTTP/1.1\r\n\r\n"))});
    CHECK(output.WriteTo(connection.fd, connection.tls.get()).value_or(false));
    std::string response;
    std::string room(net::TlsSession::kReadRoomMin, '\0');
    pollfd readable{connection.fd, POLLIN, 0};
    while (::poll(&readable, 1, static_cast<int>(absl::ToInt64Milliseconds(kTimeout))) == 1) {
      const auto received = connection.tls->Read(connection.fd, absl::MakeSpan(room));
      if (!received.ok() || received->ended) break;
      response.append(room, 0, received->bytes);
    }
    ::close(connection.fd);
    return response;
  }

  const quorate::testing::TestAuthority authority;
  const testing::TempDir dir;
  NodeOptions options = SingleNodeOptions(dir / "data", 0);
  std::unique_ptr<Node> node;
  std::unique_ptr<AdminClient> admin;
};

TEST_CASE("AlterConfigs renews an expiring certificate, and the new one is used after a restart", "[node]") {
  constexpr char kLocation[] = "listener.name.ssl.ssl.keystore.location";
  NodeWithTls test;
  test.Start();
  CHECK_THAT(test.Problems(), Contains("the certificate of listener SSL on node 1 expires at"));
  CHECK_THAT(test.Get("/metrics"), Contains(R"(quorate_tls_certificate_expiry_seconds{listener="SSL",store="key"})") &&
                                       Contains(R"(quorate_health_problems{kind="certificate_expiring"} 1)"));

  const std::string renewed = test.Store("new.pem", absl::Hours(24 * 90));
  const auto refusal = [&](const std::string& key, const std::string& value) {
    const absl::Status status = test.Set(key, value);
    CHECK(KafkaErrorOf(status) == kafka_errors::kInvalidRequest);
    return status.ToString();
  };
  CHECK_THAT(refusal(kLocation, test.dir / "none"), Contains("can't be read"));
  CHECK_THAT(refusal(kLocation, test.Store("other.pem", absl::Hours(24 * 90), "other")), Contains("another subject"));
  CHECK_THAT(refusal("ssl.keystore.location", renewed), Contains("listener.name.NAME"));
  CHECK_THAT(refusal("listener.name.controller.ssl.keystore.location", renewed), Contains("no TLS listener"));
  CHECK_THAT(refusal("listener.name.ssl.ssl.keystore.password", "hunter2"),
             Contains("restart") && !Contains("hunter2"));
  CHECK(test.Set("listener.name.ssl.ssl.keystore.password", "store-password") == absl::OkStatus());
  CHECK(test.Set(kLocation, renewed, /*validate_only=*/true) == absl::OkStatus());
  CHECK(test.node->image()->BrokerConfigs(NodeId(1)).empty());
  CHECK_FALSE(test.Problems().empty());

  CHECK(test.Set(kLocation, renewed) == absl::OkStatus());
  CHECK(test.Problems().empty());
  // Setting the same location again reloads the file.
  test.Store("new.pem", absl::Minutes(10));
  CHECK(test.Set(kLocation, renewed) == absl::OkStatus());
  CHECK_FALSE(test.Problems().empty());

  test.Store("new.pem", absl::Hours(24 * 90));
  REQUIRE(test.node->Shutdown(NodeWithTls::kTimeout) == absl::OkStatus());
  test.Start();
  CHECK(quorate::testing::WaitUntil([&] { return test.Problems().empty(); }, NodeWithTls::kTimeout));
}

TEST_CASE("Node::Create fails if a TLS listener has no key", "[node]") {
  NodeWithTls test;
  test.options.security.listeners["SSL"].tls = test.authority.Client();
  CHECK_THAT(Node::Create(test.options, {}).status().ToString(), Contains("listener SSL: a TLS listener needs a key"));
}

TEST_CASE("A node doesn't start with an expired certificate for other nodes", "[node]") {
  NodeWithTls test;
  test.Store("old.pem", -absl::Hours(1));
  CHECK_THAT(Node::Create(test.options, {}).status().ToString(),
             Contains("listener SSL: the certificate 'CN=node' expired at"));
  // Only clients use this listener now, and health reports its certificate.
  test.options.listeners.push_back({"PLAINTEXT", "127.0.0.1", 0});
  test.options.inter_broker_listener = "PLAINTEXT";
  CHECK(Node::Create(test.options, {}).status() == absl::OkStatus());
}

TEST_CASE("A node starts with its renewed key store, and falls back to the configured one", "[node]") {
  constexpr char kLocation[] = "listener.name.ssl.ssl.keystore.location";
  NodeWithTls test;
  const auto restart = [&] {
    REQUIRE(test.node->Shutdown(NodeWithTls::kTimeout) == absl::OkStatus());
    test.Start();
  };
  test.Start();
  REQUIRE(test.Set(kLocation, test.Store("new.pem", absl::Hours(24 * 90))) == absl::OkStatus());
  test.Store("old.pem", -absl::Hours(1));
  restart();
  CHECK(test.Problems().empty());
  std::filesystem::remove(test.dir / "old.pem");
  restart();

  // The metadata still decides after such a start.
  REQUIRE(test.Set(kLocation, test.Store("brief.pem", absl::Minutes(10))) == absl::OkStatus());
  CHECK_FALSE(test.Problems().empty());
  test.Store("old.pem", absl::Hours(24 * 90));
  test.Store("brief.pem", -absl::Hours(1));
  std::filesystem::remove(test.dir / "new.pem");
  restart();
  CHECK(test.Problems().empty());
}

TEST_CASE("DescribeConfigs shows the types of a broker's stores", "[node]") {
  NodeWithTls test;
  test.options.properties["ssl.keystore.type"] = "PEM";
  test.Start();
  const auto described = test.admin->DescribeConfigs({{ConfigResource::Type::kBroker, "1"}}).value();
  std::string types;
  for (const ConfigDescription& config : described.at(0).configs) {
    if (config.key.ends_with("store.type")) absl::StrAppend(&types, config.key, "=", config.value.value_or(""), " ");
  }
  CHECK(types == "ssl.keystore.type=PEM ssl.truststore.type=JKS ");
}

}  // namespace
}  // namespace quorate
