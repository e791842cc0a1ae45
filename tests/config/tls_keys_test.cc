// Tests how nodes and clients read their ssl.* configuration keys.
#include <map>
#include <string>
#include <vector>

#include "absl/strings/str_join.h"
#include "config/keys.h"
#include "quorate/node_options.h"
#include "quorate/tls.h"
#include "support/catch.h"

namespace quorate {
namespace {

using matchers::Contains;

constexpr char kTlsNode[] = R"(process.roles=broker
node.id=1
controller.quorum.voters=2@localhost:9090
listeners=REPLICATION-9091://localhost:9091,CLIENT://localhost:9092,OPEN://localhost:9094
listener.security.protocol.map=REPLICATION-9091:SSL,CLIENT:SASL_SSL,OPEN:PLAINTEXT,CONTROLLER:SSL,ELSEWHERE:SSL
inter.broker.listener.name=REPLICATION-9091
controller.listener.names=CONTROLLER
log.dirs=/data
sasl.enabled.mechanisms=SCRAM-SHA-512
ssl.keystore.location=/node.jks
ssl.keystore.password=store-secret
)";

absl::StatusOr<NodeOptions> ParseTlsNode(const std::string& more, std::vector<std::string>* warnings = nullptr) {
  return ParseServerProperties(kTlsNode + more, "f", {}, warnings);
}

TEST_CASE("A listener can override individual ssl keys and still inherit the other ssl keys") {
  std::vector<std::string> warnings;
  const auto options = ParseTlsNode(R"(ssl.client.auth=REQUIRED
ssl.principal.mapping.rules=RULE:^CN=(.*?),.*$/$1/,DEFAULT
ssl.enabled.protocols=TLSv1.2, TLSv1.3
ssl.keystore.type=pkcs12
listener.name.replication-9091.ssl.keystore.location=/replication.p12
listener.name.controller.ssl.endpoint.identification.algorithm=
listener.name.controller.ssl.truststore.certificates=-----BEGIN CERTIFICATE-----\
  AA-----END CERTIFICATE-----
quorate.http.listener=https://:9644
)",
                                    &warnings);
  REQUIRE(options.status() == absl::OkStatus());
  CHECK(absl::StrJoin(warnings, "\n").empty());
  const TlsOptions replication = options->security.Of("REPLICATION-9091").tls.value();
  CHECK(replication.key_store_file == "/replication.p12");
  CHECK(replication.key_store_password == "store-secret");
  CHECK(replication.client_auth == TlsClientAuth::kRequired);
  CHECK(replication.principal_mapping_rules == "RULE:^CN=(.*?),.*$/$1/,DEFAULT");
  CHECK(replication.protocols == std::vector<std::string>{"TLSv1.2", "TLSv1.3"});
  CHECK(replication.verify_host_name);
  const TlsOptions controller = options->security.Of("CONTROLLER").tls.value();
  CHECK(controller.key_store_file == "/node.jks");
  CHECK(controller.trust_pem == "-----BEGIN CERTIFICATE-----AA-----END CERTIFICATE-----");
  CHECK_FALSE(controller.verify_host_name);
  CHECK_FALSE(options->security.Of("OPEN").tls.has_value());
  CHECK(options->http_listener == ":9644");
  CHECK(options->security.http_tls.value().key_store_file == "/node.jks");
  for (const auto& [key, value] : options->properties) CHECK_THAT(value, !Contains("store-secret"));

  // CLIENT is a SASL_SSL listener. SASL_SSL and HTTPS listeners ignore the unprefixed ssl.client.auth. They read only
  // listener.name.NAME.ssl.client.auth.
  CHECK(options->security.Of("CLIENT").tls.value().client_auth == TlsClientAuth::kNone);
  CHECK(options->security.http_tls.value().client_auth == TlsClientAuth::kNone);
  CHECK(ParseTlsNode("listener.name.client.ssl.client.auth=required")->security.Of("CLIENT").tls.value().client_auth ==
        TlsClientAuth::kRequired);
}

TEST_CASE("An unusable ssl setting prevents startup") {
  const auto refusal = [](const std::string& line) { return ParseTlsNode(line).status().ToString(); };
  CHECK_THAT(refusal("ssl.client.auth=true"), Contains("must be none, requested or required"));
  CHECK_THAT(refusal("ssl.keystore.type=PKCS11"), Contains("must be JKS, PKCS12 or PEM"));
  CHECK_THAT(refusal("ssl.endpoint.identification.algorithm=ldaps"), Contains("must be https"));
  CHECK_THAT(refusal("ssl.engine.factory.class=com.example.Engine"), Contains("Java class"));
  CHECK_THAT(refusal("ssl.trustmanager.algorithm=SPIFFE"), Contains("must be PKIX"));
  CHECK_THAT(refusal("listener.name.CLIENT.ssl.client.auth=required"), Contains("names no listener"));
  CHECK_THAT(refusal("listener.name.clinet.ssl.client.auth=required"), Contains("names no listener"));
  CHECK(refusal("listener.name.elsewhere.ssl.client.auth=required") == "OK");
  CHECK_THAT(refusal("quorate.http.listener=:9644\nlistener.name.http.ssl.client.auth=required"), Contains("https://"));
}

