// `quorate console-consumer` is the counterpart of kafka-console-consumer.sh. It prints a topic's records as they
// arrive.
#include <CLI/CLI.hpp>
#include <atomic>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "cli/admin/topics_text.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/output.h"
#include "cli/common/signals.h"
#include "cli/records/fetch_waker.h"
#include "cli/records/kafka_client.h"
#include "cli/records/record_text.h"
#include "quorate/environment.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::cli {

namespace {

// Describes which records to read. With a group, the consumer reads its assigned partitions and commits its offsets.
// Without a group, it commits nothing, contacts no coordinator, and reads the selected partitions from `offset`.
// Partitions that are created later are read from their beginning.
struct RecordSelection {
  std::string topic = {};
  std::string include = {};  // instead of `topic`: comma-separated names and regular expressions
  std::optional<int32_t> partition = {};
  int64_t offset = RD_KAFKA_OFFSET_END;  // the first offset, or one of librdkafka's logical offsets
  std::string group = {};
  bool resets = true;              // whether a group's partition without a committed offset begins at `offset`
  bool includes_internal = false;  // whether `include` may match internal topics
  absl::Duration timeout = kKafkaTimeoutDefault;  // the time allowed to reach the cluster
};

class RecordSource {
 public:
  // Connects to the cluster and starts reading. Waits for a topic that doesn't exist yet.
  static absl::StatusOr<std::unique_ptr<RecordSource>> Open(const Context& context, KafkaClient* client,
                                                            RecordSelection selection);
  ~RecordSource();
  RecordSource(const RecordSource&) = delete;
  RecordSource& operator=(const RecordSource&) = delete;

  // Returns the next message, which holds a record or an error. Returns null if no message arrives within `timeout`.
  RdOwned<rd_kafka_message_t> Next(absl::Duration timeout);
  // Marks the records that Next has returned as consumed, so that the next offset commit includes them. Call it only
  // after those records have been written to the output. `unprinted`, unless null, is the last one, and is left out.
  void StoreOffsets(const rd_kafka_message_t* unprinted);
  // librdkafka's rebalance callback. It runs inside Next and the destructor.
  static void OnRebalance(rd_kafka_t* handle, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t* partitions,
                          void* client);

 private:
  RecordSource(const Context& context, KafkaClient* client, RecordSelection selection)
      : context_(context), client_(client), selection_(std::move(selection)) {}
  absl::Status Subscribe();
  void FindStarts(rd_kafka_topic_partition_list_t* partitions);
  absl::Status StartNewPartitions(bool first);
  absl::Status Start(const std::string& topic, int32_t partitions, bool first);

  struct Topic {
    RdOwned<rd_kafka_topic_t> handle;
    int32_t started = 0;  // the number of partitions already started; they are started in index order
  };

