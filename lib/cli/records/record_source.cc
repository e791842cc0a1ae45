#include "cli/records/record_source.h"

#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/admin/topics_text.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

constexpr absl::Duration kSoon = absl::Milliseconds(200);  // while waiting for a topic
constexpr absl::Duration kNowAndThen = absl::Seconds(30);  // for new partitions

}  // namespace

absl::StatusOr<std::unique_ptr<RecordSource>> RecordSource::Open(const Context& context, KafkaClient* client,
                                                                 RecordQuestion request) {
  std::unique_ptr<RecordSource> source(new RecordSource(context, client, std::move(request)));
  if (!source->request_.group.empty()) {
    if (absl::Status subscribed = source->Subscribe(); !subscribed.ok()) return subscribed;
    return source;
  }
  source->queue_.reset(rd_kafka_queue_new(client->handle()));
  if (absl::Status looked = source->Look(true); !looked.ok()) return looked;
  return source;
}

RecordSource::~RecordSource() {
  // Commits what was read, and lets the other members have the partitions at once.
  if (!request_.group.empty()) rd_kafka_consumer_close(client_->handle());
}

absl::Status RecordSource::Subscribe() {
  // This only reports an unreachable cluster early; group members wait for topics by themselves.
  const auto topics = client_->Topics({{request_.topic}}, request_.timeout);
  if (!topics.ok()) return topics.status();
  const RdOwned<rd_kafka_topic_partition_list_t> wanted(rd_kafka_topic_partition_list_new(1));
  const std::string expression = absl::StrCat("^(", absl::StrJoin(SplitTopicList(request_.include), "|"), ")$");
  rd_kafka_topic_partition_list_add(
      wanted.get(), request_.include.empty() ? request_.topic.c_str() : expression.c_str(), RD_KAFKA_PARTITION_UA);
  const rd_kafka_resp_err_t error = rd_kafka_subscribe(client_->handle(), wanted.get());
  return error == RD_KAFKA_RESP_ERR_NO_ERROR ? absl::OkStatus()
                                             : RdError(error, absl::StrCat("can't join group '", request_.group, "'"));
}

// Starts reading the existing partitions that aren't being read yet.
absl::Status RecordSource::Look(bool first) {
  const bool named = request_.include.empty();
  auto topics = client_->Topics(named ? std::optional<std::vector<std::string>>({request_.topic}) : std::nullopt,
                                request_.timeout);
  if (!topics.ok()) return first ? topics.status() : absl::OkStatus();
  std::vector<std::string> names;
  for (const auto& [name, topic] : *topics) {
    if (named || !IsInternalTopic(name)) names.push_back(name);
  }
  if (!named) {
    absl::StatusOr<TopicSelection> selection = MatchTopics(SplitTopicList(request_.include), names);
    if (!selection.ok()) return selection.status();
    names = std::move(selection->names);
  }
  for (const std::string& name : names) {
    const KafkaTopic& topic = topics->at(name);
    const bool missing = topic.error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
    if (topic.error != RD_KAFKA_RESP_ERR_NO_ERROR && !missing && topic.partitions == 0) {
      return RdError(topic.error, absl::StrCat("can't read topic '", name, "'"));
    }
    if (absl::Status started = Start(name, topic.partitions, first); !started.ok()) return started;
  }
  if (first && topics_.empty()) {
    Warn(context_,
         absl::StrCat("there is no topic '", named ? request_.topic : request_.include, "' yet; waiting for it"));
  }
  next_check_ = context_.clock->Now() + (topics_.empty() ? kSoon : kNowAndThen);
  return absl::OkStatus();
}

absl::Status RecordSource::Start(const std::string& name, int32_t partitions, bool first) {
  if (partitions == 0) return absl::OkStatus();
  Topic& topic = topics_[name];
  if (request_.partition && *request_.partition >= partitions) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("topic '", name, "' has no partition ", *request_.partition, "; it has ", partitions,
                                  ", from 0 on"));
  }
  if (topic.handle == nullptr) topic.handle.reset(rd_kafka_topic_new(client_->handle(), name.c_str(), nullptr));
  for (; topic.started < partitions; ++topic.started) {
    if (request_.partition && *request_.partition != topic.started) continue;
    // A partition that is created while the consumer runs is read from its first record.
    const int64_t offset = first || request_.partition ? request_.offset : int64_t{RD_KAFKA_OFFSET_BEGINNING};
    if (rd_kafka_consume_start_queue(topic.handle.get(), topic.started, offset, queue_.get()) != 0) {
      return RdError(rd_kafka_last_error(), absl::StrCat("can't read ", name, "-", topic.started));
    }
  }
  return absl::OkStatus();
}

RdOwned<rd_kafka_message_t> RecordSource::Next(absl::Duration timeout) {
  if (queue_ == nullptr) return RdOwned<rd_kafka_message_t>(rd_kafka_consumer_poll(client_->handle(), Millis(timeout)));
  RdOwned<rd_kafka_message_t> message(rd_kafka_consume_queue(queue_.get(), Millis(timeout)));
  if (message == nullptr && timeout > absl::ZeroDuration() && context_.clock->Now() >= next_check_) {
    if (absl::Status looked = Look(false); !looked.ok()) Warn(context_, looked.message());
  }
  return message;
}

}  // namespace quorate::cli
