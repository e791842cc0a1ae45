// Tests how nodes and clients read their SASL settings, JAAS files and config providers.
#include <cstdlib>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "quorate/node_options.h"
#include "quorate/security.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate {
namespace {

constexpr char kSaslNode[] = R"(process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=CLIENT://localhost:9092,INTERNAL://localhost:9094,CONTROLLER://localhost:9093
listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
inter.broker.listener.name=INTERNAL
controller.listener.names=CONTROLLER
log.dirs=/data
sasl.enabled.mechanisms=PLAIN, scram-sha-512
listener.name.controller.sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
sasl.mechanism.controller.protocol=PLAIN
)";
constexpr char kPlainModuleText[] = "org.apache.kafka.common.security.plain.PlainLoginModule required ";
constexpr char kScramModuleText[] = "org.apache.kafka.common.security.scram.ScramLoginModule required ";

std::string SaslLogins(const std::string& password = "c-secret") {
  return absl::StrCat("listener.name.client.plain.sasl.jaas.config=", kPlainModuleText, "user_alice=\"a-secret\";\n",
                      "listener.name.internal.scram-sha-512.sasl.jaas.config=", kScramModuleText,
                      "username=\"broker\" password=\"b-secret\";\n",
                      "listener.name.controller.plain.sasl.jaas.config=", kPlainModuleText, "username=c password=\"",
                      password, "\" user_c=\"", password, "\";\n");
}

absl::StatusOr<NodeOptions> ParseSaslNode(const std::string& more, std::vector<std::string>* warnings = nullptr) {
  absl::StatusOr<NodeOptions> options = ParseServerProperties(kSaslNode + more, "f", {}, warnings);
  if (!options.ok()) return options;
  if (absl::Status bad = ValidateNodeOptions(*options); !bad.ok()) return bad;
  return options;
}

TEST_CASE("Beside a broker with logins, a controller listener is open only if its protocol is named", "[config]") {
  const std::string node = absl::StrCat(R"(process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=SASL_PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
inter.broker.listener.name=SASL_PLAINTEXT
controller.listener.names=CONTROLLER
log.dirs=/data
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=)",
                                        kPlainModuleText, "username=a password=b user_a=b;\n");
  const auto outcome = [&](const std::string& more) {
    return ParseServerProperties(node + more, "f", {}, nullptr).status();
  };
  CHECK(absl::StrContains(outcome("").message(), "CONTROLLER would let anybody in"));
  CHECK(outcome("listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT") ==
        absl::OkStatus());
}

class ScopedVariable {
 public:
  ScopedVariable(const char* name, const std::string& value) : name_(name) { ::setenv(name, value.c_str(), 1); }
  ~ScopedVariable() { ::unsetenv(name_); }

 private:
  const char* const name_;
};

TEST_CASE("Each listener has its own mechanisms, accounts and login") {
  std::vector<std::string> warnings;
  const auto options = ParseSaslNode(
      SaslLogins() + "connections.max.reauth.ms=1000\nlistener.name.client.plain.connections.max.reauth.ms=0\n",
      &warnings);
  INFO(options.status());
  REQUIRE(options.ok());
  CHECK(absl::StrJoin(warnings, "\n").empty());
  const ListenerSecurity& client = options->security.Of("CLIENT");
  CHECK(client.sasl->mechanisms == std::vector{SaslMechanism::kPlain, SaslMechanism::kScramSha512});
  CHECK(client.sasl->plain_accounts.at("alice") == "a-secret");
  CHECK(client.sasl->session_lifetimes ==
        std::map<SaslMechanism, absl::Duration>{{SaslMechanism::kScramSha512, absl::Seconds(1)}});
  CHECK_FALSE(client.login.has_value());
  CHECK(options->security.Of("INTERNAL").sasl->plain_accounts.empty());
  CHECK(options->security.Of("INTERNAL").login == SaslOptions{SaslMechanism::kScramSha512, "broker", "b-secret"});
  CHECK(options->security.Of("CONTROLLER").login == SaslOptions{SaslMechanism::kPlain, "c", "c-secret"});
}