  const Context& context_;
  KafkaClient* const client_;
  const RecordSelection selection_;
  RdOwned<rd_kafka_queue_t> queue_;  // receives the records of all partitions; null if a group is used
  std::map<std::string, Topic> topics_;
  // Where the group's partitions without a committed offset have begun. librdkafka knows a position only after a
  // record.
  std::map<std::pair<std::string, int32_t>, int64_t> starts_;
  Instant next_check_;
  FetchWaker waker_;
};

// The timeout for a metadata refresh is short, because the command handles no records or signals during a refresh.
constexpr absl::Duration kRefreshTimeout = absl::Seconds(1);
constexpr absl::Duration kMissingTopicInterval = absl::Milliseconds(200);  // between checks for a missing topic
constexpr absl::Duration kNewPartitionsInterval = absl::Seconds(30);       // between checks for new partitions
constexpr absl::Duration kFailedCheckInterval = absl::Seconds(2);          // leaves time for records if checks time out
constexpr absl::Duration kFindStartTimeout = absl::Seconds(2);  // two of them fit into StopWatcher's grace period

absl::Span<rd_kafka_topic_partition_t> ElementsOf(rd_kafka_topic_partition_list_t* list) {
  return {list->elems, static_cast<size_t>(list->cnt)};
}

absl::StatusOr<std::unique_ptr<RecordSource>> RecordSource::Open(const Context& context, KafkaClient* client,
                                                                 RecordSelection selection) {
  std::unique_ptr<RecordSource> source(new RecordSource(context, client, std::move(selection)));
  if (!source->selection_.group.empty()) {
    client->owner = source.get();
    if (absl::Status subscribed = source->Subscribe(); !subscribed.ok()) return subscribed;
    return source;
  }
  source->queue_.reset(rd_kafka_queue_new(client->handle()));
  if (absl::Status started = source->StartNewPartitions(true); !started.ok()) return started;
  return source;
}

RecordSource::~RecordSource() {
  // Commits the offsets and leaves the group, so that the other members get the partitions at once.
  if (!selection_.group.empty()) rd_kafka_consumer_close(client_->handle());
}

void RecordSource::StoreOffsets(const rd_kafka_message_t* unprinted) {
  rd_kafka_topic_partition_list_t* assigned = nullptr;
  if (selection_.group.empty() || rd_kafka_assignment(client_->handle(), &assigned) != RD_KAFKA_RESP_ERR_NO_ERROR) {
    return;
  }
  const RdOwned<rd_kafka_topic_partition_list_t> positions(assigned);
  // If a rebalance makes these calls fail, the next owner of the partition reads a few records again.
  if (rd_kafka_position(client_->handle(), assigned) != RD_KAFKA_RESP_ERR_NO_ERROR) return;
  for (rd_kafka_topic_partition_t& each : ElementsOf(assigned)) {
    const auto start = each.offset < 0 ? starts_.find({each.topic, each.partition}) : starts_.end();
    if (start != starts_.end()) each.offset = start->second;
    if (unprinted != nullptr && each.partition == unprinted->partition &&
        absl::string_view(each.topic) == rd_kafka_topic_name(unprinted->rkt)) {
      each.offset = unprinted->offset;
    }
  }
  rd_kafka_offsets_store(client_->handle(), assigned);
}

void RecordSource::OnRebalance(rd_kafka_t* handle, rd_kafka_resp_err_t event,
                               rd_kafka_topic_partition_list_t* partitions, void* client) {
  auto* const self = static_cast<RecordSource*>(static_cast<KafkaClient*>(client)->owner);
  const bool assigns = event == RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS;
  for (const rd_kafka_topic_partition_t& each : ElementsOf(partitions))
    self->starts_.erase({each.topic, each.partition});
  if (assigns && self->selection_.resets) self->FindStarts(partitions);
  if (absl::NullSafeStringView(rd_kafka_rebalance_protocol(handle)) != "COOPERATIVE") {
    rd_kafka_assign(handle, assigns ? partitions : nullptr);
    return;
  }
  rd_kafka_error_t* const error =
      assigns ? rd_kafka_incremental_assign(handle, partitions) : rd_kafka_incremental_unassign(handle, partitions);
  if (error == nullptr) return;
  Warn(self->context_, rd_kafka_error_string(error));
  rd_kafka_error_destroy(error);
}

// Kafka's tool commits a position for every partition, so its next run misses nothing that has arrived in between. If
// a request here fails, librdkafka finds the start by itself, and commits only after a record.
void RecordSource::FindStarts(rd_kafka_topic_partition_list_t* partitions) {
  const RdOwned<rd_kafka_topic_partition_list_t> committed(rd_kafka_topic_partition_list_copy(partitions));
  const RdOwned<rd_kafka_topic_partition_list_t> found(rd_kafka_topic_partition_list_new(0));
  rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;
  if (partitions->cnt > 0) error = rd_kafka_committed(client_->handle(), committed.get(), Millis(kFindStartTimeout));
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR) return;
  for (const rd_kafka_topic_partition_t& each : ElementsOf(committed.get())) {
    if (each.err != RD_KAFKA_RESP_ERR_NO_ERROR || each.offset >= 0) continue;
    // librdkafka's logical offsets for the beginning and the end are ListOffsets' timestamps for them.
    rd_kafka_topic_partition_list_add(found.get(), each.topic, each.partition)->offset = selection_.offset;
  }
  if (found->cnt > 0) error = rd_kafka_offsets_for_times(client_->handle(), found.get(), Millis(kFindStartTimeout));
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR) return;
  for (const rd_kafka_topic_partition_t& each : ElementsOf(found.get())) {
    if (each.err != RD_KAFKA_RESP_ERR_NO_ERROR || each.offset < 0) continue;
    starts_[{each.topic, each.partition}] = each.offset;
    rd_kafka_topic_partition_list_set_offset(partitions, each.topic, each.partition, each.offset);
  }
}

