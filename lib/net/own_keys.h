// File: net/own_keys.h
//
// Chooses which of a key store's keys to present, and verifies their certificates. Only this module's .cc files may
// include this header. The functions keep no state, so any thread may call them.
#ifndef QUORATE_NET_OWN_KEYS_H_
#define QUORATE_NET_OWN_KEYS_H_

#include <vector>

#include "net/key_store.h"
#include "net/openssl.h"

namespace quorate::net {

// The pointers refer to `all`. If there is no key, `server` is empty and `client` is null.
struct OwnKeys {
  std::vector<KeyAndChain> all;
  std::vector<const KeyAndChain*> server;  // the best key first, and at most one key of each type
  const KeyAndChain* client = nullptr;
};

// Prefers a certificate that is valid now and allows the role. Among equals, a client prefers one whose authority is in
// `trusted`, because servers probably trust the same authorities.
OwnKeys ChooseKeys(std::vector<KeyAndChain> keys, const std::vector<CertificatePtr>& trusted);

// Returns the longest-lived certificate of `trusted` that vouches for `own`, or null if there is none.
const X509* AuthorityOf(const KeyAndChain& own, const std::vector<CertificatePtr>& trusted);

// Makes `store` trust `trusted`, or the system's authorities if `trusted` is empty. Returns false if OpenSSL fails.
bool FillTrustStore(X509_STORE* store, const std::vector<CertificatePtr>& trusted);
// Whether a listener refuses a client with a bad certificate, such as one that isn't meant for clients. By default it
// doesn't, because members may have certificates that allow only serverAuth.
inline bool RefusesBadCertificates(TlsClientAuth client_auth) {
  return client_auth == TlsClientAuth::kRequested || client_auth == TlsClientAuth::kRequired;
}
// Returns X509_V_OK if `store` accepts `own` for `purpose`, such as X509_PURPOSE_SSL_SERVER. Otherwise returns
// OpenSSL's error code.
int VerifyOwn(X509_STORE* store, const KeyAndChain& own, int purpose);

}  // namespace quorate::net

#endif  // QUORATE_NET_OWN_KEYS_H_
