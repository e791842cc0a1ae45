// File: cluster/server/login.h
//
// Login holds the SASL state of one connection (KIP-43, KIP-152, KIP-368). Every request on the connection goes to the
// Login first. The Login either responds itself, or lets the request through to the API's handler. Until the client has
// logged in, only ApiVersions requests reach their handler.
//
// After a SaslHandshake of version 0, tokens come as raw frames without a request header. After a SaslHandshake of
// version 1, tokens come in SaslAuthenticate requests, and the client may later re-authenticate as the same user.
//
// Only one thread may use a Login. The class uses no sockets and no clock.
#ifndef QUORATE_CLUSTER_SERVER_LOGIN_H_
#define QUORATE_CLUSTER_SERVER_LOGIN_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/buffer_slice.h"
#include "cluster/server/api_table.h"
#include "quorate/environment.h"
#include "security/sasl.h"

namespace quorate::kafka {

class Login {
 public:
  enum class Result : uint8_t {
    kContinues,  // if `why` is set, the response announces a refusal, which the client must acknowledge
    kWaits,      // the caller must offer the same request again, once `waits` returns false
    kSucceeded,
    kFailed,     // the credentials are wrong; the connection closes after a delay
    kViolation,  // the client broke the protocol, or can't be judged now; the connection closes at once
  };
  struct Step {
    Result result = Result::kContinues;
    std::vector<BufferSlice> response = {};  // the frame to send; empty if nothing is sent
    std::string why = {};                    // the reason for a failure, to be logged
    std::string user = {};                   // the name that a refused client has claimed, if any
    std::function<bool()> waits = {};        // see security::SaslServer::Prepare
  };

  explicit Login(std::shared_ptr<const security::SaslAccounts> accounts) : accounts_(std::move(accounts)) {}

  // Whether the next frame is a raw token without a request header. The caller must pass such a frame to OnBareToken.
  [[nodiscard]] bool expects_bare_token() const { return exchange_ != nullptr && has_bare_tokens_; }
  Step OnBareToken(absl::string_view token, Instant now);
  // Returns nullopt if the request should go to its handler.
  std::optional<Step> OnRequest(const Call& call, Instant now);

  // Empty before the first login.
  [[nodiscard]] const std::string& principal() const { return principal_; }
  // After a login: see SaslAccounts::WatchCredential.
  [[nodiscard]] std::shared_ptr<const security::CredentialWatch> WatchCredential(security::CloseConnection close) const;

 private:
  Step OnHandshake(const Call& call);
  Step OnAuthenticate(const Call& call, Instant now);
  Step OnUnexpected(const Call& call) const;
  // Feeds a token to the SASL mechanism, and fills in every field of `step` except `response`.
  absl::StatusOr<std::string> Advance(absl::string_view token, Instant now, Step* step);
  [[nodiscard]] absl::Duration SessionLifetime(absl::Duration of_credential) const;

  const std::shared_ptr<const security::SaslAccounts> accounts_;
  std::unique_ptr<security::SaslServer> exchange_;  // set from the handshake until the last token
  SaslMechanism mechanism_ = SaslMechanism::kPlain;
  bool has_bare_tokens_ = false;
  int early_requests_ = 0;
  std::string principal_;
  Instant expires_at_ = Instant::Infinite();
};

// Adds SaslHandshake and SaslAuthenticate to the table. During a login, the connection's Login handles these requests
// itself. The handlers in the table therefore get only the SASL requests that arrive outside a login. They respond with
// ILLEGAL_SASL_STATE.
void ServeSasl(ApiTable* table);

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_LOGIN_H_
