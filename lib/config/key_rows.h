// File: config/key_rows.h
//
// The rows from which keys.cc builds the table of configuration keys. Some broker keys only supply the default of a
// topic key. For example, message.max.bytes supplies the default of max.message.bytes. Most such broker keys have no
// row of their own. Instead, the topic key's row names them in `broker_key`. The rows are constants, so any thread may
// read them.
#ifndef QUORATE_CONFIG_KEY_ROWS_H_
#define QUORATE_CONFIG_KEY_ROWS_H_

#include "absl/types/span.h"
#include "config/keys.h"

namespace quorate::config {

struct TopicRow {
  Key key;
  // The broker key that supplies the topic key's default, or empty if there is none. If this broker key has no row in
  // BrokerRows, it gets the same type, bounds and built-in default as the topic key.
  absl::string_view broker_key;
  // Synonyms of broker_key that use larger units, in order of precedence. An example is log.retention.minutes, followed
  // by log.retention.hours.
  BrokerKey coarser[2] = {};
};

absl::Span<const TopicRow> TopicRows();
absl::Span<const Key> BrokerRows();

// ---- Row builders: name, default, valid values, description -------------------------------------------------

inline constexpr std::nullopt_t kNone = std::nullopt;  // no default
inline constexpr absl::string_view kAnything;          // any text is valid

// Durations in milliseconds.
inline constexpr int64_t kMinute = 60'000;
inline constexpr int64_t kHour = 60 * kMinute;

// The reason why Kafka's flush settings have no effect in quorate.
inline constexpr absl::string_view kNoFlush = "records are on disk before they are acknowledged";

struct Bounds {
  int64_t min = INT64_MIN;
  int64_t max = INT64_MAX;
  std::optional<int64_t> or_value = {};
};
inline constexpr Bounds kAny;
constexpr Bounds AtLeast(int64_t min) { return {min}; }

using Default = std::optional<absl::string_view>;

constexpr Key Number(KeyType type, absl::string_view name, Default value, Bounds right, absl::string_view text) {
  return {name, type, value, right.min, right.max, right.or_value, kAnything, false, text, Update::kReadOnly, {}};
}
constexpr Key Int(absl::string_view name, Default value, Bounds right, absl::string_view text) {
  return Number(KeyType::kInt, name, value, right, text);
}
constexpr Key Short(absl::string_view name, Default value, Bounds right, absl::string_view text) {
  return Number(KeyType::kShort, name, value, right, text);
}
constexpr Key Long(absl::string_view name, Default value, Bounds right, absl::string_view text) {
  return Number(KeyType::kLong, name, value, right, text);
}
constexpr Key Double(absl::string_view name, Default value, Bounds right, absl::string_view text) {
  return Number(KeyType::kDouble, name, value, right, text);
}
constexpr Key Boolean(absl::string_view name, Default value, absl::string_view text) {
  return Number(KeyType::kBoolean, name, value, kAny, text);
}
constexpr Key Text(absl::string_view name, Default value, absl::string_view allowed, absl::string_view text) {
  Key key = Number(KeyType::kString, name, value, kAny, text);
  key.allowed = allowed;
  return key;
}
constexpr Key List(absl::string_view name, Default value, absl::string_view allowed, absl::string_view text) {
  Key key = Text(name, value, allowed, text);
  key.type = KeyType::kList;
  return key;
}
constexpr Key Replicas(absl::string_view name, absl::string_view text) {
  Key key = List(name, "", kAnything, text);
  key.replicas = true;
  return key;
}
// Marks a key that quorate accepts but ignores. `why` explains to the user why the key has no effect.
constexpr Key Idle(Key key, absl::string_view why) {
  key.idle = why;
  return key;
}
constexpr Key PerBroker(Key key) {
  key.update = Update::kPerBroker;
  return key;
}
constexpr Key ClusterWide(Key key) {
  key.update = Update::kClusterWide;
  return key;
}

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_KEY_ROWS_H_
