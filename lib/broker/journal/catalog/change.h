// File: broker/journal/catalog/change.h
//
// The body of a `change` frame. A frame is an entry in the journal (the shared write-ahead log), and a `change` frame
// describes a change to a partition. New batches and producer snapshots use other frames. One struct serves all types
// of change. The comment beside each type lists the fields that the type uses.
//
// These types only hold data; any thread may use them.
#ifndef QUORATE_BROKER_JOURNAL_CATALOG_CHANGE_H_
#define QUORATE_BROKER_JOURNAL_CATALOG_CHANGE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "broker/journal/journal.h"
#include "broker/journal/segments/log_segment.h"
#include "quorate/types.h"

namespace quorate::journal {

struct Change {
  enum class Type : uint32_t {
    kCreate = 1,           // topic
    kRemove = 2,           // topic
    kStartEpoch = 3,       // epoch; offset: the log end, where the epoch starts
    kAdvanceLogStart = 4,  // offset
    kTruncate = 5,         // offset: the new end; segment_base and segment_bytes if a segment is truncated
    kReset = 6,            // offset
    kBrokerEpoch = 7,      // offset: the broker epoch; this type has no partition
    kReplace = 8,          // `segment` replaces all segments in [segment.base, offset). Also uses cleaned_to.
                           // If the new segment repairs corruption, two fields are reused: segment_base is the first
                           // repaired offset, and segment_bytes is the number of repaired offsets.
    kImport = 9,           // segments; start; offset: the log end; epoch: the epoch of all batches.
                           // `epochs` may replace `epoch`. segment_bytes is then their number, and
                           // segment_base is the high watermark.
    kDamage = 10,          // damage: the log's corrupt offset ranges. Only recovery applies this type.
    kPurge = 11,           // offset: the new minimum of PartitionLog::purged_to
  };
  Type type = Type::kCreate;
  Epoch epoch;
  Offset offset;
  Offset segment_base = kNoOffset;
  uint64_t segment_bytes = 0;
  std::string topic = {};
  LogSegment segment = {};
  Offset cleaned_to = {};  // compaction has left no duplicate keys below this offset
  std::vector<LogSegment> segments = {};
  Offset start = {};
  std::string damage = {};  // the result of EncodeDamage (damaged_ranges.h)
  Offset purged_to{0};      // for kReplace: the new segment lacks expired tombstones or markers below this offset
  std::vector<EpochStart> epochs = {};
};

std::string EncodeChange(const Change& change);
// Returns nullopt if the bytes are malformed or the type is unknown.
std::optional<Change> DecodeChange(absl::string_view bytes);

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_CATALOG_CHANGE_H_
