#include "broker/oauth/jwt.h"

#ifdef QUORATE_CJOSE
#include <cjose/cjose.h>
#endif
#include <openssl/err.h>

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "base/utf8.h"
#include "broker/oauth/json.h"
#include "quorate/status.h"
#include "security/openssl_start.h"

namespace quorate::oauth {

struct KeySet::Key {
  std::string type;            // "RSA", or the name of a curve
  std::string algorithm;       // the only one that the key may be used with; empty if the key set doesn't say
  size_t signature_bytes = 0;  // the only size that a signature may have
  std::shared_ptr<void> imported;
};

namespace {

constexpr size_t kKeysMax = 1000;
constexpr size_t kModulusBytesMin = 2048 / 8;
constexpr size_t kModulusBytesMax = 8192 / 8;
constexpr size_t kExponentBytesMax = 8;
// A header is parsed before anything is verified. The limit leaves room for a certificate chain.
constexpr size_t kHeaderBytesMax = 16u << 10;
constexpr size_t kUserBytesMax = 1024;
constexpr size_t kShownClaimBytesMax = 200;

struct Algorithm {
  absl::string_view name;
  absl::string_view key_type;
  size_t coordinate_bytes = 0;
};
// "none" and the HMAC algorithms are absent on purpose. With an HMAC, anyone who knows a public key could sign with it.
constexpr Algorithm kAlgorithms[] = {{"RS256", "RSA"},       {"RS384", "RSA"},       {"RS512", "RSA"},
                                     {"PS256", "RSA"},       {"PS384", "RSA"},       {"PS512", "RSA"},
                                     {"ES256", "P-256", 32}, {"ES384", "P-384", 48}, {"ES512", "P-521", 66}};

absl::Status BadToken(absl::string_view why) {
  return MakeError(Reason::kRefused, Outcome::kNotApplied, absl::StrCat("the token ", why));
}

// ---- cjose. A failure leaves errors in OpenSSL's queue, which the thread's next TLS call would take for its own. ----

#ifdef QUORATE_CJOSE
std::shared_ptr<void> ImportKey(const std::string& json) {
  security::StartOpenSsl();
  cjose_err error = {};
  cjose_jwk_t* const key = cjose_jwk_import(json.data(), json.size(), &error);
  ERR_clear_error();
  if (key == nullptr) return nullptr;
  return std::shared_ptr<cjose_jwk_t>(key, &cjose_jwk_release);
}

bool HasSigned(const KeySet::Key& key, absl::string_view token) {
  cjose_err error = {};
  cjose_jws_t* const signed_text = cjose_jws_import(token.data(), token.size(), &error);
  const bool is_valid =
      signed_text != nullptr && cjose_jws_verify(signed_text, static_cast<cjose_jwk_t*>(key.imported.get()), &error);
  cjose_jws_release(signed_text);
  ERR_clear_error();
  return is_valid;
}
#else
std::shared_ptr<void> ImportKey(const std::string& /*json*/) { return nullptr; }
bool HasSigned(const KeySet::Key& /*key*/, absl::string_view /*token*/) { return false; }
#endif

// ---- Tokens ----

struct TokenParts {
  std::string header;
  std::string claims;
  std::string signature;
};

std::optional<TokenParts> SplitToken(absl::string_view token) {
  const auto is_allowed = [](char c) { return absl::ascii_isalnum(c) || c == '-' || c == '_' || c == '.'; };
  if (!std::ranges::all_of(token, is_allowed) || std::ranges::count(token, '.') != 2) return std::nullopt;
  const std::vector<absl::string_view> texts = absl::StrSplit(token, '.');
  TokenParts parts;
  if (!absl::WebSafeBase64Unescape(texts[0], &parts.header) || !absl::WebSafeBase64Unescape(texts[1], &parts.claims) ||
      !absl::WebSafeBase64Unescape(texts[2], &parts.signature)) {
    return std::nullopt;
  }
  return parts;
}

struct UnverifiedToken {
  const Algorithm* algorithm = nullptr;
  std::string key_id;
  TokenParts parts;
};

absl::StatusOr<UnverifiedToken> ReadToken(absl::string_view token) {
  if (token.size() > security::kTokenBytesMax) return BadToken("is larger than 64 KiB");
  std::optional<TokenParts> parts = SplitToken(token);
  if (!parts.has_value()) return BadToken("isn't a signed JWT");
  const Json header = parts->header.size() > kHeaderBytesMax ? nullptr : ParseObject(parts->header);
  if (header == nullptr) return BadToken("has a malformed header");
  const absl::string_view name = TextAt(header.get(), "alg");
  if (parts->signature.empty() || absl::EqualsIgnoreCase(name, "none")) return BadToken("is unsigned");
  const Algorithm* const algorithm = std::ranges::find(kAlgorithms, name, &Algorithm::name);
  if (algorithm == std::end(kAlgorithms)) return BadToken("isn't signed with RSA or ECDSA");
  if (Has(header.get(), "crit")) return BadToken("demands an extension (crit)");
  const absl::string_view id = TextAt(header.get(), "kid");
  if (id.empty()) return BadToken("names no key (kid)");
  return UnverifiedToken{algorithm, std::string(id), *std::move(parts)};
}

std::optional<absl::Time> TimeAt(const json_t* claims, const char* name) {
  const std::optional<double> seconds = NumberAt(claims, name);
  if (!seconds.has_value()) return std::nullopt;
  return absl::UnixEpoch() + absl::Seconds(*seconds);
}

absl::StatusOr<std::string> UserOf(const json_t* claims, const OAuthServerOptions& options) {
  const bool falls_back = !options.fallback_claim.empty() && !Has(claims, options.subject_claim.c_str());
  const std::string& claim = falls_back ? options.fallback_claim : options.subject_claim;
  const absl::string_view name = TextAt(claims, claim.c_str());
  if (absl::StripAsciiWhitespace(name).empty()) return BadToken(absl::StrCat("has no name in the claim '", claim, "'"));
  if (name.size() > kUserBytesMax || std::ranges::any_of(name, absl::ascii_iscntrl)) {
    return BadToken("has a name that is too long, or has a control character");
  }
  return absl::StrCat(falls_back ? options.fallback_prefix : options.subject_prefix, name);
}

// ---- Keys ----

// Some issuers write null for each member that a key lacks.
bool HasValue(const json_t* key, const char* name) {
  const json_t* const value = json_object_get(key, name);
  return value != nullptr && !json_is_null(value);
}

// Returns a big-endian number without leading zeros. A malformed one comes out empty.
// Like Kafka, it also takes plain base64.
std::string MagnitudeAt(const json_t* key, const char* name) {
  std::string bytes;
  const absl::string_view text = TextAt(key, name);
  if (!absl::WebSafeBase64Unescape(text, &bytes) && !absl::Base64Unescape(text, &bytes)) return "";
  return bytes.erase(0, bytes.find_first_not_of('\0'));
}

// These two functions return the public part of the key as JSON, so that cjose gets nothing that wasn't checked.
std::optional<std::string> PublicRsaKey(const json_t* json, KeySet::Key* key) {
  const std::string modulus = MagnitudeAt(json, "n");
  const std::string exponent = MagnitudeAt(json, "e");
  if (modulus.size() < kModulusBytesMin || modulus.size() > kModulusBytesMax) return std::nullopt;
  // With an exponent of 1, every message is its own signature.
  if (exponent.empty() || exponent.size() > kExponentBytesMax || exponent == "\x01" || (exponent.back() & 1) == 0) {
    return std::nullopt;
  }
  key->type = "RSA";
  key->signature_bytes = modulus.size();
  return absl::StrCat(R"({"kty":"RSA","n":")", absl::WebSafeBase64Escape(modulus), R"(","e":")",
                      absl::WebSafeBase64Escape(exponent), R"("})");
}

