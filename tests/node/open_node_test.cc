// The cluster layer refuses what it lacks, and never runs without a setting that it was given.
#include "node/open_node.h"

#include <string>
#include <utility>

#include "quorate/owner_client.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

TEST_CASE("A node without the broker layer refuses the options that need it", "[node]") {
  NodeOptions options;
  options.is_broker = true;
  options.hosts_kafka_topics = false;
  std::string setting = "OAUTHBEARER on the listener CLIENTS";
  SECTION("Kafka's topics") {
    options.hosts_kafka_topics = true;
    setting = "hosts_kafka_topics";
  }
  SECTION("gRPC") {
    options.peer_tcp = false;
    setting = "(peer_tcp=false)";
  }
  SECTION("a listener for tokens") {
    options.security.listeners["CLIENTS"].sasl.emplace().mechanisms = {SaslMechanism::kOAuthBearer};
  }
  SECTION("a login with tokens") {
    options.security.listeners["CLIENTS"].login.emplace().mechanism = SaslMechanism::kOAuthBearer;
  }
  CHECK_THAT(OpenNode(std::move(options), {}).status().ToString(),
             matchers::Contains(setting + " needs the broker layer"));
}

TEST_CASE("A client of the cluster layer refuses OAUTHBEARER before it connects", "[node]") {
  OwnerClientOptions options{.servers = {{"", "unused.invalid", 1}}, .topic = "jobs"};
  SaslOptions& login = options.security.sasl.emplace();
  login.mechanism = SaslMechanism::kOAuthBearer;
  login.oauth = {.token_endpoint = {.url = "https://unused.invalid/token"}, .client_id = "a", .client_secret = "b"};
  CHECK_THAT(OwnerClient::CreateTcp(std::move(options)).status().ToString(),
             matchers::Contains("link quorate::client"));
}

}  // namespace
}  // namespace quorate::node
