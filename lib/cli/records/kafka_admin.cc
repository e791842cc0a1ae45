#include "cli/records/kafka_admin.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

// Sends one request to each partition's leader; `times` has a timestamp for each partition.
absl::StatusOr<std::map<TopicPartition, FoundOffset>> AskOffsets(KafkaClient* client,
                                                                 const std::map<TopicPartition, int64_t>& times,
                                                                 absl::Duration timeout) {
  const RdOwned<rd_kafka_topic_partition_list_t> list(
      rd_kafka_topic_partition_list_new(static_cast<int>(times.size())));
  for (const auto& [partition, time] : times) {
    rd_kafka_topic_partition_list_add(list.get(), partition.first.c_str(), partition.second)->offset = time;
  }
  const rd_kafka_resp_err_t error = rd_kafka_offsets_for_times(client->handle(), list.get(), Millis(timeout));
  if (error == RD_KAFKA_RESP_ERR__TIMED_OUT || error == RD_KAFKA_RESP_ERR__TRANSPORT) return client->Unreachable();
  std::map<TopicPartition, FoundOffset> found;
  for (int i = 0; i < list->cnt; ++i) {
    const rd_kafka_topic_partition_t& response = list->elems[i];
    const TopicPartition partition(response.topic, response.partition);
    if (response.err != RD_KAFKA_RESP_ERR_NO_ERROR || error != RD_KAFKA_RESP_ERR_NO_ERROR) {
      const rd_kafka_resp_err_t why = response.err != RD_KAFKA_RESP_ERR_NO_ERROR ? response.err : error;
      found.emplace(partition, RdError(why, ToText(partition)));
    } else {
      found.emplace(partition, response.offset < 0 ? std::nullopt : std::optional<int64_t>(response.offset));
    }
  }
  return found;
}

// Finds the record with the newest timestamp. Brokers support this query, but librdkafka 2.0 doesn't, so this searches
// for the largest timestamp that has a record at or after it. That takes at most two requests per bit of a timestamp,
// for all partitions at once: about a millisecond on the same machine.
absl::StatusOr<std::map<TopicPartition, FoundOffset>> FindNewest(KafkaClient* client,
                                                                 const std::vector<TopicPartition>& partitions,
                                                                 absl::Duration timeout) {
  struct Range {
    int64_t low = 0;           // a record has this timestamp or a later one
    int64_t high = INT64_MAX;  // no record has this timestamp or a later one
  };
  std::map<TopicPartition, Range> ranges;
  std::map<TopicPartition, int64_t> requests;
  for (const TopicPartition& partition : partitions) requests[partition] = 0;
  auto found = AskOffsets(client, requests, timeout);
  if (!found.ok()) return found.status();
  for (const auto& [partition, offset] : *found) {
    if (offset.ok() && offset->has_value()) ranges[partition];
  }
  constexpr int64_t kFirstGuess = int64_t{1} << 41;  // in 2039: few records are newer
  while (!ranges.empty()) {
    requests.clear();
    for (auto& [partition, range] : ranges) {
      const bool first = range.high == INT64_MAX && range.low < kFirstGuess;
      requests[partition] = first ? kFirstGuess : range.low + (range.high - range.low) / 2;
    }
    auto responses = AskOffsets(client, requests, timeout);
    if (!responses.ok()) return responses.status();
    for (auto& [partition, offset] : *responses) {
      Range& range = ranges[partition];
      const bool there = offset.ok() && offset->has_value();
      if (!offset.ok() || there) (*found).insert_or_assign(partition, offset);
      (there ? range.low : range.high) = requests[partition];
      if (!offset.ok() || range.high - range.low <= 1) ranges.erase(partition);
    }
  }
  return found;
}

}  // namespace

std::string ToText(const TopicPartition& partition) { return absl::StrCat(partition.first, "-", partition.second); }

absl::StatusOr<RdOwned<rd_kafka_event_t>> AskAdmin(KafkaClient* client, rd_kafka_admin_op_t operation,
                                                   absl::Duration timeout, SubmitAdmin submit) {
  const RdOwned<rd_kafka_AdminOptions_t> options(rd_kafka_AdminOptions_new(client->handle(), operation));
  std::array<char, 512> why{};
  if (rd_kafka_AdminOptions_set_request_timeout(options.get(), Millis(timeout), why.data(), why.size()) != 0) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, why.data());
  }
  const RdOwned<rd_kafka_queue_t> queue(rd_kafka_queue_new(client->handle()));
  submit(options.get(), queue.get());
  // librdkafka times the request out itself. Wait a second longer, to get its own error.
  RdOwned<rd_kafka_event_t> event(rd_kafka_queue_poll(queue.get(), Millis(timeout + absl::Seconds(1))));
  if (event == nullptr) return client->Unreachable();
  const rd_kafka_resp_err_t error = rd_kafka_event_error(event.get());
  if (error == RD_KAFKA_RESP_ERR__TIMED_OUT || error == RD_KAFKA_RESP_ERR__TRANSPORT) return client->Unreachable();
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR) {
    const std::string text = rd_kafka_event_error_string(event.get());
    return error > 0 ? MakeKafkaError(static_cast<int16_t>(error), text)
                     : MakeError(Reason::kUnspecified, Outcome::kUnknown, text);
  }
  return event;
}

absl::StatusOr<std::map<TopicPartition, FoundOffset>> FindOffsets(KafkaClient* client,
                                                                  const std::vector<TopicPartition>& partitions,
                                                                  int64_t time, absl::Duration timeout) {
  if (partitions.empty()) return std::map<TopicPartition, FoundOffset>();
  if (time == kMaxTimestamp) return FindNewest(client, partitions, timeout);
  std::map<TopicPartition, int64_t> times;
  for (const TopicPartition& partition : partitions) times[partition] = time;
  return AskOffsets(client, times, timeout);
}

}  // namespace quorate::cli
