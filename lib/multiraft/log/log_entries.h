// File: multiraft/log/log_entries.h
//
// The bytes of the log that all groups of a host share (docs/internals/formats/shared-log.md).
//
// Each batch of that log has one record, called a *block* here: entries of any groups, and then their CRC-64. So a
// block is identified by its offset. An entry is a type byte, a group id, and a body with its length before it.
//
// Pure functions.
#ifndef QUORATE_MULTIRAFT_LOG_LOG_ENTRIES_H_
#define QUORATE_MULTIRAFT_LOG_LOG_ENTRIES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "base/little_endian.h"
#include "quorate/batch.h"
#include "quorate/storage.h"
#include "quorate/types.h"

namespace quorate::multiraft {

enum class EntryType : uint8_t {
  kDefinition = 1,
  kVote = 2,
  kBounds = 3,
  kBatch = 4,      // replaces the group's batches at those offsets
  kLostBatch = 5,  // likewise, but only says what was there
  kTruncate = 6,
  kErase = 7,  // drops the group's vote, bounds and batches
  // The last three belong to no group. They follow each other, each in a block of its own (log_salvage.h).
  kDigestNotice = 8,
  kPadding = 9,
  kDigest = 10,
};

struct Entry {
  EntryType type = EntryType::kPadding;
  ClusterId group = {};
  absl::string_view body = {};
};

inline constexpr size_t kEntryHeaderBytes = 21;
inline constexpr size_t kBlockSumBytes = 8;
// From the start of a batch to the start of its only record.
inline constexpr size_t kBlockInBatch = Batch::kHeaderBytes + sizeof(uint32_t);

// One life of a group's replica on this host.
struct Definition {
  enum class Origin : uint8_t {
    kFounder = 1,
    kObserver = 2,  // it joins an existing group
    kRestored = 3,  // likewise, and asks for the seat that a lost disk of this host has had
    kDeleted = 4,
  };
  Origin origin = Origin::kFounder;
  uint32_t generation = 0;
  DirectoryId directory = {};
  std::vector<Voter> voters = {};  // a founder's initial voters; otherwise the hosts to ask first
};

struct Bounds {
  LogPosition start = {};
  std::optional<LogPosition> lost_end = {};  // as LogStore::lost_end
};

// What the log knows of a batch without reading it. A lost range may span several batches, and then names the last one.
struct BatchFacts {
  Offset base = {};
  Offset end = {};
  Epoch epoch = {};
  uint32_t crc = 0;  // 0: unknown
};

template <typename Id>
void AppendUuid(const Id& id, std::string* out) {
  AppendLittleEndian(id.value().high(), out);
  AppendLittleEndian(id.value().low(), out);
}
template <typename Id>
Id TakeUuid(ByteReader* in) {
  const auto high = in->Take<uint64_t>();
  return Id(Uuid(high, in->Take<uint64_t>()));
}

void AppendEntry(const Entry& entry, std::string* entries);
// Stops at the first error of `visit`. Fails with kCorruption if the entries don't fill `entries`.
absl::Status ForEachEntry(absl::string_view entries, absl::FunctionRef<absl::Status(const Entry&)> visit);
// Appends the entry as a digest has it: a batch becomes a lost batch, and an entry of no group is left out.
void AppendToDigest(const Entry& entry, std::string* digest);

absl::StatusOr<Batch> SealBlock(Offset offset, uint64_t cluster_hash, std::string entries);
// Fails with kCorruption if the batch isn't a block, or its CRC-64 is wrong.
absl::StatusOr<absl::string_view> EntriesOf(const Batch& block);

// The bodies. A parser returns nullopt for bytes that its encoder can't have written.
std::string EncodeDefinition(const Definition& definition);
std::optional<Definition> ParseDefinition(absl::string_view body);
bool IsTombstone(absl::string_view definition);
std::string EncodeVote(const ElectionState& vote);
std::optional<ElectionState> ParseVote(absl::string_view body);
std::string EncodeBounds(const Bounds& bounds);
std::optional<Bounds> ParseBounds(absl::string_view body);
std::string EncodeLostBatch(const BatchFacts& facts);
std::optional<BatchFacts> ParseLostBatch(absl::string_view body);
std::optional<BatchFacts> FactsOfBatch(absl::string_view body);  // reads only the header
std::string EncodeOffset(Offset offset);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LOG_LOG_ENTRIES_H_
