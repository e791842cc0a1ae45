// File: quorate/security.h
//
// The encryption and authentication of connections: TLS (quorate/tls.h), SASL, or both.
//
//   quorate::AdminClientOptions options;
//   options.security.tls = …;
//   options.security.sasl = {quorate::SaslMechanism::kScramSha512, "alice", password};
//
// The types only hold data, and the functions keep no state. Passwords and tokens appear in no log line and in no
// error.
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

namespace quorate::security {
class TokenSource;
class TokenVerifier;
}  // namespace quorate::security

namespace quorate {

// The SCRAM mechanisms have the same numbers as in ScramMechanism.
enum class SaslMechanism : int8_t { kPlain = 0, kScramSha256 = 1, kScramSha512 = 2, kOAuthBearer = 3 };

absl::string_view ToString(SaslMechanism mechanism);    // "SCRAM-SHA-512"
absl::string_view ToString(SecurityProtocol protocol);  // "SASL_SSL"
std::optional<SaslMechanism> ParseSaslMechanism(absl::string_view name);

// ---- OAUTHBEARER (RFC 7628). Kafka's keys begin with "sasl.oauthbearer.", which the comments leave out. ----

// The place from which an issuer's keys or tokens are fetched. Redirects aren't followed.
struct OAuthEndpoint {
  std::string url = {};                        // "https://…", "http://…" or "file:PATH"
  TlsOptions tls = {};                         // for https; by default the system's authorities are trusted
  absl::Duration timeout = absl::Seconds(10);  // for one whole fetch
  // After a failure, the delay before the next attempt doubles from the first value to the second.
  absl::Duration backoff_min = absl::Milliseconds(100);
  absl::Duration backoff_max = absl::Seconds(10);
  // For a key set that needs a login, as Kubernetes' does: a token, or else a file that is read before each fetch.
  std::string bearer_token = {};
  std::string bearer_token_file = {};
  bool sends_accept_header = true;
  friend bool operator==(const OAuthEndpoint&, const OAuthEndpoint&) = default;
};

// How a client gets its token: from an issuer, with the client credentials grant, or from a file that holds the token.
struct OAuthLoginOptions {
  OAuthEndpoint token_endpoint = {};                   // token.endpoint.url
  std::string client_id = {};                          // client.credentials.client.id
  std::string client_secret = {};                      // client.credentials.client.secret
  std::string scope = {};                              // scope
  std::string audience = {};                           // sent to the issuer, if it isn't empty
  bool url_encodes_credentials = false;                // header.urlencode
  std::map<std::string, std::string> extensions = {};  // SASL extensions, which go to the broker with the token
  // Leave this field null. A Node sets it in its own copy of the options, so that its connections share one token.
  std::shared_ptr<security::TokenSource> source = {};
  friend bool operator==(const OAuthLoginOptions&, const OAuthLoginOptions&) = default;
};

// The tokens that a listener accepts: JWTs that one of the issuer's RSA or EC keys has signed.
struct OAuthServerOptions {
  OAuthEndpoint key_set = {};                        // jwks.endpoint.url
  absl::Duration refresh_interval = absl::Hours(1);  // jwks.endpoint.refresh.ms
  // Logins fail while the last successful fetch of the keys is older than this.
  absl::Duration keys_age_max = absl::InfiniteDuration();
  std::string issuer = {};                  // expected.issuer
  std::vector<std::string> audiences = {};  // expected.audience; a token must name one of them
  // allow.unverified.issuer, allow.unverified.audience: whether `issuer` and `audiences` may be empty.
  bool allow_any_issuer = false;
  bool allow_any_audience = false;
  absl::Duration clock_skew = absl::Seconds(30);  // clock.skew.seconds
  // The user's name is `subject_prefix` and the claim `subject_claim` (sub.claim.name). If a token lacks that claim,
  // the fallback fields apply.
  std::string subject_claim = "sub";
  std::string subject_prefix = {};
  std::string fallback_claim = {};
  std::string fallback_prefix = {};
  bool requires_bearer_type = false;  // the claim "typ" or "token_type" must be "Bearer", as in Keycloak's tokens
  std::shared_ptr<security::TokenVerifier> verifier = {};  // leave it null; a Node sets it in its own copy
};

struct OAuthToken {
  std::string value = {};
  absl::Time expires_at = {};
};
// Fetches one token, for a client library that can't do that itself. Blocks for up to the endpoint's timeout. Link
// quorate::client for this function.
absl::StatusOr<OAuthToken> FetchOAuthToken(const OAuthLoginOptions& options);

// ---- Logins and listeners ---------------------------------------------------------------------------------

// A client's login. The client's principal is "User:" followed by `username`, or by the subject of its token.
struct SaslOptions {
  SaslMechanism mechanism = SaslMechanism::kScramSha512;  // sasl.mechanism
  std::string username = {};                              // sasl.jaas.config
  std::string password = {};
  OAuthLoginOptions oauth = {};  // replaces `username` and `password` for kOAuthBearer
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
  OAuthServerOptions oauth = {};  // for kOAuthBearer, whose sessions also end with their tokens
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
  //
  // A ClusterMember's listeners are CONTROLLER and PLAINTEXT, or SSL with its option `tls`. With the option `kafka`,
  // Kafka's clients use the entry of the inter-broker listener, and only then is OAuth available. Both ports take calls
  // and admin requests, so if only one demands a login, the other demands a certificate by default.
  std::map<std::string, ListenerSecurity, std::less<>> listeners = {};
  // Without the authorizer, whoever has a login or a certificate may do everything, and may also pose as a node.
  // A client's WriteByKey needs WRITE on the topic, and its ReadByKey READ. A ClusterMember's own Write and Query need
  // CLUSTER_ACTION, which a super user has. A node that starts while the controllers have no majority admits only super
  // users, and lets other replicas lead its Raft partitions.
  AuthorizerOptions authorizer = {};
  // TLS for NodeOptions::http_listener. In server.properties, quorate.http.listener then begins with "https://".
  std::optional<TlsOptions> http_tls = {};
  absl::Duration login_timeout = absl::Seconds(10);             // quorate.sasl.login.timeout.ms
  absl::Duration failed_login_delay = absl::Milliseconds(100);  // connection.failed.authentication.delay.ms
  int32_t login_frame_bytes_max = 512 << 10;                    // sasl.server.max.receive.size

  // Returns an empty entry for a PLAINTEXT listener.
  [[nodiscard]] const ListenerSecurity& Of(absl::string_view listener) const;
};

}  // namespace quorate

#endif  // QUORATE_SECURITY_H_
