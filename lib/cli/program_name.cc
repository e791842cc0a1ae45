#include "cli/program_name.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"

namespace quorate::cli {

namespace {
struct Tool {
  absl::string_view kafka_name;
  absl::string_view subcommand;
};
// lib/cli/CMakeLists.txt has the same names, for the links that are installed; a test compares the two lists.
constexpr Tool kTools[] = {
#ifdef QUORATE_CLI_HAS_KAFKA_CLIENT
    {"kafka-console-consumer", "console-consumer"},
    {"kafka-console-producer", "console-producer"},
#endif
    {"kafka-consumer-groups", "consumer-groups"},
    {"kafka-delete-records", "delete-records"},
    {"kafka-get-offsets", "get-offsets"},
    {"kafka-acls", "acls"},
    {"kafka-broker-api-versions", "broker-api-versions"},
    {"kafka-cluster", "cluster"},
    {"kafka-configs", "configs"},
    {"kafka-leader-election", "leader-election"},
    {"kafka-log-dirs", "log-dirs"},
    {"kafka-metadata-quorum", "metadata-quorum"},
    {"kafka-reassign-partitions", "reassign-partitions"},
    {"kafka-server-start", "server"},
    {"kafka-storage", "storage"},
    {"kafka-topics", "topics"},
    {"kafka-transactions", "transactions"},
};
}  // namespace

std::optional<std::string> SubcommandForProgramName(absl::string_view argv0) {
  const size_t slash = argv0.rfind('/');
  absl::string_view name = slash == absl::string_view::npos ? argv0 : argv0.substr(slash + 1);
  name = absl::StripSuffix(name, ".sh");
  for (const Tool& tool : kTools) {
    if (name == tool.kafka_name) return std::string(tool.subcommand);
  }
  return std::nullopt;
}

std::vector<std::string> KafkaProgramNames() {
  std::vector<std::string> names;
  for (const Tool& tool : kTools) names.push_back(absl::StrCat(tool.kafka_name, ".sh"));
  return names;
}

}  // namespace quorate::cli
