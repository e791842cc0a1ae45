// File: broker/batches/compression.h
//
// Implements the four codecs of record batches: gzip, snappy, lz4 frames and zstd frames. As in Kafka's clients, all
// records of a batch are compressed together as one block. Snappy input may be framed, as the Java client sends it, or
// unframed, as librdkafka sends it.
//
// A few compressed bytes can claim to expand to gigabytes. Decompression therefore stops at a limit, and allocates
// memory only as output is produced.
//
// The codecs reuse their memory between calls (compression_workspace.h). Any thread may call the functions.
#ifndef QUORATE_BROKER_BATCHES_COMPRESSION_H_
#define QUORATE_BROKER_BATCHES_COMPRESSION_H_

#include <cstdint>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "broker/batches/compression_workspace.h"
#include "broker/batches/record_batch.h"

namespace quorate::wire {

inline constexpr int32_t kDecompressionRatioDefault = 200;

// Returns the largest decompressed size allowed for a block of `compressed` bytes. The limit is
// min(configured_max, max(compressed * ratio_max, 16 MiB)). The default ratio of 200 is generous, because even
// repetitive logs compress only about 100-fold.
size_t DecompressedBytesMax(size_t compressed, int64_t configured_max, int32_t ratio_max = kDecompressionRatioDefault);

// Fails with kResourceExhausted if the output exceeds `max` bytes, and with kInvalidArgument if the block is malformed
// or has trailing bytes. For Compression::kNone, returns the bytes unchanged.
absl::StatusOr<std::string> Decompress(Compression compression, absl::string_view compressed, size_t max);

// Decompresses into a reused buffer. A caller that only inspects the records saves an allocation and a copy this way.
// Only one thread at a time may use a Decompressor.
class Decompressor {
 public:
  // Works like Decompress. The result is valid until the next call, or until this object is destroyed.
  absl::StatusOr<absl::string_view> Run(Compression compression, absl::string_view compressed, size_t max);

 private:
  CompressionWorkspace::Loan workspace_;  // null until the first call
};

// The compression.*.level settings, with Kafka's defaults.
struct CompressionLevels {
  int32_t gzip = -1;
  int32_t lz4 = 9;
  int32_t zstd = 3;
};

// Compresses `bytes` into a form that every Kafka client can read. Returns an empty string if the codec fails, for
// example because it has no memory.
std::string Compress(Compression compression, absl::string_view bytes, const CompressionLevels& levels = {});
// Compresses a batch's records with the codec that `header` names, and sets the header's length. If the codec fails,
// returns the records uncompressed, and removes the codec from the header. The caller must then compute the CRC.
std::string CompressRecords(BatchHeader* header, absl::string_view records, const CompressionLevels& levels = {});

// Returns whether Kafka's Java client can read `compressed`. The argument must be valid input for Decompress. For LZ4,
// Java reads only a single frame of independent blocks.
bool IsPortable(Compression compression, absl::string_view compressed);
// HasPortableLz4Prefix is a partial IsPortable check. It reads only the first kLz4PrefixBytes of an LZ4 frame.
inline constexpr size_t kLz4PrefixBytes = 5;
bool HasPortableLz4Prefix(absl::string_view compressed);

}  // namespace quorate::wire

#endif  // QUORATE_BROKER_BATCHES_COMPRESSION_H_
