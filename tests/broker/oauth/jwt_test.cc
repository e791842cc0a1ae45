// Tests which signatures, keys and claims make a token valid.
#include "broker/oauth/jwt.h"

#include <array>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "broker/oauth/signing_key.h"
#include "support/catch.h"

namespace quorate::oauth {
namespace {

using testing::KeySetOf;
using testing::SigningKey;

const SigningKey& RsaSigner() {
  static const SigningKey key = SigningKey::Rsa();
  return key;
}

// Returns the claims, or else the refusal.
std::string SignedOrWhy(const std::string& keys, const std::string& token) {
  const absl::StatusOr<KeySet> set = KeySet::Parse(KeySetOf(keys));
  REQUIRE(set.ok());
  const absl::StatusOr<std::string> claims = set->SignedClaims(token);
  return claims.ok() ? *claims : std::string(claims.status().message());
}

TEST_CASE("Every RSA and ECDSA algorithm verifies its own key's signatures, and no others", "[oauth]") {
  const SigningKey p384 = SigningKey::Ec(CJOSE_JWK_EC_P_384), p521 = SigningKey::Ec(CJOSE_JWK_EC_P_521);
  std::vector<std::pair<std::string, SigningKey>> signers = {
      {"ES256", SigningKey::Ec()}, {"ES384", p384}, {"ES512", p521}};
  for (const char* name : {"RS256", "RS384", "RS512", "PS256", "PS384", "PS512"})
    signers.emplace_back(name, RsaSigner());
  for (const auto& [name, key] : signers) {
    INFO(name);
    const std::string keys = key.Published(R"("kid":"k")");
    const std::string token = key.Sign({{"alg", name}, {"kid", "k"}}, "{}");
    CHECK(SignedOrWhy(keys, token) == "{}");
    const std::vector<std::string> parts = absl::StrSplit(token, '.');
    const std::string other = absl::WebSafeBase64Escape(R"({"sub":"admin"})");
    CHECK(SignedOrWhy(keys, parts[0] + "." + other + "." + parts[2]) == "the token has a wrong signature");
    CHECK(SignedOrWhy(keys, parts[0] + "." + parts[1] + ".AAAA") == "the token has a wrong signature");
    CHECK(SignedOrWhy(keys, parts[0] + "." + parts[1] + "." + std::string(parts[2].size(), 'A')) ==
          "the token has a wrong signature");
    CHECK(SignedOrWhy(keys, parts[0] + "." + parts[1] + ".") == "the token is unsigned");
  }
}

TEST_CASE("A token's header can't choose a weaker check", "[oauth]") {
  const SigningKey key = SigningKey::Ec();
  const std::string rsa = RsaSigner().Published(R"("kid":"r","alg":"RS256")");
  const std::string keys = key.Published(R"("kid":"k")") + "," + rsa;
  const auto forged = [](const std::string& header) { return absl::WebSafeBase64Escape(header) + ".e30.AAAA"; };
  const std::pair<std::string, std::string> refused[] = {
      {forged(R"({"alg":"none","kid":"k"})"), "is unsigned"},
      {forged(R"({"alg":"nOnE","kid":"k"})"), "is unsigned"},
      {forged(R"({"kid":"k"})"), "isn't signed with RSA or ECDSA"},
      {forged(R"({"alg":"ES256","alg":"none","kid":"k"})"), "has a malformed header"},
      {forged(R"({"alg":"ES256","kid":7})"), "names no key"},
      {forged(std::string(10'000, '[')), "has a malformed header"},
      {SigningKey::Secret(rsa).Sign({{"alg", "HS256"}, {"kid", "r"}}, "{}"), "isn't signed with RSA or ECDSA"},
      {key.Sign({{"alg", "ES256"}}, "{}"), "names no key"},
      {key.Sign({{"alg", "ES256"}, {"kid", "x"}}, "{}"), "isn't among the issuer's signing keys"},
      {key.Sign({{"alg", "ES256"}, {"kid", "r"}}, "{}"), "that its key isn't meant for"},
      {key.Sign({{"alg", "ES384"}, {"kid", "k"}}, "{}"), "that its key isn't meant for"},
      {RsaSigner().Sign({{"alg", "PS256"}, {"kid", "r"}}, "{}"), "that its key isn't meant for"},
      {key.Sign({{"alg", "ES256"}, {"kid", "k"}, {"crit", "b64"}}, "{}"), "demands an extension"},
      {SigningKey::Ec().Sign({{"alg", "ES256"}, {"kid", "k"}, {"jku", "file:/keys"}}, "{}"), "has a wrong signature"},
      {key.Sign({{"alg", "ES256"}, {"kid", "k"}}, std::string(50'000, ' ')), "is larger than 64 KiB"},
      {key.Sign({{"alg", "ES256"}, {"kid", "k"}}, "{}") + ".x.y", "isn't a signed JWT"},
      {"opaque", "isn't a signed JWT"},
  };
  for (const auto& [token, why] : refused) {
    const std::string verdict = SignedOrWhy(keys, token);
    INFO(verdict << ", not: " << why);
    CHECK(absl::StrContains(verdict, why));
  }
}

TEST_CASE("A key set keeps only the keys that can safely verify a signature", "[oauth]") {
  const SigningKey key = SigningKey::Ec();
  const std::string keys = absl::StrJoin(
      {key.Published(R"("kid":"plain")"), key.Published(R"("kid":"signs","use":"sig","key_ops":["verify"])"),
       key.Published(R"("use":"sig")"), key.Published(R"("kid":"encrypts","use":"enc")"),
       key.Published(R"("kid":"wraps","key_ops":["wrapKey"])"), key.Published(R"("kid":"leaked")", true),
       RsaSigner().Published(R"("kid":"keycloak","alg":"RSA-OAEP")"),
       SigningKey::Rsa(1024).Published(R"("kid":"short")"),
       absl::StrReplaceAll(RsaSigner().Published(R"("kid":"identity")"), {{"\"AQAB\"", "\"AAAB\""}}),
       SigningKey::Secret(std::string(32, 's')).Published(R"("kid":"shared")", true),
       std::string(R"({"kid":"off the curve","kty":"EC","crv":"P-256","x":"AQ","y":"AQ"},7,null,{"kid":"bare"})")},
      ",");
  CHECK(KeySet::Parse("\xef\xbb\xbf" + KeySetOf(keys) + "\r\n")->ids() == std::vector<std::string>{"plain", "signs"});
  CHECK(KeySet::Parse(KeySetOf(""))->ids().empty());
  for (const char* text : {"", "<html>", "[]", "{}", R"({"keys":{}})"}) CHECK_FALSE(KeySet::Parse(text).ok());
}

// Changes valid claims, where an empty value removes one. Returns the user and the lifetime, or else the refusal.
std::string JudgedClaims(std::map<std::string, std::string> claims,
                         const OAuthServerOptions& options = testing::ExpectingClaims()) {
  claims.insert(
      {{"iss", R"("https://issuer")"}, {"aud", R"("kafka")"}, {"sub", R"("ann")"}, {"iat", "900"}, {"exp", "1100"}});
  std::vector<std::string> members;
  for (const auto& [name, value] : claims) {
    if (!value.empty()) members.push_back(absl::StrCat("\"", name, "\":", value));
  }
  const auto verified = CheckClaims("{" + absl::StrJoin(members, ",") + "}", options, absl::FromUnixSeconds(1000));
  if (!verified.ok()) return std::string(verified.status().message());
  return absl::StrCat(verified->user, " ", absl::FormatDuration(verified->lifetime));
}

TEST_CASE("A token needs its issuer, its audience, its time and a name", "[oauth]") {
  const std::vector<std::array<std::string, 3>> cases = {
      {"scope", R"("any")", "ann 1m40s"},
      {"iss", "", "another issuer"},
      {"iss", R"("https://issuer/")", "another issuer"},
      {"iss", R"(["https://issuer"])", "another issuer"},
      {"aud", R"(["mail","queue"])", "ann 1m40s"},
      {"aud", R"(["mail"])", "another audience"},
      {"aud", R"("kafka2")", "another audience"},
      {"aud", "", "another audience"},
      {"exp", "1000.5", "ann 500ms"},
      {"exp", "971", "ann 1s"},
      {"exp", "970", "has expired"},
      {"exp", "-1e300", "has expired"},
      {"exp", "1e300", "ann inf"},
      {"exp", R"("1100")", "lacks a number"},
      {"exp", "", "lacks a number"},
      {"iat", "", "lacks a number"},
      {"iat", "1031", "isn't valid yet"},
      {"nbf", "1030", "ann 1m40s"},
      {"nbf", "1031", "isn't valid yet"},
      {"nbf", "null", "lacks a number"},
      {"sub", "", "has no name"},
      {"sub", R"(" ")", "has no name"},
      {"sub", "7", "has no name"},
      {"sub", R"("a\nb")", "control character"},
      {"sub", R"("admin\u0000x")", "malformed claims"},
      {"sub", R"("ann","sub":"admin")", "malformed claims"},
  };
  for (const auto& [name, value, verdict] : cases) {
    const std::string judged = JudgedClaims({{name, value}});
    INFO(name << "=" << value << ": " << judged);
    CHECK(absl::StrContains(judged, verdict));
  }
}

TEST_CASE("A check is skipped only on request, and Strimzi's claims name the user", "[oauth]") {
  CHECK(absl::StrContains(JudgedClaims({{"iss", ""}}, {}), "another issuer"));
  CHECK(absl::StrContains(JudgedClaims({{"aud", ""}}, {.allow_any_issuer = true}), "another audience"));
  OAuthServerOptions options{.allow_any_issuer = true,
                             .allow_any_audience = true,
                             .subject_claim = "name",
                             .subject_prefix = "user-",
                             .fallback_claim = "sub",
                             .fallback_prefix = "client-"};
  CHECK(JudgedClaims({{"iss", ""}, {"aud", ""}}, options) == "client-ann 1m40s");
  options.requires_bearer_type = true;
  CHECK(JudgedClaims({{"name", R"("bo")"}, {"typ", R"("Bearer")"}}, options) == "user-bo 1m40s");
  CHECK(absl::StrContains(JudgedClaims({{"typ", R"("ID")"}}, options), "typ=Bearer"));
  options.issuer = "https://other";
  CHECK(absl::StrContains(JudgedClaims({}, options), "another issuer"));
}

}  // namespace
}  // namespace quorate::oauth
