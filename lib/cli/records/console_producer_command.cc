// `quorate console-producer` is the counterpart of kafka-console-producer.sh. It writes each line of the standard input
// to a topic as one record.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/json_output.h"
#include "cli/common/output.h"
#include "cli/common/signals.h"
#include "cli/common/text_input.h"
#include "cli/records/kafka_client.h"
#include "cli/records/record_text.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

using Json = nlohmann::ordered_json;

constexpr absl::Duration kAutoCreationWait = absl::Seconds(3);  // how long to wait for a topic's auto-creation
constexpr absl::Duration kSilentWaitMax = absl::Seconds(5);     // how long records may wait before the user is told
constexpr int kPollMs = 10;
constexpr size_t kReasonsMax = 5;
constexpr int64_t kIdempotentRequestsMax = 5;  // the most requests that an idempotent producer may have in flight

struct ProducerArgs {
  KafkaArgs kafka;
  OutputFormat format = OutputFormat::kHuman;
  std::string topic;
  std::vector<std::string> reader_files, reader_properties;
  std::string line_reader;
  bool sync = false;
};

// Returns the error that has stopped an idempotent producer for good, if there is one.
std::optional<std::string> FatalErrorOf(rd_kafka_t* client) {
  std::array<char, 512> why{};
  if (rd_kafka_fatal_error(client, why.data(), why.size()) == RD_KAFKA_RESP_ERR_NO_ERROR) return std::nullopt;
  return std::string(why.data());
}

// Says why a record failed. After a fatal error, the record's own error doesn't name the cause.
std::string WhyUnwritten(rd_kafka_t* client, rd_kafka_resp_err_t error) {
  if (error != RD_KAFKA_RESP_ERR__FATAL && error != RD_KAFKA_RESP_ERR__PURGE_QUEUE) return rd_kafka_err2str(error);
  return FatalErrorOf(client).value_or(rd_kafka_err2str(error));
}

// Collects the delivery results of the records. librdkafka calls OnDelivery on the command's own thread, whenever the
// command polls.
struct Deliveries {
  struct Span {
    int64_t first = -1, last = -1, records = 0;
  };
  std::map<int32_t, Span> partitions;
  int64_t written = 0, failed = 0;
  std::map<std::string, int64_t> reasons;  // each error, with the first input line that it affected

  void Fail(int64_t line, const std::string& reason) {
    ++failed;
    if (reasons.size() < kReasonsMax) reasons.emplace(reason, line);
  }
  static void OnDelivery(rd_kafka_t* client, const rd_kafka_message_t* message, void* opaque) {
    auto* self = static_cast<Deliveries*>(static_cast<KafkaClient*>(opaque)->owner);
    const auto line = static_cast<int64_t>(reinterpret_cast<intptr_t>(message->_private));
    if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) return self->Fail(line, WhyUnwritten(client, message->err));
    ++self->written;
    Span& span = self->partitions[message->partition];
    ++span.records;
    if (message->offset < 0) return;  // with acks=0 the offset is unknown
    span.first = span.first < 0 ? message->offset : std::min(span.first, message->offset);
    span.last = std::max(span.last, message->offset);
  }
};

// Warns once if records are waiting and none gets a result. librdkafka reports nothing while a broker holds a request,
// as a broker without a quorum does with the request for a producer id.
class StallWarning {
 public:
  StallWarning(const Context& context, rd_kafka_t* client, const Deliveries& done)
      : context_(context), client_(client), done_(done), since_(context.clock->Now()) {
    // A record that waits for its batch to fill isn't stalled.
    std::array<char, 32> linger{};
    size_t size = linger.size();
    rd_kafka_conf_get(rd_kafka_conf(client), "queue.buffering.max.ms", linger.data(), &size);
    if (double millis = 0; absl::SimpleAtod(linger.data(), &millis)) patience_ += absl::Milliseconds(millis);
  }

