#include "config/option_fields.h"

#include <variant>

#include "absl/strings/str_cat.h"
#include "config/key_rows.h"

namespace quorate::config {

std::vector<Field> FieldsOf(NodeOptions& options) {
  std::vector<Field> fields;
  const auto add = [&](absl::string_view key, const KeyRow& row) {
    if (const auto* accessor = std::get_if<const Accessor<NodeOptions>*>(&row.home)) {
      fields.push_back({key, *accessor, &options});
    }
  };
  for (const KeySection& section : BrokerSections()) {
    for (const KeyRow& row : section.rows) add(row.key.name, row);
  }
  for (const TopicRow& topic : TopicRows()) add(topic.broker_key, topic.row);
  return fields;
}

absl::Status SetField(const Field& field, absl::string_view text) {
  const Key& key = *FindKey(Resource::kBroker, field.key);
  if (absl::Status bad = CheckValue(key, text); !bad.ok()) return bad;
  field.accessor->set(key, text, field.options);
  return absl::OkStatus();
}

std::string TextOf(const Field& field) {
  return field.accessor->get(*FindKey(Resource::kBroker, field.key), *field.options);
}

Values FileValues(const NodeOptions& options) {
  Values values = options.properties;
  NodeOptions copy = options;
  for (const Field& field : FieldsOf(copy)) {
    const std::string text = TextOf(field);
    const bool is_default = text == FindKey(Resource::kBroker, field.key)->value.value_or("");
    if (!is_default || values.count(field.key) > 0) values[std::string(field.key)] = text;
  }
  values["node.id"] = absl::StrCat(options.id.value());
  return values;
}

int64_t BrokerNumber(const Values& values, absl::string_view key) {
  const Key& known = *FindKey(Resource::kBroker, key);
  const auto set = values.find(key);
  return ParseNumber(known, set != values.end() ? absl::string_view(set->second) : *known.value).value_or(0);
}

}  // namespace quorate::config
