#include "broker/reports/disk_report.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "cluster/reports/disk_probe.h"
#include "config/options_check.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {

http::DiskFacts DiskReport::DescribeDisk(const std::string& path) const {
  return ProbeDisk(options_->id, files_, path, /*has_journal=*/std::ranges::count(log_dirs_, path) > 0);
}

std::vector<http::DiskFacts> DiskReport::DescribeDisks() const {
  std::vector<http::DiskFacts> disks;
  const std::string& metadata = options_->metadata_dir();
  // Directories() reports failed and hung directories, but is costly because it lists all partitions. A node with a
  // single directory halts when that directory fails, so it needs the call only while a write hangs.
  std::vector<journal::DirectoryState> states;
  if (log_dirs_.size() > 1 || journal_->WriteAge() > journal::kHungAfter) states = journal_->Directories();
  for (const std::string& path : log_dirs_) {
    http::DiskFacts& disk = disks.emplace_back(DescribeDisk(path));
    disk.reserve_bytes = static_cast<int64_t>(std::max(options_->broker.reserve_bytes, config::kReserveBytesMin));
    for (const journal::DirectoryState& state : states) {
      if (state.path == path) disk.status.Update(state.status);
    }
  }
  if (std::none_of(disks.begin(), disks.end(), [&](const http::DiskFacts& disk) { return disk.path == metadata; })) {
    disks.push_back(DescribeDisk(metadata));
  }
  return disks;
}

// The journal chooses a new replica's directory, so the fullest one that it may choose counts.
DiskUse DiskReport::MeasureUse() const {
  DiskUse use;
  std::optional<int64_t> least;
  for (const journal::DirectoryState& state : journal_->Directories()) {
    for (const journal::KnownPartition& known : state.partitions)
      use.sizes[{TopicId(known.key.topic), known.key.partition}] = static_cast<int64_t>(known.bytes);
    if (!state.status.ok() || state.is_cordoned) continue;
    http::DiskFacts disk = DescribeDisk(state.path);
    disk.reserve_bytes = static_cast<int64_t>(std::max(options_->broker.reserve_bytes, config::kReserveBytesMin));
    least = std::min(least.value_or(INT64_MAX), RoomOn(disk));
  }
  use.room = least.value_or(0);
  return use;
}

std::vector<kafka::LogDir> DiskReport::DescribeLogDirs(const MetadataImage& image) const {
  std::vector<kafka::LogDir> all;
  std::set<PartitionId> listed;
  for (const journal::DirectoryState& state : journal_->Directories()) {
    kafka::LogDir& directory = all.emplace_back();
    directory.path = state.path;
    directory.is_cordoned = state.is_cordoned;
    for (const journal::KnownPartition& known : state.partitions) {
      listed.insert({TopicId(known.key.topic), known.key.partition});
      if (!state.status.ok()) continue;  // as in Kafka, a directory that is offline lists nothing
      // For a damaged replica, the reported lag is the number of offsets from the first corrupt record to the log end.
      // The health check finds damaged leaders by this lag.
      int64_t lag = known.damaged ? std::max<int64_t>(known.end - known.undamaged_end, 0) : 0;
      if (known.unmounted) lag = std::max<int64_t>(known.end - known.start, 1);
      directory.partitions.push_back({known.topic, known.key.partition, static_cast<int64_t>(known.bytes), lag});
    }
    if (!state.status.ok()) {
      directory.status = MakeKafkaError(kafka_errors::kKafkaStorageError, state.status.message());
    } else {
      for (const journal::Arrival& copy : state.arrivals)
        directory.partitions.push_back({copy.topic, copy.partition, static_cast<int64_t>(copy.bytes), copy.lag, true});
      const http::DiskFacts disk = DescribeDisk(state.path);
      directory.usable_bytes = disk.free_bytes;
      directory.total_bytes = disk.total_bytes;
      if (!disk.status.ok()) directory.status = MakeKafkaError(kafka_errors::kKafkaStorageError, disk.status.message());
    }
  }
  const auto online = std::ranges::min_element(
      all, {}, [](const kafka::LogDir& one) { return std::pair(!one.status.ok(), one.is_cordoned); });
  if (online == all.end() || !online->status.ok()) return all;
  // Add the partitions that are assigned to this broker but still empty. The journal doesn't list a partition until its
  // first record is written.
  image.ForEachReplicaOf(options_->id, [&](const PartitionId& id, const PartitionInfo&) {
    const std::optional<TopicInfo> topic = image.FindTopic(id.topic);
    if (topic.has_value() && !listed.contains(id)) {
      online->partitions.push_back({std::string(topic->name), id.partition, 0, 0});
    }
    return true;
  });
  return all;
}

}  // namespace quorate::node