  void Check() {
    const Instant now = context_.clock->Now();
    const int64_t results = done_.written + done_.failed;
    if (std::exchange(results_, results) != results || rd_kafka_outq_len(client_) == 0) {
      since_ = now;
    } else if (now >= since_ + patience_ && !std::exchange(warned_, true)) {
      Warn(context_,
           "the cluster isn't acknowledging records; waiting for it. Check that the brokers and a majority of the "
           "controllers are alive. To give up, press Ctrl-C twice");
    }
  }

 private:
  const Context& context_;
  rd_kafka_t* const client_;
  const Deliveries& done_;
  Instant since_;  // the last check that found a new result, or no waiting record
  absl::Duration patience_ = kSilentWaitMax;
  int64_t results_ = 0;
  bool warned_ = false;
};

absl::StatusOr<RecordReader> MakeReader(const ProducerArgs& args, const Context& context) {
  constexpr absl::string_view kOnlyOne = "LineMessageReader";
  if (!args.line_reader.empty() && !absl::EndsWith(args.line_reader, kOnlyOne)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("--line-reader: '", args.line_reader, "' isn't supported; use ", kOnlyOne));
  }
  std::vector<ClientProperty> properties;
  for (const std::string& path : args.reader_files) {
    absl::StatusOr<std::vector<ClientProperty>> read = ReadClientProperties(context.files, path);
    if (!read.ok()) return read.status();
    properties.insert(properties.end(), read->begin(), read->end());
  }
  for (const std::string& pair : args.reader_properties) {
    absl::StatusOr<ClientProperty> property = ParseClientProperty(pair, "--reader-property");
    if (!property.ok()) return property.status();
    properties.push_back(*std::move(property));
  }
  RecordReader reader;
  if (absl::Status set = reader.Set(properties); !set.ok()) return set;
  return reader;
}

// Waits until the topic exists and has partitions. The metadata request may auto-create the topic, which takes a
// moment.
absl::Status AwaitTopic(const ProducerArgs& args, const Context& context, KafkaClient* client) {
  const absl::StatusOr<std::vector<ClientProperty>> properties = PropertiesOf(context, args.kafka);
  if (!properties.ok()) return properties.status();
  absl::Duration timeout = kKafkaTimeoutDefault;
  if (absl::Status applied = ApplyTimeout(*properties, "max.block.ms", &timeout); !applied.ok()) return applied;
  const Instant limit = context.clock->Now() + kAutoCreationWait;
  while (true) {
    auto topics = client->Topics({{args.topic}}, timeout);
    if (!topics.ok()) return topics.status();
    const KafkaTopic& topic = topics->at(args.topic);
    if (topic.partitions > 0) return absl::OkStatus();
    const bool coming =
        topic.error == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART || topic.error == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
    if (!coming || context.clock->Now() >= limit) {
      return RdError(topic.error, absl::StrCat("can't write to topic '", args.topic, "'"));
    }
    rd_kafka_poll(client->handle(), kPollMs);
  }
}

// Whether a signal has arrived, now or earlier. Only the first signal is consumed.
bool WasSignalled(Signals* signals) {
  return signals->last_signal() != 0 || signals->Wait(absl::ZeroDuration()) == Signals::Event::kStop;
}

