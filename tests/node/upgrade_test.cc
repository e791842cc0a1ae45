// Tests the feature level quorate.version in a whole cluster. The level rises only when every node allows it.
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "node/node_cluster.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

TEST_CASE("quorate.version rises from the lowest level once all nodes allow it, and the topics survive") {
  NodeCluster cluster(3, 1);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMin; });
  cluster.StartAll();
  REQUIRE(cluster.Create(cluster.AwaitController(), "orders", 3, 3).ok());
  cluster.executor().RunFor(absl::Seconds(10));
  REQUIRE(cluster.Image(1)->quorate_version() == kQuorateVersionMin);

  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMax; });
  for (int id : {1, 2, 3, 4}) {
    cluster.Crash(id);
    REQUIRE(cluster.Start(id).ok());
    REQUIRE(cluster.Await([&] { return cluster.AllBrokersRunning(); }));
  }
  for (int id : {1, 2, 3, 4}) {
    CHECK(cluster.Await([&] { return cluster.Image(id)->quorate_version() == kQuorateVersionMax; }));
    CHECK(cluster.Image(id)->FindTopic("orders").has_value());
    CHECK(cluster.At(id).fault.ok());
  }
}

TEST_CASE("quorate.version doesn't rise until the active controller has heard from every voter") {
  NodeCluster cluster(3);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMin; });
  cluster.StartAll();
  for (int id : {1, 2, 3}) cluster.Crash(id);
  cluster.Configure([](NodeOptions& options) { options.quorate_version_max = kQuorateVersionMax; });
  REQUIRE(cluster.Start(1).ok());
  REQUIRE(cluster.Start(2).ok());
  REQUIRE(cluster.AwaitController() != 0);
  cluster.executor().RunFor(absl::Seconds(30));
  CHECK(cluster.Image(1)->quorate_version() == kQuorateVersionMin);
  REQUIRE(cluster.Start(3).ok());
  CHECK(cluster.Await([&] { return cluster.Image(1)->quorate_version() == kQuorateVersionMax; }));
}

TEST_CASE("A hold below the lowest quorate.version counts as that level, with a warning") {
  struct Warnings : LogSink {
    [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kWarning; }
    void Write(LogLevel /*level*/, absl::string_view /*component*/, absl::string_view line) override {
      absl::StrAppend(&lines, line, "\n");
    }
    std::string lines;
  };
  const auto warnings = std::make_shared<Warnings>();
  const int16_t hold = GENERATE(int16_t{0}, int16_t{11}, kQuorateVersionMin);
  NodeCluster cluster(1);
  cluster.At(1).options.quorate_version_max = hold;
  cluster.At(1).log_sink = warnings;
  cluster.StartAll();
  cluster.executor().RunFor(absl::Seconds(10));
  CHECK(cluster.Image(1)->quorate_version() == kQuorateVersionMin);
  CHECK(absl::StrContains(warnings->lines, "it counts as 12") == (hold < kQuorateVersionMin));
}

}  // namespace
}  // namespace quorate::node
