#include "security/history_digest.h"

#include <openssl/evp.h>

#include <array>
#include <cstdint>
#include <string>

#include "base/little_endian.h"

namespace quorate::security {
namespace {

// Zero for the zero id, and if OpenSSL fails.
uint64_t DigestOfHistory(const Uuid& id) {
  std::string text = "history:";
  AppendLittleEndian(id.high(), &text);
  AppendLittleEndian(id.low(), &text);
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  if (id == Uuid() || EVP_Digest(text.data(), text.size(), hash.data(), nullptr, EVP_sha256(), nullptr) != 1) return 0;
  uint64_t digest = 0;
  for (size_t i = 0; i < sizeof(digest); ++i) digest = digest << 8 | hash.at(i);
  return digest;
}

}  // namespace

// A recovery keeps the id's first 32 bits (raft::RestoredFrom).
ClusterIdentity IdentityOf(const ClusterId& cluster, const HistoryId& history, const HistoryId& parent,
                           bool is_restored) {
  return {.cluster = cluster,
          .history = DigestOfHistory(history.value()),
          .parent = DigestOfHistory(parent.value()),
          .family = DigestOfHistory(Uuid(history.value().high() >> 32, 0)),
          .is_restored = is_restored};
}

}  // namespace quorate::security