// Hands a record to librdkafka, which sends it in the background. Waits while librdkafka's buffer is full. A signal
// ends the wait, and the record fails.
void Send(const InputRecord& record, const std::string& topic, int64_t line, rd_kafka_t* client, Signals* signals,
          StallWarning* stall, Deliveries* done) {
  rd_kafka_headers_t* headers = nullptr;
  if (!record.headers.empty()) {
    headers = rd_kafka_headers_new(record.headers.size());
    for (const RecordHeader& header : record.headers) {
      rd_kafka_header_add(headers, header.key.data(), static_cast<ssize_t>(header.key.size()),
                          header.value ? header.value->data() : nullptr,
                          header.value ? static_cast<ssize_t>(header.value->size()) : 0);
    }
  }
  const auto data = [](const std::optional<std::string>& bytes) {
    return bytes ? const_cast<char*>(bytes->data()) : nullptr;  // safe: librdkafka only copies the bytes
  };
  const auto size = [](const std::optional<std::string>& bytes) { return bytes ? bytes->size() : 0; };
  bool is_buffer_empty = false;
  while (true) {
    const rd_kafka_resp_err_t error =
        rd_kafka_producev(client, RD_KAFKA_V_TOPIC(topic.c_str()), RD_KAFKA_V_KEY(data(record.key), size(record.key)),
                          RD_KAFKA_V_VALUE(data(record.value), size(record.value)),
                          RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_HEADERS(headers),
                          RD_KAFKA_V_OPAQUE(reinterpret_cast<void*>(static_cast<intptr_t>(line))), RD_KAFKA_V_END);
    if (error == RD_KAFKA_RESP_ERR_NO_ERROR) return;
    const bool lacks_space = error == RD_KAFKA_RESP_ERR__QUEUE_FULL;
    if (lacks_space && !is_buffer_empty && !WasSignalled(signals)) {
      rd_kafka_poll(client, kPollMs);
      stall->Check();
      is_buffer_empty = rd_kafka_outq_len(client) == 0;
      continue;
    }
    if (headers != nullptr) rd_kafka_headers_destroy(headers);
    return done->Fail(line, lacks_space && is_buffer_empty ? "it is larger than buffer.memory (--max-memory-bytes)"
                                                           : WhyUnwritten(client, error));
  }
}

// Waits until every record has been written or has failed. A signal ends the wait.
void Flush(rd_kafka_t* client, Signals* signals, StallWarning* stall) {
  while (rd_kafka_flush(client, static_cast<int>(absl::ToInt64Milliseconds(kSignalCheckInterval))) !=
         RD_KAFKA_RESP_ERR_NO_ERROR) {
    if (signals->Wait(absl::ZeroDuration()) == Signals::Event::kStop) return;
    stall->Check();
    // librdkafka fails its queued records at a fatal error, but can miss one that is being queued at that moment.
    if (FatalErrorOf(client).has_value())
      rd_kafka_purge(client, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_NON_BLOCKING);
  }
}

// Sends each input line as a record. Stops when the input ends, a line can't be parsed, the producer has a fatal error,
// or a signal arrives.
absl::Status SendAll(const ProducerArgs& args, const RecordReader& reader, const Context& context, KafkaClient* client,
                     Signals* signals, StallWarning* stall, Deliveries* done) {
  Instant next_signal_check = context.clock->Now();
  // The reader returns only at a line end or a pause, and an endless line has neither. So a due check counts as a
  // pause.
  LineReader lines([&](char* to, size_t size, absl::Duration timeout) -> absl::StatusOr<std::optional<size_t>> {
    if (context.clock->Now() >= next_signal_check) return std::nullopt;
    return context.read_input(to, size, timeout);
  });
  const bool prompt = context.interactive && args.format == OutputFormat::kHuman;
  int64_t number = 0;
  bool requested = false;
  while (signals->last_signal() == 0) {
    if (prompt && !std::exchange(requested, true)) *context.out << '>' << std::flush;
    absl::StatusOr<LineReader::Line> line = lines.Next(kSignalCheckInterval);
    if (!line.ok()) return line.status();
    if (line->state == LineReader::State::kEnd) return absl::OkStatus();
    if (line->state == LineReader::State::kLine) {
      if (const std::optional<std::string> fatal = FatalErrorOf(client->handle()); fatal.has_value()) {
        return MakeError(Reason::kRefused, Outcome::kNotApplied,
                         absl::StrCat("the input from line ", number + 1, " on wasn't sent: ", *fatal));
      }
      requested = false;
      absl::StatusOr<InputRecord> record = reader.Read(line->text, ++number);
      if (!record.ok()) return record.status();
      Send(*record, args.topic, number, client->handle(), signals, stall, done);
      if (args.sync) Flush(client->handle(), signals, stall);
    }
    rd_kafka_poll(client->handle(), 0);
    if (const Instant now = context.clock->Now(); now >= next_signal_check) {
      if (WasSignalled(signals)) break;
      stall->Check();
      next_signal_check = now + kSignalCheckInterval;
    }
  }
  return absl::OkStatus();
}

