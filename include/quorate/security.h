// File: quorate/security.h
//
// The encryption and authentication of connections: TLS (quorate/tls.h), SASL, or both.
//
//   quorate::AdminClientOptions options;
//   options.security.tls = …;
//   options.security.sasl = {quorate::SaslMechanism::kScramSha512, "alice", password};
//
// The types only hold data, and the functions keep no state. Passwords appear in no log line and in no error.
#ifndef QUORATE_SECURITY_H_
#define QUORATE_SECURITY_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/acl.h"
#include "quorate/scram.h"
#include "quorate/tls.h"
#include "quorate/types.h"

namespace quorate {

// The SCRAM mechanisms have the same numbers as in ScramMechanism.
enum class SaslMechanism : int8_t { kPlain = 0, kScramSha256 = 1, kScramSha512 = 2 };

absl::string_view ToString(SaslMechanism mechanism);    // "SCRAM-SHA-512"
absl::string_view ToString(SecurityProtocol protocol);  // "SASL_SSL"
std::optional<SaslMechanism> ParseSaslMechanism(absl::string_view name);

// A client's login. The client's principal is "User:" followed by `username`.
struct SaslOptions {
  SaslMechanism mechanism = SaslMechanism::kScramSha512;  // sasl.mechanism
  std::string username = {};                              // sasl.jaas.config
  std::string password = {};
  friend bool operator==(const SaslOptions&, const SaslOptions&) = default;
};

// The security settings for outgoing connections. If either field is set, a client never falls back to PLAINTEXT.
struct ClientSecurity {
  std::optional<TlsOptions> tls = {};
  std::optional<SaslOptions> sasl = {};

  [[nodiscard]] SecurityProtocol protocol() const;
};

// Reads the security keys of a Kafka client's properties: security.protocol, ssl.*, sasl.* and config.providers. It
// ignores all other keys. An error names the invalid key.
absl::StatusOr<ClientSecurity> ParseClientSecurity(const std::map<std::string, std::string>& properties);

// Reads the key stores and files that `options` refers to. Returns the same keys and certificates as unencrypted PEM
// text. This helps with client libraries that can't read JKS.
absl::StatusOr<TlsOptions> WithPemTexts(const TlsOptions& options);

// The logins that a listener accepts. SCRAM users aren't listed here; they are in the cluster's metadata.
struct SaslServerOptions {
  std::vector<SaslMechanism> mechanisms = {};  // sasl.enabled.mechanisms
  // Maps user names to passwords for PLAIN, like the user_NAME entries of a JAAS configuration.
  std::map<std::string, std::string, std::less<>> plain_accounts = {};
  // connections.max.reauth.ms: a client must log in again within this time. A mechanism without an entry has no limit.
  std::map<SaslMechanism, absl::Duration> session_lifetimes = {};
};

// The security settings for one listener name. They apply to this node's listener of that name. They also apply when
// this node connects to another node's listener of the same name.
struct ListenerSecurity {
  std::optional<TlsOptions> tls = {};          // for SSL and SASL_SSL
  std::optional<SaslServerOptions> sasl = {};  // for SASL_PLAINTEXT and SASL_SSL
  // The credentials with which this node logs in to other nodes. The inter-broker listener and the first controller
  // listener need them if they use SASL.
  std::optional<SaslOptions> login = {};

  [[nodiscard]] SecurityProtocol protocol() const;
  [[nodiscard]] ClientSecurity outgoing() const { return {tls, login}; }
};

struct NodeSecurity {
  // The map's key is the listener's name, in upper case. A broker also needs an entry for the controller listener,
  // because it connects to that listener.
  std::map<std::string, ListenerSecurity, std::less<>> listeners = {};
  AuthorizerOptions authorizer = {};
  // TLS for NodeOptions::http_listener. In server.properties, quorate.http.listener then begins with "https://".
  std::optional<TlsOptions> http_tls = {};
  absl::Duration login_timeout = absl::Seconds(10);             // quorate.sasl.login.timeout.ms
  absl::Duration failed_login_delay = absl::Milliseconds(100);  // connection.failed.authentication.delay.ms
  int32_t login_frame_bytes_max = 512 << 10;                    // sasl.server.max.receive.size

  // Returns an empty entry for a PLAINTEXT listener.
  [[nodiscard]] const ListenerSecurity& Of(absl::string_view listener) const;
};

// ---- SCRAM (RFC 5802) ------------------------------------------------------------------------------------
// In the functions below, `mechanism` must be a SCRAM mechanism. With kPlain, the keys come out empty and match no
// password.

// Returns 25 random letters and digits, for a salt or a password. Returns an empty string if the system's random number
// generator fails.
std::string RandomSecret();
// Runs PBKDF2, which takes milliseconds. As in Kafka, the password's UTF-8 bytes aren't normalised.
std::string SaltPassword(SaslMechanism mechanism, absl::string_view password, absl::string_view salt,
                         int32_t iterations);
// Derives the stored key and the server key from the result of SaltPassword.
ScramCredential MakeScramCredential(SaslMechanism mechanism, absl::string_view salted_password, std::string salt,
                                    int32_t iterations);

}  // namespace quorate

#endif  // QUORATE_SECURITY_H_