std::optional<std::string> PublicEcKey(const json_t* json, KeySet::Key* key) {
  const Algorithm* const curve = std::ranges::find(kAlgorithms, TextAt(json, "crv"), &Algorithm::key_type);
  if (curve == std::end(kAlgorithms) || curve->coordinate_bytes == 0) return std::nullopt;
  std::string text = absl::StrCat(R"({"kty":"EC","crv":")", curve->key_type, "\"");
  for (const char* const name : {"x", "y"}) {
    std::string coordinate = MagnitudeAt(json, name);
    if (coordinate.empty() || coordinate.size() > curve->coordinate_bytes) return std::nullopt;
    coordinate.insert(0, curve->coordinate_bytes - coordinate.size(), '\0');
    absl::StrAppend(&text, ",\"", name, "\":\"", absl::WebSafeBase64Escape(coordinate), "\"");
  }
  key->type = std::string(curve->key_type);
  key->signature_bytes = 2 * curve->coordinate_bytes;
  return text + "}";
}

// Returns null if the key must not verify tokens.
std::shared_ptr<const KeySet::Key> ReadKey(const json_t* json) {
  if (HasValue(json, "use") && TextAt(json, "use") != "sig") return nullptr;
  if (HasValue(json, "key_ops") && !Lists(json_object_get(json, "key_ops"), "verify")) return nullptr;
  // Whoever can read the key set could sign with a key whose private part is in it.
  if (HasValue(json, "d")) return nullptr;
  auto key = std::make_shared<KeySet::Key>();
  key->algorithm = std::string(TextAt(json, "alg"));
  if (HasValue(json, "alg") && std::ranges::count(kAlgorithms, TextAt(json, "alg"), &Algorithm::name) == 0)
    return nullptr;
  const absl::string_view type = TextAt(json, "kty");
  if (type != "RSA" && type != "EC") return nullptr;
  const std::optional<std::string> text = type == "RSA" ? PublicRsaKey(json, key.get()) : PublicEcKey(json, key.get());
  if (text.has_value()) key->imported = ImportKey(*text);
  return key->imported == nullptr ? nullptr : key;
}

}  // namespace