int Report(const ProducerArgs& args, const Context& context, const Deliveries& done, const absl::Status& read) {
  if (args.format == OutputFormat::kJson) {
    Json partitions = Json::array();
    for (const auto& [partition, span] : done.partitions) {
      Json entry{{"partition", partition}, {"records", span.records}};
      if (span.first >= 0) {
        entry["firstOffset"] = span.first;
        entry["lastOffset"] = span.last;
      }
      partitions.push_back(std::move(entry));
    }
    WriteJson(*context.out, Json{{"topic", args.topic},
                                 {"written", done.written},
                                 {"failed", done.failed},
                                 {"partitions", std::move(partitions)}});
  }
  for (const auto& [reason, line] : done.reasons) {
    Fail(context, absl::StrCat("the record from line ", line, " wasn't written: ", reason));
  }
  if (done.failed > 1)
    Fail(context, absl::StrCat(done.failed, " of ", done.failed + done.written, " records weren't written"));
  if (!read.ok()) {
    return Fail(context, read.message(),
                absl::StrCat("The earlier lines were sent: ", done.written, " records written"));
  }
  return done.failed == 0 ? kExitOk : kExitFailure;
}

// Whether the user's settings can be combined with idempotence. librdkafka knows some settings by two names.
bool AllowsIdempotence(const std::vector<ClientProperty>& properties) {
  bool awaits_all = true, retries = true, has_few_in_flight = true;
  for (const auto& [key, value, where] : properties) {
    int64_t number = 0;
    const bool is_number = absl::SimpleAtoi(value, &number);
    if (key == "acks" || key == "request.required.acks") {
      awaits_all = !is_number || number == -1;
    } else if (key == "retries" || key == "message.send.max.retries") {
      retries = !is_number || number > 0;
    } else if (key == "max.in.flight.requests.per.connection" || key == "max.in.flight") {
      has_few_in_flight = !is_number || number <= kIdempotentRequestsMax;
    }
  }
  return awaits_all && retries && has_few_in_flight;
}

int RunProducer(const ProducerArgs& args, const Context& context) {
  absl::StatusOr<RecordReader> reader = MakeReader(args, context);
  if (!reader.ok()) return Fail(context, reader.status());
  Deliveries done;
  const absl::StatusOr<std::vector<ClientProperty>> properties = PropertiesOf(context, args.kafka);
  if (!properties.ok()) return Fail(context, properties.status());
  // murmur2_random sends a key to the same partition as Kafka's Java producer does.
  KafkaDefaults defaults = {
      {"client.id", "console-producer"}, {"partitioner", "murmur2_random"}, {"delivery.timeout.ms", "120000"}};
  // Idempotence keeps a retry from duplicating or reordering lines. The user's own enable.idempotence overrides this.
  if (AllowsIdempotence(*properties)) defaults.emplace_back("enable.idempotence", "true");
  auto client = KafkaClient::Create(context, args.kafka, RD_KAFKA_PRODUCER, defaults, [](rd_kafka_conf_t* conf) {
    rd_kafka_conf_set_dr_msg_cb(conf, &Deliveries::OnDelivery);
  });
  if (!client.ok()) return Fail(context, client.status());
  (*client)->owner = &done;
  if (absl::Status there = AwaitTopic(args, context, client->get()); !there.ok()) return Fail(context, there);
  auto signals = Signals::Create();
  if (!signals.ok()) return Fail(context, signals.status());
  StallWarning stall(context, (*client)->handle(), done);
  const absl::Status read = SendAll(args, *reader, context, client->get(), signals->get(), &stall, &done);
  // Ctrl-C also ends the program that writes to the pipe, so the input may end while the signal is still pending. That
  // signal must not kill the process before its records are sent.
  WasSignalled(signals->get());
  (*signals)->LetTheNextOneKill();
  Flush((*client)->handle(), signals->get(), &stall);
  const int exit_code = Report(args, context, done, read);
  return (*signals)->last_signal() != 0 ? 128 + (*signals)->last_signal() : exit_code;
}

