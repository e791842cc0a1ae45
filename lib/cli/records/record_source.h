// File: cli/records/record_source.h
//
// The source of console-consumer's records. Without a group it reads all requested partitions from the requested
// offset, and partitions that appear later from their beginning; it commits nothing and contacts no coordinator. With a
// group it reads the assigned partitions and commits its offsets.
//
// For one thread.
#ifndef QUORATE_CLI_RECORDS_RECORD_SOURCE_H_
#define QUORATE_CLI_RECORDS_RECORD_SOURCE_H_

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cli/records/kafka_client.h"
#include "quorate/environment.h"

namespace quorate::cli {

struct RecordQuestion {
  std::string topic = {};
  std::string include = {};  // instead of `topic`: comma-separated names and regular expressions
  std::optional<int32_t> partition = {};
  int64_t offset = RD_KAFKA_OFFSET_END;  // the first offset, or one of librdkafka's logical offsets
  std::string group = {};
  absl::Duration timeout = kKafkaPatience;  // to reach the cluster
};

class RecordSource {
 public:
  // Connects to the cluster and starts reading. Waits for a topic that doesn't exist yet.
  static absl::StatusOr<std::unique_ptr<RecordSource>> Open(const Context& context, KafkaClient* client,
                                                            RecordQuestion request);
  ~RecordSource();
  RecordSource(const RecordSource&) = delete;
  RecordSource& operator=(const RecordSource&) = delete;

  // The next record, or an error in its place; null when there is none within `timeout`.
  RdOwned<rd_kafka_message_t> Next(absl::Duration timeout);

 private:
  RecordSource(const Context& context, KafkaClient* client, RecordQuestion request)
      : context_(context), client_(client), request_(std::move(request)) {}
  absl::Status Subscribe();
  absl::Status Look(bool first);
  absl::Status Start(const std::string& topic, int32_t partitions, bool first);

  struct Topic {
    RdOwned<rd_kafka_topic_t> handle;
    int32_t started = 0;  // the partitions below this index are being read
  };

  const Context& context_;
  KafkaClient* const client_;
  const RecordQuestion request_;
  RdOwned<rd_kafka_queue_t> queue_;  // of all partitions; null with a group
  std::map<std::string, Topic> topics_;
  Instant next_check_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_RECORDS_RECORD_SOURCE_H_
