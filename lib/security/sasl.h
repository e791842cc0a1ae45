// File: security/sasl.h
//
// Implements both sides of a SASL exchange. Each side takes and returns plain bytes, so any protocol can carry them.
// The client sends the first token, and the server responds to each token. PLAIN and OAUTHBEARER take one round,
// and SCRAM two.
//
//   std::unique_ptr<SaslClient> client = login->Begin(RandomSecret());
//   absl::StatusOr<std::unique_ptr<SaslServer>> server = accounts->Begin(ToString(login->mechanism()), RandomSecret());
//   absl::StatusOr<std::string> token = client->Step("");
//   while (token.ok() && !client->done()) {
//     token = (*server)->Step(*token);
//     if (token.ok()) token = client->Step(*token);
//   }
//
// A failed Step ends the exchange with SASL_AUTHENTICATION_FAILED. The server's error message is safe to send to the
// client, because it doesn't reveal whether the user exists. With OAUTHBEARER, a Step can also fail for lack of the
// issuer's keys or of a token (IsIssuerFailure in oauth_bearer.h). That is no verdict on the login.
//
// SaslAccounts and SaslLogin are thread-safe, and must be owned by a shared_ptr. SaslClient and SaslServer aren't
// thread-safe.
#ifndef QUORATE_SECURITY_SASL_H_
#define QUORATE_SECURITY_SASL_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorate/security.h"

namespace quorate {

// Returns 25 random letters and digits, for a salt or a password. Returns an empty string if the system's random number
// generator fails.
std::string RandomSecret();

// In the next two functions, `mechanism` must be a SCRAM mechanism (RFC 5802). With any other, the keys come out empty
// and match no password.
//
// Runs PBKDF2, which takes milliseconds. As in Kafka, the password's UTF-8 bytes aren't normalised.
std::string SaltPassword(SaslMechanism mechanism, absl::string_view password, absl::string_view salt,
                         int32_t iterations);
// Derives the stored key and the server key from the result of SaltPassword.
ScramCredential MakeScramCredential(SaslMechanism mechanism, absl::string_view salted_password, std::string salt,
                                    int32_t iterations);

}  // namespace quorate

namespace quorate::security {

// Returns true if `status` means that the client or the server refused a login. A retry with the same credentials is
// unlikely to succeed.
[[nodiscard]] bool IsLoginFailure(const absl::Status& status);

inline constexpr absl::Duration kLoginPollInterval = absl::Milliseconds(10);

class SaslServer {
 public:
  virtual ~SaslServer() = default;
  // The caller may pass a token here before it passes it to Step. If the result isn't null, the exchange is fetching
  // something that Step needs. The caller should then ask that function every kLoginPollInterval, and call Step once it
  // returns false, which it does within a few seconds. It must not be used after this object is gone.
  virtual std::function<bool()> Prepare(absl::string_view /*token*/) { return nullptr; }
  // Takes the client's next token, and returns the response. The call never waits.
  virtual absl::StatusOr<std::string> Step(absl::string_view token) = 0;
  // Returns true once the client has proved its identity.
  [[nodiscard]] virtual bool done() const = 0;
  // The user name that the client claims, or "" until the client sends it. Trust it only once done() is true.
  [[nodiscard]] virtual const std::string& user() const = 0;
  // Once done() is true: how long the client's credential stays valid.
  [[nodiscard]] virtual absl::Duration lifetime() const { return absl::InfiniteDuration(); }
  // Why the login has failed or is about to, if the client is told less. The text is for the log, and has no secret.
  [[nodiscard]] virtual absl::string_view refusal() const { return {}; }
};

class SaslClient {
 public:
  virtual ~SaslClient() = default;
  // Takes the server's response, or "" on the first call, and returns the next token. Once done() is true, send nothing
  // more.
  virtual absl::StatusOr<std::string> Step(absl::string_view response) = 0;
  // Returns true once the server has accepted the login. With SCRAM, the server must also have proved that it has the
  // user's credential.
  [[nodiscard]] virtual bool done() const = 0;
};

// Finds a user's credential. Thread-safe, and must not block.
using ScramLookup = std::function<std::optional<ScramCredential>(SaslMechanism, absl::string_view user)>;

// Closes a connection. Any thread may call it, and it must not block.
using CloseConnection = std::function<void(const absl::Status& why)>;
struct CredentialWatch {
  SaslMechanism mechanism = SaslMechanism::kScramSha512;
  std::string user = {};
  CloseConnection close = {};
};

// The users of one listener.
class SaslAccounts : public std::enable_shared_from_this<SaslAccounts> {
 public:
  // `lookup` may be null. To hide that a user doesn't exist, the server sends a fake salt, derived from the user name
  // and `salt_key`. Use the same `salt_key` on all nodes and after every restart. A real user's salt stays the same, so
  // a salt that changes would be recognized as fake.
  SaslAccounts(SaslServerOptions options, ScramLookup lookup, std::string salt_key);