void AddFlagsOfKafka(CLI::App* command, ProducerArgs* args) {
  KafkaArgs* const kafka = &args->kafka;
  AddPropertyFlag(command, kafka, "--request-required-acks", "acks", "ACKS",
                  "The replicas that must have a record: all (-1), 1, 0 [all]");
  AddPropertyFlag(command, kafka, "--compression-codec", "compression.type", "CODEC",
                  "none, gzip, snappy, lz4 or zstd; gzip if the flag has no value")
      ->expected(0, 1)
      ->default_str("gzip");
  AddPropertyFlag(command, kafka, "--batch-size", "batch.size", "BYTES", "The largest batch of records");
  AddPropertyFlag(command, kafka, "--max-partition-memory-bytes", "batch.size", "BYTES", "The same as --batch-size");
  AddPropertyFlag(command, kafka, "--max-memory-bytes", "buffer.memory", "BYTES", "The memory for unsent records");
  AddPropertyFlag(command, kafka, "--timeout", "linger.ms", "MS",
                  "How long a record may wait for its batch to fill [5]");
  AddPropertyFlag(command, kafka, "--message-send-max-retries", "retries", "N", "How many times to retry a send");
  AddPropertyFlag(command, kafka, "--retry-backoff-ms", "retry.backoff.ms", "MS", "The backoff before a retry");
  AddPropertyFlag(command, kafka, "--request-timeout-ms", "request.timeout.ms", "MS",
                  "How long to wait for a broker's response");
  AddPropertyFlag(command, kafka, "--metadata-expiry-ms", "metadata.max.age.ms", "MS",
                  "The interval between metadata refreshes");
  AddPropertyFlag(command, kafka, "--socket-buffer-size", "send.buffer.bytes", "BYTES", "The send buffer of a socket");
  AddPropertyFlag(command, kafka, "--max-block-ms", "max.block.ms", "MS",
                  "How long to try to reach the cluster [15000]")
      ->transform(WholeNumber(1, INT32_MAX));
}

}  // namespace

void AddConsoleProducerCommand(CLI::App* app, Context* context) {
  CLI::App* command = app->add_subcommand(
      "console-producer", "Write the lines of the standard input to a topic (kafka-console-producer.sh)");
  command->footer(
      "The reader properties include parse.key, key.separator, parse.headers and null.marker. The command strips\n"
      "Windows line ends and a byte order mark, and passes all other bytes on. An unknown property is an error on\n"
      "the command line, but only a warning in a file. ssl.enabled.protocols is ignored.");
  auto args = std::make_shared<ProducerArgs>();
  AddKafkaOptions(command, &args->kafka, "producer");
  AddOutputOption(command, &args->format);
  command->add_option("--topic", args->topic, "The topic")->type_name("NAME")->required();
  command
      ->add_option("--reader-property,--property", args->reader_properties,
                   "How lines are parsed, for example parse.key=true; may be repeated")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  command->add_option("--reader-config", args->reader_files, "A file of reader properties")
      ->type_name("FILE")
      ->allow_extra_args(false);
  command
      ->add_option("--line-reader", args->line_reader,
                   "The class that parses the input; must be Kafka's LineMessageReader")
      ->type_name("CLASS");
  command->add_flag("--sync", args->sync, "Wait for each record's acknowledgement before sending the next");
  AddFlagsOfKafka(command, args.get());
  command->callback([args, context] { context->exit_code = RunProducer(*args, *context); });
}

}  // namespace quorate::cli
