// An issuer's key, which signs tokens with any header and any claims.
#ifndef QUORATE_TESTS_BROKER_OAUTH_SIGNING_KEY_H_
#define QUORATE_TESTS_BROKER_OAUTH_SIGNING_KEY_H_

#include <cjose/cjose.h>

#include <cstdlib>
#include <map>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "quorate/security.h"
#include "support/catch.h"

namespace quorate::oauth::testing {

class SigningKey {
 public:
  static SigningKey Rsa(size_t bits = 2048) {
    return SigningKey(cjose_jwk_create_RSA_random(bits, nullptr, 0, nullptr));
  }
  static SigningKey Ec(cjose_jwk_ec_curve curve = CJOSE_JWK_EC_P_256) {
    return SigningKey(cjose_jwk_create_EC_random(curve, nullptr));
  }
  static SigningKey Secret(const std::string& bytes) {
    return SigningKey(cjose_jwk_create_oct_spec(reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size(), nullptr));
  }

  // `members` are added to the key's JSON object.
  [[nodiscard]] std::string Published(const std::string& members, bool with_private_part = false) const {
    const std::unique_ptr<char, decltype(&std::free)> json(cjose_jwk_to_json(key_.get(), with_private_part, nullptr),
                                                           &std::free);
    REQUIRE(json != nullptr);
    return absl::StrCat("{", members, ",", json.get() + 1);
  }

  [[nodiscard]] std::string Sign(const std::map<std::string, std::string>& header, const std::string& claims) const {
    cjose_header_t* const fields = cjose_header_new(nullptr);
    for (const auto& [name, value] : header) cjose_header_set(fields, name.c_str(), value.c_str(), nullptr);
    cjose_jws_t* const token =
        cjose_jws_sign(key_.get(), fields, reinterpret_cast<const uint8_t*>(claims.data()), claims.size(), nullptr);
    const char* exported = nullptr;
    REQUIRE((token != nullptr && cjose_jws_export(token, &exported, nullptr)));
    std::string text = exported;
    cjose_jws_release(token);
    cjose_header_release(fields);
    return text;
  }

 private:
  explicit SigningKey(cjose_jwk_t* key) : key_(key, &cjose_jwk_release) { REQUIRE(key != nullptr); }

  std::shared_ptr<cjose_jwk_t> key_;
};

inline std::string KeySetOf(const std::string& keys) { return absl::StrCat(R"({"keys":[)", keys, "]}"); }

inline OAuthServerOptions ExpectingClaims() { return {.issuer = "https://issuer", .audiences = {"kafka", "queue"}}; }

// Claims that ExpectingClaims accepts.
inline std::string ClaimsOf(const std::string& user, absl::Time expires) {
  return absl::StrCat(R"({"iss":"https://issuer","aud":"kafka","iat":0,"sub":")", user, R"(","exp":)",
                      absl::ToUnixSeconds(expires), "}");
}

}  // namespace quorate::oauth::testing

#endif  // QUORATE_TESTS_BROKER_OAUTH_SIGNING_KEY_H_
