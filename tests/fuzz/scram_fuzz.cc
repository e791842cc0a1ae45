// Fuzzes SASL logins. Each line of the input is one SASL token. The same tokens are fed to a server for each mechanism,
// and then to a SCRAM client.
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_split.h"
#include "fuzz/fuzz.h"
#include "security/sasl.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  using enum SaslMechanism;
  const std::vector<absl::string_view> tokens = absl::StrSplit(fuzz::AsText(data, size), '\n');
  // The password is random, so no input can log in.
  static const std::string password = RandomSecret();
  static const auto accounts = std::make_shared<security::SaslAccounts>(
      SaslServerOptions{.mechanisms = {kPlain, kScramSha256, kScramSha512}, .plain_accounts = {{"user", password}}},
      [](SaslMechanism mechanism, absl::string_view user) -> std::optional<ScramCredential> {
        if (user != "user") return std::nullopt;
        return MakeScramCredential(mechanism, password, "salt", kScramIterationsMin);
      },
      "key");
  for (const std::string& mechanism : accounts->mechanism_names()) {
    const std::unique_ptr<security::SaslServer> server = *accounts->Begin(mechanism, "server");
    for (const absl::string_view token : tokens) {
      const absl::Status status = server->Step(token).status();
      fuzz::Promise(status.ok() || security::IsLoginFailure(status),
                    "the server returned an error that isn't a login failure");
      fuzz::Promise(!server->done(), "the server accepted a client that doesn't know the password");
    }
  }
  static const auto login = std::make_shared<security::SaslLogin>(SaslOptions{kScramSha256, "user", password});
  const std::unique_ptr<security::SaslClient> client = login->Begin("client");
  client->Step("").IgnoreError();
  for (const absl::string_view token : tokens) {
    client->Step(token).IgnoreError();
    fuzz::Promise(!client->done(), "the client accepted a server that doesn't know the password");
  }
  return 0;
}
