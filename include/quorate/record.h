// File: quorate/record.h
//
// Types shared by the in-process producer and consumer (producer.h, consumer.h).
//
// These types only hold data. A RecordHeader doesn't own its bytes. Each API that uses RecordHeader documents how long
// the bytes stay valid.
#ifndef QUORATE_RECORD_H_
#define QUORATE_RECORD_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/language.h"

namespace quorate {

struct TopicPartition {
  std::string topic = {};
  int32_t partition = 0;
  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
};

// The partition of a key among `partitions`, which must be positive. It is the one that Kafka's Java producer chooses.
[[nodiscard]] int32_t PartitionOfKey(absl::string_view key, int32_t partitions);

// A record may have several headers with the same key.
struct RecordHeader {
  absl::string_view key = {};
  std::optional<absl::string_view> value = {};
  friend bool operator==(const RecordHeader&, const RecordHeader&) = default;
};

}  // namespace quorate

#endif  // QUORATE_RECORD_H_
