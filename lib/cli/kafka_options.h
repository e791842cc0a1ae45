// Kafka's tools and options that quorate doesn't have yet. A user who types one is told so, instead of getting a usage
// error.
#ifndef QUORATE_CLI_KAFKA_OPTIONS_H_
#define QUORATE_CLI_KAFKA_OPTIONS_H_

#include "absl/strings/string_view.h"

namespace quorate::cli {

// `command` as it is typed: "quorate storage format"; `option`: "--add-scram".
[[nodiscard]] bool IsMissingKafkaOption(absl::string_view command, absl::string_view option);
// "acls", for kafka-acls.sh.
[[nodiscard]] bool IsMissingKafkaTool(absl::string_view name);

}  // namespace quorate::cli

#endif  // QUORATE_CLI_KAFKA_OPTIONS_H_