TEST_CASE("Warnings don't leak a multi-line private key when its continuation backslashes are missing") {
  for (const std::string start : {"ssl.keystore.key=", "ssl.keystore.key=\n"}) {
    std::vector<std::string> warnings;
    const auto options = ParseTlsNode(
        start + "-----BEGIN PRIVATE KEY-----\nMIGHsecret+/\nsecret==\n-----END PRIVATE KEY-----\nbroker.rack=a",
        &warnings);
    REQUIRE(options.ok());
    CHECK(options->rack == "a");
    CHECK_THAT(absl::StrJoin(warnings, "\n"), Contains("only after a backslash") && !Contains("secret"));
  }
}

TEST_CASE("A password that slipped onto a line of its own isn't shown") {
  for (const char* const lines :
       {"ssl.key.password=\\\n\nhush", "ssl.key.password=\nhush.x=y", "ssl.key.password=first\nhush half",
        "ssl.key.password=\nhush\nssl.truststore.password=\nhush", "ssl.key.password=\nhush\nhush.hush",
        "listener.name.client.scram-sha-512.sasl.jaas.config=M required \\ \nusername=a password=\n\"hush.x=\";"}) {
    std::vector<std::string> warnings;
    const auto options = ParseTlsNode(std::string(lines) + "\nsome.plugin=1", &warnings);
    CHECK_THAT(absl::StrJoin(warnings, "\n") + options.status().ToString(),
               Contains("a backslash is missing") && Contains("some.plugin") && !Contains("hush"));
  }
}

TEST_CASE("ACL settings cause a warning if no authorizer is configured") {
  const auto warned = [](const std::string& more) {
    std::vector<std::string> warnings;
    REQUIRE(ParseTlsNode(more, &warnings).status() == absl::OkStatus());
    return absl::StrJoin(warnings, "\n");
  };
  for (const std::string more : {"super.users=User:a\n", "allow.everyone.if.no.acl.found=false\n"}) {
    CHECK_THAT(warned(more), Contains("authorizer.class.name"));
    CHECK_THAT(warned(more + "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
               !Contains("authorizer.class.name"));
  }
}

TEST_CASE("Only a listener's keystore and truststore paths may be set at run time, and only for one broker") {
  const auto check = [](const std::string& key, const std::string& value, bool for_all) {
    return config::CheckBrokerConfigs({{key, value}}, for_all).ToString();
  };
  CHECK(check("listener.name.client.ssl.keystore.location", "/new.jks", false) == "OK");
  CHECK_THAT(check("listener.name.client.ssl.keystore.location", "/new.jks", true), Contains("broker id must be"));
  CHECK_THAT(check("listener.name.client.ssl.truststore.location", " ", false), Contains("must not be empty"));
  CHECK_THAT(check("ssl.keystore.location", "/new.jks", false), Contains("only listener.name.NAME."));
  CHECK_THAT(check("listener.name.client.ssl.key.password", "hunter2", false),
             Contains("Cannot update") && !Contains("hunter2"));
}

TEST_CASE("A client's TLS options come from Java's keys or from librdkafka's") {
  const auto java = TlsOptionsFromClientProperties({{"ssl.truststore.location", "/trust.jks "},
                                                    {"ssl.truststore.type", "JKS"},
                                                    {"ssl.endpoint.identification.algorithm", ""},
                                                    {"ssl.protocol", "TLSv1.3"},
                                                    {"linger.ms", "5"}});
  REQUIRE(java.ok());
  CHECK(java->trust_store_file == "/trust.jks");
  CHECK_FALSE(java->verify_host_name);
  const auto c = TlsOptionsFromClientProperties({{"ssl.ca.location", "probe"},
                                                 {"ssl.certificate.location", "/a.crt"},
                                                 {"ssl.key.location", "/a.key"},
                                                 {"ssl.cipher.suites", "ECDHE+AESGCM:!SHA1"}});
  REQUIRE(c.ok());
  CHECK(c->trust_store_file.empty());
  CHECK(c->certificate_file == "/a.crt");
  CHECK(c->key_file == "/a.key");
  CHECK(c->verify_host_name);
  CHECK_THAT(absl::StrJoin(c->cipher_suites, " "), Contains("ECDHE+AESGCM !SHA1 TLS_AES_128_GCM_SHA256"));
  for (const std::string key : {"ssl.crl.location", "ssl.trustore.location", "enable.ssl.certificate.verification"}) {
    CHECK_THAT(TlsOptionsFromClientProperties({{key, "false"}}).status().ToString(), Contains(key));
  }
}

}  // namespace
}  // namespace quorate
