// Fuzzes everything that reads a token or a key set. The input serves as a SASL message, as a token, as a token's
// header and claims, as a key set, and as a URL. Nobody has the private parts of the keys, so no input may log in.
#include <memory>
#include <string>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "broker/oauth/jwt.h"
#include "fuzz/fuzz.h"
#include "security/oauth_bearer.h"

namespace quorate {
namespace {

const oauth::KeySet& FuzzedKeys() {
  static const auto* const keys = new oauth::KeySet(*oauth::KeySet::Parse(absl::StrCat(
      R"({"keys":[{"kid":"r","kty":"RSA","e":"AQAB","n":")", absl::WebSafeBase64Escape(std::string(256, '\xc5')),
      R"("},{"kid":"e","kty":"EC","crv":"P-256","x":"aOfCZ0H-vTTGPeWUCVPWwj58G3N59k6nVncYd3PUjPs",)",
      R"("y":"F9pOGjsbKY3GeT8Ol1M16hSPfXy-NR3D5iA7TAJy2tE"}]})")));
  return *keys;
}

class FuzzedVerifier final : public security::TokenVerifier {
 public:
  std::function<bool()> FetchKeyOf(absl::string_view token) override {
    oauth::KeyIdOf(token).IgnoreError();
    return nullptr;
  }
  absl::StatusOr<security::VerifiedToken> Verify(absl::string_view token) override {
    const absl::Status status = FuzzedKeys().SignedClaims(token).status();
    fuzz::Promise(!status.ok(), "a token passed without the key's signature");
    return status;
  }
  void Stop() override {}
};

}  // namespace
}  // namespace quorate

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace quorate;
  const absl::string_view text = fuzz::AsText(data, size);
  fuzz::Promise(FuzzedKeys().ids().size() == 2, "a key didn't load");
  const auto verifier = std::make_shared<FuzzedVerifier>();
  const std::unique_ptr<security::SaslServer> server = security::NewBearerServer(verifier);
  for (int round = 0; round < 2; ++round) {
    server->Prepare(text);
    const absl::Status status = server->Step(text).status();
    fuzz::Promise(!server->done() && (status.ok() || security::IsLoginFailure(status)), "the server didn't refuse");
  }
  verifier->Verify(text).IgnoreError();
  oauth::ClaimedExpiryOf(text);
  // The signatures have the sizes that the two keys need, so that cjose gets to see the header.
  for (const size_t bytes : {64, 256}) {
    const std::string signature = absl::WebSafeBase64Escape(std::string(bytes, static_cast<char>(size)));
    verifier->Verify(absl::StrCat(absl::WebSafeBase64Escape(text), ".e30.", signature)).IgnoreError();
  }
  const auto claimed = oauth::CheckClaims(text, {.issuer = "i", .audiences = {"a"}}, absl::FromUnixSeconds(1000));
  fuzz::Promise(!claimed.ok() || (!claimed->user.empty() && claimed->lifetime > absl::ZeroDuration()),
                "claims passed without a user or a lifetime");
  oauth::KeySet::Parse(text).IgnoreError();
  security::CheckOAuthEndpoint({.url = std::string(text)}).IgnoreError();
  return 0;
}
