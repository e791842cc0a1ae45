// File: net/key_store.h
//
// Reads the keys and certificates configured in TlsOptions. The format (PEM, PKCS12, JKS or a single DER certificate)
// is detected from the content. Only this module's .cc files may include this header.
//
// The functions read files, and any thread may call them. Errors name the file and the cause, and never show a secret.
#ifndef QUORATE_NET_KEY_STORE_H_
#define QUORATE_NET_KEY_STORE_H_

#include <vector>

#include "absl/status/statusor.h"
#include "net/openssl.h"
#include "quorate/tls.h"

namespace quorate::net {

struct KeyAndChain {
  KeyPtr key;                         // null if no key is configured
  std::vector<CertificatePtr> chain;  // the key's certificate, then its chain of issuers

  [[nodiscard]] X509* certificate() const { return chain.front().get(); }
};

// Returns each key that has a certificate. Keys whose certificate is valid now come first. The list is empty only if no
// key is configured.
absl::StatusOr<std::vector<KeyAndChain>> LoadKeysAndChains(const TlsOptions& options);
// Returns the first of those keys.
absl::StatusOr<KeyAndChain> LoadKeyAndChain(const TlsOptions& options);
// Returns the trusted certificates. The list is empty only if no trust store is configured.
absl::StatusOr<std::vector<CertificatePtr>> LoadTrusted(const TlsOptions& options);

}  // namespace quorate::net

#endif  // QUORATE_NET_KEY_STORE_H_
