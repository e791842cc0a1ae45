// Builds a MetadataImage, an immutable view of the cluster's metadata, with the topics that a group test needs.
#ifndef QUORATE_TESTS_BROKER_GROUPS_TOPICS_H_
#define QUORATE_TESTS_BROKER_GROUPS_TOPICS_H_

#include <string>
#include <utility>
#include <vector>

#include "metadata/image_builder.h"
#include "support/catch.h"

namespace quorate::groups {

class Topics {
 public:
  [[nodiscard]] const MetadataImagePtr& image() const { return image_; }
  [[nodiscard]] Uuid IdOf(const std::string& name) const { return image_->FindTopic(name)->id.value(); }

  void Create(const std::string& name, int32_t partitions) {
    const TopicId id(Uuid(7, 100 + ++last_));
    std::vector<metadata::Record> records = {metadata::TopicRecord{id, name}};
    for (int32_t i = 0; i < partitions; ++i) records.push_back(Partition(id, i));
    Replay(records);
  }
  void Grow(const std::string& name, int32_t partitions) {
    const TopicInfo topic = *image_->FindTopic(name);
    std::vector<metadata::Record> records;
    for (int32_t i = topic.partition_count; i < partitions; ++i) records.push_back(Partition(topic.id, i));
    Replay(records);
  }
  void Delete(const std::string& name) { Replay({metadata::RemoveTopicRecord{image_->FindTopic(name)->id}}); }
  // The winner's log of partition 0 ends at `end`.
  void ElectLossily(const std::string& name, int64_t end) {
    const PartitionId id{image_->FindTopic(name)->id, 0};
    const metadata::LogCut cut{.leader_epoch = image_->LastLossyEpoch(id) + 2, .end = end};
    Replay({metadata::LossRecord{.id = id, .cuts = {cut}, .elected_at = Offset(offset_)}});
  }

  // The broker is fenced at first.
  BrokerEpoch Register(int32_t id) {
    const BrokerEpoch epoch(offset_);
    BrokerInfo broker;
    broker.id = NodeId(id);
    broker.epoch = epoch;
    Replay({metadata::RegisterBrokerRecord{broker}});
    return epoch;
  }
  void SetFenced(int32_t id, bool fenced) {
    const BrokerEpoch epoch = image_->FindBroker(NodeId(id))->epoch;
    Replay({metadata::BrokerRegistrationChangeRecord{NodeId(id), epoch, fenced, std::nullopt}});
  }

 private:
  static metadata::Record Partition(TopicId id, int32_t index) {
    return metadata::PartitionRecord{
        {id, index}, {.replicas = {NodeId(1)}, .isr = {NodeId(1)}, .leader = NodeId(1), .leader_epoch = 0}};
  }
  void Replay(const std::vector<metadata::Record>& records) {
    metadata::ImageBuilder builder(image_);
    for (const metadata::Record& record : records) REQUIRE(builder.Replay(record).ok());
    offset_ += static_cast<int64_t>(records.size());
    image_ = std::move(builder).Build({Offset(offset_), Epoch(1)}).image;
  }

  MetadataImagePtr image_ = MetadataImage::Empty();
  int64_t offset_ = 0;
  uint64_t last_ = 0;
};

struct NamedTopic {
  std::string name;
  int32_t partitions = 1;
};
inline MetadataImagePtr ImageOf(const std::vector<NamedTopic>& named) {
  Topics topics;
  for (const NamedTopic& topic : named) topics.Create(topic.name, topic.partitions);
  return topics.image();
}

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_TOPICS_H_
