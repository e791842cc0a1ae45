// The probes of instances with Raft topics, on real threads and sockets. `quorate-cluster-sim --operator` has the
// races.
#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/data_plane/planes.h"
#include "quorate/admin_client.h"
#include "quorate/cluster_member.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::probes_test {
namespace {

using matchers::Contains;
using shards_test::RequireOk;
using shards_test::Soon;
constexpr absl::Duration kLongWait = absl::Seconds(60);

struct Slow : StateMachine {
  explicit Slow(const std::atomic<bool>* flag) : waits(flag) {}
  absl::Status Apply(absl::Span<const CommittedRecord> /*records*/) override {
    const bool has_loaded = waits == nullptr || Soon([this] { return !*waits; });
    return has_loaded ? absl::OkStatus() : absl::DeadlineExceededError("the test has given up");
  }
  const std::atomic<bool>* const waits;
};

// Instance 1 is the only controller, and 0 is a worker. On instance 3, one of four partitions loads while `loads`.
struct Instances {
  ~Instances() { loads = false; }

  DeclaredTopic Topic(const std::string& name, int16_t replicas) {
    const auto make = [this](const ReplicaInfo& replica) {
      const bool is_slow = replica.node == NodeId(3) && replica.id.partition == PartitionOfKey("key", 4);
      return std::make_unique<Slow>(is_slow ? &loads : nullptr);
    };
    return {.name = name, .partitions = 4, .replicas = replicas, .state_machines = make};
  }
  void Open(size_t id, std::vector<DeclaredTopic> topics) {
    ClusterMemberOptions options{.cluster_name = "probed", .members = absl::StrCat("1@127.0.0.1:", ports.back())};
    if (id != 0) {
      options.id = NodeId(static_cast<int32_t>(id));
      options.storage = {.path = dir / absl::StrCat(id), .segment_bytes = 8 << 20};
    }
    options.topics = std::move(topics);
    options.http = StatusServer(absl::StrCat("127.0.0.1:", ports[id]));
    absl::StatusOr<std::unique_ptr<ClusterMember>> opened = ClusterMember::Open(std::move(options));
    RequireOk(opened.status());
    members[id] = *std::move(opened);
  }
  void Stop(size_t id) {
    RequireOk(members[id]->Shutdown(kLongWait));
    members[id].reset();
  }
  [[nodiscard]] bool Passes(size_t id, const char* probe) const {
    const std::string request = absl::StrCat("GET /health/", probe, " HTTP/1.1\r\n\r\n");
    return absl::StrContains(testing::SendBytes(ports[id], request, kLongWait).value_or(""), "200 OK");
  }
  [[nodiscard]] bool PassesSoon(size_t id, const char* probe) const {
    return Soon([&] { return Passes(id, probe); });
  }
  [[nodiscard]] std::unique_ptr<AdminClient> Admin() const {
    return *AdminClient::CreateTcp({.servers = {members[1]->address()}});
  }
  [[nodiscard]] std::string Health() const {
    std::string text;
    for (const HealthProblem& each : CheckHealth(*Admin())) absl::StrAppend(&text, each.kind, ": ", each.remedy, "\n");
    return text;
  }

  const testing::TempDir dir;
  const std::vector<int> ports = testing::FreePorts(5);
  std::atomic<bool> loads = false;
  std::array<std::unique_ptr<ClusterMember>, 4> members;
};

TEST_CASE_METHOD(Instances, "A replica that still loads holds up the next stop, and a new disk's readiness",
                 "[probes]") {
  const bool has_new_disk = GENERATE(false, true);
  for (const size_t id : {1U, 2U, 3U}) Open(id, {Topic("t", 3)});
  Open(0, {});
  RequireOk(members[1]->Write("t", "key", "x", {kLongWait}).status());
  REQUIRE(PassesSoon(0, "in-sync"));
  Stop(3);
  if (has_new_disk) std::filesystem::remove_all(dir / "3");
  loads = true;
  Open(3, {Topic("t", 3)});
  RequireOk(members[3]->WaitUntilReady(kLongWait));
  REQUIRE(Soon([&] { return members[3]->node()->image()->IsrCount(NodeId(3)) >= 3; }));
  CHECK((has_new_disk ? !Passes(3, "ready") : PassesSoon(3, "ready")));
  const auto any_passes = [&] {
    return Passes(0, "in-sync") || Passes(1, "in-sync") || Passes(3, "in-sync?scope=node");
  };
  CHECK_FALSE(testing::WaitUntil(any_passes, absl::Milliseconds(500)));
  CHECK_THAT(Health(), Contains("replica_behind"));
  loads = false;
  CHECK(PassesSoon(2, "in-sync"));
  CHECK(PassesSoon(3, "ready"));
}

TEST_CASE_METHOD(Instances, "Fewer copies than declared fail health, which names the command", "[probes]") {
  Open(1, {Topic("t", 1)});
  REQUIRE(PassesSoon(1, "in-sync"));
  for (const size_t id : {2U, 3U}) {
    Open(id, {Topic("t", 3)});
    REQUIRE(PassesSoon(id, "ready"));
  }
  CHECK_THAT(Health(), Contains("quorate topics --alter --topic t --replication-factor 3"));
  CHECK_FALSE(Passes(1, "in-sync"));
}

TEST_CASE_METHOD(Instances, "A rolling update adds a topic", "[probes]") {
  for (const size_t id : {1U, 2U, 3U}) Open(id, {Topic("t", 3)});
  RequireOk(members[1]->WaitUntilReady(kLongWait));
  for (const size_t id : {3U, 2U}) {
    REQUIRE(PassesSoon(1, "in-sync"));
    Stop(id);
    Open(id, {Topic("t", 3), Topic("new", 2)});
    REQUIRE(PassesSoon(id, "ready"));
  }
  RequireOk(members[3]->Write("new", "key", "x", {kLongWait}).status());
}

TEST_CASE_METHOD(Instances, "A worker that only calls by key stays ready without the controllers", "[probes]") {
  Open(1, {});
  Open(2, {Topic("t", 1)});
  Open(0, {});
  RequireOk(members[0]->Write("t", "key", "x", {kLongWait}).status());
  REQUIRE(PassesSoon(0, "ready"));
  members[1].reset();
  REQUIRE(Soon([&] { return members[0]->node()->status().leadership.leader == kNoNode; }));
  RequireOk(members[0]->Write("t", "key", "y", {kLongWait}).status());
  CHECK(Passes(0, "ready"));
  CHECK_FALSE(Passes(0, "in-sync"));
}

}  // namespace
}  // namespace quorate::probes_test
