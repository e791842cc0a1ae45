// Tests a TestCluster with each security protocol, and the errors that a rejected admin client gets.
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "cluster/auth/access_control.h"
#include "quorate/admin_client.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"
#include "transport/harness.h"

namespace quorate {
namespace {

// The client must report a refusal at once. If it retried until its one-hour timeout, the test would time out.
absl::Status CreateTopicAs(TestCluster& cluster, ClientSecurity security, const std::string& topic) {
  const auto admin = AdminClient::Create({.servers = {cluster.node(1)->bound_endpoints().front()},
                                          .timeout = absl::Hours(1),
                                          .security = std::move(security)});
  if (!admin.ok()) return admin.status();
  const auto results = (*admin)->CreateTopics({{.name = topic}}, false);
  return results.ok() ? results->front().status : results.status();
}

TEST_CASE("A secured cluster replicates, and admits only its users", "[node]") {
  const SecurityProtocol protocol =
      GENERATE(SecurityProtocol::kSsl, SecurityProtocol::kSaslPlaintext, SecurityProtocol::kSaslSsl);
  INFO(ToString(protocol));
  const auto made = TestCluster::Create({.nodes = 3, .security_protocol = protocol});
  INFO(made.status());
  REQUIRE(made.ok());
  TestCluster& cluster = **made;
  CHECK(cluster.node(1)->image()->FindBroker(NodeId(1))->endpoints.front().security == protocol);
  CHECK(CreateTopicAs(cluster, cluster.client_security(), "orders") == absl::OkStatus());
  // Restart a node to test replication over this protocol. The node can rejoin the ISR only if its fetches work.
  REQUIRE(cluster.Stop(2) == absl::OkStatus());
  REQUIRE(cluster.Start(2) == absl::OkStatus());
  CHECK(cluster.WaitUntilInSync() == absl::OkStatus());
  CHECK(cluster.MoveLeader({"orders", 0}, 2) == absl::OkStatus());

  const absl::StatusOr<ClientSecurity> alice = cluster.AddUser("alice");
  REQUIRE(alice.status() == absl::OkStatus());
  CHECK(KafkaErrorOf(CreateTopicAs(cluster, *alice, "hers")) == kafka_errors::kTopicAuthorizationFailed);

  if (alice->sasl.has_value()) {
    ClientSecurity wrong = *alice;
    wrong.sasl->password = "hunter2";
    const absl::Status refused = CreateTopicAs(cluster, wrong, "t");
    CHECK(KafkaErrorOf(refused) == kafka_errors::kSaslAuthenticationFailed);
    CHECK(absl::StrContains(refused.message(), "the login as 'alice' with SCRAM-SHA-512 failed"));
    wrong.sasl.reset();
    CHECK(absl::StrContains(CreateTopicAs(cluster, wrong, "t").message(), "requires a SASL login"));
  }
  if (alice->tls.has_value()) {
    ClientSecurity distrustful = *alice;
    distrustful.tls->trust_pem = MakeCertificateAuthority({.subject = "another"})->certificate_pem;
    CHECK(absl::StrContains(CreateTopicAs(cluster, distrustful, "t").message(), "certificate"));
  }
}

TEST_CASE("One warning lists all listeners that accept remote clients without authentication", "[node]") {
  testing::MemoryLog log;
  NodeOptions options = SingleNodeOptions("/data");
  options.listeners.insert(options.listeners.end(), {{"SASL", "", 1}, {"MUTUAL", "", 2}, {"LOCAL", "127.0.0.2", 3}});
  options.security.listeners["SASL"].sasl.emplace();
  options.security.listeners["MUTUAL"].tls.emplace().client_auth = TlsClientAuth::kRequired;
  node::WarnOfOpenListeners(options, log);
  CHECK(log.Count("") == 0);
  options.security.listeners["MUTUAL"].tls->client_auth = TlsClientAuth::kRequested;
  options.listeners.back().host = "127.example";
  node::WarnOfOpenListeners(options, log);
  CHECK(log.Count("") == 1);
  CHECK(log.Count("listeners=\"MUTUAL://:2,LOCAL://127.example:3\"") == 1);
}

TEST_CASE("A client with SASL credentials refuses a listener without SASL", "[node]") {
  const auto cluster = TestCluster::Create({});
  REQUIRE(cluster.ok());
  const absl::Status status = CreateTopicAs(**cluster, {.sasl = SaslOptions{SaslMechanism::kPlain, "a", "b"}}, "t");
  CHECK(absl::StrContains(status.message(), "doesn't use SASL"));
  CHECK_FALSE((*cluster)->AddUser("alice").ok());
}

}  // namespace
}  // namespace quorate
