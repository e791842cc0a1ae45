// Formats and starts real nodes with configuration files that Kafka accepts, and creates a topic. The test changes only
// the ports and the data directory in these files.
#include <signal.h>

#include <fstream>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cluster/cluster.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

using matchers::Contains;

// A quorate node whose whole configuration comes from a Kafka properties file.
class Borrowed {
 public:
  explicit Borrowed(const std::string& file) {
    const std::string text = ReadText(QUORATE_KAFKA_FILES "/" + file);
    REQUIRE_FALSE(text.empty());
    std::ofstream(cluster_.config(1), std::ios::binary)
        << absl::StrReplaceAll(text, {{":9092", absl::StrCat(":", cluster_.broker_port(1))},
                                      {":9093", absl::StrCat(":", cluster_.controller_port(1))},
                                      {"/var/lib/kafka", cluster_.data(1)}});
  }

  [[nodiscard]] std::string log() const { return ReadText(cluster_.log(1)); }
  [[nodiscard]] std::string server() const { return absl::StrCat("localhost:", cluster_.broker_port(1)); }

  void Format(const std::vector<std::string>& more) { cluster_.Format(1, more); }

  // Starts the node, and waits until it is ready.
  void Start(const std::vector<std::string>& more = {}) {
    const size_t before = log().size();
    cluster_.Start(1, more);
    const bool ready =
        WaitUntil([&] { return Says("ready after ", before) || !cluster_.running(1); }, absl::Seconds(60));
    INFO(log());
    REQUIRE(ready);
    REQUIRE(cluster_.running(1));
  }

  void Stop(int signal) {
    const size_t before = log().size();
    cluster_.process(1)->Signal(signal);
    const std::optional<ProcessEnd> end = cluster_.process(1)->WaitForEnd(absl::Seconds(60));
    INFO(log());
    REQUIRE(end.has_value());
    CHECK(end->exit_code == 0);
    CHECK(Says("stopped in order", before));
  }

  // Whether the log contains `text` at or after position `from`.
  [[nodiscard]] bool Says(const std::string& text, size_t from = 0) const {
    return log().find(text, from) != std::string::npos;
  }

 private:
  Cluster cluster_{Cluster::Unformatted{"my-cluster"}};
};

TEST_CASE("A node starts with configuration files that Kafka accepts", "[cluster]") {
  struct Case {
    const char* file;
    std::vector<std::string> format;
  };
  const Case one = GENERATE(values<Case>({{"container.properties", {}},
                                          {"latin1.properties", {"--standalone"}},
                                          {"no_host.properties", {"--standalone"}}}));
  INFO(one.file);
  Borrowed node(one.file);
  node.Format(one.format);
  node.Start();
  const CommandOutput made = RunCommand(
      {Program(), "topics", "--bootstrap-server", node.server(), "--create", "--topic", "first", "--partitions", "2"});
  INFO(made.text);
  CHECK(made.exit_code == 0);
  CHECK(RunCommand({Program(), "cluster", "cluster-id", "--bootstrap-server", node.server()}).text ==
        "Cluster ID: my-cluster\n");
  CHECK_THAT(
      RunCommand({Program(), "metadata-quorum", "--bootstrap-server", node.server(), "describe", "--status"}).text,
      Contains("ClusterId:              my-cluster\n"));
  CHECK_THAT(node.log(), Contains("; cluster my-cluster"));
  node.Stop(SIGTERM);
}

TEST_CASE(
    "A node shuts down gracefully on SIGHUP, and warns if its configured voters differ from the voters in its log",
    "[cluster]") {
  ::signal(SIGHUP, SIG_DFL);  // if SIGHUP is ignored here, the node's process would ignore it too
  Borrowed node("latin1.properties");
  node.Format({"--standalone"});
  node.Start({"--override", "controller.quorum.voters=1@elsewhere.example:9093"});
  const std::string warning = "controller.quorum.voters says 1@elsewhere.example:9093, and the quorum's log 1@";
  CHECK(WaitUntil([&] { return node.Says(warning); }, absl::Seconds(30)));
  node.Stop(SIGHUP);
  const size_t before = node.log().size();
  node.Start();
  CHECK_FALSE(node.Says("controller.quorum.voters says", before));
  node.Stop(SIGTERM);
}

}  // namespace
}  // namespace quorate::testing