TEST_CASE("An unusable SASL setting prevents startup, and no error shows a password") {
  const auto [line, expected] = GENERATE(table<std::string, std::string>({
      {"sasl.enabled.mechanisms=SCRAM-SHA-512,GSSAPI", "'GSSAPI' isn't supported"},
      {"listener.name.client.sasl.enabled.mechanisms=", "must name the mechanisms of CLIENT"},
      {"sasl.mechanism.controller.protocol=GSSAPI", "'GSSAPI' isn't supported"},
      {"sasl.mechanism.controller.protocol=SCRAM-SHA-256", "must be among"},
      {"quorate.peer.tcp.enable=false", "gRPC can't log in to CONTROLLER"},
      {"listener.name.client.plain.sasl.server.callback.handler.class=a.B", "Java class"},
      {"listener.name.client.plain.sasl.jaas.config=a.Ldap required password=hunter2;", "login module must be"},
      {"listener.name.client.plain.sasl.jaas.config=M required user_a=\"hunter2\"", "closing ';'"},
      {"listener.name.client.plain.sasl.jas.config=hunter2", "did you mean"},
      {"connection.max.reauth.ms=1", "did you mean"},
      {"listener.name.client.plain.sasl.jaas.config=M required user_a=\"${env:X}\";", "config.providers doesn't"},
      {absl::StrCat("listener.name.controller.plain.sasl.jaas.config=", kPlainModuleText, "user_c=hunter2;"),
       "must have this node's username"},
  }));
  const std::string message(ParseSaslNode(SaslLogins() + line).status().message());
  INFO(line << ": " << message);
  CHECK(absl::StrContains(message, expected));
  CHECK(absl::StrContains(message, "1 problem"));
  CHECK_FALSE(absl::StrContains(message, "hunter2"));
}

TEST_CASE("Validation rejects a SASL_SSL listener without security settings, and settings for an unknown listener") {
  NodeOptions options = SingleNodeOptions("/data");
  options.security.listeners["plaintext"].sasl = SaslServerOptions{{SaslMechanism::kScramSha512}};
  CHECK(absl::StrContains(ValidateNodeOptions(options).message(), "isn't among the listeners"));
  options.security.listeners.clear();
  options.listeners[0].listener = options.inter_broker_listener = "SASL_SSL";
  CHECK(absl::StrContains(ValidateNodeOptions(options).message(), "NodeOptions::security is for PLAINTEXT"));
}

TEST_CASE("Each listener uses its own section of the JAAS file named in KAFKA_OPTS") {
  CHECK(ParseServerProperties(kSaslNode, "f", {}, nullptr).ok());  // `storage format` needs no JAAS file
  CHECK(absl::StrContains(ParseSaslNode("").status().message(), "KAFKA_OPTS"));
  const testing::TempDir dir;
  const std::string file =
      dir.Write("jaas.conf", absl::StrCat("KafkaServer {", kPlainModuleText, "username=p password=q user_p=q;\n",
                                          kScramModuleText, "username=s password=t; };\ncontroller.KafkaServer {",
                                          kPlainModuleText, "username=c password=d user_c=d; };\nKafkaClient {",
                                          kScramModuleText, "username=k password=l; };"));
  const ScopedVariable variable("KAFKA_OPTS", "-Xmx1G -Djava.security.auth.login.config=" + file);
  const auto options = ParseSaslNode("");
  REQUIRE(options.ok());
  CHECK(options->security.Of("CLIENT").sasl->plain_accounts.at("p") == "q");
  CHECK(options->security.Of("INTERNAL").login->username == "s");
  CHECK(options->security.Of("CONTROLLER").login->username == "c");
  CHECK_FALSE(options->security.Of("CONTROLLER").sasl->plain_accounts.contains("p"));
  const auto client =
      ParseClientSecurity({{"security.protocol", "SASL_PLAINTEXT"}, {"sasl.mechanism", "SCRAM-SHA-256"}});
  CHECK(client.value_or(ClientSecurity()).sasl == SaslOptions{SaslMechanism::kScramSha256, "k", "l"});
}

TEST_CASE("A missing JAAS file stops only a node that needs it") {
  const testing::TempDir dir;
  const ScopedVariable variable("KAFKA_OPTS", "-Djava.security.auth.login.config=" + (dir / "none"));
  std::vector<std::string> warnings;
  CHECK(ParseSaslNode(SaslLogins(), &warnings).status() == absl::OkStatus());
  CHECK(absl::StrContains(absl::StrJoin(warnings, "\n"), dir / "none"));
  CHECK(absl::StrContains(ParseSaslNode("").status().message(), "KAFKA_OPTS"));
  dir.Write("none", "KafkaServer {");
  CHECK_FALSE(ParseSaslNode(SaslLogins()).ok());
}

