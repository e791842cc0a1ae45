// File: net/openssl.h
//
// Smart pointers for OpenSSL objects, and helpers for OpenSSL's error queue. Only this module's .cc files may include
// this header.
#ifndef QUORATE_NET_OPENSSL_H_
#define QUORATE_NET_OPENSSL_H_

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509.h>

#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "security/openssl_start.h"

namespace quorate::net {

template <auto kFree>
struct FreeWith {
  template <typename T>
  void operator()(T* object) const {
    kFree(object);
  }
};
template <typename T, auto kFree>
using Owned = std::unique_ptr<T, FreeWith<kFree>>;

using BioPtr = Owned<BIO, BIO_free>;
using CertificatePtr = Owned<X509, X509_free>;
using KeyPtr = Owned<EVP_PKEY, EVP_PKEY_free>;

inline const unsigned char* BytesOf(absl::string_view text) {
  return reinterpret_cast<const unsigned char*>(text.data());
}

inline absl::string_view ViewOf(const ASN1_STRING* text) {
  return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)), static_cast<size_t>(ASN1_STRING_length(text))};
}

inline BioPtr BioReading(absl::string_view text) {
  return BioPtr(BIO_new_mem_buf(text.empty() ? "" : text.data(), static_cast<int>(text.size())));
}

// Returns the text of the oldest error in this thread's OpenSSL error queue, and empties the queue.
inline std::string TakeOpenSslError() {
  const char* const reason = ERR_reason_error_string(ERR_peek_error());
  ERR_clear_error();
  return reason == nullptr ? "OpenSSL gives no reason" : reason;
}

// Empties this thread's OpenSSL error queue at the start and the end of a scope. The application may use OpenSSL too,
// and shares the queue with quorate. Each use of OpenSSL in this module begins with such a scope.
struct ClearsOpenSslErrors {
  ClearsOpenSslErrors() {
    security::StartOpenSsl();
    ERR_clear_error();
  }
  ClearsOpenSslErrors(const ClearsOpenSslErrors&) = delete;
  ClearsOpenSslErrors& operator=(const ClearsOpenSslErrors&) = delete;
  ~ClearsOpenSslErrors() { ERR_clear_error(); }
};

}  // namespace quorate::net

#endif  // QUORATE_NET_OPENSSL_H_
