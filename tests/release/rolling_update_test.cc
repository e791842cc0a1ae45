// Updates a cluster of real processes node by node, under load. The variable QUORATE_LAST_RELEASE names the last
// release's program. rolling_update.sh builds that program and runs this test.
//
// In CI the variable isn't set, so the current program stands in for the last release. The stand-in supports the
// feature quorate.version only up to level 0, as the last release does. protocol_test.cc checks that the stand-in's
// messages and files are readable by the last release.
#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "cluster/cluster.h"
#include "quorate/status.h"
#include "release/kafka_clients.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::testing {
namespace {

const std::vector<int> kAll = {1, 2, 3};

// Creates topics continuously on a background thread, and remembers which creations were acknowledged. It reports
// errors through trouble(), because Catch's assertions aren't thread-safe.
class Load {
 public:
  explicit Load(Cluster& cluster) : admin_(cluster.Admin(kAll)), thread_([this] { Run(); }) {}
  ~Load() { Stop(); }
  void Stop() {
    stop_ = true;
    if (thread_.joinable()) thread_.join();
  }
  // Waits until `more` further creations are acknowledged.
  bool Await(int more) {
    const int enough = count_ + more;
    return WaitUntil([&] { return count_ >= enough; }, absl::Seconds(60));
  }
  // Call these only after Stop.
  [[nodiscard]] const std::vector<std::string>& acknowledged() const { return acknowledged_; }
  [[nodiscard]] const std::string& trouble() const { return trouble_; }

 private:
  void Run() {
    for (int n = 0; !stop_ && trouble_.empty(); ++n) Create(absl::StrCat("load-", n));
  }
  void Create(const std::string& name) {
    constexpr int16_t kTopicAlreadyExists = 36;
    NewTopic topic;
    topic.name = name;
    topic.partitions = 1;
    topic.replication_factor = 1;
    absl::Status status;
    const auto is_settled = [&] {
      const auto results = admin_->CreateTopics({topic}, false);
      status = results.ok() ? results->front().status : results.status();
      // An earlier attempt whose response was lost may have created the topic.
      if (KafkaErrorOf(status) == kTopicAlreadyExists) status = absl::OkStatus();
      return status.ok();
    };
    if (WaitUntil(is_settled, absl::Seconds(60))) {
      acknowledged_.push_back(name);
      ++count_;
      return;
    }
    trouble_ = absl::StrCat(name, ": ", status.ToString());
  }

  std::unique_ptr<AdminClient> admin_;
  std::vector<std::string> acknowledged_;
  std::string trouble_;
  std::atomic<int> count_{0};
  std::atomic<bool> stop_{false};
  std::thread thread_;  // must be the last member, because the thread uses the other members
};

bool Says(const Cluster& cluster, int id, absl::string_view text, size_t from = 0) {
  return absl::StrContains(ReadText(cluster.log(id)).substr(from), text);
}
bool AnySays(const Cluster& cluster, absl::string_view text) {
  return std::any_of(kAll.begin(), kAll.end(), [&](int id) { return Says(cluster, id, text); });
}

// Queries each node separately, and checks that it has all these topics.
void CheckTopics(Cluster& cluster, const std::vector<std::string>& names) {
  for (int id : kAll) {
    const std::unique_ptr<AdminClient> admin = cluster.Admin({id});
    std::string lost;
    const auto has_all = [&] {
      const auto topics = admin->DescribeTopics(names);
      lost = topics.status().ToString();
      if (!topics.ok()) return false;
      REQUIRE(topics->size() == names.size());
      const auto found = std::find_if(topics->begin(), topics->end(), [](const TopicDescription& topic) {
        return !topic.status.ok() || topic.partitions.size() != 1;
      });
      lost = found == topics->end() ? "" : found->name;
      return lost.empty();
    };
    // A node that has just started may lag for a moment.
    const bool complete = WaitUntil(has_all, absl::Seconds(30));
    INFO("node " << id << ": " << lost);
    CHECK(complete);
  }
}

// Installs the last release on a node. Without QUORATE_LAST_RELEASE, installs the current program as a stand-in.
class LastRelease {
 public:
  [[nodiscard]] bool is_real() const { return program_ != nullptr; }
  [[nodiscard]] std::string program() const { return is_real() ? program_ : Program(); }
  void Install(Cluster& cluster, int id) const {
    cluster.Install(id, program());
    // Only the stand-in gets this key, because the real last release doesn't know it.
    if (!is_real()) Configure(cluster, id, "quorate.version.max=0\n");
  }
  static void Update(Cluster& cluster, int id) {
    cluster.Install(id, Program());
    Configure(cluster, id, "");
  }