absl::Status RecordSource::Subscribe() {
  // This metadata request serves only to detect an unreachable cluster early. A missing topic isn't an error, because
  // librdkafka waits for the topic after subscribing.
  const auto topics = client_->Topics({{selection_.topic}}, selection_.timeout);
  if (!topics.ok()) return topics.status();
  const RdOwned<rd_kafka_topic_partition_list_t> wanted(rd_kafka_topic_partition_list_new(1));
  const std::string expression = absl::StrCat("^(", absl::StrJoin(SplitTopicList(selection_.include), "|"), ")$");
  rd_kafka_topic_partition_list_add(
      wanted.get(), selection_.include.empty() ? selection_.topic.c_str() : expression.c_str(), RD_KAFKA_PARTITION_UA);
  const rd_kafka_resp_err_t error = rd_kafka_subscribe(client_->handle(), wanted.get());
  return error == RD_KAFKA_RESP_ERR_NO_ERROR
             ? absl::OkStatus()
             : RdError(error, absl::StrCat("can't join group '", selection_.group, "'"));
}

// Starts reading the existing partitions that aren't being read yet. `first` is true for the call at startup, and false
// for the periodic checks afterwards.
absl::Status RecordSource::StartNewPartitions(bool first) {
  const bool named = selection_.include.empty();
  auto topics = client_->Topics(named ? std::optional<std::vector<std::string>>({selection_.topic}) : std::nullopt,
                                first ? selection_.timeout : kRefreshTimeout);
  if (!topics.ok()) return first ? topics.status() : absl::OkStatus();
  std::vector<std::string> names;
  for (const auto& [name, topic] : *topics) {
    if (named || selection_.includes_internal || !IsInternalTopic(name)) names.push_back(name);
  }
  if (!named) {
    absl::StatusOr<TopicSelection> selection = MatchTopics(SplitTopicList(selection_.include), names);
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
         absl::StrCat("there is no topic '", named ? selection_.topic : selection_.include, "' yet; waiting for it"));
  }
  next_check_ = context_.clock->Now() + (topics_.empty() ? kMissingTopicInterval : kNewPartitionsInterval);
  return absl::OkStatus();
}

absl::Status RecordSource::Start(const std::string& name, int32_t partitions, bool first) {
  if (partitions == 0) return absl::OkStatus();
  Topic& topic = topics_[name];
  if (selection_.partition && *selection_.partition >= partitions) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("topic '", name, "' has no partition ", *selection_.partition, "; it has ",
                                  partitions, " partition(s), numbered from 0"));
  }
  if (topic.handle == nullptr) topic.handle.reset(rd_kafka_topic_new(client_->handle(), name.c_str(), nullptr));
  for (; topic.started < partitions; ++topic.started) {
    if (selection_.partition && *selection_.partition != topic.started) continue;
    // A partition that is created while the consumer runs is read from its first record.
    const int64_t offset = first || selection_.partition ? selection_.offset : int64_t{RD_KAFKA_OFFSET_BEGINNING};
    if (rd_kafka_consume_start_queue(topic.handle.get(), topic.started, offset, queue_.get()) != 0) {
      return RdError(rd_kafka_last_error(), absl::StrCat("can't read ", name, "-", topic.started));
    }
  }
  return absl::OkStatus();
}

