// The ways around a broker's logins: its other listener, a deleted user's connections, and the HTTP port.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/server/test_client.h"
#include "net/certificates.h"
#include "node/member_start.h"
#include "quorate/admin_client.h"
#include "quorate/blocking.h"
#include "quorate/cluster_member.h"
#include "quorate/producer.h"
#include "quorate/test_cluster.h"
#include "security/sasl.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"
#include "transport/tcp_rpc_client.h"
#include "wire/messages/metadata.h"
#include "wire/messages/security.h"

namespace quorate::logins_test {
namespace {

using matchers::Contains;
constexpr absl::Duration kLoginsWait = absl::Seconds(60);

TEST_CASE("An instance with logins opens beside an open listener only if that one's protocol is named", "[logins]") {
  const auto plan = [](const std::string& secured, const std::string& named, std::optional<TlsOptions> tls = {}) {
    ClusterMemberOptions options{.cluster_name = "shop", .members = "1@127.0.0.1:9093", .id = NodeId(1)};
    options.storage.path = "unused";
    options.tls = std::move(tls);
    options.configure = [&](NodeOptions& node) {
      node.security.listeners[secured].sasl = {{SaslMechanism::kPlain}, {{"shop", "secret"}}};
      node.security.listeners[secured].login = {SaslMechanism::kPlain, "shop", "secret"};
      if (!named.empty()) node.security_protocols.emplace_back(named, node.security.Of(named).protocol());
    };
    return node::PlanMember(std::move(options));
  };
  for (const auto& [secured, other] : {std::pair("PLAINTEXT", "CONTROLLER"), std::pair("CONTROLLER", "PLAINTEXT")}) {
    for (const char* named : {"", secured})
      CHECK_THAT(plan(secured, named).status().ToString(), Contains(absl::StrCat(other, " would let anybody in")));
    CHECK(plan(secured, other).status() == absl::OkStatus());
  }
  const testing::TestAuthority authority;
  CHECK_THAT(plan("SSL", "", authority.Server(TlsClientAuth::kNone)).status().ToString(), Contains("anybody"));
  const auto closed = plan("SSL", "", authority.Server(TlsOptions().client_auth));
  CHECK(closed.value().node.security.Of("CONTROLLER").tls.value().client_auth == TlsClientAuth::kRequired);
}

void LogIn(kafka::testing::TestClient& client, const SaslOptions& user) {
  client.Ask<wire::SaslHandshakeResponse>(wire::SaslHandshakeRequest{std::string(ToString(user.mechanism))}, 1);
  const auto login = std::make_shared<security::SaslLogin>(user);
  const std::unique_ptr<security::SaslClient> exchange = login->Begin(RandomSecret());
  for (std::string token = exchange->Step("").value(); !exchange->done();) {
    const auto response = client.Ask<wire::SaslAuthenticateResponse>(wire::SaslAuthenticateRequest{token}, 2);
    token = exchange->Step(response.auth_bytes).value();
  }
}

TEST_CASE("A deleted credential's connections close, and no others", "[logins]") {
  const auto cluster = TestCluster::Create({.security_protocol = SecurityProtocol::kSaslPlaintext}).value();
  const std::vector<Endpoint> ports = cluster->node(1)->bound_endpoints();
  const SaslOptions alice = cluster->AddUser("alice").value().sasl.value();
  kafka::testing::TestClient of_alice(ports.front().port);
  kafka::testing::TestClient of_bob(ports.front().port);
  LogIn(of_alice, alice);
  LogIn(of_bob, cluster->AddUser("bob").value().sasl.value());
  const auto rpc = transport::NewTcpRpcClient({.connect_timeout = kLoginsWait},
                                              {.login = std::make_shared<security::SaslLogin>(alice)})
                       .value();
  const auto list_topics = [&] {
    const auto send = [&](auto done) {
      rpc->Call(ports.back(), "/quorate.v1.Admin/ListTopics", "", kLoginsWait, std::move(done));
    };
    return Await<absl::StatusOr<std::string>>(send).status();
  };
  REQUIRE(list_topics() == absl::OkStatus());

  const auto admin = AdminClient::Create({.servers = {ports.front()}, .security = cluster->client_security()}).value();
  REQUIRE(admin->AlterScramUsers({{.name = "alice"}}).value().front() == absl::OkStatus());
  CHECK(of_alice.IsClosed());
  CHECK(testing::WaitUntil([&] { return !list_topics().ok(); }, kLoginsWait));
  CHECK(of_bob.Ask<wire::MetadataResponse>(wire::MetadataRequest(), 12).brokers.size() == 1);
}

TEST_CASE("The HTTP port names only what User:ANONYMOUS may describe", "[logins]") {
  TestClusterOptions options{.nodes = 3, .security_protocol = SecurityProtocol::kSaslPlaintext};
  options.configure = [](NodeOptions& node) { node.http_listener = "127.0.0.1:0"; };
  const auto cluster = TestCluster::Create(options).value();
  Node* const node = cluster->node(1);
  const auto admin =
      AdminClient::Create({.servers = {node->bound_endpoints().front()}, .security = cluster->client_security()})
          .value();
  const auto allow = [&](AclResourceType type, const char* name, const char* host, AclPermission permission) {
    const AclBinding acl{type,      name, AclPatternType::kLiteral, "User:ANONYMOUS", host, AclOperation::kDescribe,
                         permission};
    REQUIRE(admin->CreateAcls({acl}).value().front() == absl::OkStatus());
  };
  const auto producer = Producer::Create(node, {}).value();
  for (const char* topic : {"payroll", "weather"}) {
    REQUIRE(cluster->CreateTopic({.name = topic, .assignments = {{NodeId(1)}}}) == absl::OkStatus());
    producer->Send({.topic = topic, .value = "x"}, [](const auto& /*stored*/) {});
    REQUIRE(producer->Flush(kLoginsWait) == absl::OkStatus());
    for (const char* group : {"auditors", "farmers"})
      REQUIRE(admin->AlterGroupOffsets(group, {{.partition = {topic, 0}, .offset = 0}}).ok());
  }
  const auto get = [&](const char* path) {
    const std::string request = absl::StrCat("GET ", path, " HTTP/1.1\r\nHost: localhost\r\n\r\n");
    return testing::SendBytes(node->http_endpoint().value().port, request, kLoginsWait).value();
  };
  const auto everything = [&] { return get("/metrics") + get("/status.json?topic=payroll") + get("/health/in-sync"); };
  const auto shows = [&](const char* text) {
    return testing::WaitUntil([&] { return absl::StrContains(everything(), text); }, kLoginsWait);
  };
  CHECK_THAT(everything(), Contains("quorate_topics") && !Contains("payroll") && !Contains("weather"));

  allow(AclResourceType::kTopic, "weather", "*", AclPermission::kAllow);
  allow(AclResourceType::kTopic, "payroll", "192.0.2.1", AclPermission::kAllow);
  allow(AclResourceType::kGroup, "farmers", "127.0.0.1", AclPermission::kAllow);
  CHECK((shows("topic=\"weather\"") && shows("\"name\":\"weather\"") && shows("\"id\":\"farmers\"")));
  CHECK_THAT(everything(), !Contains("payroll") && !Contains("auditors"));

  // A partition that has lost its only replica is named in a problem's text.
  REQUIRE(cluster->CreateTopic({.name = "merger", .assignments = {{NodeId(3)}}}) == absl::OkStatus());
  REQUIRE(cluster->Stop(3) == absl::OkStatus());
  CHECK(shows("partitions_offline, whose details"));
  CHECK_THAT(everything(), !Contains("merger"));
  allow(AclResourceType::kTopic, "*", "*", AclPermission::kAllow);
  CHECK(shows("without a leader: merger-0"));
  allow(AclResourceType::kTopic, "merger", "*", AclPermission::kDeny);
  CHECK_THAT(everything(), Contains("payroll") && !Contains("merger"));
}

}  // namespace
}  // namespace quorate::logins_test