absl::Status CheckTokenSupport() {
#ifdef QUORATE_CJOSE
  return absl::OkStatus();
#else
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "this build lacks cjose (QUORATE_CJOSE is off)");
#endif
}

absl::StatusOr<std::string> KeyIdOf(absl::string_view token) {
  absl::StatusOr<UnverifiedToken> read = ReadToken(token);
  if (!read.ok()) return read.status();
  return std::move(read->key_id);
}

std::optional<absl::Time> ClaimedExpiryOf(absl::string_view token) {
  const std::optional<TokenParts> parts = SplitToken(token);
  return parts.has_value() ? TimeAt(ParseObject(parts->claims).get(), "exp") : std::nullopt;
}

absl::StatusOr<KeySet> KeySet::Parse(absl::string_view text) {
  const Json json = ParseObject(absl::StripPrefix(text, kByteOrderMark));
  const json_t* const list = json_object_get(json.get(), "keys");
  if (!json_is_array(list) || json_array_size(list) > kKeysMax) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("it isn't a JSON Web Key Set of at most ", kKeysMax, " keys"));
  }
  KeySet set;
  for (size_t i = 0; i < json_array_size(list); ++i) {
    const json_t* const item = json_array_get(list, i);
    const absl::string_view id = TextAt(item, "kid");
    std::shared_ptr<const Key> key = id.empty() ? nullptr : ReadKey(item);
    if (key != nullptr) set.keys_.emplace(std::string(id), std::move(key));
  }
  return set;
}

std::vector<std::string> KeySet::ids() const {
  std::vector<std::string> all;
  all.reserve(keys_.size());
  for (const auto& [id, key] : keys_) all.push_back(id);
  return all;
}

absl::StatusOr<std::string> KeySet::SignedClaims(absl::string_view token) const {
  absl::StatusOr<UnverifiedToken> read = ReadToken(token);
  if (!read.ok()) return read.status();
  const auto [first, last] = keys_.equal_range(read->key_id);
  if (first == last) return BadToken("names a key that isn't among the issuer's signing keys");
  const Algorithm& algorithm = *read->algorithm;
  const auto found = std::find_if(first, last, [&](const auto& entry) {
    const Key& key = *entry.second;
    return key.type == algorithm.key_type && (key.algorithm.empty() || key.algorithm == algorithm.name);
  });
  if (found == last) return BadToken("has an algorithm that its key isn't meant for");
  // Some versions of cjose size their buffers by the signature, so its size is checked first.
  if (read->parts.signature.size() != found->second->signature_bytes || !HasSigned(*found->second, token)) {
    return BadToken("has a wrong signature");
  }
  return std::move(read->parts.claims);
}

absl::StatusOr<security::VerifiedToken> CheckClaims(absl::string_view claims, const OAuthServerOptions& options,
                                                    absl::Time now) {
  const Json json = ParseObject(claims);
  if (json == nullptr) return BadToken("has malformed claims");
  const absl::string_view issuer = TextAt(json.get(), "iss");
  if (options.issuer.empty() ? !options.allow_any_issuer : issuer != options.issuer) {
    return BadToken(
        absl::StrCat("is from another issuer, '", ReadableText(issuer.substr(0, kShownClaimBytesMax)), "'"));
  }
  const auto is_named = [&](const std::string& audience) {
    return !audience.empty() && Lists(json_object_get(json.get(), "aud"), audience);
  };
  if (options.audiences.empty() ? !options.allow_any_audience : std::ranges::none_of(options.audiences, is_named)) {
    return BadToken("is for another audience");
  }
  if (options.requires_bearer_type && TextAt(json.get(), Has(json.get(), "typ") ? "typ" : "token_type") != "Bearer") {
    return BadToken("lacks the claim typ=Bearer (oauth.check.access.token.type)");
  }
  const std::optional<absl::Time> expires = TimeAt(json.get(), "exp");
  const std::optional<absl::Time> issued = TimeAt(json.get(), "iat");
  const std::optional<absl::Time> begins = Has(json.get(), "nbf") ? TimeAt(json.get(), "nbf") : issued;
  if (!expires.has_value() || !issued.has_value() || !begins.has_value()) {
    return BadToken("lacks a number for exp, iat or nbf");
  }
  if (now - options.clock_skew >= *expires) return BadToken("has expired");
  if (now + options.clock_skew < std::max(*issued, *begins)) return BadToken("isn't valid yet");
  absl::StatusOr<std::string> user = UserOf(json.get(), options);
  if (!user.ok()) return user.status();
  // A token that only the clock skew keeps valid gets the rest of that allowance. Its session would otherwise be over
  // before the first request.
  return security::VerifiedToken{*std::move(user), (now < *expires ? *expires : *expires + options.clock_skew) - now};
}

}  // namespace quorate::oauth