RdOwned<rd_kafka_message_t> RecordSource::Next(absl::Duration timeout) {
  // The check doesn't wait for a pause in the records, because a busy topic has none.
  if (const Instant now = context_.clock->Now(); queue_ != nullptr && now >= next_check_) {
    next_check_ = now + kFailedCheckInterval;  // a successful check sets its own interval
    if (absl::Status started = StartNewPartitions(false); !started.ok()) Warn(context_, started.message());
  }
  RdOwned<rd_kafka_message_t> message(queue_ == nullptr ? rd_kafka_consumer_poll(client_->handle(), Millis(timeout))
                                                        : rd_kafka_consume_queue(queue_.get(), Millis(timeout)));
  waker_.Note(client_->handle(), message.get());
  return message;
}

constexpr size_t kOutputBytes = 64 << 10;  // output is written once this much is buffered

struct ConsumerArgs {
  KafkaArgs kafka;
  OutputFormat format = OutputFormat::kHuman;
  std::string topic, include, group;
  std::optional<int32_t> partition;
  std::string offset;
  bool from_beginning = false;
  std::optional<int64_t> max_messages;
  std::optional<int64_t> timeout_ms;
  std::string formatter;
  std::vector<std::string> formatter_files, formatter_properties;
  std::string key_deserializer, value_deserializer;
  bool skip_on_error = false;
};

// Describes a conflict between the arguments, in Kafka's words; empty if there is none.
std::string Misuse(const ConsumerArgs& args) {
  if (args.topic.empty() == args.include.empty()) {
    return "Exactly one of the following arguments is required: [topic], [include]";
  }
  if (!args.offset.empty() && !args.partition) return "The partition is required when offset is specified";
  if (args.partition && !args.group.empty()) return "Options group and partition cannot be specified together";
  if (args.partition && !args.include.empty()) return "--partition goes with --topic, not with --include";
  if (args.from_beginning && !args.offset.empty()) return "--from-beginning and --offset exclude each other";
  return "";
}

// Returns the offset to start from. --offset may be "earliest", "latest", or a number.
absl::StatusOr<int64_t> FirstOffset(const ConsumerArgs& args) {
  if (args.offset.empty()) return args.from_beginning ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
  if (absl::EqualsIgnoreCase(args.offset, "earliest")) return RD_KAFKA_OFFSET_BEGINNING;
  if (absl::EqualsIgnoreCase(args.offset, "latest")) return RD_KAFKA_OFFSET_END;
  int64_t offset = 0;
  if (absl::SimpleAtoi(args.offset, &offset) && offset >= 0) return offset;
  return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                   absl::StrCat("The provided offset value '", args.offset,
                                "' is incorrect. Valid values are 'earliest', 'latest', or a non-negative long"));
}

absl::StatusOr<RecordFormat> MakeFormat(const ConsumerArgs& args, const std::vector<ClientProperty>& of_client,
                                        const Context& context) {
  std::vector<ClientProperty> properties;
  for (const char* key : {"key.deserializer", "value.deserializer"}) {
    const ClientProperty* property = FindProperty(of_client, key);
    if (property == nullptr || property->value.empty()) continue;
    // As in Kafka's tool, a deserializer that is set as a client property has no effect. Warn instead of failing, so
    // that the user can reuse an application's properties file.
    Warn(context, absl::StrCat(key, " has no effect among the client's properties; pass it with --formatter-property"));
  }
  for (const std::string& path : args.formatter_files) {
    absl::StatusOr<std::vector<ClientProperty>> read = ReadClientProperties(context.files, path);
    if (!read.ok()) return read.status();
    properties.insert(properties.end(), read->begin(), read->end());
  }
  if (!args.key_deserializer.empty()) {
    properties.push_back({"key.deserializer", args.key_deserializer, "--key-deserializer"});
  }
  if (!args.value_deserializer.empty()) {
    properties.push_back({"value.deserializer", args.value_deserializer, "--value-deserializer"});
  }
  for (const std::string& pair : args.formatter_properties) {
    absl::StatusOr<ClientProperty> property = ParseClientProperty(pair, "--formatter-property");
    if (!property.ok()) return property.status();
    properties.push_back(*std::move(property));
  }
  if (absl::EndsWith(args.formatter, "NoOpMessageFormatter")) {
    properties = {{"print.value", "false", "--formatter"}};
  } else if (!args.formatter.empty() && !absl::EndsWith(args.formatter, "DefaultMessageFormatter")) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("--formatter: '", args.formatter,
                                  "' can't be loaded; use DefaultMessageFormatter or NoOpMessageFormatter"));
  }
  RecordFormat format;
  if (absl::Status set = format.Set(properties); !set.ok()) return set;
  return format;
}

