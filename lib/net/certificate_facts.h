// File: net/certificate_facts.h
//
// Reads a certificate's dates, names and issuer. Only this module's .cc files may include this header.
#ifndef QUORATE_NET_CERTIFICATE_FACTS_H_
#define QUORATE_NET_CERTIFICATE_FACTS_H_

#include <openssl/x509v3.h>

#include <ctime>
#include <set>
#include <string>

#include "absl/time/clock.h"
#include "absl/time/time.h"
#include "net/openssl.h"

namespace quorate::net {

inline absl::Time TimeOf(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? absl::FromTM(parts, absl::UTCTimeZone()) : absl::InfinitePast();
}
inline absl::Time BeginOf(const X509* certificate) { return TimeOf(X509_get0_notBefore(certificate)); }
inline absl::Time EndOf(const X509* certificate) { return TimeOf(X509_get0_notAfter(certificate)); }

inline std::string DayOf(absl::Time time) { return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", time, absl::UTCTimeZone()); }

// Returns a text such as "expired at 2020-01-01T00:00:00Z", or an empty string if the certificate is valid now.
inline std::string WhyNotValidNow(const X509* certificate) {
  const absl::Time now = absl::Now();
  if (EndOf(certificate) < now) return "expired at " + DayOf(EndOf(certificate));
  return BeginOf(certificate) > now ? "isn't valid before " + DayOf(BeginOf(certificate)) : "";
}
inline bool IsValidNow(const X509* certificate) { return WhyNotValidNow(certificate).empty(); }

inline bool HasIssued(X509* issuer, X509* certificate) {
  return X509_check_issued(issuer, certificate) == X509_V_OK && X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
}

// Returns the subject alternative names, each in DER.
inline std::set<std::string> AlternativeNamesOf(const X509* certificate) {
  const Owned<GENERAL_NAMES, GENERAL_NAMES_free> names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  std::set<std::string> result;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    unsigned char* der = nullptr;
    const int size = i2d_GENERAL_NAME(sk_GENERAL_NAME_value(names.get(), i), &der);
    if (size > 0) result.emplace(der, der + size);
    OPENSSL_free(der);
  }
  return result;
}

}  // namespace quorate::net

#endif  // QUORATE_NET_CERTIFICATE_FACTS_H_
