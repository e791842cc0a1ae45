// The tombstones of topics with an application's data.
#include <string>

#include "controller/fleet.h"
#include "metadata/deleted_topics_section.h"
#include "metadata/image_snapshot.h"
#include "metadata/raft_groups.h"
#include "quorate/kafka_errors.h"

namespace quorate::controller {
namespace {

using matchers::Contains;

// Three nodes with a replica of "t" each.
class DeletingFleet : public Fleet {
 public:
  // `feature` is the declaration, if any. `kind` is empty for a Kafka topic.
  DeletingFleet(const std::string& feature, const std::string& kind, ControllerConfig config = TestConfig())
      : Fleet(0, std::move(config)) {
    for (int id = 1; id <= 3; ++id) {
      FleetNode node{.features = {metadata::FeatureOfRaftDisk(DirectoryId(Uuid(900, static_cast<uint64_t>(id)))).name}};
      if (!feature.empty()) node.features.push_back(feature);
      Add(id, node);
    }
    if (!kind.empty()) topic_.configs = {{std::string(kDataPlaneKey), kind}};
    deleted = Create(topic_).id;
    set_check_each_record();
    REQUIRE(Take(controller().DeleteTopics({{{"t"}}}, ctx()))->topics.at(0).status.ok());
  }

  absl::Status Revive(absl::string_view key = "", const std::string& value = "true") {
    CreateTopicsRequest::Topic topic = topic_;
    if (!key.empty()) topic.configs.push_back({std::string(key), value});
    const auto response = Take(controller().CreateTopics({{topic}, false}, ctx()));
    return response.ok() ? response->topics.at(0).status : response.status();
  }
  [[nodiscard]] bool HasTombstone() const { return metadata::FindDeletedTopic(*image(), "t") != nullptr; }

  TopicId deleted;

 private:
  CreateTopicsRequest::Topic topic_{"t", 1, 3};
};

TEST_CASE("Only an operator revives a declared topic with data", "[deleted_topics]") {
  const std::string kind = GENERATE("raft", "replicated", "");
  DeletingFleet fleet(kind.empty() ? "kafka:t" : "topic:t", kind);
  fleet.Run(1);
  fleet.Elect();
  CHECK_THAT(fleet.Revive(metadata::kDeclaredKey).ToString(), Contains("was deleted"));
  CHECK_THAT(fleet.Revive(metadata::kRaftFormerIdKey, fleet.deleted.ToString()).ToString(), Contains("was deleted"));

  metadata::ImageBuilder builder(MetadataImage::Empty());
  metadata::ForEachRecord(*fleet.image(), [&](const metadata::Record& record) { return builder.Replay(record).ok(); });
  const MetadataImagePtr loaded = std::move(builder).Build({}).image;
  CHECK(loaded->digest() == fleet.image()->digest());
  CHECK(metadata::FindDeletedTopic(*loaded, "t") != nullptr);

  CHECK(fleet.Revive() == absl::OkStatus());
  CHECK_FALSE(fleet.HasTombstone());
}

TEST_CASE("A declared Kafka topic is created again with its settings, unless the request has others",
          "[deleted_topics]") {
  Fleet fleet(0);
  fleet.Add(1, {.features = {"kafka:t"}});
  fleet.Create({"t", 4, 1, {}, {{"cleanup.policy", "compact"}, {"retention.ms", "-1"}}});
  REQUIRE(fleet.Take(fleet.controller().DeleteTopics({{{"t"}}}, fleet.ctx()))->topics.at(0).status.ok());
  fleet.Run(1);
  fleet.Elect();
  const bool is_bare = GENERATE(true, false);
  CreateTopicsRequest::Topic again{"t", is_bare ? -1 : 2, -1};
  if (!is_bare) again.configs = {{"retention.ms", "1000"}};
  const TopicId id = fleet.Create(again).id;
  CHECK(fleet.image()->FindTopic(id)->partition_count == (is_bare ? 4 : 2));
  CHECK(fleet.image()->TopicConfigs(id) ==
        ConfigMap{{"cleanup.policy", "compact"}, {"retention.ms", is_bare ? "-1" : "1000"}});
}

TEST_CASE("A deleted topic's name stays taken until its replicas know, or are unregistered", "[deleted_topics]") {
  DeletingFleet fleet(GENERATE("topic:t", ""), GENERATE("raft", "replicated"));
  CHECK(ReasonOf(fleet.Revive()) == Reason::kChangePending);
  for (const int id : {1, 2}) fleet.Send(fleet.Beat(id));
  fleet.Fence(2);
  BrokerHeartbeatRequest lagging = fleet.Beat(3);
  lagging.current_metadata_offset = metadata::FindDeletedTopic(*fleet.image(), "t")->deleted_at - 1;
  lagging.want_fence = true;
  fleet.Send(lagging);
  fleet.Elect();
  const absl::Status taken = fleet.Revive();
  CHECK(KafkaErrorOf(taken) == kafka_errors::kInvalidTopicException);
  CHECK_THAT(taken.ToString(), Contains("node 3 hasn't learned"));

  fleet.Send(fleet.Beat(2));
  if (GENERATE(false, true)) {
    fleet.Send(fleet.Beat(3));
  } else {
    REQUIRE(fleet.Take(fleet.controller().UnregisterBroker({NodeId(3)}, fleet.ctx())).ok());
  }
  CHECK(fleet.Create({"t", 1, 2, {}, Fleet::Kind("replicated")}).status == absl::OkStatus());
}

TEST_CASE("A topic that nobody declares loses its tombstone once its replicas know", "[deleted_topics]") {
  DeletingFleet fleet("", "replicated");
  CHECK(fleet.HasTombstone());
  fleet.Run(1);
  CHECK_FALSE(fleet.HasTombstone());
}

TEST_CASE("Other topics, and clusters that may still roll back, have no tombstones", "[deleted_topics]") {
  CHECK(DeletingFleet("", "").Revive() == absl::OkStatus());
  CHECK(DeletingFleet("topic:t", "ownership").Revive(metadata::kDeclaredKey) == absl::OkStatus());
  ControllerConfig held = TestConfig();
  held.quorate_version_max = kQuorateVersionSafeDefaults - 1;
  CHECK_FALSE(DeletingFleet("topic:t", "raft", held).HasTombstone());
}

}  // namespace
}  // namespace quorate::controller