OutputRecord RecordOf(const rd_kafka_message_t& message) {
  OutputRecord record;
  record.topic = rd_kafka_topic_name(message.rkt);
  record.partition = message.partition;
  record.offset = message.offset;
  rd_kafka_timestamp_type_t type = RD_KAFKA_TIMESTAMP_NOT_AVAILABLE;
  record.timestamp = rd_kafka_message_timestamp(&message, &type);
  record.time = type == RD_KAFKA_TIMESTAMP_CREATE_TIME       ? OutputRecord::Time::kCreate
                : type == RD_KAFKA_TIMESTAMP_LOG_APPEND_TIME ? OutputRecord::Time::kLogAppend
                                                             : OutputRecord::Time::kNone;
  const auto bytes = [](const void* data, size_t size) {
    return data == nullptr ? std::optional<absl::string_view>()
                           : absl::string_view(static_cast<const char*>(data), size);
  };
  record.key = bytes(message.key, message.key_len);
  record.value = bytes(message.payload, message.len);
  rd_kafka_headers_t* headers = nullptr;
  if (rd_kafka_message_headers(&message, &headers) != RD_KAFKA_RESP_ERR_NO_ERROR) return record;
  const char* name = nullptr;
  const void* value = nullptr;
  size_t size = 0;
  for (size_t i = 0; rd_kafka_header_get_all(headers, i, &name, &value, &size) == RD_KAFKA_RESP_ERR_NO_ERROR; ++i) {
    record.headers.emplace_back(name, bytes(value, size));
  }
  return record;
}

// Updates `selection` from the client properties that affect which records are read, such as group.id. librdkafka gets
// these properties too, but RecordSource also needs them. For example, RecordSource decides whether to join a group or
// to read the partitions directly.
absl::Status ApplyProperties(const ConsumerArgs& args, const std::vector<ClientProperty>& properties,
                             RecordSelection* selection) {
  if (const ClientProperty* group = FindProperty(properties, "group.id")) {
    if (!args.group.empty() && args.group != group->value) {
      return Bad(absl::StrCat(group->where, ": group.id is '", group->value, "', but --group is '", args.group, "'"));
    }
    if (group->value.empty()) return Bad(absl::StrCat(group->where, ": group.id is empty"));
    if (args.partition) {
      return Bad(absl::StrCat(group->where, ": Options group and partition cannot be specified together"));
    }
    selection->group = group->value;
  }
  if (const ClientProperty* reset = FindProperty(properties, "auto.offset.reset")) {
    const std::string value = absl::AsciiStrToLower(reset->value);
    const bool earliest = value == "earliest" || value == "smallest" || value == "beginning";
    if (args.from_beginning && !earliest) {
      return Bad(absl::StrCat(reset->where, ": auto.offset.reset=", reset->value, " contradicts --from-beginning"));
    }
    selection->resets = value != "none" && value != "error";
    if (!selection->resets && selection->group.empty() && args.offset.empty()) {
      return Bad(absl::StrCat(reset->where, ": auto.offset.reset=", reset->value, " needs --group or --offset"));
    }
    if (earliest && args.offset.empty()) selection->offset = RD_KAFKA_OFFSET_BEGINNING;
  }
  if (const ClientProperty* exclude = FindProperty(properties, "exclude.internal.topics")) {
    bool excludes = true;
    if (!absl::SimpleAtob(exclude->value, &excludes)) {
      return Bad(
          absl::StrCat(exclude->where, ": exclude.internal.topics must be true or false, not '", exclude->value, "'"));
    }
    selection->includes_internal = !excludes;
  }
  return ApplyTimeout(properties, "default.api.timeout.ms", &selection->timeout);
}

