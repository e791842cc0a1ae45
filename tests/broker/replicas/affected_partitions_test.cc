// Tests AffectedPartitions, which finds the local partitions that a metadata change may affect.
#include "broker/replicas/affected_partitions.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "metadata/image_builder.h"
#include "support/catch.h"

namespace quorate::broker {
namespace {

constexpr NodeId kSelf{1};

TopicId Topic(uint64_t number) { return TopicId(Uuid(7, number)); }

metadata::Record PartitionOn(uint64_t topic, int32_t partition, std::vector<int32_t> replicas) {
  PartitionInfo info;
  for (const int32_t id : replicas) info.replicas.push_back(NodeId(id));
  info.isr = info.replicas;
  info.leader = info.replicas.front();
  return metadata::PartitionRecord{{Topic(topic), partition}, info};
}

metadata::Record Fenced(int32_t broker, bool fenced) {
  return metadata::BrokerRegistrationChangeRecord{NodeId(broker), BrokerEpoch(broker), fenced, std::nullopt};
}

struct Node {
  Node() {
    std::vector<metadata::Record> records;
    for (int32_t id = 1; id <= 3; ++id) {
      metadata::RegisterBrokerRecord record;
      record.broker.id = NodeId(id);
      record.broker.epoch = BrokerEpoch(id);
      record.broker.fenced = false;
      records.emplace_back(record);
    }
    Apply(records);
  }

  void Apply(const std::vector<metadata::Record>& records, bool everything = false) {
    metadata::ImageBuilder builder(image);
    for (const metadata::Record& record : records) REQUIRE(builder.Replay(record).ok());
    metadata::BuiltImage built = std::move(builder).Build({image->provenance().end + 1, Epoch(1)});
    if (everything) {
      built.delta = {};
      built.delta.everything = true;
    }
    news.Add(image, built.image, built.delta);
    image = built.image;
  }

  // Collects all affected partitions with repeated calls to Take. Each call examines at most `looks` partitions.
  std::set<PartitionId> All(size_t looks) {
    std::set<PartitionId> all;
    for (int slices = 0; !news.empty(); ++slices) {
      REQUIRE(slices < 100'000);
      std::vector<PartitionId> found;
      news.Take(looks, &found);
      CHECK(found.size() <= looks);
      all.insert(found.begin(), found.end());
    }
    return all;
  }

  MetadataImagePtr image = MetadataImage::Empty();
  std::set<TopicId> used = {Topic(1)};
  AffectedPartitions news{kSelf, [this](const TopicId& topic) { return used.contains(topic); }};
};

// This node, broker 1, holds every partition of topic 1 and none of topic 2. In topic 1, the second replica of
// partition 7 is on broker 3. All other partitions have their second replica on broker 2.
std::vector<metadata::Record> TwoTopics() {
  std::vector<metadata::Record> records = {metadata::TopicRecord{Topic(1), "ours"},
                                           metadata::TopicRecord{Topic(2), "theirs"}};
  for (int32_t p = 0; p < 500; ++p) records.push_back(PartitionOn(1, p, {1, p == 7 ? 3 : 2}));
  for (int32_t p = 0; p < 500; ++p) records.push_back(PartitionOn(2, p, {2, 3}));
  return records;
}

TEST_CASE("A node finds all its changed partitions, even if each call checks only a few partitions") {
  const size_t looks = GENERATE(1u, 10u, 64u, 100'000u);
  Node node;
  node.Apply(TwoTopics());
  const std::set<PartitionId> created = node.All(looks);
  CHECK(created.size() == 500);
  CHECK(created.count({Topic(2), 0}) == 0);

  SECTION("another broker is fenced") {
    node.Apply({Fenced(2, true)});
    CHECK(node.All(looks).size() == 499);
    node.Apply({Fenced(3, true)});
    CHECK(node.All(looks) == std::set<PartitionId>{{Topic(1), 7}});
    node.Apply({Fenced(1, true)});
    CHECK(node.All(looks).empty());
  }
  SECTION("topics are deleted") {
    node.Apply({metadata::RemoveTopicRecord{Topic(1)}, metadata::RemoveTopicRecord{Topic(2)}});
    CHECK(node.All(looks) == created);
  }
  SECTION("the image comes without a delta") {
    node.Apply({metadata::TopicRecord{Topic(3), "alone"}, PartitionOn(3, 0, {1})}, true);
    // Topic 3 isn't in the result, because a partition stays closed until a client uses it.
    CHECK(node.All(looks) == created);
  }
}

TEST_CASE("Fencing another broker affects only the partitions that this node leads") {
  Node node;
  node.Apply({metadata::TopicRecord{Topic(1), "ours"}, PartitionOn(1, 0, {1, 2, 3}), PartitionOn(1, 1, {2, 1, 3})});
  CHECK(node.All(64).size() == 2);
  node.Apply({Fenced(3, true)});
  CHECK(node.All(64) == std::set<PartitionId>{{Topic(1), 0}});
  node.Apply({Fenced(3, false)}, true);
  CHECK(node.All(64).size() == 2);
}

TEST_CASE("Partitions with a new leader are returned first, and fencing a broker during a scan loses no partition") {
  Node node;
  node.Apply(TwoTopics());
  (void)node.All(100'000);
  node.Apply({Fenced(2, true)});
  std::vector<PartitionId> found;
  node.news.Take(100, &found);
  REQUIRE(found.size() < 500);
  node.Apply({Fenced(3, true)});
  metadata::PartitionChangeRecord change;
  change.id = {Topic(1), 499};
  change.leader = NodeId(1);
  node.Apply({change});
  found.clear();
  node.news.Take(1, &found);
  CHECK(found == std::vector<PartitionId>{{Topic(1), 499}});
  CHECK(node.All(100).count({Topic(1), 7}) == 1);
}

TEST_CASE("Unfencing a broker affects an unused partition only if that broker can rejoin the ISR") {
  Node node;
  node.used.clear();
  node.Apply(TwoTopics());
  CHECK(node.All(64).empty());
  metadata::PartitionChangeRecord change;
  change.id = {Topic(1), 3};
  change.isr = ReplicaList{kSelf};
  node.Apply({Fenced(2, true), change});
  CHECK(node.All(64).empty());
  node.Apply({Fenced(2, false)});
  CHECK(node.All(64) == std::set<PartitionId>{change.id});
  node.used.insert(Topic(1));
  node.Apply({Fenced(2, true)});
  CHECK(node.All(64).size() == 499);
}

}  // namespace
}  // namespace quorate::broker
