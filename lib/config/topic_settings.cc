#include "config/topic_settings.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/functional/function_ref.h"
#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "config/key_rows.h"

namespace quorate::config {
namespace {

// Returns the value of the key `name` in `values`, or null if the key is unset or its value is invalid.
const std::string* ValueIn(const Values* values, Resource resource, absl::string_view name) {
  if (values == nullptr) return nullptr;
  const auto found = values->find(name);
  if (found == values->end()) return nullptr;
  const Key* key = FindKey(resource, name);
  return key != nullptr && CheckValue(*key, found->second).ok() ? &found->second : nullptr;
}

// Calls `visit` for each value that is set for the key, highest precedence first. Stops when `visit` returns true.
void ForEachSetting(absl::string_view topic_key, const Layers& layers,
                    absl::FunctionRef<bool(const BrokerKey& key, const std::string& value, Source source)> visit) {
  if (const std::string* value = ValueIn(layers.topic, Resource::kTopic, topic_key)) {
    if (visit({topic_key, 1}, *value, Source::kTopic)) return;
  }
  const std::pair<const Values*, Source> places[] = {{layers.broker, Source::kBroker},
                                                     {layers.cluster, Source::kCluster},
                                                     {layers.file, Source::kFile},
                                                     {layers.peers, Source::kFile}};
  for (const auto& [values, source] : places) {
    for (const BrokerKey& key : BrokerKeysOf(topic_key)) {
      const std::string* value = ValueIn(values, Resource::kBroker, key.name);
      if (value != nullptr && visit(key, *value, source)) return;
    }
  }
}

// Formats a value as DescribeConfigs does. Integers are multiplied by `unit`, for example to convert hours to ms.
std::string Written(const Key& key, const std::string& value, int64_t unit) {
  switch (key.type) {
    case KeyType::kBoolean:
      return ParseNumber(key, value).value_or(0) != 0 ? "true" : "false";
    case KeyType::kInt:
    case KeyType::kShort:
    case KeyType::kLong: {
      // The bounds of `key` aren't checked here, because `value` may come from a broker key with a different unit.
      const int64_t number = ParseNumber(Key{.type = KeyType::kLong}, value).value_or(0);
      return absl::StrCat(unit == 1 ? number : std::max<int64_t>(number * unit, -1));
    }
    case KeyType::kList:
      return absl::StrJoin(ParseList(key, value).value_or(std::vector<std::string>()), ",");
    default:
      return std::string(absl::StripAsciiWhitespace(value));
  }
}

}  // namespace

std::vector<Setting> SettingsOf(absl::string_view topic_key, const Layers& layers) {
  std::vector<Setting> settings;
  ForEachSetting(topic_key, layers, [&](const BrokerKey& key, const std::string& value, Source source) {
    settings.push_back({std::string(key.name), value, source});
    return false;
  });
  const absl::Span<const BrokerKey> broker_keys = BrokerKeysOf(topic_key);
  if (broker_keys.empty()) return settings;
  const Key* key = FindKey(Resource::kBroker, broker_keys.front().name);
  if (key != nullptr && key->value.has_value()) {
    settings.push_back({std::string(key->name), std::string(*key->value), Source::kDefault});
  }
  return settings;
}

std::string ValueOf(absl::string_view topic_key, const Layers& layers) {
  const Key* key = FindKey(Resource::kTopic, topic_key);
  if (key == nullptr) return {};
  std::string written(key->value.value_or(""));
  ForEachSetting(topic_key, layers, [&](const BrokerKey& from, const std::string& value, Source) {
    written = Written(*key, value, from.unit);
    return true;
  });
  return written;
}

TopicSettings Resolve(const Layers& layers) {
  TopicSettings now;
  for (const TopicRow& topic : TopicRows()) {
    const Key& key = topic.row.key;
    if (const auto* field = std::get_if<const Accessor<TopicSettings>*>(&topic.row.home)) {
      (*field)->set(key, ValueOf(key.name, layers), &now);
    }
  }
  return now;
}

}  // namespace quorate::config
