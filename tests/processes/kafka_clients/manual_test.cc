// Runs the commands of the quickstart for Kafka users (docs/manual/kafka-quickstart.md) verbatim and in order, with
// quorate's own tools. Each command must print the output that the page shows.
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/cluster.h"
#include "processes/kafka_clients/clients.h"
#include "support/catch.h"
#include "support/process.h"

namespace quorate::testing {
namespace {

TEST_CASE("The commands in the quickstart for Kafka users work as documented", "[clients]") {
  if (!Have("python3", {CLIENT_PYTHON, "--version"})) return;
  if (!Have("quorate's console-producer", {Program(), "console-producer", "--help"})) return;
  std::vector<std::string> command = {CLIENT_PYTHON, CLIENTS_DIR "/type_page.py",
                                      CLIENTS_DIR "/../../../docs/manual/kafka-quickstart.md", Program()};
  const std::vector<int> ports = FreePorts(8);
  REQUIRE(ports.size() == 8);
  for (int node = 0; node < 4; ++node) {
    command.push_back(absl::StrCat(9092 + 100 * node, "=", ports[2 * node]));
    command.push_back(absl::StrCat(9093 + 100 * node, "=", ports[2 * node + 1]));
  }
  const CommandOutput typed = RunCommand(command, kClientPatience);
  INFO(typed.text);
  CHECK(typed.exit_code == 0);
}

}  // namespace
}  // namespace quorate::testing
