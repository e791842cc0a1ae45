// File: metadata/partition_codec.h
//
// Encodes and decodes the two records that dominate a large log, without a protobuf object in between, which costs ten
// times as much. The bytes are those that protobuf would write (docs/internals/formats/records.md). Input that these
// functions decline goes to the general path in record_codec.cc, which reports any error.
//
// Pure functions; any thread.
#ifndef QUORATE_METADATA_PARTITION_CODEC_H_
#define QUORATE_METADATA_PARTITION_CODEC_H_

#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "metadata/records.h"

namespace quorate::metadata {

// Includes the frame version. Empty if the record is neither of the two, or has too many replicas.
std::string EncodePartitionRecord(const Record& record);

// nullopt if the record is neither of the two, or isn't in exactly the form that the encoder writes.
std::optional<Record> DecodePartitionRecord(absl::string_view bytes);

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_PARTITION_CODEC_H_
