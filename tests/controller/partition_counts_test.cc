#include "controller/partition_counts.h"

#include <map>
#include <vector>

#include "controller/fleet.h"
#include "metadata/raft_groups.h"

namespace quorate::controller {
namespace {

using LayoutCounts = std::map<PartitionCounts::Layout, int>;

LayoutCounts KeptLayouts(PartitionCounts& counts, const MetadataImage& image, const TopicId& topic) {
  LayoutCounts layouts;
  counts.ForEach(image, topic,
                 [&](const PartitionCounts::Layout& layout, int partitions) { layouts[layout] += partitions; });
  return layouts;
}

LayoutCounts TrueLayouts(const MetadataImage& image, const TopicId& topic) {
  LayoutCounts layouts;
  image.ForEachPartition(topic, [&](const PartitionId& /*id*/, const PartitionInfo& info) {
    ++layouts[{info.leader, info.replicas, metadata::StayingReplicas(info)}];
    return true;
  });
  return layouts;
}

TEST_CASE("Kept counts are those of each image, in any order, and cost only its changes", "[placer]") {
  Fleet fleet(4);
  fleet.Topic("before", 7);
  const TopicId logs = fleet.Topic("logs", 300, 2, "replicated");
  std::vector<MetadataImagePtr> images = {fleet.image()};
  REQUIRE(fleet.Assign("logs", 299, {4, 3, 2}).ok());
  images.push_back(fleet.image());
  PartitionCounts counts;
  KeptLayouts(counts, *images[0], logs);
  const size_t first_reads = counts.reads();
  KeptLayouts(counts, *images[1], logs);
  CHECK(counts.reads() - first_reads == 2);

  fleet.Topic("between", 5);
  CreatePartitionsRequest growth;
  growth.topics = {{"logs", 400}};
  REQUIRE(fleet.Take(fleet.controller().CreatePartitions(growth, fleet.ctx()))->topics.at(0).status.ok());
  images.push_back(fleet.image());
  for (const int partition : {0, 57, 299, 300, 399}) {
    REQUIRE(fleet.Assign("logs", partition, {1}).ok());
    images.push_back(fleet.image());
  }
  fleet.Stop(2);
  images.push_back(fleet.image());
  for (const MetadataImagePtr& from : images) {
    for (const MetadataImagePtr& to : images) {
      KeptLayouts(counts, *from, logs);
      REQUIRE((KeptLayouts(counts, *to, logs) == TrueLayouts(*to, logs)));
    }
  }
}

TEST_CASE("A hand-over and the moves back read the moved partitions, instead of all for each decision", "[placer]") {
  constexpr size_t kPartitions = 1024;
  ControllerConfig config = TestConfig();
  config.slice_records = 16;
  Fleet fleet(4, config);
  fleet.Topic("t", kPartitions);
  fleet.Run(5);
  const auto check_cost = [&](absl::FunctionRef<void()> change) {
    const size_t before = fleet.controller().partition_reads();
    change();
    fleet.Run(5);
    const size_t moves = fleet.TakeMoves();
    REQUIRE(moves == kPartitions / 4);
    // Each move has an old and a new state. Fewer reads mean that a decision has bypassed the kept counts.
    CHECK(fleet.controller().partition_reads() - before == 2 * moves);
  };
  check_cost([&] { fleet.Stop(4); });
  check_cost([&] { fleet.Add(4); });
}

}  // namespace
}  // namespace quorate::controller
