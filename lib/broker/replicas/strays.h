// File: broker/replicas/strays.h
//
// A stray is a partition that is on this broker's disk, although the metadata don't assign it to this broker. The
// broker has seen no deletion of the topic, and can't tell these two causes apart:
// * The topic was deleted during a long outage of the broker. The records are garbage.
// * The metadata log was reformatted. The records may still be needed.
//
// So the broker logs a warning and sets the stray aside: it moves the records to a separate directory. A periodic sweep
// deletes that directory after quorate.stray.delete.delay.ms, which is infinite by default.
//
// The delay is measured in this process's running time, so a jump of the wall clock can't cause an early deletion.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_STRAYS_H_
#define QUORATE_BROKER_REPLICAS_STRAYS_H_

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "broker/replicas/metadata_lease.h"
#include "broker/replicas/partition_table.h"

namespace quorate::broker {

class Strays : public std::enable_shared_from_this<Strays> {
 public:
  Strays(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
         std::shared_ptr<MetadataLease> lease)
      : context_(std::move(context)), table_(std::move(table)), lease_(std::move(lease)) {}

  // Call it whenever the broker may have become unfenced. The search for strays starts only once, when the broker is
  // first unfenced.
  void OnMetadata();

 private:
  void After(absl::Duration delay, void (Strays::*run)());
  void SetAside();
  void OnSetAside(const absl::Status& status);
  void Sweep();
  bool IsDue(const journal::PartitionKey& key, const std::string& path);
  void Log(LogLevel level, absl::string_view line) const { context_->log_sink->Write(level, "broker", line); }

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<MetadataLease> lease_;
  std::atomic<bool> started_{false};

  // These fields need no lock: one step runs at a time, and each step starts the next.
  int failures_ = 0;
  std::map<std::string, Instant> found_at_;  // when a sweep first saw each stray's path
  bool some_wait_ = false;                   // the last sweep found strays that aren't due for deletion yet
};

// ---- Removed replicas -----------------------------------------------------------------------------------------------
//
// Deletes the logs of replicas that a reassignment has removed from this broker. Such a log isn't deleted at once. One
// of the remaining replicas may have lost its disk just before the reassignment completed, and this log may then be the
// last copy. The controller may not notice that loss until the broker session timeout has passed. So the log is kept
// for kDelay, which is longer than the default session timeout. After that delay, the log is deleted only when current
// metadata show all of the partition's replicas in sync.
//
// There is one exception. The partition may have had a leader election that could lose committed records, such as an
// unclean election. If the removed replica's last leader epoch is older than that election, its log may hold the last
// copy of the lost records. So the log isn't deleted. At its next startup, the broker treats the log as a stray.
//
// All methods run on the context's executor.

class RemovedReplicas : public std::enable_shared_from_this<RemovedReplicas> {
 public:
  static constexpr absl::Duration kDelay = absl::Seconds(10);

  RemovedReplicas(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                  std::shared_ptr<MetadataLease> lease)
      : context_(std::move(context)), table_(std::move(table)), lease_(std::move(lease)) {}

  // Doesn't call the PartitionTable, so the caller may hold the table's lock.
  void Add(const PartitionId& id);

 private:
  void CheckLater();
  void Check();
  void DeleteUnlessLastCopy(const PartitionId& id, const PartitionInfo& info, const journal::PartitionState& log);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  const std::shared_ptr<MetadataLease> lease_;
  absl::btree_map<PartitionId, Instant> due_at_;
  bool scheduled_ = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_STRAYS_H_
