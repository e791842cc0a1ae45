// File: cli/records/kafka_admin.h
//
// Blocking wrappers, with timeouts, for librdkafka's admin requests and offset queries.
#ifndef QUORATE_CLI_RECORDS_KAFKA_ADMIN_H_
#define QUORATE_CLI_RECORDS_KAFKA_ADMIN_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cli/records/kafka_client.h"

namespace quorate::cli {

using TopicPartition = std::pair<std::string, int32_t>;

// "mail-0"
std::string ToText(const TopicPartition& partition);

// `submit` sends the request with these options, and directs its response to the queue. AskAdmin returns a response
// only if it has no top-level error.
using SubmitAdmin = absl::FunctionRef<void(const rd_kafka_AdminOptions_t* options, rd_kafka_queue_t* queue)>;
absl::StatusOr<RdOwned<rd_kafka_event_t>> AskAdmin(KafkaClient* client, rd_kafka_admin_op_t operation,
                                                   absl::Duration timeout, SubmitAdmin submit);

// Kafka's special timestamps, which name positions in a log.
inline constexpr int64_t kLatest = -1;
inline constexpr int64_t kEarliest = -2;
inline constexpr int64_t kMaxTimestamp = -3;

// An offset, or an error. nullopt: no record is that new.
using FoundOffset = absl::StatusOr<std::optional<int64_t>>;

// The first offset whose record has the timestamp `time` (milliseconds since 1970) or a later one. `time` may also be
// one of the special timestamps above.
absl::StatusOr<std::map<TopicPartition, FoundOffset>> FindOffsets(KafkaClient* client,
                                                                  const std::vector<TopicPartition>& partitions,
                                                                  int64_t time, absl::Duration timeout);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_RECORDS_KAFKA_ADMIN_H_
