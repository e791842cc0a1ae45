// File: security/oauth_bearer.h
//
// Both sides of the SASL mechanism OAUTHBEARER (RFC 7628). The client sends a token. The server responds with nothing
// if it accepts the token. Otherwise it sends an error text, which the client acknowledges with the byte 0x01.
//
// This file only carries tokens. lib/broker/oauth implements the two interfaces that fetch and verify them. The
// interfaces are thread-safe, and only Stop may block.
#ifndef QUORATE_SECURITY_OAUTH_BEARER_H_
#define QUORATE_SECURITY_OAUTH_BEARER_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/security.h"
#include "quorate/types.h"
#include "security/sasl.h"

namespace quorate::security {

inline constexpr size_t kTokenBytesMax = 64u << 10;

// The error for keys or a token that the issuer hasn't delivered. It has Reason::kUnreachable, and a retry may succeed.
absl::Status IssuerFailure(absl::string_view why);
[[nodiscard]] bool IsIssuerFailure(const absl::Status& status);

struct VerifiedToken {
  std::string user = {};
  absl::Duration lifetime = {};  // how long a session may last from now
};

class TokenVerifier {
 public:
  virtual ~TokenVerifier() = default;
  // If the token names a key that is unknown, begins to fetch the keys. See SaslServer::Prepare for the result.
  virtual std::function<bool()> FetchKeyOf(absl::string_view token) = 0;
  // Fails with an IssuerFailure if there are no keys. Any other error refuses the token, and doesn't quote it.
  virtual absl::StatusOr<VerifiedToken> Verify(absl::string_view token) = 0;
  struct KeyState {
    bool has_keys = true;
    bool had_keys = true;      // at some time since the start
    std::string failure = {};  // of the last fetch
    std::string refusal = {};  // of the last token with a valid signature, if that was recent
  };
  virtual KeyState key_state() { return {}; }
  // Ends the background work.
  virtual void Stop() = 0;
};

class TokenSource {
 public:
  virtual ~TokenSource() = default;
  // Fails with an IssuerFailure, or with a login failure if the issuer has refused the client.
  virtual absl::StatusOr<std::string> Current() = 0;
  // Returns true while the first token, or the successor of a refused one, is being fetched.
  virtual bool is_pending() = 0;
  virtual absl::Status last_fetch() = 0;
  // Reports that a server has refused the current token, perhaps because the issuer has withdrawn its key.
  virtual void OnRefused() = 0;
  // Ends the background work.
  virtual void Stop() = 0;
};

std::unique_ptr<SaslServer> NewBearerServer(std::shared_ptr<TokenVerifier> verifier);
std::unique_ptr<SaslClient> NewBearerClient(const OAuthLoginOptions& options);

// Whether `text` has the syntax and the size of a token.
[[nodiscard]] bool IsBearerToken(absl::string_view text);

// Returns the path that a file: URL names, or nullopt if `url` is none.
std::optional<std::string> PathOfFileUrl(absl::string_view url);

// Checks the durations and the URL's scheme. oauth::IssuerClient parses the rest, because only that library may link
// libcurl. An error is a half-sentence that can follow the name of a key. It doesn't quote the URL.
absl::Status CheckOAuthEndpoint(const OAuthEndpoint& endpoint);
absl::Status CheckOAuthLogin(const OAuthLoginOptions& options);

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_OAUTH_BEARER_H_
