// File: security/scram.h
//
// SCRAM-SHA-256 and SCRAM-SHA-512 (RFC 5802, RFC 7677) as Kafka implements them: without channel binding or SASLprep.
// Callers start exchanges through security/sasl.h, which also declares the key derivation.
#ifndef QUORATE_SECURITY_SCRAM_H_
#define QUORATE_SECURITY_SCRAM_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/security.h"
#include "security/sasl.h"

namespace quorate::security {

std::unique_ptr<SaslServer> NewScramServer(std::shared_ptr<const SaslAccounts> accounts, SaslMechanism mechanism,
                                           std::string nonce);
std::unique_ptr<SaslClient> NewScramClient(std::shared_ptr<const SaslLogin> login, std::string nonce);

// Returns the mechanism's digest size in bytes, or 0 for PLAIN. The salted password, the stored key and the server key
// all have this size.
size_t ScramKeyBytes(SaslMechanism mechanism);

// What a client sees of a credential before it has logged in. The form depends on the tool that made the credential.
// The defaults are the form of quorate's own tools.
struct CredentialForm {
  enum class Alphabet : uint8_t { kHex, kBase36, kBytes };
  Alphabet alphabet = Alphabet::kBase36;
  size_t salt_bytes = 25;  // 129 bits, and as long as most of Kafka's salts
  int32_t iterations = kScramIterationsMin;
  friend auto operator<=>(const CredentialForm&, const CredentialForm&) = default;
};
CredentialForm FormOf(const ScramCredential& credential);

// Returns a credential for an unknown user. No password matches it. It depends only on the arguments, and has one of
// `forms`, or the default form if there are none.
ScramCredential MakeDecoy(absl::string_view key, SaslMechanism mechanism, absl::string_view user,
                          const std::set<CredentialForm>& forms);

// Compares two secrets. The function compares their hashes in constant time, so the timing doesn't reveal where the
// secrets differ.
[[nodiscard]] bool SecretsEqual(absl::string_view a, absl::string_view b);

}  // namespace quorate::security

#endif  // QUORATE_SECURITY_SCRAM_H_
