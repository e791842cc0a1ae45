// Tests configs and producer ids in MetadataImage. Also checks that metadata from the first release still loads.
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "metadata/ids.h"
#include "metadata/image_builder.h"
#include "metadata/image_check.h"
#include "metadata/image_snapshot.h"
#include "metadata/record_codec.h"
#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::metadata {
namespace {

ConfigRecord OfTopic(std::string topic, std::string key, std::optional<std::string> value) {
  return {{ConfigResourceType::kTopic, std::move(topic)}, std::move(key), std::move(value)};
}
ConfigRecord OfBroker(int id, std::string key, std::optional<std::string> value) {
  return {ResourceOf(NodeId(id)), std::move(key), std::move(value)};
}

BuiltImage PlayAndCheck(const MetadataImagePtr& base, const std::vector<Record>& records) {
  ImageBuilder builder(base);
  for (const Record& record : records) {
    const absl::Status replayed = builder.Replay(record);
    INFO(RecordName(record) << ": " << replayed.message());
    REQUIRE(replayed.ok());
  }
  BuiltImage built = std::move(builder).Build({base->provenance().end + 1, Epoch(1)});
  const absl::Status legal = CheckImage(*built.image);
  INFO(legal.message());
  REQUIRE(legal.ok());
  return built;
}

TEST_CASE("configs are stored per resource, and can be replaced and removed") {
  auto [image, delta] = PlayAndCheck(
      MetadataImage::Empty(), {TopicRecord{Topic(1), "email"}, TopicRecord{Topic(2), "audit"},
                               OfTopic("email", "retention.ms", "100"), OfTopic("email", "cleanup.policy", "compact"),
                               OfBroker(-1, "log.retention.ms", "7"), OfBroker(3, "log.retention.ms", "8")});
  CHECK(image->TopicConfigs("email") == ConfigMap{{"cleanup.policy", "compact"}, {"retention.ms", "100"}});
  CHECK(&image->TopicConfigs(Topic(1)) == &image->TopicConfigs("email"));
  CHECK(image->TopicConfigs("audit").empty());
  CHECK(image->TopicConfigs("nobody").empty());
  CHECK(image->ClusterConfigs() == ConfigMap{{"log.retention.ms", "7"}});
  CHECK(image->BrokerConfigs(NodeId(3)) == ConfigMap{{"log.retention.ms", "8"}});
  CHECK(image->BrokerConfigs(NodeId(4)).empty());
  CHECK(delta.topic_configs == std::vector<TopicId>{Topic(1)});
  CHECK(delta.broker_configs == std::vector<NodeId>{kNoNode, NodeId(3)});

  auto [after, change] =
      PlayAndCheck(image, {OfTopic("email", "retention.ms", "200"), OfTopic("audit", "retention.ms", {}),
                           OfTopic("email", "cleanup.policy", {}), OfBroker(3, "log.retention.ms", {})});
  CHECK(after->TopicConfigs("email") == ConfigMap{{"retention.ms", "200"}});
  CHECK(image->TopicConfigs("email").at("retention.ms") == "100");  // the older image is unchanged
  CHECK(image->TopicConfigs("email").size() == 2);
  CHECK(after->BrokerConfigs(NodeId(3)).empty());
  CHECK(change.broker_configs == std::vector<NodeId>{NodeId(3)});
  CHECK_FALSE(change.empty());
}

TEST_CASE("a topic's configs are deleted with it, and a new topic of the same name has no configs") {
  auto [image, ignored] =
      PlayAndCheck(MetadataImage::Empty(), {TopicRecord{Topic(1), "email"}, OfTopic("email", "retention.ms", "100")});
  auto [without, deleted] = PlayAndCheck(image, {OfTopic("email", "retention.ms", "1"), RemoveTopicRecord{Topic(1)}});
  CHECK(without->digest() == MetadataImage::Empty()->digest());
  CHECK(deleted.topic_configs.empty());
  auto [again, created] = PlayAndCheck(without, {TopicRecord{Topic(2), "email"}});
  CHECK(again->TopicConfigs("email").empty());
  CHECK(image->TopicConfigs("email").size() == 1);
}

TEST_CASE("I-17: the digest depends on the settings, not on the order of their changes") {
  const std::vector<Record> base = {TopicRecord{Topic(1), "email"}, TopicRecord{Topic(2), "audit"}};
  auto [plain, ignored] = PlayAndCheck(MetadataImage::Empty(), base);
  auto [one, d1] = PlayAndCheck(plain, {OfTopic("email", "k", "v")});
  CHECK_FALSE(one->digest() == plain->digest());
  CHECK_FALSE(PlayAndCheck(plain, {OfTopic("audit", "k", "v")}).image->digest() == one->digest());
  CHECK_FALSE(PlayAndCheck(plain, {OfBroker(1, "k", "v")}).image->digest() ==
              PlayAndCheck(plain, {OfBroker(2, "k", "v")}).image->digest());
  auto [detour, d2] = PlayAndCheck(plain, {OfTopic("email", "k", "w"), OfTopic("email", "x", "y"),
                                           OfTopic("email", "k", "v"), OfTopic("email", "x", {})});
  CHECK(detour->digest() == one->digest());
  CHECK(PlayAndCheck(one, {OfTopic("email", "k", {})}).image->digest() == plain->digest());
}

// The records and the digest come from the first release, which had no configs or producer ids.
TEST_CASE("metadata of the first release loads with the same digest, and is written back unchanged") {
  const std::vector<std::string> written = {
      "0142140a106d657461646174612e76657273696f6e1019",
      "010a5d080310291a1209efcdab8967452301111032547698badcfe22140a09504c41494e544558541202623318844720012a160a106d6574"
      "61"
      "646174612e76657273696f6e10191819321209010000000000000011c8000000000000003a0172",
      "0122200a1209efcdab8967452301111032547698badcfe120a656d61696c2e73656e64",
      "0132210a1209efcdab8967452301111032547698badcfe1a020301220103280630043809"};
  std::vector<Record> records;
  for (const std::string& hex : written) {
    absl::StatusOr<Record> record = DecodeRecord(absl::HexStringToBytes(hex));
    REQUIRE(record.ok());
    records.push_back(*std::move(record));
  }
  ImageBuilder builder(MetadataImage::Empty());
  for (const Record& record : records) REQUIRE(builder.Replay(record).ok());
  const MetadataImagePtr image = std::move(builder).Build({Offset(4), Epoch(1)}).image;
  CHECK(image->digest() == MetadataDigest{0x5a92142b1cdb0ffe, 0xa3fbcbc2c313d801});
  std::vector<std::string> again;
  ForEachRecord(*image, [&again](const Record& record) {
    again.push_back(absl::BytesToHexString(EncodeRecord(record)));
    return true;
  });
  CHECK(again == written);
}

TEST_CASE("producer ids only grow") {
  auto [image, delta] = PlayAndCheck(MetadataImage::Empty(), {ProducerIdsRecord{NodeId(1), BrokerEpoch(4), 1000}});
  CHECK(MetadataImage::Empty()->NextProducerId() == 0);
  CHECK(image->NextProducerId() == 1000);
  CHECK(delta.producer_ids_changed);
  CHECK_FALSE(image->digest() == MetadataImage::Empty()->digest());
  for (const int64_t next : {int64_t{1000}, int64_t{999}, int64_t{0}}) {
    ImageBuilder builder(image);
    CHECK(ReasonOf(builder.Replay(ProducerIdsRecord{NodeId(1), BrokerEpoch(4), next})) == Reason::kCorruption);
  }
}

TEST_CASE("a config record with an invalid resource or key is refused as corruption") {
  auto [image, ignored] = PlayAndCheck(MetadataImage::Empty(), {TopicRecord{Topic(1), "email"}});
  const ConfigRecord cases[] = {OfTopic("audit", "k", "v"),
                                OfTopic("", "k", "v"),
                                OfTopic("email", "", "v"),
                                {{ConfigResourceType::kBroker, "x"}, "k", "v"},
                                {{static_cast<ConfigResourceType>(16), "x"}, "k", "v"}};
  for (const ConfigRecord& record : cases) {
    ImageBuilder builder(image);
    CHECK(ReasonOf(builder.Replay(record)) == Reason::kCorruption);
  }
}

}  // namespace
}  // namespace quorate::metadata
