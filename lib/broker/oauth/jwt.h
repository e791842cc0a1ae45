// File: broker/oauth/jwt.h
//
// Verifies signed JSON Web Tokens (RFC 7515, RFC 7519) against a key set (RFC 7517):
//
//   absl::StatusOr<KeySet> keys = KeySet::Parse(text);
//   absl::StatusOr<std::string> claims = keys->SignedClaims(token);
//   absl::StatusOr<security::VerifiedToken> verified = CheckClaims(*claims, options, now);
//
// Only the key set decides which keys exist and what they may sign. A token's own keys and links (jwk, jku, x5c, x5u)
// are never read. No error quotes a token. The code uses no clock and does no I/O, and any thread may call it.
#ifndef QUORATE_BROKER_OAUTH_JWT_H_
#define QUORATE_BROKER_OAUTH_JWT_H_

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/security.h"
#include "security/oauth_bearer.h"

namespace quorate::oauth {

// Fails if quorate was built without cjose.
absl::Status CheckTokenSupport();

// Returns the id of the key that the token names. Fails if the token would be refused whatever the keys are.
absl::StatusOr<std::string> KeyIdOf(absl::string_view token);
// Reads the claim "exp" without verifying it. Returns nullopt if the token isn't a JWT with that claim.
std::optional<absl::Time> ClaimedExpiryOf(absl::string_view token);

class KeySet {
 public:
  // Fails unless `text` is a key set. Skips every key that can't safely verify a signature, so the result may be empty.
  static absl::StatusOr<KeySet> Parse(absl::string_view text);

  [[nodiscard]] bool Contains(const std::string& id) const { return keys_.contains(id); }
  [[nodiscard]] std::vector<std::string> ids() const;
  // Returns the token's claims as JSON, if one of the keys has signed it.
  [[nodiscard]] absl::StatusOr<std::string> SignedClaims(absl::string_view token) const;

  struct Key;

 private:
  std::multimap<std::string, std::shared_ptr<const Key>> keys_;  // keys of different types may share an id
};

absl::StatusOr<security::VerifiedToken> CheckClaims(absl::string_view claims, const OAuthServerOptions& options,
                                                    absl::Time now);

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_JWT_H_