// Waits on its own thread for a signal such as SIGINT. If the command doesn't finish soon after the signal, the watcher
// ends the process. That is needed if the command is stuck, for example on a full pipe or on a coordinator that doesn't
// respond.
class StopWatcher {
 public:
  explicit StopWatcher(std::unique_ptr<Signals> signals) : signals_(std::move(signals)) {
    thread_->Post([this] {
      constexpr absl::Duration kGrace = absl::Seconds(5);
      Signals::Event event = Signals::Event::kTimeout;
      while (event == Signals::Event::kTimeout) event = signals_->Wait(absl::InfiniteDuration());
      if (event == Signals::Event::kWoken) return;
      exit_code_ = 128 + signals_->last_signal();
      // A second signal ends the process at once. SIGHUP doesn't count as a second signal, because a terminal sends it
      // repeatedly while closing.
      do {
        event = signals_->Wait(kGrace);
      } while (event == Signals::Event::kStop && signals_->last_signal() == SIGHUP);
      if (event != Signals::Event::kWoken) std::_Exit(exit_code_);
    });
  }
  ~StopWatcher() {
    signals_->Wake();
    thread_.reset();
    signals_->LetTheNextOneKill();
  }
  StopWatcher(const StopWatcher&) = delete;
  StopWatcher& operator=(const StopWatcher&) = delete;

  // 128 plus the signal's number; 0 until a signal comes.
  [[nodiscard]] int exit_code() const { return exit_code_; }

 private:
  const std::unique_ptr<Signals> signals_;
  std::atomic<int> exit_code_ = 0;
  std::unique_ptr<Executor> thread_ = ThreadExecutorFactory()->MakeSerial("quorate-signals");
};

// Whether the error means that the group can't be joined. librdkafka would retry forever, so the command itself gives
// up, as the Java client does.
bool IsFatalJoinError(rd_kafka_resp_err_t error) {
  return error == RD_KAFKA_RESP_ERR_INVALID_SESSION_TIMEOUT || error == RD_KAFKA_RESP_ERR_INVALID_GROUP_ID ||
         error == RD_KAFKA_RESP_ERR_INCONSISTENT_GROUP_PROTOCOL || error == RD_KAFKA_RESP_ERR_GROUP_MAX_SIZE_REACHED;
}

// Prints records until --max-messages is reached, --timeout-ms expires, the output is closed, or a signal arrives.
// Run() returns the exit code.
class Printer {
 public:
  Printer(const ConsumerArgs& args, const Context& context, const RecordFormat& format, RecordSource* source)
      : args_(args), context_(context), format_(format), source_(source) {}

  int Run(const StopWatcher& stop) {
    Instant last = context_.clock->Now();
    int64_t count_at_last = 0;
    while (stop.exit_code() == 0 && (!args_.max_messages || count_ < *args_.max_messages)) {
      // Output is buffered while records are available, and flushed as soon as there are none.
      RdOwned<rd_kafka_message_t> message = source_->Next(absl::ZeroDuration());
      if (message == nullptr) {
        if (!Write()) return kExitFailure;
        message = source_->Next(kSignalCheckInterval);
      }
      const bool record = message != nullptr && message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
      if (record && !Print(*message)) {
        Write(message.get());
        return kExitFailure;
      }
      if (message != nullptr && message->err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET) {
        Write();
        return Fail(context_, rd_kafka_message_errstr(message.get()), "auto.offset.reset forbids an automatic reset");
      }
      if (message != nullptr && (message->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
                                 message->err == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED)) {
        Write();
        return Fail(context_, rd_kafka_message_errstr(message.get()),
                    "The user needs READ on the topics and the group");
      }
      if (message != nullptr && IsFatalJoinError(message->err)) {
        Write();
        return Fail(context_, rd_kafka_message_errstr(message.get()),
                    "The consumer's properties must be compatible with those of the group's other members, and with "
                    "the brokers' group.* settings");
      }
      if (message != nullptr && !record) Complain(*message);
      if (record && output_.size() < kOutputBytes && count_ % kRecordsPerTimeoutCheck != 0) continue;
      if (!Write()) return kExitFailure;
      const Instant now = context_.clock->Now();
      if (std::exchange(count_at_last, count_) != count_) last = now;
      if (args_.timeout_ms && now - last >= absl::Milliseconds(*args_.timeout_ms)) break;
    }
    return Write() ? kExitOk : kExitFailure;
  }
  [[nodiscard]] int64_t count() const { return count_; }

