// File: cli/records/kafka_client.h
//
// The console producer and consumer are both built on librdkafka. This file has the parts that they share: the
// connection flags, a client tuned for short runs, and readable error messages.
//
//   KafkaArgs args;                                       // filled by AddKafkaOptions
//   auto client = KafkaClient::Create(context, args, RD_KAFKA_PRODUCER, {{"linger.ms", "0"}});
//   auto topics = (*client)->Topics({{"email.send"}}, kKafkaTimeoutDefault);
//
// librdkafka is tuned for programs that run for months: it backs off between attempts, and batches records. KafkaClient
// configures it to send at once, so that a command that reads or writes one record ends within milliseconds.
#ifndef QUORATE_CLI_RECORDS_KAFKA_CLIENT_H_
#define QUORATE_CLI_RECORDS_KAFKA_CLIENT_H_

#include <librdkafka/rdkafka.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "cli/common/client_properties.h"
#include "cli/common/context.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace quorate::cli {

// Converts a duration to the milliseconds that librdkafka takes.
inline int Millis(absl::Duration duration) { return static_cast<int>(absl::ToInt64Milliseconds(duration)); }

// The longest that a command blocks on input or on librdkafka before it checks for a signal such as Ctrl-C.
inline constexpr absl::Duration kSignalCheckInterval = absl::Milliseconds(100);

struct KafkaArgs {
  std::string bootstrap_server;
  std::vector<std::string> config_files;
  std::vector<std::string> properties;
  std::vector<ClientProperty> flags;  // properties from flags such as --batch-size; they have the highest precedence
};

// Adds --bootstrap-server, --command-config and --command-property. Also adds their older aliases, such as
// --producer.config. `role` is "producer" or "consumer", and becomes the first word of each alias.
void AddKafkaOptions(CLI::App* command, KafkaArgs* args, const std::string& role);

// The user's properties from files and flags, lowest precedence first.
absl::StatusOr<std::vector<ClientProperty>> PropertiesOf(const Context& context, const KafkaArgs& args);
// Returns the last property with this key, because that property takes precedence. Returns null if there is none.
const ClientProperty* FindProperty(const std::vector<ClientProperty>& properties, absl::string_view key);
// If the user set the property `key`, stores its value in `timeout`. This is for timeouts that librdkafka lacks, such
// as the Java client's max.block.ms.
absl::Status ApplyTimeout(const std::vector<ClientProperty>& properties, absl::string_view key,
                          absl::Duration* timeout);

// Adds a flag that sets a Kafka client property. For example, --batch-size sets batch.size.
CLI::Option* AddPropertyFlag(CLI::App* command, KafkaArgs* args, const std::string& flag, const std::string& property,
                             const std::string& type_name, const std::string& description);

struct RdDeleter {
  void operator()(rd_kafka_t* client) const { rd_kafka_destroy(client); }
  void operator()(rd_kafka_topic_t* topic) const { rd_kafka_topic_destroy(topic); }
  void operator()(rd_kafka_queue_t* queue) const { rd_kafka_queue_destroy(queue); }
  void operator()(rd_kafka_message_t* message) const { rd_kafka_message_destroy(message); }
  void operator()(rd_kafka_topic_partition_list_t* list) const { rd_kafka_topic_partition_list_destroy(list); }
  void operator()(const rd_kafka_metadata_t* metadata) const { rd_kafka_metadata_destroy(metadata); }
};
template <typename T>
using RdOwned = std::unique_ptr<T, RdDeleter>;

// Converts a librdkafka error; `what` names the attempted action. An error from a broker keeps its Kafka code.
absl::Status RdError(rd_kafka_resp_err_t error, absl::string_view what);

using KafkaDefaults = std::vector<std::pair<std::string, std::string>>;

struct KafkaTopic {
  int32_t partitions = 0;
  rd_kafka_resp_err_t error = RD_KAFKA_RESP_ERR_NO_ERROR;  // UNKNOWN_TOPIC_OR_PART if the topic doesn't exist
};
using KafkaTopics = std::map<std::string, KafkaTopic>;  // keyed by topic name

class KafkaClient {
 public:
  using Prepare = std::function<void(rd_kafka_conf_t*)>;

  // Creates a client, without sending any request. `defaults` are librdkafka settings that the user's properties can
  // override. The function `prepare` may install librdkafka callbacks. Each callback gets this KafkaClient as its
  // opaque pointer. To pass its own data to the callbacks, the caller stores a pointer in the `owner` field.
  static absl::StatusOr<std::unique_ptr<KafkaClient>> Create(const Context& context, const KafkaArgs& args,
                                                             rd_kafka_type_t type, const KafkaDefaults& defaults,
                                                             const Prepare& prepare = nullptr);
  ~KafkaClient();
  KafkaClient(const KafkaClient&) = delete;
  KafkaClient& operator=(const KafkaClient&) = delete;

  [[nodiscard]] rd_kafka_t* handle() const { return client_; }
  void* owner = nullptr;

  // Describes the named topics, or all topics. Keeps trying to reach the cluster until `timeout` expires. If the
  // cluster is slow to respond, prints the reason to the error stream.
  absl::StatusOr<KafkaTopics> Topics(const std::optional<std::vector<std::string>>& names, absl::Duration timeout);

  // Returns an error that says why the cluster can't be reached, such as "can't reach localhost:9092: Connection
  // refused".
  //
  // Side effect: after this call, ~KafkaClient deliberately leaks the librdkafka handle, because librdkafka can
  // deadlock if it is destroyed with an unanswered request. A later successful metadata request cancels this effect.
  [[nodiscard]] absl::Status Unreachable() const;

 private:
  explicit KafkaClient(const Context& context) : context_(context) {}
  static void OnLog(const rd_kafka_t* client, int level, const char* facility, const char* text);
  absl::StatusOr<RdOwned<const rd_kafka_metadata_t>> Metadata(const std::optional<std::string>& topic,
                                                              absl::Duration timeout);

  const Context& context_;
  std::string servers_;
  rd_kafka_t* client_ = nullptr;
  mutable std::mutex mutex_;
  std::string trouble_;                // the latest connection error
  std::atomic<bool> refused_ = false;  // a login or a certificate was refused, so retrying won't help
};

// How long a command tries to reach a cluster by default.
inline constexpr absl::Duration kKafkaTimeoutDefault = absl::Seconds(15);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_RECORDS_KAFKA_CLIENT_H_
