// What the host is told, and in which order, while its own functions run.
#include "node/publisher_hub.h"

#include <chrono>
#include <functional>
#include <future>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "metadata/image_builder.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"

namespace quorate::node {
namespace {

using quorate::testing::ManualClock;
using quorate::testing::ManualExecutor;

MetadataImagePtr ImageAt(int64_t end) {
  return metadata::ImageBuilder(MetadataImage::Empty()).Build({Offset(end), Epoch(1)}).image;
}

class Scripted : public MetadataPublisher {
 public:
  Scripted(std::vector<std::string>* heard, std::function<void()> meanwhile)
      : heard_(heard), meanwhile_(std::move(meanwhile)) {}
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta&) override {
    heard_->push_back("image " + std::to_string(image->provenance().end.value()));
    std::exchange(meanwhile_, [] {})();
  }

 private:
  std::vector<std::string>* const heard_;
  std::function<void()> meanwhile_;
};

TEST_CASE("Leadership that comes while a publisher runs waits for the image that came before it (I-23)") {
  ManualClock clock;
  ManualExecutor executor(&clock);
  PublisherHub hub(&executor, [](const absl::Status&) {});
  std::vector<std::string> heard;
  Leadership self;
  self.leader = NodeId(1);
  self.epoch = Epoch(2);
  self.is_self = true;
  hub.Watch([&](const Leadership& now) {
    if (now.is_self) heard.push_back("leader");
  });
  hub.Open();
  hub.Publish(ImageAt(1), {});
  hub.Add(std::make_shared<Scripted>(&heard, [&] {
    MetadataDelta delta;
    delta.base = ImageAt(1);
    hub.Publish(ImageAt(2), std::move(delta));
    hub.SetLeadership(self);
    CHECK(hub.leadership() == self);
  }));
  executor.RunUntilIdle();
  CHECK(heard == std::vector<std::string>{"image 1", "image 2", "leader"});
  hub.Stop();
}

TEST_CASE("A callback that doesn't return is a problem until it does") {
  ManualClock clock;
  ManualExecutor executor(&clock);
  PublisherHub hub(
      &executor, [](const absl::Status&) {}, &clock);
  std::vector<HealthProblem> problems;
  hub.CallHost("a completion", [&] {
    CHECK(hub.Problems().empty());
    clock.Advance(absl::Seconds(11));
    problems = hub.Problems();
  });
  REQUIRE(problems.size() == 1);
  CHECK(problems.front().blocks == Blocks::kNextStop);
  CHECK(hub.Problems().empty());
}

TEST_CASE("What a node learns again after a start is shown to nobody before it is the present (I-23)") {
  ManualClock clock;
  ManualExecutor executor(&clock);
  PublisherHub hub(&executor, [](const absl::Status&) {});
  std::vector<std::string> heard;
  hub.Watch([&](const Leadership& now) { heard.push_back("led by " + std::to_string(now.leader.value())); });
  hub.Add(std::make_shared<Scripted>(&heard, [] {}));
  hub.Publish(ImageAt(1), {});
  Leadership other;
  other.leader = NodeId(2);
  hub.SetLeadership(other);
  executor.RunUntilIdle();
  CHECK(heard == std::vector<std::string>{"led by 2"});
  hub.Publish(ImageAt(7), {});
  executor.RunUntilIdle();
  hub.Open();
  executor.RunUntilIdle();
  hub.Publish(ImageAt(8), {});
  executor.RunUntilIdle();
  CHECK(heard == std::vector<std::string>{"led by 2", "image 7", "image 8"});
  hub.Stop();
}

TEST_CASE("Removing a publisher that was never added returns at once") {
  // The thread shares the hub, so that a call that hangs fails this test instead of blocking it.
  const auto hub = std::make_shared<PublisherHub>(nullptr, [](const absl::Status&) {});
  const auto removed = std::make_shared<std::promise<void>>();
  const std::future<void> returned = removed->get_future();
  std::thread remover([hub, removed] {
    hub->Remove(7);
    hub->Remove(0);
    removed->set_value();
  });
  const bool has_returned = returned.wait_for(std::chrono::seconds(20)) == std::future_status::ready;
  if (has_returned) {
    remover.join();
  } else {
    remover.detach();
  }
  CHECK(has_returned);
}

TopicId Topic(uint64_t number) { return TopicId(Uuid(1000, number)); }

TEST_CASE("Merged deltas say what changed from end to end") {
  const auto base = MetadataImage::Empty();
  MetadataDelta first;
  first.base = base;
  first.topics_created = {{Topic(1), "one"}, {Topic(2), "two"}};
  first.partitions = {{Topic(1), 0}, {Topic(2), 0}, {Topic(9), 1}};
  first.brokers = {NodeId(1), NodeId(3)};
  first.topic_configs = {Topic(1), Topic(9)};
  first.broker_configs = {NodeId(3)};
  MetadataDelta second;
  second.topics_deleted = {{Topic(2), "two"}, {Topic(9), "nine"}};
  second.topics_created = {{Topic(3), "three"}};
  second.partitions = {{Topic(1), 0}, {Topic(3), 0}};
  second.brokers = {NodeId(2), NodeId(3)};
  second.features_changed = true;
  second.topic_configs = {Topic(1), Topic(3)};
  second.broker_configs = {kNoNode};
  second.producer_ids_changed = true;
  MergeDelta(&first, second);
  CHECK(first.base == base);
  REQUIRE(first.topics_created.size() == 2);
  CHECK(first.topics_created[1].name == "three");
  REQUIRE(first.topics_deleted.size() == 1);
  CHECK(first.topics_deleted[0].name == "nine");
  CHECK(first.partitions == std::vector<PartitionId>{{Topic(1), 0}, {Topic(3), 0}});
  CHECK(first.brokers == std::vector<NodeId>{NodeId(1), NodeId(2), NodeId(3)});
  CHECK(first.features_changed);
  CHECK(first.topic_configs == std::vector<TopicId>{Topic(1), Topic(3)});
  CHECK(first.broker_configs == std::vector<NodeId>{kNoNode, NodeId(3)});
  CHECK(first.producer_ids_changed);

  // F-H02: what waits for a host that hangs is bounded.
  MetadataDelta many;
  for (int32_t p = 0; p <= static_cast<int32_t>(kMergedDeltaEntriesMax); ++p) many.partitions.push_back({Topic(5), p});
  MergeDelta(&first, many);
  CHECK(first.everything);
  CHECK(first.partitions.empty());
  CHECK(first.base == base);
}

}  // namespace
}  // namespace quorate::node
