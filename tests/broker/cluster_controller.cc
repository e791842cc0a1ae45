#include "broker/cluster_controller.h"

#include <utility>
#include <variant>

namespace quorate::broker {

controller::RequestContext ClusterController::Now() {
  quorum_.Pass(stage_.clock.Now() - quorum_.now());
  return quorum_.ctx();
}

void ClusterController::Publish() {
  const std::vector<metadata::Record>& log = quorum_.log();
  if (logged_ == log.size()) return;
  metadata::ImageBuilder builder(newest_.image);
  for (; logged_ < log.size(); ++logged_) {
    REQUIRE(builder.Replay(log[logged_]).ok());
  }
  newest_ = std::move(builder).Build(quorum_.image()->provenance());
  news_.push_back(newest_);
  for (int id = 1; id <= stage_.options.brokers; ++id) {
    if (!stage_.alive(id)) continue;
    stage_.Later(stage_.Below(stage_.options.metadata_delay_max),
                 [this, id, life = stage_.node(id).life, until = news_.size()] {
                   ClusterNode& self = stage_.node(id);
                   while (self.life == life && self.heard < until) {
                     const metadata::BuiltImage& news = news_[self.heard++];
                     self.replicas->OnMetadata(news.image, news.delta);
                     self.lifecycle->OnMetadata(news.image->provenance().end);
                   }
                 });
  }
}

void ClusterController::Tick() {
  const controller::RequestContext now = Now();
  if (quorum_.controller().NextDeadline() <= now.now) {
    REQUIRE(quorum_.Take(quorum_.controller().Tick(now)).ok());
    Publish();
  }
  stage_.Later(absl::Milliseconds(20), [this] { Tick(); });
}

PartitionInfo ClusterController::Partition(int index) const {
  return quorum_.image()->FindPartition(topic_, index).value();
}

void ClusterController::CreateTopic() {
  topic_ = quorum_.Create({"orders", stage_.options.partitions, stage_.options.brokers, {}}).id;
  Publish();
}

}  // namespace quorate::broker