 private:
  static void Configure(Cluster& cluster, int id, const std::string& more) {
    cluster.WriteConfig(absl::StrCat("node-", id, ".properties"), id, cluster.data(id), more);
  }
  const char* const program_ = std::getenv("QUORATE_LAST_RELEASE");
};

// Checks that node 3 can't be downgraded after quorate.version has risen. The last release must log an error. Node 3
// must then run normally once the current program is installed again. Returns where that run begins in its log.
size_t TryTheWayBack(Cluster& cluster, const LastRelease& last_release) {
  REQUIRE(cluster.Stop(3).has_value());
  last_release.Install(cluster, 3);
  cluster.Start(3);
  // The peers refuse the node, unless it has already halted over a snapshot of the new level.
  const auto names_the_cause = [&] {
    return Says(cluster, 3, "start it with a newer release") || Says(cluster, 3, "none that this version knows") ||
           Says(cluster, 3, "fields that this version doesn't know");
  };
  CHECK(WaitUntil(names_the_cause, absl::Seconds(30)));
  CHECK(cluster.Create("meanwhile", {1, 2}).ok());
  cluster.Kill(3);
  const size_t returned_at = ReadText(cluster.log(3)).size();
  LastRelease::Update(cluster, 3);
  cluster.Start(3);
  REQUIRE(cluster.WaitUntilInService(kAll));
  return returned_at;
}

TEST_CASE("A cluster is updated node by node: nothing is lost, no node halts, and quorate.version rises") {
  const LastRelease last_release;
  Cluster cluster(3, 3, "metadata.log.max.record.bytes.between.snapshots=20000\n", last_release.program());
  for (int id : kAll) {
    last_release.Install(cluster, id);
    cluster.Start(id);
  }
  REQUIRE(cluster.WaitUntilInService(kAll));
  const bool has_clients = HaveKafkaClients();
  CreateFirstTopics(cluster);
  // Node 1 must refuse a producer's records while quorate.version is at the old level. The stand-in can be checked now.
  // The real last release has no Kafka listener, so the loop below runs the check once nodes 1 and 2 are updated.
  if (has_clients && !last_release.is_real()) CheckRefusal(cluster);
  Load load(cluster);
  for (int id : kAll) {
    INFO("node " << id);
    REQUIRE(load.Await(50));
    if (last_release.is_real()) CHECK_FALSE(AnySays(cluster, "event=quorate_version_raised"));
    if (id == 2) {
      cluster.Kill(id);  // an update must also work after a crash
    } else {
      REQUIRE(cluster.Stop(id).has_value());
    }
    REQUIRE(load.Await(10));
    LastRelease::Update(cluster, id);
    cluster.Start(id);
    REQUIRE(cluster.WaitUntilInService(kAll));
    if (has_clients && last_release.is_real() && id == 2) CheckRefusal(cluster);
  }
  CHECK(WaitUntil([&] { return AnySays(cluster, "event=quorate_version_raised level=1"); }, absl::Seconds(30)));
  REQUIRE(load.Await(10));
  load.Stop();
  CHECK(load.trouble() == "");
  for (int id : kAll) CHECK(cluster.running(id));
  CheckTopics(cluster, load.acknowledged());
  if (has_clients) CheckService(cluster);

  CHECK_FALSE(AnySays(cluster, "event=halt "));
  const size_t returned_at = last_release.is_real() ? TryTheWayBack(cluster, last_release) : 0;
  // Both releases have written to the data directories. The nodes must recover all of that data after a kill.
  for (int id : kAll) cluster.Kill(id);
  for (int id : kAll) cluster.Start(id);
  REQUIRE(cluster.WaitUntilInService(kAll));
  CheckTopics(cluster, load.acknowledged());
  for (int id : kAll) CHECK_FALSE(Says(cluster, id, "event=halt ", id == 3 ? returned_at : 0));
}

}  // namespace
}  // namespace quorate::testing
