// File: net/altered_certificates.h
//
// Makes the certificates and stores that the functions of quorate/tls.h can't make.
#ifndef QUORATE_TESTS_NET_ALTERED_CERTIFICATES_H_
#define QUORATE_TESTS_NET_ALTERED_CERTIFICATES_H_

#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/x509v3.h>

#include <functional>
#include <string>

#include "net/certificates.h"
#include "net/key_store.h"
#include "support/catch.h"

namespace quorate::net {

inline std::string WrittenBy(const std::function<int(BIO*)>& write) {
  const BioPtr bio(BIO_new(BIO_s_mem()));
  REQUIRE(write(bio.get()) == 1);
  char* bytes = nullptr;
  const auto size = static_cast<size_t>(BIO_get_mem_data(bio.get(), &bytes));
  return {bytes, size};
}

// Issues a certificate for 127.0.0.1, lets `alter` change it or its key, and signs it again.
inline TlsCertificate IssueAltered(const quorate::testing::TestAuthority& authority, const std::string& subject,
                                   const std::function<void(X509*, KeyPtr*)>& alter) {
  KeyAndChain own = LoadKeyAndChain(TlsOptionsOf(authority.Issue({subject, {"127.0.0.1"}}), {})).value();
  X509* const certificate = own.certificate();
  alter(certificate, &own.key);
  REQUIRE(X509_set_pubkey(certificate, own.key.get()) == 1);
  const KeyAndChain signer = LoadKeyAndChain(TlsOptionsOf(authority.own(), {})).value();
  REQUIRE(X509_sign(certificate, signer.key.get(), EVP_sha256()) > 0);
  return {WrittenBy([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate); }), WrittenBy([&](BIO* bio) {
            return PEM_write_bio_PrivateKey(bio, own.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
          })};
}

// `usage` is the certificate's only extended key usage, such as "serverAuth".
inline TlsCertificate IssueOnlyFor(const quorate::testing::TestAuthority& authority, const char* usage) {
  return IssueAltered(authority, usage, [&](X509* certificate, KeyPtr* /*key*/) {
    X509_EXTENSION_free(X509_delete_ext(certificate, X509_get_ext_by_NID(certificate, NID_ext_key_usage, -1)));
    const Owned<X509_EXTENSION, X509_EXTENSION_free> only(
        X509V3_EXT_conf_nid(nullptr, nullptr, NID_ext_key_usage, usage));
    REQUIRE(X509_add_ext(certificate, only.get(), -1) == 1);
  });
}

// Returns a PKCS12 file as the openssl tool writes it. It holds the issuer, and `own` unless that is empty.
inline std::string Pkcs12Of(const TlsCertificate& own, const TlsCertificate& issuer, const char* password) {
  const KeyAndChain entry = LoadKeyAndChain(TlsOptionsOf(own, {})).value();
  const KeyAndChain authority = LoadKeyAndChain(TlsOptionsOf(issuer, {})).value();
  STACK_OF(X509)* const issuers = sk_X509_new_null();
  sk_X509_push(issuers, authority.certificate());
  X509* const certificate = entry.key == nullptr ? nullptr : entry.certificate();
  const Owned<PKCS12, PKCS12_free> store(
      PKCS12_create(password, "node", entry.key.get(), certificate, issuers, 0, 0, 0, 0, 0));
  sk_X509_free(issuers);
  return WrittenBy([&](BIO* bio) { return i2d_PKCS12_bio(bio, store.get()); });
}

}  // namespace quorate::net

#endif  // QUORATE_TESTS_NET_ALTERED_CERTIFICATES_H_
