// File: metadata/partition_codec.h
//
// A fast path that encodes and decodes PartitionRecord and PartitionChangeRecord, which make up most of a large
// metadata log. The encoder produces the same bytes as protobuf (docs/internals/formats/records.md). It avoids building
// a protobuf object, which would take ten times as long. If the fast path can't handle an input, the general code in
// record_codec.cc takes over and reports any error.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_PARTITION_CODEC_H_
#define QUORATE_METADATA_PARTITION_CODEC_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "metadata/records.h"

namespace quorate::metadata {

// Returns the encoded record, including its frame header. Returns an empty string if the record has another type, too
// many replicas, or extended fields. Extended fields include eligible leader replicas and reassignments (see
// IsExtended).
std::string EncodePartitionRecord(const Record& record);

// Returns nullopt for other record types, and for bytes that differ from what the encoder would write.
std::optional<Record> DecodePartitionRecord(absl::string_view bytes);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_PARTITION_CODEC_H_
