// The health rules skip the topics that are in sync. These tests compare them with a scan of every partition.
#include <algorithm>
#include <cstdint>
#include <random>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/health/cluster_facts.h"
#include "cluster/health/monitor/in_sync.h"
#include "cluster/health/monitor/last_result.h"
#include "cluster/health/topic_queries.h"
#include "metadata/image_builder.h"
#include "support/catch.h"

namespace quorate::node::topic_scans_test {
namespace {

constexpr int kImages = 400;
constexpr int32_t kFileMinIsr = 2;

PartitionInfo RandomPartition(std::mt19937& random, bool may_lag) {
  PartitionInfo partition;
  const auto first = random() % 4;
  const auto count = 1 + random() % 3;
  for (uint64_t i = 0; i < count; ++i) {
    const NodeId id(static_cast<int32_t>(1 + (first + i) % 4));
    partition.replicas.push_back(id);
    if (i == 0 || !may_lag || random() % 2 == 0) partition.isr.push_back(id);
  }
  if (!may_lag || random() % 4 > 0) partition.leader = partition.isr.front();
  if (count > 1 && random() % 3 == 0) partition.adding_replicas = {partition.replicas.back()};
  if (count > 1 && random() % 6 == 0) partition.removing_replicas = {partition.replicas.front()};
  return partition;
}

// No broker is registered. In many images, all partitions or all but one are in sync.
MetadataImagePtr RandomImage(int seed) {
  std::mt19937 random(seed);
  metadata::ImageBuilder builder(MetadataImage::Empty());
  REQUIRE(builder.Replay(metadata::FeatureLevelRecord{std::string(kQuorateVersionFeature), kQuorateVersionMax}).ok());
  for (const char* name : {"orders", "__consumer_offsets", "carts", "audit", "__transaction_state"}) {
    const TopicId id(Uuid(random(), 7));
    REQUIRE(builder.Replay(metadata::TopicRecord{id, name}).ok());
    if (random() % 4 == 0) {
      const metadata::ConfigRecord kind{{metadata::ConfigResourceType::kTopic, name},
                                        std::string(kDataPlaneKey),
                                        random() % 2 == 0 ? "raft" : "ownership"};
      REQUIRE(builder.Replay(kind).ok());
    }
    const auto count = static_cast<int32_t>(1 + random() % 3);
    for (int32_t index = 0; index < count; ++index) {
      const bool may_lag = std::cmp_less(random() % 8, seed % 4);
      REQUIRE(builder.Replay(metadata::PartitionRecord{{id, index}, RandomPartition(random, may_lag)}).ok());
    }
  }
  return std::move(builder).Build({}).image;
}

template <typename Visit>
void ForEveryPartition(const MetadataImage& image, const Visit& visit) {
  image.ForEachTopic([&](const TopicInfo& topic) {
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      visit(topic, id.partition, partition, http::MinIsrOf(image, topic.id, kFileMinIsr));
      return true;
    });
    return true;
  });
}

auto Summary(const http::PartitionFacts& facts) {
  std::vector<std::string> texts;
  for (const HealthProblem& problem : http::FindProblems({.partitions = facts}))
    texts.push_back(problem.message + problem.remedy);
  for (const auto& lone : facts.lone_leaders) texts.push_back(absl::StrCat(lone.topic, "-", lone.index));
  return std::tuple(texts, facts.internal_replicas, facts.widest, facts.has_raft_topics);
}

TEST_CASE("The facts of an image are those of all its partitions", "[health]") {
  for (int seed = 0; seed < kImages; ++seed) {
    INFO(seed);
    const MetadataImagePtr image = RandomImage(seed);
    http::PartitionFacts all;
    bool has_sole = false;
    ForEveryPartition(*image, [&](const TopicInfo& topic, int32_t index, const PartitionInfo& one, int32_t min_isr) {
      all.Add(topic.name, index, one, min_isr);
      has_sole |= topic.name == "orders" && one.replicas.size() == 1 && one.leader != kNoNode;
    });
    REQUIRE((Summary(http::PartitionFacts::Of(*image, kFileMinIsr)) == Summary(all)));
    REQUIRE(http::HasSoleReplica(*image, "orders") == has_sole);
    REQUIRE_FALSE(http::HasSoleReplica(*image, "deleted"));
  }
}

TEST_CASE("The check before a stop names the first partition without a spare replica", "[health]") {
  const NodeId self(1);
  for (int seed = 0; seed < kImages; ++seed) {
    INFO(seed);
    const MetadataImagePtr image = RandomImage(seed);
    std::string first;
    bool is_behind = false;
    ForEveryPartition(*image, [&](const TopicInfo& topic, int32_t index, const PartitionInfo& one, int32_t min_isr) {
      is_behind |= one.leader != kNoNode && !one.InIsr(self) &&
                   std::ranges::count(one.replicas, self) > std::ranges::count(one.adding_replicas, self);
      if (!first.empty() || (image->KindOf(topic.id) == TopicKind::kOwnership && one.replicas.size() == 1)) return;
      if (const std::string lack = LackOfSpare(one, min_isr); !lack.empty())
        first = absl::StrCat(topic.name, "-", index, " has ", lack);
    });
    const std::vector<HealthProblem> found =
        FindMissingCopies(*image, self, http::SyncScope::kCluster, {}, kFileMinIsr);
    REQUIRE(std::ssize(found) == int{is_behind} + int{!first.empty()});
    if (!first.empty()) REQUIRE(found.back().message == first);
  }
}

TEST_CASE("A result is computed again only when its key changes", "[health]") {
  const LastResult<int, int> last;
  int computations = 0;
  const auto compute = [&computations] { return ++computations; };
  CHECK(last.Get(7, compute) == 1);
  CHECK(last.Get(7, compute) == 1);
  CHECK(last.Get(8, compute) == 2);
}

}  // namespace
}  // namespace quorate::node::topic_scans_test