TEST_CASE("A key applies to its listener if a variable has turned the name's underscores into dots") {
  const std::string listeners =
      "listeners=SASL_PLAINTEXT://:1,A://:2,A_PLAIN://:3,B-2://:4,CONTROLLER://localhost:9093\n"
      "listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,A:SASL_PLAINTEXT,A_PLAIN:SASL_PLAINTEXT,"
      "B-2:PLAINTEXT,CONTROLLER:PLAINTEXT\ninter.broker.listener.name=B-2\nlistener.name.b-2.max.connections=9\n";
  const auto options =
      ParseServerProperties(kSaslNode + listeners, "f",
                            {{"listener.name.sasl.plaintext.sasl.enabled.mechanisms", "SCRAM-SHA-256"},
                             {"listener.name.sasl.plaintext.scram.sha.256.connections.max.reauth.ms", "5"},
                             {"listener.name.b.2.max.connections", "7"},
                             {"listener.name.a.plain.sasl.jaas.config", absl::StrCat(kPlainModuleText, "user_a=b;")},
                             {"listener.name.a.plain.sasl.enabled.mechanisms", "SCRAM-SHA-512"}},
                            nullptr);
  REQUIRE(options.status() == absl::OkStatus());
  const SaslServerOptions& sasl = options->security.Of("SASL_PLAINTEXT").sasl.value();
  CHECK(sasl.mechanisms == std::vector{SaslMechanism::kScramSha256});
  CHECK(sasl.session_lifetimes.size() == 1);
  CHECK(options->listener_connections_max.at("B-2") == 7);
  CHECK(options->security.Of("A").sasl->plain_accounts.contains("a"));
  CHECK(options->security.Of("A_PLAIN").sasl->mechanisms == std::vector{SaslMechanism::kScramSha512});
}

TEST_CASE("A JAAS file may refer to the -D options of KAFKA_OPTS") {
  const testing::TempDir dir;
  const std::string file = dir.Write(
      "jaas.conf", absl::StrCat("KafkaServer {", kPlainModuleText, "username=p password=q user_p=\"a${secret}\"; };"));
  const std::string option = "-Djava.security.auth.login.config=" + file;
  {
    const ScopedVariable variable("KAFKA_OPTS", option);
    CHECK(absl::StrContains(ParseSaslNode("").status().message(), "user_p has a ${...}"));
  }
  const ScopedVariable variable("KAFKA_OPTS", option + " -Dsecret=b=${c}");
  CHECK(ParseSaslNode("").value().security.Of("CLIENT").sasl->plain_accounts.at("p") == "ab=${c}");
}

TEST_CASE("Config providers supply secrets") {
  const testing::TempDir dir;
  const std::string file = dir.Write("secrets", "other=x\nkey = from-file\n");
  dir.Write("key", "from-directory");
  const ScopedVariable variable("QUORATE_TEST_SECRET", "from-variable");
  std::string providers =
      "config.providers=f, d,e,vault\nconfig.providers.vault.class=a.Vault\nplugin.key=${vault:a:b}\n";
  for (const auto& [alias, name] : {std::pair{"f", "File"}, std::pair{"d", "Directory"}, std::pair{"e", "EnvVar"}}) {
    absl::StrAppend(&providers, "config.providers.", alias, ".class=org.apache.kafka.common.config.provider.", name,
                    "ConfigProvider\n");
  }
  const auto password = [&](const std::string& reference, const std::string& more = "") {
    const auto options = ParseSaslNode(providers + SaslLogins(reference) + more);
    return options.ok() ? options->security.Of("CONTROLLER").login->password : std::string(options.status().message());
  };
  CHECK(password("<${f:" + file + ":key}>") == "<from-file>");
  CHECK(password("${d:" + (dir / "") + ":key}") == "from-directory");
  CHECK(password("${e:QUORATE_TEST_SECRET}") == "from-variable");
  dir.Write("marked", "\xef\xbb\xbfhush");
  CHECK(password("${d:" + (dir / "") + ":marked}") == "hush");
  const std::string latin = dir.Write("latin", "# B\xfcro\nkey=Z\xfcrich\n");
  CHECK(absl::StrContains(password("${f:" + latin + ":key}"), "line 2: this line isn't UTF-8"));
  CHECK(absl::StrContains(password("${d:" + (dir / "") + ":latin}"), "line 1 isn't UTF-8"));
  CHECK(password("pa${ss}word") == "pa${ss}word");
  CHECK(absl::StrContains(password("${f:" + file + ":none}"), "lacks"));
  CHECK(absl::StrContains(password("${f:" + (dir / "") + ":key}"), "is a directory"));
  CHECK(absl::StrContains(password("${e:QUORATE_TEST_UNSET}"), "isn't set"));
  CHECK(absl::StrContains(password("${vault:a:b}"), "can't be loaded"));
  CHECK(absl::StrContains(password("${f:" + file + ":key}", "config.providers.f.param.allowed.paths=/opt"), "among"));
  CHECK(absl::StrContains(password("${e:QUORATE_TEST_SECRET}", "config.providers.e.param.allowlist.pattern=TEST.*"),
                          "doesn't match"));
  CHECK_FALSE(absl::StrContains(password("x", "num.partitions=${e:QUORATE_TEST_SECRET}"), "from-variable"));
}

