// File: config/keys.h
//
// The one table of configuration keys: what each is called, which values it takes, its default, and who may change it
// while the cluster runs. Readers of files, the controller, the answers to DescribeConfigs and docs/configuration.md
// all go by it. Names, types, bounds, defaults and the texts of errors are Kafka's; where a default differs, the
// documentation says why.
//
//   const config::Key* key = config::FindKey(config::Resource::kTopic, "retention.ms");
//   if (absl::Status bad = config::CheckValue(*key, "abc"); !bad.ok()) …
//       // 40 INVALID_CONFIG: "Invalid value abc for configuration retention.ms: Not a number of type LONG"
//
// A new key is one row of topic_keys.cc or broker_keys.cc.
//
// Pure functions over constants; any thread.
#ifndef QUORATE_CONFIG_KEYS_H_
#define QUORATE_CONFIG_KEYS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"

namespace quorate::config {

// The numbers are those of ConfigType in the answer to DescribeConfigs.
enum class KeyType : int8_t {
  kBoolean = 1,
  kString = 2,
  kInt = 3,
  kShort = 4,
  kLong = 5,
  kDouble = 6,
  kList = 7,
  kClass = 8,
  kPassword = 9,
};

// Whose configuration a key is in. The numbers are Kafka's types of resources.
enum class Resource : int8_t { kTopic = 2, kBroker = 4 };

// How a broker's key changes. Topics' keys are always kClusterWide.
enum class Update : int8_t {
  kReadOnly,     // in the file, read at the start
  kPerBroker,    // for one broker while it runs
  kClusterWide,  // for one broker, or for all of them
};

struct Key {
  absl::string_view name = {};
  KeyType type = KeyType::kString;
  std::optional<absl::string_view> value = {};  // the default; nullopt: none
  int64_t min = INT64_MIN;                      // of numbers
  int64_t max = INT64_MAX;
  std::optional<int64_t> or_value = {};  // is right, too, though out of these bounds
  absl::string_view allowed = {};  // the only right texts, or pieces of a list, with ", " between them; empty: any
  bool replicas = false;           // a list of partition:broker, or *
  absl::string_view documentation = {};  // a sentence
  Update update = Update::kReadOnly;
  absl::string_view idle = {};  // why it has no effect here, though it may be set; empty: it has
};

// Values of one resource, by key. Only what was set.
using Values = std::map<std::string, std::string, std::less<>>;

// All keys of a resource, by name.
absl::Span<const Key> Keys(Resource resource);
const Key* FindKey(Resource resource, absl::string_view name);  // null: there is none
// The key that was probably meant; empty when none is near enough to be a slip of the pen.
absl::string_view NearestKey(Resource resource, absl::string_view name);

// The broker's keys that a topic goes by when it has no value of its own, the first one that is set counts:
// log.retention.ms, log.retention.minutes, log.retention.hours. Empty: the default counts.
struct BrokerKey {
  absl::string_view name = {};
  int64_t unit = 1;  // one of it is so much of the topic's key
};
absl::Span<const BrokerKey> BrokerKeysOf(absl::string_view topic_key);

// Sensitive values are never shown. As in Kafka, what isn't known may be a secret.
[[nodiscard]] bool IsSensitive(const Key* key);

// ---- Values ----------------------------------------------------------------------------------------------
// Errors have Kafka's number 40, INVALID_CONFIG, and Kafka's text. Blanks around a value don't count.

absl::Status CheckValue(const Key& key, absl::string_view value);
// What is right, to follow "must be": "a whole number from 1 to 100000", "true or false".
std::string RightValues(const Key& key);
// For a key of a type that is a number, or kBoolean (0 or 1).
absl::StatusOr<int64_t> ParseNumber(const Key& key, absl::string_view value);
absl::StatusOr<double> ParseDouble(const Key& key, absl::string_view value);
// The pieces between commas, each once.
absl::StatusOr<std::vector<std::string>> ParseList(const Key& key, absl::string_view value);

// Whether a topic may have these values for itself: known keys, right values, and no contradiction between them.
absl::Status CheckTopicConfigs(const Values& values);
// The broker's key that gives all topics a retention of 0, which Kafka refuses; empty: none does.
absl::string_view KeyOfZeroRetention(const Values& values);
// Whether they may be set while brokers run, for one of them or (`for_all`) for all. Here Kafka says 42.
absl::Status CheckBrokerConfigs(const Values& values, bool for_all);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_KEYS_H_
