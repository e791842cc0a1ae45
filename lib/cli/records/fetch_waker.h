// File: cli/records/fetch_waker.h
//
// librdkafka stops fetching once its queue has 100,000 records or 64 MiB, and looks again only after a second, or when
// a request wakes the broker's thread. That queue is printed in a tenth of the time, and a longer one could take
// gigabytes. So a consumer that has emptied a long queue asks the partitions' leaders for their end offsets.
//
// Not thread-safe.
#ifndef QUORATE_CLI_RECORDS_FETCH_WAKER_H_
#define QUORATE_CLI_RECORDS_FETCH_WAKER_H_

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>

#include "cli/records/kafka_client.h"

namespace quorate::cli {

class FetchWaker {
 public:
  // Takes the result of each poll, which is null if the queue is empty.
  void Note(rd_kafka_t* client, const rd_kafka_message_t* message) {
    if (message == nullptr) {
      if (records_ >= kRecordsOfLongQueue || bytes_ >= kBytesOfLongQueue) Wake(client);
      return;
    }
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) return;
    ++records_;
    bytes_ += message->len;
    if (const Source source(message->rkt, message->partition); std::exchange(last_, source) != source)
      partitions_.emplace(rd_kafka_topic_name(message->rkt), message->partition);
  }

 private:
  using Source = std::pair<const rd_kafka_topic_t*, int32_t>;

  static constexpr size_t kRecordsOfLongQueue = 50'000;
  static constexpr size_t kBytesOfLongQueue = 32u << 20;
  static constexpr int kWaitMs = 20;  // the answers don't matter

  void Wake(rd_kafka_t* client) {
    const RdOwned<rd_kafka_topic_partition_list_t> list(rd_kafka_topic_partition_list_new(0));
    for (const auto& [topic, partition] : partitions_)
      rd_kafka_topic_partition_list_add(list.get(), topic.c_str(), partition)->offset = RD_KAFKA_OFFSET_END;
    rd_kafka_offsets_for_times(client, list.get(), kWaitMs);
    *this = {};
  }

  // All since the last request.
  size_t records_ = 0;
  size_t bytes_ = 0;
  std::set<std::pair<std::string, int32_t>> partitions_;
  Source last_ = {};
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_RECORDS_FETCH_WAKER_H_