TEST_CASE("The allowlist of environment variables is a Java regex that must match the whole name") {
  const ScopedVariable variable("QUORATE_RACK_12", "north");
  const auto rack = [](const std::string& pattern) {
    const auto options = ParseServerProperties(
        "process.roles=broker\nnode.id=2\ncontroller.listener.names=CONTROLLER\nlog.dirs=/data\n"
        "controller.quorum.voters=1@localhost:9093\nbroker.rack=${e:QUORATE_RACK_12}\nconfig.providers=e\n"
        "config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n",
        "f", {{"config.providers.e.param.allowlist.pattern", pattern}}, nullptr);
    return options.ok() ? options->rack : std::string(options.status().message());
  };
  for (const char* pattern : {R"(QUORATE_RACK_\d+)", R"([\w]+)", R"(\p{Upper}+_.*)", "(?i)quorate_.*",
                              "(?<own>QUORATE)_.*?", R"(\QQUORATE\E.*)", "^QUORATE_.*$", "[A-Z]++_?+.*+",
                              "OTHER|QUORATE_RACK_[0-9]{2}", "[[:upper:]_]+[[:digit:]]+"}) {
    INFO(pattern);
    CHECK(rack(pattern) == "north");
  }
  for (const char* pattern : {"", "QUORATE", "RACK_12", R"(QUORATE_RACK_\D+)", "QUORATE|OTHER"}) {
    INFO(pattern);
    CHECK(absl::StrContains(rack(pattern), "doesn't match config.providers.e.param.allowlist.pattern"));
  }
  for (const char* pattern :
       {"(?!SECRET).*", R"((Q).*\1)", "Q{1}+.*", "(QUORATE.*", "QUORATE.*)|(X", "[A-Z&&[^X]].*", "\xff"}) {
    INFO(pattern);
    const std::string error = rack(pattern);
    CHECK(absl::StrContains(error, "needs config.providers.e.param.allowlist.pattern, which has"));
    CHECK(absl::StrContains(error, "RE2"));
  }
}

TEST_CASE("A client accepts the property names of both the Java client and librdkafka") {
  const SaslOptions alice{SaslMechanism::kScramSha512, "alice", "a\"b"};
  std::map<std::string, std::string> properties = {
      {"security.protocol", "sasl_ssl "},
      {"sasl.mechanism", "SCRAM-SHA-512"},
      {"sasl.jaas.config", absl::StrCat(kScramModuleText, "username='alice' password=\"a\\\"b\";")}};
  CHECK(ParseClientSecurity(properties)->sasl == alice);
  CHECK(ParseClientSecurity(properties)->protocol() == SecurityProtocol::kSaslSsl);
  CHECK(ParseClientSecurity({{"security.protocol", "SASL_PLAINTEXT"},
                             {"sasl.mechanisms", "SCRAM-SHA-512"},
                             {"sasl.username", "alice"},
                             {"sasl.password", "a\"b"}})
            ->sasl == alice);
  properties["sasl.mechanism"] = "GSSAPI";
  CHECK(absl::StartsWith(ParseClientSecurity(properties).status().message(), "sasl.mechanism: 'GSSAPI' isn't"));
  properties["security.protocol"] = "TLS";
  CHECK(absl::StartsWith(ParseClientSecurity(properties).status().message(), "security.protocol: must be"));
}

}  // namespace
}  // namespace quorate
