// Tests whom `quorate health` asks, on real instances of an application.
#include "quorate/health.h"

#include <algorithm>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cli/program.h"
#include "quorate/cluster_member.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::cli::health_test {
namespace {

TEST_CASE("At an address in members, health asks the instances before their topic exists", "[cli]") {
  const testing::TempDir dir;
  const std::string controller = absl::StrCat("127.0.0.1:", testing::FreePorts(1).at(0));
  const auto open = [&](int id, std::vector<DeclaredTopic> topics) {
    ClusterMemberOptions options{.cluster_name = "new", .members = "1@" + controller, .id = NodeId(id)};
    options.storage = {.path = dir / absl::StrCat(id), .segment_bytes = 8 << 20};
    options.topics = std::move(topics);
    return ClusterMember::Open(std::move(options)).value();
  };
  // The topic waits for two more instances. Only instance 2 knows that, and it is no controller.
  const auto no_state = [](const ReplicaInfo& /*replica*/) { return std::unique_ptr<StateMachine>(); };
  const auto first = open(1, {});
  const auto second = open(2, {{.name = "t", .partitions = 1, .replicas = 3, .state_machines = no_state}});
  const auto instances = AdminClient::CreateTcp({.servers = {second->address()}}).value();
  const auto is_reported = [&] {
    return std::ranges::count(CheckHealth(*instances), "topic_missing", &HealthProblem::kind) > 0;
  };
  REQUIRE(testing::WaitUntil(is_reported, absl::Seconds(60)));

  std::ostringstream out, err;
  Context context{&out, &err, PosixFileSystem(), SystemRandom(), SystemClock(), AdminClient::Create, nullptr};
  const int exit_code =
      RunProgram({"quorate", "health", "--bootstrap-controller", controller, "--timeout-ms", "60000"}, &context);
  CHECK(exit_code == 1);
  CHECK_THAT(out.str(), matchers::Contains("topic_missing"));
}

}  // namespace
}  // namespace quorate::cli::health_test
