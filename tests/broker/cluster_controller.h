// Runs the production controller code inside a simulated cluster (ReplicasCluster). Each broker receives the
// controller's metadata updates in order, after a delay.
#ifndef QUORATE_TESTS_BROKER_CLUSTER_CONTROLLER_H_
#define QUORATE_TESTS_BROKER_CLUSTER_CONTROLLER_H_

#include <vector>

#include "broker/cluster_stage.h"
#include "controller/cluster.h"
#include "metadata/image_builder.h"

namespace quorate::broker {

inline controller::ControllerConfig ControllerFor(const ClusterOptions& options) {
  controller::ControllerConfig config = controller::TestConfig();
  config.broker_session_timeout = kSession;
  config.default_partitions = options.partitions;
  return config;
}

class ClusterController {
 public:
  explicit ClusterController(ClusterStage& stage)
      : stage_(stage), quorum_(ControllerFor(stage.options), stage.options.seed) {
    newest_.image = MetadataImage::Empty();
  }

  controller::RequestContext Now();
  void Publish();
  void Tick();
  [[nodiscard]] PartitionInfo Partition(int index) const;
  void CreateTopic();
  controller::Cluster& quorum() { return quorum_; }
  [[nodiscard]] const metadata::BuiltImage& newest() const { return newest_; }
  [[nodiscard]] size_t published() const { return news_.size(); }
  [[nodiscard]] TopicId topic() const { return topic_; }

 private:
  ClusterStage& stage_;

  controller::Cluster quorum_;
  metadata::BuiltImage newest_;
  std::vector<metadata::BuiltImage> news_;
  size_t logged_ = 0;  // how many of the controller's records Publish has handled
  TopicId topic_;
};

}  // namespace quorate::broker

#endif  // QUORATE_TESTS_BROKER_CLUSTER_CONTROLLER_H_