  // Fails with UNSUPPORTED_SASL_MECHANISM if the mechanism isn't enabled. `nonce` is a fresh RandomSecret().
  [[nodiscard]] absl::StatusOr<std::unique_ptr<SaslServer>> Begin(absl::string_view mechanism, std::string nonce) const;
  [[nodiscard]] std::vector<std::string> mechanism_names() const;
  [[nodiscard]] const SaslServerOptions& options() const { return options_; }

  // Returns the user's credential. An unknown user gets a fake credential that no password matches.
  [[nodiscard]] ScramCredential CredentialOf(SaslMechanism mechanism, absl::string_view user) const;

  // Call it after each login. While the caller keeps the result, `close` runs if the credential is deleted, perhaps
  // inside this call. The result is null for a mechanism whose credentials can't be deleted while the node runs.
  [[nodiscard]] std::shared_ptr<const CredentialWatch> WatchCredential(SaslMechanism mechanism, absl::string_view user,
                                                                       CloseConnection close) const;
  // Call it once the lookup shows a change of the users.
  void CloseConnectionsOfDeleted() const;

  // The user as which the nodes log in to each other here. Its connections stay open, because the operator needs the
  // quorum to add it again. Set it before the accounts are shared.
  std::string user_of_nodes;
  // Hears of each failed login of a quorum or RPC connection. Set it before the accounts are shared; it may be null.
  std::function<void(absl::string_view user, absl::string_view address)> on_node_refused;

 private:
  const SaslServerOptions options_;
  const ScramLookup lookup_;
  const std::string salt_key_;
  mutable Mutex mutex_;
  mutable std::vector<std::weak_ptr<const CredentialWatch>> watches_ QUORATE_GUARDED_BY(mutex_);
};

// A client's credentials. All of the client's connections share one SaslLogin, so that PBKDF2 runs once for each salt.
class SaslLogin : public std::enable_shared_from_this<SaslLogin> {
 public:
  explicit SaslLogin(SaslOptions options) : options_(std::move(options)) {}

  // `nonce` is a fresh RandomSecret().
  [[nodiscard]] std::unique_ptr<SaslClient> Begin(std::string nonce) const;
  [[nodiscard]] SaslMechanism mechanism() const { return options_.mechanism; }
  // With OAUTHBEARER, this is the client id, which may differ from the token's subject.
  [[nodiscard]] const std::string& username() const {
    return mechanism() == SaslMechanism::kOAuthBearer ? options_.oauth.client_id : options_.username;
  }
  // Returns true while a token is being fetched that a new login should wait for.
  [[nodiscard]] bool awaits_token() const;

  [[nodiscard]] std::string SaltedPassword(absl::string_view salt, int32_t iterations) const;

 private:
  struct Salted {
    std::string salt = {};
    int32_t iterations = 0;
    std::string password = {};
  };

  const SaslOptions options_;
  mutable Mutex mutex_;
  mutable std::vector<Salted> cache_ QUORATE_GUARDED_BY(mutex_);  // oldest first
};

// OK if the credentials are complete, and can be sent with that mechanism.
absl::Status CheckSaslOptions(const SaslOptions& options);

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_SASL_H_
