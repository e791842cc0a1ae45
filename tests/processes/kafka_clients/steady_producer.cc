#include "processes/kafka_clients/steady_producer.h"

#include <signal.h>

#include <algorithm>
#include <optional>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "processes/kafka_clients/clients.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

constexpr absl::Duration kProducerPatience = absl::Seconds(60);

std::vector<std::string> CommandLine(const Cluster& cluster, const std::string& topic, int rate,
                                     const std::vector<std::string>& settings) {
  std::vector<std::string> command = {CLIENT_PYTHON, CLIENTS_DIR "/steady_producer.py", ServersOf(cluster), topic,
                                      absl::StrCat(rate)};
  command.insert(command.end(), settings.begin(), settings.end());
  return command;
}

}  // namespace

bool HaveSteadyProducer() {
  // Use Debian's own Python, because Debian's confluent-kafka package is installed only there.
  return Have("python3-confluent-kafka", {CLIENT_PYTHON, "-c", "import confluent_kafka"});
}

SteadyProducer::SteadyProducer(const Cluster& cluster, const std::string& topic, int records_per_second,
                               const std::vector<std::string>& settings)
    : output_(cluster.path(absl::StrCat("producer-", topic, ".txt"))),
      process_(Process::Start(CommandLine(cluster, topic, records_per_second, settings), output_)) {
  REQUIRE(process_ != nullptr);
}

// Returns the number in the last "acknowledged N" line that the producer printed.
int64_t SteadyProducer::Acknowledged() const {
  int64_t count = 0;
  for (absl::string_view line : absl::StrSplit(output(), '\n')) {
    if (absl::ConsumePrefix(&line, "acknowledged ")) static_cast<void>(absl::SimpleAtoi(line, &count));
  }
  return count;
}

void SteadyProducer::AwaitMore(int64_t records) {
  const int64_t before = Acknowledged();
  const bool came =
      WaitUntil([&] { return Acknowledged() > before + records || !process_->running(); }, kProducerPatience);
  const std::string said = output();
  INFO(said.substr(said.size() - std::min<size_t>(said.size(), 2000)));
  REQUIRE(came);
  REQUIRE(process_->running());
}

std::string SteadyProducer::Finish() {
  process_->Signal(SIGTERM);
  const std::optional<ProcessEnd> end = process_->WaitForEnd(3 * kProducerPatience);
  const std::string text = output();
  std::string result = text.size() < 2 ? text : text.substr(text.find_last_of('\n', text.size() - 2) + 1);
  INFO(result);
  REQUIRE(end.has_value());
  CHECK(end->exit_code == 0);
  return result;
}

}  // namespace quorate::testing
