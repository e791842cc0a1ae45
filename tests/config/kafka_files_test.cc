// Tests real-world configuration files that Kafka 4.4 accepts. quorate must accept each file too, and read the expected
// options from it.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "config/kafka_keys.h"
#include "quorate/node_options.h"
#include "support/catch.h"

namespace quorate {
namespace {

struct Read {
  NodeOptions options;
  std::vector<std::string> warnings;

  [[nodiscard]] int Lines(absl::string_view part) const {
    return static_cast<int>(std::count_if(warnings.begin(), warnings.end(),
                                          [&](const std::string& line) { return absl::StrContains(line, part); }));
  }
};

std::string TextOf(const std::string& name) {
  std::ifstream in(std::filesystem::path(QUORATE_KAFKA_FILES) / name, std::ios::binary);
  REQUIRE(in.good());
  return {std::istreambuf_iterator<char>(in), {}};
}

Read ParseKafkaFile(const std::string& name, const std::string& more = "") {
  Read read;
  absl::StatusOr<NodeOptions> options = ParseServerProperties(TextOf(name) + more, name, {}, &read.warnings);
  INFO(name << ": " << options.status());
  REQUIRE(options.ok());
  read.options = *std::move(options);
  return read;
}

TEST_CASE("quorate accepts twelve configuration files written for Kafka") {
  int count = 0;
  for (const auto& entry : std::filesystem::directory_iterator(QUORATE_KAFKA_FILES)) {
    const Read read = ParseKafkaFile(entry.path().filename().string());
    CHECK(read.options.metadata_dir() == "/var/lib/kafka");
    CHECK(read.Lines("keys have no effect here") <= 1);
    ++count;
  }
  CHECK(count == 12);
}

TEST_CASE("Keys that belong to other products are reported together in one warning") {
  const Read vendor = ParseKafkaFile("vendor.properties");
  REQUIRE(vendor.warnings.size() == 1);
  CHECK(absl::StartsWith(vendor.warnings[0], "vendor.properties: 12 keys have no effect here: "));
  CHECK(absl::StrContains(vendor.warnings[0], "confluent.balancer.enable (line 13), "));

  const Read container = ParseKafkaFile("container.properties");
  CHECK(container.Lines("cluster.id (line 3)") == 1);
  CHECK(container.Lines("jmx.port (line 9)") == 1);

  const Read alone = ParseKafkaFile("no_host.properties", "jmx.port=9101\n");
  REQUIRE(alone.warnings.size() == 1);
  CHECK(alone.warnings[0] == "no_host.properties:10: the key 'jmx.port' has no effect here");

  std::string many;
  for (int i = 0; i < 100; ++i) absl::StrAppend(&many, "my.own.key.", i, "=1\n");
  CHECK(ParseKafkaFile("no_host.properties", many).Lines(" and 70 more") == 1);
}

TEST_CASE("A typo is still reported in a file written for Kafka") {
  const auto problem = [](const std::string& line) {
    const auto options = ParseServerProperties(TextOf("vendor.properties") + line, "f", {}, nullptr);
    REQUIRE_FALSE(options.ok());
    return std::string(options.status().message());
  };
  CHECK(ParseKafkaFile("vendor.properties", "num.partitons=3\n").Lines("did you mean 'num.partitions'?") == 1);
  CHECK(absl::StrContains(problem("quorate.no.such.key=3\n"), "is not known to this version"));
  // Kafka's numeric and boolean keys are validated, even if they have no effect in quorate.
  CHECK(absl::StrContains(problem("num.io.threads=eight\n"),
                          "f:23: num.io.threads=eight: must be a whole number from 1 to 2147483647"));
  CHECK(absl::StrContains(problem("num.io.threads=0\n"), "must be a whole number from 1 to 2147483647"));
  CHECK(absl::StrContains(problem("log.cleaner.enable=maybe\n"), "must be true or false"));
  CHECK(absl::StrContains(problem("log.cleaner.io.max.bytes.per.second=fast\n"), "=fast: must be a number"));
}

TEST_CASE("A controller may bind a wildcard address without advertising an address, but a broker may not") {
  const Read controller = ParseKafkaFile("controller.properties");
  CHECK(controller.options.listeners[0] == Endpoint{"CONTROLLER", "0.0.0.0", 9093});
  CHECK(controller.options.advertised_listeners.empty());
  const auto broker = ParseServerProperties(TextOf("container.properties"), "f",
                                            {{"advertised.listeners", "CONTROLLER://localhost:9093"}}, nullptr);
  REQUIRE_FALSE(broker.ok());
  CHECK(absl::StrContains(broker.status().message(), "must have an address for PLAINTEXT, which listens on 0.0.0.0"));
  CHECK(ParseKafkaFile("no_host.properties").options.advertised_listeners[0] == Endpoint{"PLAINTEXT", "", 9092});
}

TEST_CASE("A properties file is UTF-8, with or without a byte order mark, but a comment may hold any bytes") {
  const auto refusal = [](const std::string& text) {
    return std::string(ParseServerProperties(text, "f", {}, nullptr).status().message());
  };
  constexpr char kRemedy[] = ": this line isn't UTF-8 text: save the file as UTF-8";
  CHECK(absl::StrContains(refusal("# B\xfcro\nbroker.rack=Z\xfcrich\n"), std::string("f:2") + kRemedy));
  CHECK(absl::StrContains(refusal(std::string("\xff\xfex\0=\0y\0", 8)), std::string("f:1") + kRemedy));
  CHECK(absl::StrContains(refusal(std::string("#\0\n\0x\0=\0y\0", 10)), std::string("f:2") + kRemedy));
  CHECK_FALSE(absl::StrContains(refusal("node.id=\xfc"), "not set"));
  CHECK(ParseKafkaFile("latin1.properties").options.rack == "Z\xc3\xbcrich");
  CHECK(ParseKafkaFile("broker.properties", "broker.rack=\xe6\x9d\xb1\xe4\xba\xac\n").options.rack ==
        "\xe6\x9d\xb1\xe4\xba\xac");
  const Read windows = ParseKafkaFile("windows.properties");
  CHECK(windows.warnings.empty());
  CHECK(windows.options.num_partitions == 3);
  const auto marked = ParseServerProperties("\xef\xbb\xbfnode.id=x", "f", {}, nullptr);
  CHECK(absl::StrContains(marked.status().message(), "f:1: node.id=x: must be"));
}

}  // namespace
}  // namespace quorate
