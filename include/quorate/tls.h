// File: quorate/tls.h
//
// The TLS settings of a listener or a client, and a small certificate authority for development and tests. The ssl.*
// names in the comments are Kafka's configuration keys.
//
//   quorate::TlsOptions tls;
//   tls.certificate_file = "node.crt";
//   tls.key_file = "node.key";
//   tls.trust_store_file = "ca.crt";
//
// The key and certificate files are read again when they change, and new connections use the new contents. A reload
// keeps the old certificate, and logs tls_reload_failed, if the new one doesn't load, isn't valid now, isn't meant for
// a server, or changes the subject or drops a host name, unless the options allow that. A changed trust store takes
// effect even then, and closes the connections of certificates that it no longer trusts. But a listener that serves
// nodes, or requires certificates, refuses any change after which it wouldn't trust its own certificate. Passwords and
// PEM text change only with a restart. Revocation lists aren't checked.
//
// The problem certificate_expiring covers each certificate of a listener's chain, and the trusted authority that has
// signed it, or else the trust store's longest-lived one. With `client_auth`, it also covers the other authorities of a
// store with up to 32, except one that has a successor of the same name, or had expired over a week before the store
// was loaded.
//
// The functions are thread-safe. They are in the library quorate::net, unless a function's comment names another
// library.
#ifndef QUORATE_TLS_H_
#define QUORATE_TLS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/language.h"

namespace quorate::net {
class TlsContext;
}  // namespace quorate::net

namespace quorate {

// Whether a listener asks clients for a certificate. A client without a certificate has the principal User:ANONYMOUS.
enum class TlsClientAuth : uint8_t {
  kNone,  // every client is anonymous, and may also join and administer
  // A certificate is optional, but the trust store must accept it. `authorize`, `authorize_peer` or the ACLs decide
  // what a client without one may do. If there are none of those, it has the rights that kUnset gives it.
  kRequested,
  kRequired,  // a client without a certificate that the trust store accepts can't connect
  // Joining and administering need a login, or a certificate that a named trust store accepts. Any other client is
  // anonymous, and may read, write and describe. For HTTPS, and for a Node's listeners as in Kafka, it means kNone.
  // It also does on a ClusterMember whose super users include User:ANONYMOUS. Otherwise a ClusterMember's anonymous
  // Kafka clients may use groups and transactions, and have topics created automatically. A client's certificate that
  // allows only serverAuth is accepted too.
  kUnset,
};

struct TlsOptions {
  // ---- Your own key and certificate chain. A listener must have them. Set a key store, PEM files or PEM text. ----
  // ssl.keystore.location, ssl.keystore.password: a PEM, PKCS12 or JKS file. The format is detected from the content.
  // Of several keys, a node presents one that is valid and allows its role in the connection. As a server, it can offer
  // both an RSA and an EC key. As a client, it prefers a key whose authority it trusts itself, and ignores which
  // authorities the server asks for. That can be the wrong key, so give each listener only one client key.
  std::string key_store_file = {};
  std::string key_store_password = {};
  // The private key and the certificate chain, as two PEM files.
  std::string key_file = {};
  std::string certificate_file = {};
  // ssl.keystore.key, ssl.keystore.certificate.chain: PEM text, with or without its line breaks.
  std::string key_pem = {};
  std::string certificate_pem = {};
  // ssl.key.password: decrypts an encrypted key. If key_password is empty, key_store_password is used.
  std::string key_password = {};

  // ---- The trusted certificate authorities. The default is the system's, which admit no member. ----
  // ssl.truststore.location, ssl.truststore.password: PEM, PKCS12, JKS, or a directory of PEM files.
  // As in Java, a JKS or PKCS12 key store that serves as trust store trusts its key's own certificate, not the issuer.
  //
  // Anybody can get a certificate from the system's authorities. So without `trust_store_file` or `trust_pem`, the Open
  // of a QuorumMember, QuorumHost or ClusterMember fails, except in three cases: `client_auth` is kUnset and no other
  // node is listed, so that nobody can join or administer; it is kNone; or it is set, and `authorize`, `authorize_peer`
  // or the ACLs judge the principals.
  std::string trust_store_file = {};
  std::string trust_store_password = {};
  std::string trust_pem = {};  // ssl.truststore.certificates

  TlsClientAuth client_auth = TlsClientAuth::kUnset;  // ssl.client.auth
  // ssl.principal.mapping.rules: "RULE:^CN=([^,]*).*$/$1/L,DEFAULT". Without rules, the principal is "User:" followed
  // by the certificate's subject.
  std::string principal_mapping_rules = {};
  // ssl.endpoint.identification.algorithm: a server's certificate must name the host that was dialled.
  bool verify_host_name = true;
  std::vector<std::string> protocols = {};  // ssl.enabled.protocols: "TLSv1.2", "TLSv1.3"; empty means both
  // ssl.cipher.suites: IANA names or OpenSSL names. An empty list selects the AEAD suites.
  std::vector<std::string> cipher_suites = {};
  // ssl.allow.dn.changes, ssl.allow.san.changes: whether a reloaded certificate may have a different subject, and
  // whether it may drop subject alternative names.
  bool allow_subject_changes = false;
  bool allow_name_changes = false;

  // Leave this field null. A Node sets it in its own copy of the options, so that all connections of a listener share
  // the loaded keys and certificates.
  std::shared_ptr<net::TlsContext> context = {};

  friend bool operator==(const TlsOptions&, const TlsOptions&) = default;
};

// Checks the options by loading their key and certificate files, just as a real connection does. The error names the
// cause, and never shows a secret.
absl::Status ValidateTlsOptions(const TlsOptions& options);

// Reads the ssl.* keys of a Kafka client's properties, in Java's or librdkafka's spelling, and ignores all others. It
// opens no file. An ssl.* key that is unknown, or can't be honoured, is an error. Link quorate::config for this
// function.
absl::StatusOr<TlsOptions> TlsOptionsFromClientProperties(const std::map<std::string, std::string>& properties);

// ---- Certificates for development and tests ----------------------------------------------------------------------

struct TlsCertificate {
  std::string certificate_pem = {};
  std::string key_pem = {};  // PKCS#8, P-256, not encrypted
};

struct CertificateRequest {
  std::string subject = {};                         // "CN=alice,O=Example"; a text without '=' is the CN
  std::vector<std::string> hosts = {};              // names and IP addresses, for a server
  absl::Duration lifetime = absl::Hours(24 * 365);  // from now; negative for an expired certificate
};

// A self-signed authority.
absl::StatusOr<TlsCertificate> MakeCertificateAuthority(const CertificateRequest& request);
// Returns a certificate that `authority` has signed. Both servers and clients can use it.
absl::StatusOr<TlsCertificate> IssueCertificate(const TlsCertificate& authority, const CertificateRequest& request);
// Returns options that present `own` and trust `authority`. Pass an empty `own` for a client without a certificate.
TlsOptions TlsOptionsOf(const TlsCertificate& own, const TlsCertificate& authority);

}  // namespace quorate

#endif  // QUORATE_TLS_H_
