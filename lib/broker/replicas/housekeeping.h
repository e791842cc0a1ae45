// File: broker/replicas/housekeeping.h
//
// Housekeeping for a node's partitions: retention by age and size (K-L33), compaction (K-L40), and the expiry of idle
// producers (K-I6). These tasks delete data, so they must not act on outdated topic settings. They run only while the
// broker holds the MetadataLease, a short-lived proof that the broker's metadata are current. A compaction is cancelled
// when the lease expires, or when a change of the topic's settings forbids the compaction.
//
// Nor do they trust this broker's clock or log alone: PeerPolls supplies the other nodes' view.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_HOUSEKEEPING_H_
#define QUORATE_BROKER_REPLICAS_HOUSEKEEPING_H_

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "broker/replicas/metadata_lease.h"
#include "broker/replicas/partition_table.h"
#include "broker/replication/peer_polls.h"

namespace quorate::broker {

class Housekeeping : public std::enable_shared_from_this<Housekeeping> {
 public:
  Housekeeping(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
               std::shared_ptr<MetadataLease> lease, std::shared_ptr<PeerPolls> polls)
      : context_(std::move(context)), table_(std::move(table)), lease_(std::move(lease)), polls_(std::move(polls)) {}

  void Start();
  void Stop() { stopped_ = true; }

 private:
  void After(absl::Duration interval, void (Housekeeping::*run)());

  // Runs every retention_check_interval. Checks every partition that this broker stores, including partitions that
  // haven't been opened since startup.
  void CheckAll();
  void CheckSome(std::shared_ptr<std::vector<journal::KnownPartition>> partitions);
  void Check(const MetadataImage& image, const journal::KnownPartition& known, const partition::Settings& settings);
  void RaiseSoleWatermark(const MetadataImage& image, const journal::KnownPartition& known);
  void ForgetProducers(Partition* partition, const partition::Settings& settings);
  [[nodiscard]] bool RetainsByAge(const MetadataImage& image, const journal::PartitionKey& key) const;
  void Retain(const MetadataImage& image, const journal::PartitionKey& key, const partition::Settings& settings);

  // Compacts the open partitions, once per log.cleaner.backoff.ms. CheckAll compacts the unopened partitions.
  void CheckCompacted();
  void CompactAll();
  void Compact(const journal::PartitionKey& key, const partition::Settings& settings, Offset last_stable);
  [[nodiscard]] bool MayCompact(const TopicId& topic, const partition::Settings& settings) const;
  // Renews the lease for as long as compactions are queued or running.
  void KeepLease();
  [[nodiscard]] journal::CompactionLimits LimitsOf(const partition::Settings& settings) const;
  [[nodiscard]] absl::Duration ProducerExpiration(const partition::Settings& settings) const;

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<MetadataLease> lease_;
  const std::shared_ptr<PeerPolls> polls_;
  std::atomic<bool> stopped_{false};
  std::atomic<int64_t> compactions_{0};  // the number of compactions that are queued or running
  std::atomic<bool> keeps_lease_{false};
  // The start of the current log.cleaner.backoff.ms interval. It needs no lock, because calls of CheckCompacted and
  // CompactAll never overlap.
  Instant compacted_at_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_HOUSEKEEPING_H_
