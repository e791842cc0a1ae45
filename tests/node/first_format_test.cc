// A node formats its directories at its first start, and never afterwards.
#include <filesystem>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "quorate/cluster_name.h"
#include "quorate/node.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate {
namespace {

class FirstStart {
 public:
  std::string Path(const std::string& name) const { return root_ / name; }
  // Runs a node until its broker is unfenced, and returns its cluster id.
  static absl::StatusOr<ClusterId> Run(const NodeOptions& options) {
    absl::StatusOr<std::unique_ptr<Node>> node = Node::Create(options, {});
    absl::Status status = node.status();
    if (status.ok()) status = (*node)->Start();
    if (status.ok()) status = (*node)->WaitUntilBrokerRunning(absl::Seconds(30));
    if (!status.ok()) return status;
    return (*node)->status().cluster_id;
  }

 private:
  const testing::TempDir root_;
};

TEST_CASE("A single node formats its directory once, and keeps its cluster id") {
  const FirstStart place;
  NodeOptions options = SingleNodeOptions(place.Path("data"), 0);
  const absl::StatusOr<ClusterId> first = FirstStart::Run(options);
  REQUIRE(first.status() == absl::OkStatus());
  CHECK(FirstStart::Run(options).value_or(ClusterId()) == *first);
  options.format_if_empty->cluster_id = "another";
  CHECK(ReasonOf(Node::Create(options, {}).status()) == Reason::kWrongCluster);
}

TEST_CASE("An interrupted first format is completed, but a disk that is lost later is not formatted") {
  const FirstStart place;
  NodeOptions options = SingleNodeOptions(place.Path("records"), 0);
  options.metadata_log_dir = place.Path("metadata");
  const DirectoryIdentity half{*ParseClusterId("orders"), options.id, DirectoryId(Uuid(5, 6))};
  REQUIRE(FormatDirectory(PosixFileSystem(), place.Path("records"), half, "orders").ok());
  REQUIRE(FirstStart::Run(options).status() == absl::OkStatus());
  CHECK(ReadClusterName(PosixFileSystem(), place.Path("metadata")).value_or("") == "orders");

  const std::string lost = place.Path(GENERATE("metadata", "records"));
  std::filesystem::remove_all(lost);
  CHECK(ReasonOf(FirstStart::Run(options).status()) == Reason::kNotFormatted);
  CHECK_FALSE(std::filesystem::exists(lost));
}

TEST_CASE("Only a standalone node may generate its own cluster id") {
  NodeOptions options = SingleNodeOptions("unused");
  options.static_voters = {{{NodeId(1)}, {{"CONTROLLER", "a", 1}}}, {{NodeId(2)}, {{"CONTROLLER", "b", 1}}}};
  CHECK(absl::StrContains(ValidateNodeOptions(options).message(), "is standalone"));
  options.format_if_empty = NodeFormat{};
  CHECK(absl::StrContains(ValidateNodeOptions(options).message(), "needs a cluster_id"));
  options.format_if_empty->cluster_id = "orders";
  CHECK(ValidateNodeOptions(options).ok());
}

}  // namespace
}  // namespace quorate
