// quorate console-consumer: kafka-console-consumer.sh. Prints the records of a topic as they come.
#include <CLI/CLI.hpp>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/common/output.h"
#include "cli/common/signals.h"
#include "cli/records/kafka_client.h"
#include "cli/records/record_source.h"
#include "cli/records/record_text.h"
#include "quorate/status.h"

namespace quorate::cli {

namespace {

constexpr size_t kOutputBytes = 64 << 10;  // written in one call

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

// "earliest", "latest", or a number.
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

absl::StatusOr<RecordFormat> MakeFormat(const ConsumerArgs& args, const Context& context) {
  std::vector<ClientProperty> properties;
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
                                  "' can't be loaded; there are DefaultMessageFormatter and NoOpMessageFormatter"));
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

// Prints records until the message limit, the timeout, a closed output or a signal. Run returns the exit code.
class Printer {
 public:
  Printer(const ConsumerArgs& args, const Context& context, const RecordFormat& format)
      : args_(args), context_(context), format_(format) {}

  int Run(RecordSource* source, Signals* signals) {
    Instant last = context_.clock->Now();
    Instant glance = last + kGlance;
    while (!args_.max_messages || count_ < *args_.max_messages) {
      // Output is buffered while records are available, and flushed as soon as there are none.
      RdOwned<rd_kafka_message_t> message = source->Next(absl::ZeroDuration());
      if (message == nullptr) {
        if (!Write()) return kExitFailure;
        message = source->Next(kGlance);
      }
      const bool record = message != nullptr && message->err == RD_KAFKA_RESP_ERR_NO_ERROR;
      if (record && !Print(*message)) {
        Write();
        return kExitFailure;
      }
      if (message != nullptr && !record) Complain(*message);
      if (record && output_.size() < kOutputBytes && count_ % kRecordsPerGlance != 0) continue;
      if (!Write()) return kExitFailure;
      const Instant now = context_.clock->Now();
      if (record) last = now;
      if (args_.timeout_ms && now - last >= absl::Milliseconds(*args_.timeout_ms)) break;
      if (now < glance) continue;
      glance = now + kGlance;
      if (signals->Wait(absl::ZeroDuration()) == Signals::Event::kStop) break;
    }
    return Write() ? kExitOk : kExitFailure;
  }
  [[nodiscard]] int64_t count() const { return count_; }

 private:
  static constexpr int64_t kRecordsPerGlance = 1000;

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

  // Each error is reported once, because librdkafka keeps retrying and may still deliver records.
  void Complain(const rd_kafka_message_t& message) {
    if (message.err == RD_KAFKA_RESP_ERR__PARTITION_EOF || !reported_.insert(message.err).second) return;
    Warn(context_, rd_kafka_message_errstr(&message));
  }

  bool Write() {
    if (!output_.empty()) *context_.out << std::exchange(output_, std::string()) << std::flush;
    return context_.out->good();
  }

  const ConsumerArgs& args_;
  const Context& context_;
  const RecordFormat& format_;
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
  const absl::StatusOr<RecordFormat> format = MakeFormat(args, context);
  if (!format.ok()) return Fail(context, format.status());
  // Kafka's defaults for this tool, which aren't librdkafka's.
  KafkaDefaults defaults = {{"client.id", "console-consumer"},
                            {"isolation.level", "read_uncommitted"},
                            {"auto.offset.reset", args.from_beginning ? "earliest" : "latest"}};
  if (!args.group.empty()) defaults.emplace_back("group.id", args.group);
  auto client = KafkaClient::Create(context, args.kafka, RD_KAFKA_CONSUMER, defaults);
  if (!client.ok()) return Fail(context, client.status());
  RecordQuestion request{args.topic, args.include, args.partition, *offset, args.group};
  if (args.timeout_ms) request.timeout = std::max(kKafkaPatience, absl::Milliseconds(*args.timeout_ms));
  auto source = RecordSource::Open(context, client->get(), std::move(request));
  if (!source.ok()) return Fail(context, source.status());
  auto signals = Signals::Create();
  if (!signals.ok()) return Fail(context, signals.status());
  Printer printer(args, context, *format);
  const int exit_code = printer.Run(source->get(), signals->get());
  (*signals)->LetTheNextOneKill();
  *context.err << "Processed a total of " << printer.count() << " messages\n";
  return (*signals)->last_signal() != 0 ? 128 + (*signals)->last_signal() : exit_code;
}

}  // namespace

void AddConsoleConsumerCommand(CLI::App* app, Context* context) {
  CLI::App* command =
      app->add_subcommand("console-consumer", "Print the records of a topic (kafka-console-consumer.sh)");
  auto args = std::make_shared<ConsumerArgs>();
  AddKafkaOptions(command, &args->kafka, "consumer");
  AddOutputOption(command, &args->format);
  command->add_option("--topic", args->topic, "The topic")->type_name("NAME");
  command->add_option("--include", args->include, "Instead: all topics that a regular expression matches")
      ->type_name("REGEX");
  command->add_option("--partition", args->partition, "Only this one")
      ->type_name("N")
      ->check(WholeNumber(0, INT32_MAX));
  command
      ->add_option("--offset", args->offset, "With --partition, where to begin: a number, earliest, or latest [latest]")
      ->type_name("OFFSET");
  command->add_flag("--from-beginning", args->from_beginning, "Begin with the oldest record, not with the next one");
  command->add_option("--max-messages", args->max_messages, "End after so many")
      ->type_name("N")
      ->check(WholeNumber(0, INT64_MAX));
  command->add_option("--timeout-ms", args->timeout_ms, "End when nothing has come for so long")
      ->type_name("MS")
      ->check(WholeNumber(0, INT32_MAX));
  command->add_option("--group", args->group, "Read as a member of this group, which remembers what was read")
      ->type_name("GROUP");
  AddPropertyFlag(command, &args->kafka, "--isolation-level", "isolation.level", "LEVEL",
                  "read_committed leaves out what transactions didn't commit [read_uncommitted]");
  command
      ->add_option("--formatter-property,--property", args->formatter_properties,
                   "What is printed: print.key=true, print.timestamp=true, key.separator=, and so on; once for each")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  command->add_option("--formatter-config", args->formatter_files, "A file of such properties")
      ->type_name("FILE")
      ->allow_extra_args(false);
  command->add_option("--formatter", args->formatter, "DefaultMessageFormatter, or NoOpMessageFormatter for nothing")
      ->type_name("CLASS");
  command->add_option("--key-deserializer", args->key_deserializer, "What keys are: String, Long, Integer, and so on")
      ->type_name("CLASS");
  command->add_option("--value-deserializer", args->value_deserializer, "What values are")->type_name("CLASS");
  command->add_flag("--skip-message-on-error", args->skip_on_error, "Leave out records that can't be printed");
  command->callback([args, context] { context->exit_code = RunConsumer(*args, *context); });
}

}  // namespace quorate::cli
