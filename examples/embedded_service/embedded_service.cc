// A service with a main() of its own that carries its cluster inside: controller and broker in one object.
//
// The service sends e-mail. Its work is split into the partitions of the topic email.workers, and each instance works
// on those partitions that it owns. The controller gives each partition to one instance at a time, and moves it when
// that instance dies. No coordination service runs beside it. examples/partitioned_workers shows several instances.
//
//   embedded_service [DIRECTORY [PORT]]     data in DIRECTORY, Kafka clients on PORT
//
// Here one instance is a cluster of one. Several instances don't use SingleNodeOptions: each lists all of them in
// static_voters (quorate/node_options.h).
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <future>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quorate/data_plane.h"
#include "quorate/node.h"
#include "quorate/status.h"

namespace {

constexpr char kTopic[] = "email.workers";
constexpr int32_t kPartitions = 12;
constexpr quorate::NodeId kSelf{1};

// Only watches. Metadata can be outdated, so they never entitle a node to work on a partition.
class LeaderPrinter : public quorate::MetadataPublisher {
 public:
  // On the node's apply thread, in the order of the log. It may take its time; images in between are skipped.
  void OnMetadata(const quorate::MetadataImagePtr& image, const quorate::MetadataDelta& delta) override {
    for (const quorate::PartitionId& id : delta.partitions) {
      if (const auto info = image->FindPartition(id.topic, id.partition))
        std::printf("  the leader of partition %d is node %d\n", id.partition, info->leader.value());
    }
  }
};

// Keeps one worker for each partition that this node owns.
class Dispatcher : public quorate::DataPlane {
 public:
  void OnAcquired(const quorate::ShardPtr& shard) override {
    std::printf("  start a worker for partition %d, with token %d\n", shard->id().partition, shard->token());
    const std::lock_guard<std::mutex> lock(mutex_);
    working_on_.insert(shard->id().partition);
    changed_.notify_all();
  }
  void OnHandOver(const quorate::ShardPtr& shard, quorate::Task release) override {
    std::printf("  finish the mails of partition %d\n", shard->id().partition);
    std::move(release)();
  }
  void OnLost(const quorate::ShardPtr& shard) override {
    std::printf("  stop the worker of partition %d\n", shard->id().partition);
    const std::lock_guard<std::mutex> lock(mutex_);
    working_on_.erase(shard->id().partition);
  }

  // Waits until `count` partitions are worked on; returns how many are.
  size_t WaitFor(size_t count, absl::Duration timeout) {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait_for(lock, absl::ToChronoNanoseconds(timeout), [&] { return working_on_.size() >= count; });
    return working_on_.size();
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;  // working_on_
  std::set<int32_t> working_on_;     // guarded by mutex_
};

// Asks for the topic, and says whether it is new. Whichever node is asked finds the active controller.
absl::Status EnsureTopic(quorate::Node& node) {
  constexpr int16_t kTopicAlreadyExists = 36;
  std::promise<absl::Status> answer;
  const quorate::NewTopic topic{.name = kTopic,
                                .partitions = kPartitions,
                                .replication_factor = 1,
                                .configs = {{"quorate.data.plane", "ownership"}, {"quorate.lease.ms", "1000"}}};
  node.CreateTopics({topic},
                    /*validate_only=*/false, absl::Seconds(10),
                    [&](absl::StatusOr<std::vector<quorate::TopicResult>> results) {
                      answer.set_value(results.ok() ? results->front().status : results.status());
                    });
  const absl::Status status = answer.get_future().get();
  const bool existed = quorate::KafkaErrorOf(status) == kTopicAlreadyExists;
  if (status.ok() || existed) std::printf("%s %s\n", existed ? "found" : "created", kTopic);
  return existed ? absl::OkStatus() : status;
}

absl::Status RunService(const std::string& directory, uint16_t port) {
  Dispatcher dispatcher;  // outlives the node
  auto node = quorate::Node::Create(quorate::SingleNodeOptions(directory, port), {.data_plane = &dispatcher});
  if (!node.ok()) return node.status();
  (*node)->AddPublisher(std::make_shared<LeaderPrinter>());
  if (absl::Status started = (*node)->Start(); !started.ok()) return started;
  if (absl::Status running = (*node)->WaitUntilBrokerRunning(absl::Seconds(30)); !running.ok()) return running;
  std::printf("broker %d is in service, cluster %s\n", kSelf.value(), (*node)->status().cluster_id.ToString().c_str());
  if (absl::Status topic = EnsureTopic(**node); !topic.ok()) return topic;
  const size_t working = dispatcher.WaitFor(kPartitions, absl::Seconds(10));
  std::printf("working on %zu of %d partitions\n", working, kPartitions);
  // A real service would serve here until it is told to stop.
  return (*node)->Shutdown(absl::Seconds(10));
}

}  // namespace

int main(int argc, char** argv) {
  const std::string directory = argc > 1 ? argv[1] : "embedded_service.data";
  const int port = argc > 2 ? std::atoi(argv[2]) : 9192;
  if (port < 1 || port > 65535) {
    std::fprintf(stderr, "error: port '%s': 1 to 65535 is allowed\n", argv[2]);
    return 1;
  }
  absl::Status status = RunService(directory, static_cast<uint16_t>(port));
  if (status.ok()) return 0;
  std::fprintf(stderr, "error: %s\n", std::string(status.message()).c_str());
  return 1;
}
