// Formats and starts real nodes with configuration files that Kafka accepts, and creates a topic. The test changes only
// the ports and the data directory in these files.
#include <signal.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "cluster/cluster.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

using Catch::Matchers::Contains;

// A quorate node whose whole configuration comes from a Kafka properties file.
class Borrowed {
 public:
  explicit Borrowed(const std::string& file) : ports_(FreePorts(2)) {
    std::string directory = (std::filesystem::temp_directory_path() / "quorate-file-XXXXXX").string();
    REQUIRE(::mkdtemp(directory.data()) != nullptr);
    directory_ = directory;
    REQUIRE(ports_.size() == 2);
    std::ifstream in(std::filesystem::path(QUORATE_KAFKA_FILES) / file, std::ios::binary);
    const std::string text{std::istreambuf_iterator<char>(in), {}};
    REQUIRE_FALSE(text.empty());
    std::ofstream(config(), std::ios::binary) << absl::StrReplaceAll(text, {{":9092", absl::StrCat(":", ports_[0])},
                                                                            {":9093", absl::StrCat(":", ports_[1])},
                                                                            {"/var/lib/kafka", directory_ + "/data"}});
  }
  ~Borrowed() {
    process_.reset();
    std::error_code ignored;
    std::filesystem::remove_all(directory_, ignored);
  }

  [[nodiscard]] std::string config() const { return directory_ + "/server.properties"; }
  [[nodiscard]] std::string log() const { return ReadText(directory_ + "/log"); }
  [[nodiscard]] std::string server() const { return absl::StrCat("localhost:", ports_[0]); }

  void Format(std::vector<std::string> more) {
    more.insert(more.begin(), {Program(), "storage", "format", "-c", config(), "-t", "my-cluster"});
    const CommandOutput formatted = RunCommand(more);
    INFO(formatted.text);
    REQUIRE(formatted.exit_code == 0);
  }

  // Starts the node, and waits until it is ready.
  void Start(std::vector<std::string> more = {}) {
    const size_t before = log().size();
    more.insert(more.begin(), {Program(), "server", config()});
    process_ = Process::Start(more, directory_ + "/log");
    REQUIRE(process_ != nullptr);
    const bool ready =
        WaitUntil([&] { return Says("ready after ", before) || !process_->running(); }, absl::Seconds(60));
    INFO(log());
    REQUIRE(ready);
    REQUIRE(process_->running());
  }

  void Stop(int signal) {
    const size_t before = log().size();
    process_->Signal(signal);
    const std::optional<ProcessEnd> end = process_->WaitForEnd(absl::Seconds(60));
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
  const std::vector<int> ports_;
  std::string directory_;
  std::unique_ptr<Process> process_;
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
