#include "cluster/reports/room_reporter.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <vector>

#include "controller/factor.h"
#include "controller/growth.h"
#include "metadata/placement_section.h"
#include "wire/messages/quorate.h"

namespace quorate::requests {
template <>
struct ResponseTypeOf<wire::ReportRoomRequest> : Is<wire::ReportRoomResponse> {};
}  // namespace quorate::requests

namespace quorate::node {
namespace {

constexpr absl::Duration kRoomReportTimeout = absl::Seconds(5);
constexpr int64_t kSparedPartOfDisk = 20;
constexpr int64_t kSparedBytesMax = int64_t{1} << 30;

// Whether the change may have left a partition short of replicas. It scans no partitions of ordinary topics, because it
// runs where the metadata are applied.
bool MayBeginGrowth(const controller::ControllerConfig& config, const MetadataImage& image,
                    const MetadataDelta& delta) {
  if (delta.everything || delta.features_changed || !delta.brokers.empty() || !delta.broker_configs.empty())
    return true;
  return std::ranges::any_of(delta.topics_created, [&](const MetadataDelta::Topic& created) {
    const std::optional<TopicInfo> topic = image.FindTopic(created.id);
    return topic.has_value() && controller::ReplicasWanted(config, image, *topic) > 1;
  });
}

// Most clusters have no such topic, and need no thread.
bool HasTopicThatMayGrow(const controller::ControllerConfig& config, const MetadataImage& image) {
  if (image.quorate_version() < kQuorateVersionSafeDefaults || image.broker_count() < 2) return false;
  bool found = false;
  for (const absl::string_view name : controller::kInternalTopics) {
    if (const std::optional<TopicInfo> topic = image.FindTopic(name))
      controller::ForEachGrowing(config, image, *topic,
                                 [&](const auto& /*id*/, const auto& /*state*/) { found = true; });
  }
  metadata::PlacementOf(image).factors().ForEach([&](const TopicId& /*id*/, const metadata::FactorRecord& record) {
    found = found || record.factor == metadata::FactorChoice::kCluster;
    return !found;
  });
  return found;
}

}  // namespace

int64_t RoomOn(const http::DiskFacts& disk) {
  if (!disk.status.ok()) return 0;
  if (disk.free_bytes < 0) return INT64_MAX;  // an application's file system needn't tell
  if (disk.MayRefuse()) return 0;
  const int64_t spared = std::clamp<int64_t>(disk.total_bytes / kSparedPartOfDisk, 0, kSparedBytesMax);
  return std::max<int64_t>(disk.free_bytes - disk.reserve_bytes - spared, 0);
}

void RoomReporter::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const MutexLock lock(mutex_);
  image_ = image;
  if (MayBeginGrowth(parts_.config, *image, delta)) LookSoonLocked();
}

void RoomReporter::SetBrokerEpoch(BrokerEpoch epoch) {
  const MutexLock lock(mutex_);
  if (std::exchange(epoch_, epoch) != epoch) LookSoonLocked();
}

void RoomReporter::Stop() {
  const MutexLock lock(mutex_);
  stopped_ = true;
}

void RoomReporter::Close() {
  std::unique_ptr<Executor> executor;  // it ends outside the lock, which its task needs
  const MutexLock lock(mutex_);
  stopped_ = true;
  executor = std::move(executor_);
}

void RoomReporter::LookSoonLocked() {
  if (stopped_ || is_due_ || epoch_ == kNoBrokerEpoch || !HasTopicThatMayGrow(parts_.config, *image_)) return;
  if (executor_ == nullptr) executor_ = parts_.executors->MakeSerial("quorate-room");
  is_due_ = true;
  backoff_.Reset();
  ScheduleLocked(absl::ZeroDuration());
}

void RoomReporter::ScheduleLocked(absl::Duration delay) {
  executor_->PostAt(parts_.clock->Now() + delay, [this, round = ++round_] { Look(round); });
}

void RoomReporter::Look(uint64_t round) {
  RelockableLock lock(mutex_);
  if (stopped_ || round != round_) return;
  is_due_ = false;
  const MetadataImagePtr image = image_;
  const BrokerEpoch epoch = epoch_;
  lock.Unlock();
  if (epoch == kNoBrokerEpoch || !Report(*image, epoch)) return;
  lock.Lock();
  if (!stopped_ && round == round_) ScheduleLocked(backoff_.Next());
}

bool RoomReporter::Report(const MetadataImage& image, BrokerEpoch epoch) const {
  struct Led {
    bool waits = false;
    int64_t bytes = 0;
    PartitionId id;
  };
  std::vector<Led> led;
  bool grows = false;
  controller::ForEachGrowing(parts_.config, image, [&](const PartitionId& id, const metadata::PartitionState& state) {
    grows = true;
    if (state.leader() == parts_.config.self) led.push_back({!state.is_reassigning(), 0, id});
  });
  if (!grows) return false;
  const DiskUse use = parts_.measure();
  for (Led& one : led) {
    if (const auto size = use.sizes.find(one.id); size != use.sizes.end()) one.bytes = size->second;
  }
  // The controller counts the copies under way by these reports, so those must not be left out.
  std::ranges::sort(led, {}, [](const Led& one) { return std::tie(one.waits, one.bytes, one.id); });
  led.resize(std::min(led.size(), controller::kReportedSizesMax));

  wire::ReportRoomRequest request;
  request.broker_id = parts_.config.self.value();
  request.broker_epoch = epoch.value();
  request.room_bytes = use.room;
  for (const Led& one : led) request.partitions.push_back({one.id.topic.value(), one.id.partition, one.bytes});
  CallContext context;
  context.as_node = true;
  context.deadline = parts_.clock->Now() + kRoomReportTimeout;
  parts_.requests->Call(std::move(request), context, [](const absl::StatusOr<wire::ReportRoomResponse>& /*answer*/) {});
  return true;
}

}  // namespace quorate::node
