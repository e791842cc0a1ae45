// Implements the functions of quorate/tls.h that create a certificate authority and issue certificates.
#include <openssl/bn.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "net/key_store.h"
#include "net/openssl.h"
#include "net/principal_mapper.h"
#include "quorate/status.h"
#include "quorate/tls.h"

namespace quorate {
namespace net {
namespace {

// A new certificate is backdated by this much, so that it is valid on a machine whose clock is behind.
constexpr absl::Duration kClockSkewMax = absl::Hours(1);
constexpr int kSerialBits = 127;

absl::Status CantIssue(absl::string_view problem) {
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("can't make a certificate: ", problem));
}

// Splits at commas. A backslash escapes the next character.
std::vector<std::string> SplitSubject(absl::string_view subject) {
  if (!absl::StrContains(subject, '=')) return {absl::StrCat("CN=", subject)};
  std::vector<std::string> parts(1);
  for (size_t i = 0; i < subject.size(); ++i) {
    if (subject[i] == ',') {
      parts.emplace_back();
      continue;
    }
    if (subject[i] == '\\' && i + 1 < subject.size()) ++i;
    parts.back() += subject[i];
  }
  return parts;
}

absl::Status SetSubject(X509* certificate, absl::string_view subject) {
  const std::vector<std::string> parts = SplitSubject(subject);
  const Owned<X509_NAME, X509_NAME_free> name(X509_NAME_new());
  if (name == nullptr) return CantIssue(TakeOpenSslError());
  for (auto part = parts.rbegin(); part != parts.rend(); ++part) {
    const size_t equals = part->find('=');
    const std::string type(absl::StripAsciiWhitespace(part->substr(0, equals)));
    const std::string value = equals == std::string::npos ? "" : part->substr(equals + 1);
    if (value.empty() || X509_NAME_add_entry_by_txt(name.get(), type.c_str(), MBSTRING_UTF8, BytesOf(value),
                                                    static_cast<int>(value.size()), -1, 0) != 1) {
      return CantIssue(absl::StrCat("the subject's part '", ShownSubject(*part),
                                    "' has an unknown type, or a value that is empty or too long"));
    }
  }
  return X509_set_subject_name(certificate, name.get()) == 1 ? absl::OkStatus() : CantIssue(TakeOpenSslError());
}

bool AddHosts(X509* certificate, const std::vector<std::string>& hosts) {
  if (hosts.empty()) return true;
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(GENERAL_NAMES_new());
  for (const std::string& host : hosts) {
    Owned<GENERAL_NAME, GENERAL_NAME_free> name(
        a2i_GENERAL_NAME(nullptr, nullptr, nullptr, GEN_IPADD, host.c_str(), 0));
    if (name == nullptr) name.reset(a2i_GENERAL_NAME(nullptr, nullptr, nullptr, GEN_DNS, host.c_str(), 0));
    if (name == nullptr || sk_GENERAL_NAME_push(names.get(), name.get()) <= 0) return false;
    static_cast<void>(name.release());  // NOLINT(bugprone-unused-return-value): the list owns it
  }
  return X509_add1_ext_i2d(certificate, NID_subject_alt_name, names.get(), 0, X509V3_ADD_DEFAULT) == 1;
}

bool AddExtensions(X509* certificate, X509* issuer) {
  X509V3_CTX context = {};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const auto add = [&](int nid, const char* value) {
    const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value));
    return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
  };
  if (!add(NID_subject_key_identifier, "hash")) return false;
  if (certificate == issuer) {
    return add(NID_basic_constraints, "critical,CA:TRUE") && add(NID_key_usage, "critical,keyCertSign,cRLSign");
  }
  return add(NID_basic_constraints, "critical,CA:FALSE") && add(NID_key_usage, "critical,digitalSignature") &&
         add(NID_ext_key_usage, "serverAuth,clientAuth") && add(NID_authority_key_identifier, "keyid,issuer");
}

bool SetSerialAndLifetime(X509* certificate, absl::Duration lifetime) {
  const Owned<BIGNUM, BN_free> serial(BN_new());
  const absl::Time now = absl::Now();
  const absl::Time end = now + lifetime;
  return serial != nullptr && BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
         ASN1_TIME_set(X509_getm_notBefore(certificate), absl::ToTimeT(std::min(now, end) - kClockSkewMax)) !=
             nullptr &&
         ASN1_TIME_set(X509_getm_notAfter(certificate), absl::ToTimeT(end)) != nullptr;
}

std::string TextOf(BIO* bio) {
  char* text = nullptr;
  const auto size = BIO_get_mem_data(bio, &text);
  return {text, static_cast<size_t>(size)};
}

// If `authority` is null, the certificate is self-signed.
absl::StatusOr<TlsCertificate> MakeCertificate(const KeyAndChain* authority, const CertificateRequest& request) {
  const ClearsOpenSslErrors clears;
  const KeyPtr key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const CertificatePtr certificate(X509_new());
  const BioPtr certificate_text(BIO_new(BIO_s_mem()));
  const BioPtr key_text(BIO_new(BIO_s_mem()));
  if (key == nullptr || certificate == nullptr || certificate_text == nullptr || key_text == nullptr) {
    return CantIssue(TakeOpenSslError());
  }
  X509* const made = certificate.get();
  X509* const issuer = authority == nullptr ? made : authority->chain.front().get();
  if (absl::Status set = SetSubject(made, request.subject); !set.ok()) return set;
  if (X509_set_version(made, X509_VERSION_3) != 1 || !SetSerialAndLifetime(made, request.lifetime) ||
      X509_set_issuer_name(made, X509_get_subject_name(issuer)) != 1 || X509_set_pubkey(made, key.get()) != 1 ||
      !AddExtensions(made, issuer) || !AddHosts(made, request.hosts) ||
      X509_sign(made, authority == nullptr ? key.get() : authority->key.get(), EVP_sha256()) <= 0 ||
      PEM_write_bio_X509(certificate_text.get(), made) != 1 ||
      PEM_write_bio_PrivateKey(key_text.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) != 1) {
    return CantIssue(TakeOpenSslError());
  }
  return TlsCertificate{TextOf(certificate_text.get()), TextOf(key_text.get())};
}

}  // namespace
}  // namespace net

absl::StatusOr<TlsCertificate> MakeCertificateAuthority(const CertificateRequest& request) {
  return net::MakeCertificate(nullptr, request);
}

absl::StatusOr<TlsCertificate> IssueCertificate(const TlsCertificate& authority, const CertificateRequest& request) {
  const absl::StatusOr<net::KeyAndChain> signer = net::LoadKeyAndChain(TlsOptionsOf(authority, {}));
  if (!signer.ok())
    return net::CantIssue(absl::StrCat("the certificate authority is invalid: ", signer.status().message()));
  if (signer->key == nullptr) return net::CantIssue("the certificate authority has no private key");
  return net::MakeCertificate(&*signer, request);
}

TlsOptions TlsOptionsOf(const TlsCertificate& own, const TlsCertificate& authority) {
  TlsOptions options;
  options.key_pem = own.key_pem;
  options.certificate_pem = own.certificate_pem;
  options.trust_pem = authority.certificate_pem;
  return options;
}

}  // namespace quorate
