// File: config/option_fields.h
//
// The broker keys whose rows name a field of NodeOptions (key_rows.h). These fields are used to read server.properties,
// to validate an application's options, and to serve DescribeConfigs.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CONFIG_OPTION_FIELDS_H_
#define QUORATE_CONFIG_OPTION_FIELDS_H_

#include <cstdint>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "config/keys.h"
#include "quorate/node_options.h"

namespace quorate::config {

template <typename Options>
struct Accessor;  // config/key_fields.h

struct Field {
  absl::string_view key;
  const Accessor<NodeOptions>* accessor = nullptr;
  NodeOptions* options = nullptr;
};

// The returned fields point into `options`.
std::vector<Field> FieldsOf(NodeOptions& options);

// On an invalid value, returns CheckValue's error and leaves the field unchanged.
absl::Status SetField(const Field& field, absl::string_view text);
std::string TextOf(const Field& field);

// Returns the values that server.properties or the application has set. Kafka calls them the static broker
// configuration.
Values FileValues(const NodeOptions& options);

// Returns the value of a broker key from `values`, or else the key's default. The key must be numeric or boolean. A
// boolean is 1 or 0.
int64_t BrokerNumber(const Values& values, absl::string_view key);

}  // namespace quorate::config

#endif  // QUORATE_CONFIG_OPTION_FIELDS_H_
