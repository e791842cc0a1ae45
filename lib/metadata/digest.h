// File: metadata/digest.h
//
// The canonical digest of an image (invariant I-17): a sum, modulo 2^128, of a hash of each entry. Being
// a sum it needs no order and is kept up to date with each change (take off the old entry's hash, add
// the new one's), so that nodes can compare two million partitions at any offset for nothing. A digest
// over the serialised image would cost a full pass each time, and would rarely be taken.
//
// It finds accidents: lost, doubled or different entries. It isn't meant to resist somebody who
// chooses the entries.
//
// Pure functions; any thread.
#ifndef QUORATE_METADATA_DIGEST_H_
#define QUORATE_METADATA_DIGEST_H_

#include <cstdint>

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::metadata {

// Tells entries of different types apart. The numbers are for ever: nodes of two releases compare digests.
enum class EntryKind : uint64_t {
  kFeature = 1,
  kBroker,
  kTopic,
  kPartition,
  kTopicConfig,
  kBrokerConfig,
  kProducerIds,
  kAcl,
  kClientQuota,
  kScramCredential,
  kRecovery,
  kGroupConfig,
  kPlacement,
  kWorkerIds = 20,
  kDeletedTopic = 21,
  kLoss = 22,
  kTerm = 16,
  kTokenFloor = 17
};

// Hashes one entry, field by field. Each field is framed by its own length or width, so that
// ("ab", "c") and ("a", "bc") differ.
class EntryHash {
 public:
  explicit EntryHash(EntryKind kind);
  // In place, because a large fence hashes millions of numbers.
  [[gnu::always_inline]] EntryHash& Add(uint64_t value) {
    high_ = Mix(high_ + 0x9e3779b97f4a7c15 + value);
    low_ = Mix((low_ ^ value) * 0xd1342543de82ef95 + 0x2545f4914f6cdd1d);
    return *this;
  }
  EntryHash& Add(absl::string_view text);
  EntryHash& Add(const Uuid& id) { return Add(id.high()).Add(id.low()); }
  [[nodiscard]] MetadataDigest Finish() const;

 private:
  // A bijection that spreads each bit over all (the finalizer of SplitMix64).
  static uint64_t Mix(uint64_t x) {
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
    x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
    return x ^ (x >> 31);
  }

  uint64_t high_;
  uint64_t low_;
};

void AddTo(MetadataDigest& sum, const MetadataDigest& entry);
void TakeFrom(MetadataDigest& sum, const MetadataDigest& entry);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_DIGEST_H_