 private:
  static constexpr int64_t kRecordsPerTimeoutCheck = 1000;

  bool Print(const rd_kafka_message_t& message) {
    const OutputRecord record = RecordOf(message);
    const absl::Status printed = args_.format == OutputFormat::kJson ? AppendRecordAsJson(format_, record, &output_)
                                                                     : AppendRecord(format_, record, &output_);
    ++count_;
    if (printed.ok()) return true;
    if (!args_.skip_on_error) {
      Fail(context_, printed.message(), "Use --skip-message-on-error to leave such records out");
      return false;
    }
    Warn(context_, printed.message());
    return true;
  }

  // Prints each kind of error only once, as a warning. The command continues, because librdkafka keeps retrying and may
  // still deliver records.
  void Complain(const rd_kafka_message_t& message) {
    if (message.err == RD_KAFKA_RESP_ERR__PARTITION_EOF || !reported_.insert(message.err).second) return;
    Warn(context_, rd_kafka_message_errstr(&message));
  }

  bool Write(const rd_kafka_message_t* unprinted = nullptr) {
    if (!output_.empty()) *context_.out << std::exchange(output_, std::string()) << std::flush;
    if (!context_.out->good()) {
      Fail(context_, "Unable to write to standard out, closing consumer");
      return false;
    }
    source_->StoreOffsets(unprinted);
    return true;
  }

  const ConsumerArgs& args_;
  const Context& context_;
  const RecordFormat& format_;
  RecordSource* const source_;
  std::string output_;
  std::set<rd_kafka_resp_err_t> reported_;
  int64_t count_ = 0;
};

int RunConsumer(const ConsumerArgs& args, const Context& context) {
  if (std::string misuse = Misuse(args); !misuse.empty()) {
    return Fail(context, misuse, "See quorate console-consumer --help");
  }
  const absl::StatusOr<int64_t> offset = FirstOffset(args);
  if (!offset.ok()) return Fail(context, offset.status());
  const absl::StatusOr<std::vector<ClientProperty>> properties = PropertiesOf(context, args.kafka);
  if (!properties.ok()) return Fail(context, properties.status());
  const absl::StatusOr<RecordFormat> format = MakeFormat(args, *properties, context);
  if (!format.ok()) return Fail(context, format.status());
  RecordSelection selection{args.topic, args.include, args.partition, *offset, args.group};
  if (args.timeout_ms) selection.timeout = std::max(kKafkaTimeoutDefault, absl::Milliseconds(*args.timeout_ms));
  if (absl::Status applied = ApplyProperties(args, *properties, &selection); !applied.ok())
    return Fail(context, applied);
  // Use the defaults of Kafka's console consumer where they differ from librdkafka's, except that aborted records
  // would pass for data.
  KafkaDefaults defaults = {{"client.id", "console-consumer"},
                            {"isolation.level", "read_committed"},
                            {"auto.offset.reset", args.from_beginning ? "earliest" : "latest"}};
  if (!selection.group.empty()) {
    defaults.emplace_back("group.id", selection.group);
    defaults.emplace_back("enable.auto.offset.store", "false");  // RecordSource::StoreOffsets stores the offsets
  }
  if (!selection.includes_internal && !args.include.empty()) {
    defaults.emplace_back("topic.blacklist", "^__consumer_offsets$,^__transaction_state$,^__share_group_state$");
  }
  // Declare `stop` before `client`, so that `stop` is destroyed last. A signal can then still end the process if the
  // client's destructor blocks.
  std::optional<StopWatcher> stop;
  auto client = KafkaClient::Create(context, args.kafka, RD_KAFKA_CONSUMER, defaults, [&](rd_kafka_conf_t* conf) {
    if (!selection.group.empty()) rd_kafka_conf_set_rebalance_cb(conf, &RecordSource::OnRebalance);
  });
  if (!client.ok()) return Fail(context, client.status());
  auto source = RecordSource::Open(context, client->get(), std::move(selection));
  if (!source.ok()) return Fail(context, source.status());
  auto signals = Signals::Create();
  if (!signals.ok()) return Fail(context, signals.status());
  stop.emplace(*std::move(signals));
  Printer printer(args, context, *format, source->get());
  const int exit_code = printer.Run(*stop);
  *context.err << "Processed a total of " << printer.count() << " messages\n";
  return stop->exit_code() != 0 ? stop->exit_code() : exit_code;
}

}  // namespace

void AddConsoleConsumerCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("console-consumer", "Print the records of a topic (kafka-console-consumer.sh)");
  command->footer(
      "The formatter properties include print.key, print.timestamp, print.partition, print.offset and\n"
      "print.headers. With --output json, each record is one object, with \"valueBase64\" for a value that isn't\n"
      "UTF-8. group.id and auto.offset.reset may also be given as properties. An unknown property is an error on\n"
      "the command line, but only a warning in a file. ssl.enabled.protocols is ignored.\n\n"
      "The command waits for a missing topic, and doesn't create it. Unlike Kafka's tool, it creates no group\n"
      "without --group, reads only committed records by default, and doesn't commit a record that it has failed\n"
      "to print.");
  auto args = std::make_shared<ConsumerArgs>();
  AddKafkaOptions(command, &args->kafka, "consumer");
  AddOutputOption(command, &args->format);
  command->add_option("--topic", args->topic, "The topic")->type_name("NAME");
  command->add_option("--include", args->include, "Instead of --topic: all topics that match this regular expression")
      ->type_name("REGEX");
  command->add_option("--partition", args->partition, "Read only this partition")
      ->type_name("N")
      ->transform(WholeNumber(0, INT32_MAX));
  command
      ->add_option("--offset", args->offset, "With --partition, where to begin: a number, earliest, or latest [latest]")
      ->type_name("OFFSET");
  command->add_flag("--from-beginning", args->from_beginning, "Begin with the oldest record instead of the log end");
  command->add_option("--max-messages", args->max_messages, "Exit after this many records")
      ->type_name("N")
      ->transform(WholeNumber(0, INT64_MAX));
  command->add_option("--timeout-ms", args->timeout_ms, "Exit if no record arrives for this long")
      ->type_name("MS")
      ->transform(WholeNumber(0, INT32_MAX));
  command->add_option("--group", args->group, "Read as a member of this group, and commit offsets")->type_name("GROUP");
  AddPropertyFlag(command, &args->kafka, "--isolation-level", "isolation.level", "LEVEL",
                  "read_uncommitted also shows the records of open and aborted transactions [read_committed]");
  command
      ->add_option("--formatter-property,--property", args->formatter_properties,
                   "The output format, for example print.key=true or print.timestamp=true; may be repeated")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  command->add_option("--formatter-config", args->formatter_files, "A file of formatter properties")
      ->type_name("FILE")
      ->allow_extra_args(false);
  command
      ->add_option("--formatter", args->formatter, "DefaultMessageFormatter, or NoOpMessageFormatter to print nothing")
      ->type_name("CLASS");
  command
      ->add_option("--key-deserializer", args->key_deserializer, "The type of keys: String, Long, Integer, and so on")
      ->type_name("CLASS");
  command->add_option("--value-deserializer", args->value_deserializer, "The type of values")->type_name("CLASS");
  command->add_flag("--skip-message-on-error", args->skip_on_error, "Leave out records that can't be printed");
  command->callback([args, context] { context->exit_code = RunConsumer(*args, *context); });
}

}  // namespace quorate::cli
