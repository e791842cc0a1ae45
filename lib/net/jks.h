// File: net/jks.h
//
// Reads Java's key store format, JKS, which OpenSSL doesn't know. The format's integrity check and key encryption are
// non-standard algorithms based on SHA-1.
//
// The functions keep no state, so any thread may call them. Their error messages read like "is not a JKS file", because
// the caller puts the file's name in front.
#ifndef QUORATE_NET_JKS_H_
#define QUORATE_NET_JKS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"

namespace quorate::net {

// One key or trusted certificate. The fields point into the bytes that were passed to ParseJks.
struct JksEntry {
  absl::string_view protected_key = {};              // empty for a trusted certificate
  std::vector<absl::string_view> certificates = {};  // DER; the key's own certificate comes first
};

bool IsJks(absl::string_view bytes);
// As in Java, an empty password skips the integrity check.
absl::StatusOr<std::vector<JksEntry>> ParseJks(absl::string_view bytes, absl::string_view password);
// Returns the key as PKCS#8.
absl::StatusOr<std::string> DecryptJksKey(absl::string_view protected_key, absl::string_view password);

}  // namespace quorate::net

#endif  // QUORATE_NET_JKS_H_
