// Tests the SASL exchanges and the JAAS parser.
#include "security/sasl.h"

#include <memory>
#include <optional>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "security/jaas.h"
#include "support/catch.h"

namespace quorate::security {
namespace {

using enum SaslMechanism;

// The example of RFC 7677.
constexpr char kRfcClientNonce[] = "rOprNGfwEbeRWgbNEkqO";
constexpr char kRfcServerNonce[] = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
constexpr char kRfcClientFirst[] = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
constexpr char kRfcServerFirst[] =
    "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
constexpr char kRfcClientFinal[] =
    "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
constexpr char kRfcServerFinal[] = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=";

// Returns accounts whose only user is `name`, for all mechanisms. If `*exists` becomes false, SCRAM no longer finds the
// user.
std::shared_ptr<SaslAccounts> OneAccount(const std::string& name, const std::string& password,
                                         const bool* exists = nullptr) {
  const ScramLookup lookup = [=](SaslMechanism mechanism, absl::string_view user) -> std::optional<ScramCredential> {
    if (user != name || (exists != nullptr && !*exists)) return std::nullopt;
    std::string salt;
    absl::Base64Unescape("W22ZaJ0SNY7soEsUEjb6gQ==", &salt);
    return MakeScramCredential(mechanism, SaltPassword(mechanism, password, salt, 4096), salt, 4096);
  };
  return std::make_shared<SaslAccounts>(
      SaslServerOptions{.mechanisms = {kPlain, kScramSha256, kScramSha512}, .plain_accounts = {{name, password}}},
      lookup, "cluster");
}

// Runs a login, and returns the user that the server authenticated, or the error message.
std::string LogIn(const SaslAccounts& accounts, const SaslOptions& options) {
  const std::unique_ptr<SaslClient> client = std::make_shared<SaslLogin>(options)->Begin(RandomSecret());
  const std::unique_ptr<SaslServer> server = *accounts.Begin(ToString(options.mechanism), RandomSecret());
  absl::StatusOr<std::string> token = client->Step("");
  while (token.ok() && !client->done()) {
    token = server->Step(*token);
    if (token.ok()) token = client->Step(*token);
  }
  CHECK(server->done() == token.ok());
  CHECK(IsLoginFailure(token.status()) != token.ok());
  return token.ok() ? server->user() : std::string(token.status().message());
}

TEST_CASE("Both sides of SCRAM produce the messages of RFC 7677") {
  const auto client = std::make_shared<SaslLogin>(SaslOptions{kScramSha256, "user", "pencil"})->Begin(kRfcClientNonce);
  CHECK(client->Step("").value_or("") == kRfcClientFirst);
  CHECK(client->Step(kRfcServerFirst).value_or("") == kRfcClientFinal);
  CHECK_FALSE(client->done());
  CHECK(client->Step(kRfcServerFinal).ok());
  CHECK(client->done());

  const auto server = *OneAccount("user", "pencil")->Begin("SCRAM-SHA-256", kRfcServerNonce);
  CHECK(server->Step(kRfcClientFirst).value_or("") == kRfcServerFirst);
  CHECK_FALSE(server->done());
  CHECK(server->Step(kRfcClientFinal).value_or("") == kRfcServerFinal);
  CHECK(server->done());
}

TEST_CASE("A wrong password and an unknown user get the same refusal") {
  const SaslMechanism mechanism = GENERATE(kPlain, kScramSha256, kScramSha512);
  const std::string name = "a,b=c ü";
  const auto accounts = OneAccount(name, "pä ss");
  CHECK(LogIn(*accounts, {mechanism, name, "pä ss"}) == name);
  const std::string refusal = LogIn(*accounts, {mechanism, name, "pä s"});
  CHECK(absl::StartsWith(refusal, "Authentication failed"));
  CHECK(LogIn(*accounts, {mechanism, "nobody", "pä ss"}) == refusal);
  CHECK(LogIn(*accounts, {mechanism, "nobody", "nobody"}) == refusal);
}

TEST_CASE("An unknown user gets a fake salt that never changes and has the length of a real salt") {
  const ScramCredential first = OneAccount("user", "x")->CredentialOf(kScramSha512, "nobody");
  CHECK(first == OneAccount("other", "y")->CredentialOf(kScramSha512, "nobody"));
  CHECK(first.salt != OneAccount("user", "x")->CredentialOf(kScramSha512, "somebody").salt);
  CHECK(first.salt.size() == RandomSecret().size());
  CHECK(first.salt.size() == MakeScramUser("a", ScramMechanism::kSha512, "b", SystemRandom())->credential.salt.size());
}

TEST_CASE("A SCRAM server refuses a replay, a changed message and a deleted user") {
  bool exists = true;
  const auto accounts = OneAccount("user", "pencil", &exists);
  const auto refuses = [&](const char* nonce, const std::string& final, bool stays = true) {
    const auto server = *accounts->Begin("SCRAM-SHA-256", nonce);
    REQUIRE(server->Step(kRfcClientFirst).ok());
    exists = stays;
    return !server->Step(final).ok() && !server->Step(kRfcClientFinal).ok() && !server->done();
  };
  CHECK(refuses("another", kRfcClientFinal));
  CHECK(refuses(kRfcServerNonce, absl::StrReplaceAll(kRfcClientFinal, {{"biws", "eSws"}})));
  CHECK(refuses(kRfcServerNonce, absl::StrCat("c=biws,r=", kRfcClientNonce, kRfcServerNonce, ",p=")));
  CHECK(refuses(kRfcServerNonce, kRfcClientFinal, false));
}

TEST_CASE("A SCRAM login succeeds even if the user's salt changes during the exchange") {
  const ScramLookup resalting = [](SaslMechanism mechanism, absl::string_view /*user*/) {
    const std::string salt = RandomSecret();
    return MakeScramCredential(mechanism, SaltPassword(mechanism, "pencil", salt, 4096), salt, 4096);
  };
  const auto accounts = std::make_shared<SaslAccounts>(SaslServerOptions{{kScramSha256}}, resalting, "");
  CHECK(LogIn(*accounts, {kScramSha256, "user", "pencil"}) == "user");
}

TEST_CASE("Malformed first tokens are refused") {
  using std::string_literals::operator""s;
  const auto accounts = OneAccount("user", "pencil");
  for (const char* first : {"", "n,,n=,r=x", "n,,n=user,r=", "p=tls-unique,,n=user,r=x", "n,a=root,n=user,r=x",
                            "n,,m=ext,n=user,r=x", "n,,n=us=er,r=x", "n,,n=user,r=x,tokenauth=true"}) {
    INFO(first);
    CHECK_FALSE((*accounts->Begin("SCRAM-SHA-512", "nonce"))->Step(first).ok());
  }
  CHECK((*accounts->Begin("SCRAM-SHA-512", "nonce"))->Step("n,a=user,n=user,r=x,other=1").ok());
  for (const std::string& token : {""s, "user\0pencil"s, "root\0user\0pencil"s, "\0user\0pencil\0"s, "\0user\0"s}) {
    CHECK_FALSE((*accounts->Begin("PLAIN", ""))->Step(token).ok());
  }
  CHECK((*accounts->Begin("PLAIN", ""))->Step("user\0user\0pencil"s).ok());
  CHECK(KafkaErrorOf(accounts->Begin("GSSAPI", "nonce").status()) == kafka_errors::kUnsupportedSaslMechanism);
}

TEST_CASE("A SCRAM client refuses a wrong server signature, a wrong nonce and an extreme iteration count") {
  const auto login = std::make_shared<SaslLogin>(SaslOptions{kScramSha256, "user", "pencil"});
  const auto accepts = [&](const std::string& first, const std::string& final) {
    const std::unique_ptr<SaslClient> client = login->Begin(kRfcClientNonce);
    return client->Step("").ok() && client->Step(first).ok() && (final.empty() || client->Step(final).ok());
  };
  CHECK(accepts(kRfcServerFirst, kRfcServerFinal));
  CHECK_FALSE(accepts(kRfcServerFirst, "v="));
  CHECK_FALSE(accepts(absl::StrReplaceAll(kRfcServerFirst, {{"4096", "1"}}), ""));
  CHECK_FALSE(accepts(absl::StrReplaceAll(kRfcServerFirst, {{"4096", "2000000000"}}), ""));
  CHECK_FALSE(accepts(absl::StrReplaceAll(kRfcServerFirst, {{"r=rOpr", "r=xOpr"}}), ""));
}

TEST_CASE("The JAAS parser handles words, quotes, escapes and comments as Java does") {
  const absl::StatusOr<LoginModule> module = ParseJaasValue(
      "a.b.Module REQUIRED /* why */ user_a-b=1x 'user_c d' = 'e\"f' p=\"a\\\"\\\\;//\\t\\101\" ; // end");
  REQUIRE(module.ok());
  CHECK(module->name == "a.b.Module");
  CHECK(module->options ==
        std::map<std::string, std::string>{{"user_a-b", "1x"}, {"user_c d", "e\"f"}, {"p", "a\"\\;//\tA"}});

  const absl::StatusOr<JaasSections> file =
      ParseJaasFile("\xEF\xBB\xBFKafkaServer {\r\n A required;\r\n B optional x=y;\r\n};\r\nx.KafkaServer { };\r\n");
  REQUIRE(file.ok());
  CHECK(file->at("KafkaServer").size() == 2);
  CHECK(file->at("x.KafkaServer").empty());
  CHECK(ParseJaasFile("// why\rA {\r M required;\r};\r").value().contains("A"));
}

TEST_CASE("A JAAS value may keep the line continuations of a properties file") {
  const absl::StatusOr<LoginModule> module = ParseJaasValue("M required \\\n  a=\"b\\\\\"\\\r\n c=d \\ ;");
  REQUIRE(module.ok());
  CHECK(module->options == std::map<std::string, std::string>{{"a", "b\\"}, {"c", "d"}});
}

TEST_CASE("A JAAS error gives the line and column, and quotes none of the input") {
  for (const char* text : {"", "M", "M hunter2;", "M required p=\"hunter2\"", "M required p=\"hunter2;",
                           "M required hunter2;", "M required p=hunter2!x;", "M required; hunter2 required;"}) {
    const std::string message(ParseJaasValue(text).status().message());
    INFO(text << ": " << message);
    CHECK(absl::StrContains(message, "(line 1, column "));
    CHECK_FALSE(absl::StrContains(message, "hunter2"));
  }
  CHECK(ParseJaasFile("A {\n M required;\n}\nB {};").status().message() == "expected ';' after '}' (line 4, column 1)");
  CHECK(ParseJaasFile("// B\xfcro\nA { M required p=\"\\374\"; };")->at("A")[0].options.at("p") == "\xc3\xbc");
  CHECK(ParseJaasFile("A {\n M required p=\"Z\xfcrich\"; };").status().message() ==
        "a name or value isn't UTF-8 text: save the file as UTF-8 (line 2, column 15)");
  CHECK(absl::StrContains(ParseJaasFile(absl::string_view("/\0/\0", 4)).status().message(), "isn't UTF-8"));
}

}  // namespace
}  // namespace quorate::security
