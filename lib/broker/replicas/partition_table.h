// File: broker/replicas/partition_table.h
//
// The partitions that this node holds according to the metadata. Request handlers look up a partition's Partition
// object and its topic's settings here. The table follows the image, an immutable view of the cluster's metadata. The
// partitions' logs are kept by the journal, this broker's storage layer.
//
// A partition is dormant, and costs nothing, until the first request for it creates its Partition object. That request
// may come from a client, from a follower, or from the leader (wakeups.h). But a replicated partition that already has
// a log on this broker is opened without a request, because its log must be kept in sync with the other replicas.
//
// After a metadata change, a background task opens these replicated partitions and removes deleted partitions, a few
// at a time. Lookups reflect the newest metadata at once, even if that task is still running.
//
// Thread-safe. The table doesn't hold its lock while it calls a Partition.
#ifndef QUORATE_BROKER_REPLICAS_PARTITION_TABLE_H_
#define QUORATE_BROKER_REPLICAS_PARTITION_TABLE_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/container/flat_hash_map.h"
#include "absl/container/flat_hash_set.h"
#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/batches/batch_check.h"
#include "broker/replicas/affected_partitions.h"
#include "broker/replicas/partition.h"
#include "cluster/partition/replica.h"
#include "cluster/partition/settings.h"
#include "cluster/replication/isr_proposals.h"
#include "quorate/metadata.h"
#include "wire/errors.h"

namespace quorate::broker {

// Proposes the ISRs of dormant partitions that this broker leads (docs/internals/data-path.md). A dormant partition's
// log is empty, so every active replica is in sync and can join the ISR without fetching. This lets a returning broker
// rejoin these ISRs without opening any partition.
//
// A proposal is a request to the controller for a new ISR. A partition may wake (be opened) while its proposal is in
// flight. The controller may already have accepted the proposal, so the high watermark must wait for the proposed
// members (rule K-R22 in docs/internals/rules.md). To tell a waking partition who these members are, this class keeps
// each proposal until newer metadata supersede it.
//
// Not thread-safe. PartitionTable calls this class with the table's mutex held. The same mutex is held when a Partition
// is created.
class DormantIsrs {
 public:
  using Proposal = partition::IsrProposal;
  using Entry = DormantProposal;

  explicit DormantIsrs(NodeId self) : self_(self) {}

  // Queues a partition for Take, because an active replica may be missing from its ISR.
  void Add(const PartitionId& id) { due_.push_back(id); }
  [[nodiscard]] bool has_due() const { return !due_.empty(); }
  // Examines queued partitions, and returns their proposals. `checks` limits the number of partitions examined. Each
  // proposal is returned once, unless Repeat requests it again.
  std::vector<Entry> Take(const MetadataImage& image, size_t checks,
                          absl::FunctionRef<bool(const PartitionId&)> is_awake);
  // Queues the partition again after a failed proposal. Set `is_void` if the controller can't apply that proposal any
  // more. Take then builds a new proposal instead of repeating the old one.
  void Repeat(const PartitionId& id, bool is_void);
  // Call it when the partition wakes. Returns any proposal that may still be in flight, for the replica to take over.
  std::optional<Proposal> HandOver(const PartitionId& id);

 private:
  struct Pending {
    Proposal proposal;
    bool repeat = false;
  };

  std::optional<Proposal> Propose(const MetadataImage& image, const PartitionId& id);
  void ForgetOvertaken(const MetadataImage& image);

  const NodeId self_;
  std::deque<PartitionId> due_;
  absl::btree_map<PartitionId, Pending> pending_;
  std::deque<PartitionId> order_;  // keys of pending_, oldest first; may include keys that pending_ has dropped
};

// The background task updates at most this many partitions in one run, called a slice. Between slices, the executor can
// run its timers.
inline constexpr int kPartitionsPerSlice = 100;
// How many partitions a slice checks for changes. This limit is higher than kPartitionsPerSlice, because checking a
// partition costs about 1% as much as updating it.
inline constexpr size_t kChecksPerSlice = 2000;

// A topic's settings, in the form that request handlers use.
struct TopicRules {
  partition::Settings settings;
  wire::BatchRules batch;  // the settings that validate producers' batches
  bool internal = false;   // true for a topic that only brokers write to

  static std::shared_ptr<const TopicRules> Make(const partition::Settings& settings, absl::string_view topic);
};

class PartitionTable final : public DormantIsrSource, public std::enable_shared_from_this<PartitionTable> {
 public:
  using SettingsOf = std::function<partition::Settings(const MetadataImage& image, const TopicInfo& topic)>;

  PartitionTable(std::shared_ptr<BrokerContext> context, SettingsOf settings);

  // The result of a lookup. An unknown partition gives UNKNOWN_TOPIC_OR_PARTITION, and an unknown topic id gives
  // UNKNOWN_TOPIC_ID. If neither `error` nor `partition` is set, the partition exists, but this broker can't serve it
  // at present. The usual reason is that this broker has no replica of the partition.
  struct LookupResult {
    wire::ErrorCode error = wire::kNone;
    std::shared_ptr<Partition> partition = nullptr;
    std::shared_ptr<const TopicRules> rules = nullptr;
  };
  LookupResult Find(absl::string_view topic, int32_t index);
  LookupResult Find(const TopicId& topic, int32_t index);
  // The leader epoch of a dormant partition that this broker leads, and that has no log. Unlike Find, it opens nothing.
  std::optional<int32_t> LeaderEpochIfUnused(absl::string_view topic, int32_t index);

  [[nodiscard]] MetadataImagePtr image() const;
  // All Partitions that exist now.
  [[nodiscard]] std::vector<std::shared_ptr<Partition>> Partitions() const;
  // The existing Partitions of compacted topics.
  struct Compacted {
    std::shared_ptr<Partition> partition;
    std::shared_ptr<const TopicRules> rules;
  };
  [[nodiscard]] std::vector<Compacted> CompactedPartitions() const;
  // Null if the partition hasn't been needed yet.
  [[nodiscard]] std::shared_ptr<Partition> FindIfOpen(const PartitionId& id) const {
    const MutexLock lock(mutex_);
    return PartitionOf(id);
  }
  [[nodiscard]] std::shared_ptr<const TopicRules> RulesOf(const TopicId& topic);

  // Computes the topic's settings from `image`. In contrast, RulesOf returns cached settings, which may be older.
  // Returns nullopt if `image` has no such topic.
  [[nodiscard]] std::optional<partition::Settings> SettingsIn(const MetadataImage& image, const TopicId& topic) const;
  // The newest image, if it shows this broker as unfenced in its current broker epoch; otherwise null.
  [[nodiscard]] MetadataImagePtr ImageIfUnfenced() const;

  // Returns whether the partition is a stray: its log is on this broker's disk but unused, and this broker has seen no
  // deletion of its topic. The call also claims a stray, so that the caller can move the log to a separate directory. A
  // claimed partition can't be opened until ReleaseStrays, even if it is assigned to this broker again.
  [[nodiscard]] bool ClaimStray(const journal::PartitionKey& key);
  // Releases the partitions that ClaimStray claimed. Set `are_set_aside` if their logs have been moved. Until the logs
  // are moved, the table doesn't open a new topic with the same name as a stray's topic. Otherwise both topics would
  // use the same directories.
  void ReleaseStrays(bool are_set_aside);

  // Whether a reassignment has removed this broker's replica, but the replica's log still exists (strays.h).
  [[nodiscard]] bool HasRemoved(const PartitionId& id) const;
  // Deletes the log of a removed replica, unless the partition has changed since `partition_epoch`. Returns whether the
  // log is deleted.
  bool DeleteRemoved(const PartitionId& id, int32_t partition_epoch);

  // These forward to DormantIsrs::has_due, Take and Repeat, with the lock held.
  [[nodiscard]] bool HasDormantIsrs() const override;
  std::vector<DormantIsrs::Entry> TakeDormantIsrs(size_t checks) override;
  void RepeatDormantIsr(const PartitionId& id, bool is_void) override;

  // Runs on the serial executor that applies metadata. The affected partitions are updated later, in the background.
  void OnMetadata(MetadataImagePtr image, const MetadataDelta& delta);
  void OnSettingsChanged();
  // Sets the epoch of this broker's registration. Once the metadata image shows the broker as unfenced in this epoch,
  // the table knows that the image is up to date.
  void SetBrokerEpoch(BrokerEpoch epoch);
  // Fails pending requests. Later lookups return NOT_LEADER_OR_FOLLOWER.
  void Close();

 private:
  struct Topic {
    TopicId id;
    std::string name;
    std::shared_ptr<const TopicRules> rules;
    std::vector<std::shared_ptr<Partition>> partitions;  // by partition index; null until it is needed
    size_t open_count = 0;                               // the non-null entries of `partitions`
  };

  // ---- With mutex_ held ----
  LookupResult FindIn(const std::shared_ptr<Topic>& topic, int32_t index) QUORATE_REQUIRES(mutex_);
  std::shared_ptr<Topic> TopicOf(const TopicInfo& info) QUORATE_REQUIRES(mutex_);
  std::shared_ptr<Partition> MakePartition(Topic& topic, int32_t index, const PartitionInfo& info)
      QUORATE_REQUIRES(mutex_);
  [[nodiscard]] std::shared_ptr<Partition> PartitionOf(const PartitionId& id) const QUORATE_REQUIRES(mutex_);
  void Forget(const PartitionId& id) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] std::vector<partition::Peer> PeersOf(const PartitionInfo& info) const QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool StaysDormant(const PartitionId& id, const PartitionInfo& info) const QUORATE_REQUIRES(mutex_);
  bool MustWaitToLead(const PartitionInfo& info) QUORATE_REQUIRES(mutex_);
  bool MustWaitForStrays(const PartitionId& id, absl::string_view name) QUORATE_REQUIRES(mutex_);
  void CheckRegistration() QUORATE_REQUIRES(mutex_);
  void UpdateAll() QUORATE_REQUIRES(mutex_);
  void FindStoredLeftBehind(const MetadataImage& before, std::vector<TopicId>* deleted) QUORATE_REQUIRES(mutex_);
  void RemoveStoredOf(const std::vector<TopicId>& transient) QUORATE_REQUIRES(mutex_);
  void Schedule() QUORATE_REQUIRES(mutex_);

  // ---- In the background ----
  void Work();
  [[nodiscard]] bool IsUsed(const TopicId& topic) const;
  void TakeAffected();
  bool UpdateSome();  // returns false if nothing is left
  void Update(const PartitionId& id);
  void UpdateSettings(const TopicId& id);
  void SetStoredSegmentLimits(const TopicId& id);
  void ReportSegmentLimitsSet();

  const std::shared_ptr<BrokerContext> context_;
  const SettingsOf settings_;
  // The topics that the journal had at startup, each with its partitions' indexes. Never changes.
  absl::btree_map<TopicId, std::vector<int32_t>> stored_topics_;

  mutable Mutex mutex_;
  MetadataImagePtr image_ QUORATE_GUARDED_BY(mutex_) = MetadataImage::Empty();
  absl::btree_map<TopicId, std::shared_ptr<Topic>> topics_
      QUORATE_GUARDED_BY(mutex_);  // ordered, for deterministic simulations
  absl::flat_hash_map<std::string, std::shared_ptr<Topic>> names_ QUORATE_GUARDED_BY(mutex_);
  DormantIsrs dormant_isrs_ QUORATE_GUARDED_BY(mutex_);
  AffectedPartitions affected_;  // changes not scanned yet; has its own lock
  // Set when every open partition must be checked against the image, for example because its topic may be gone.
  bool check_all_partitions_ QUORATE_GUARDED_BY(mutex_) = false;
  bool check_all_settings_ QUORATE_GUARDED_BY(mutex_) = false;
  std::deque<PartitionId> to_update_ QUORATE_GUARDED_BY(mutex_);
  std::deque<TopicId> to_set_ QUORATE_GUARDED_BY(mutex_);    // topics whose settings must be read again
  bool reported_limits_ QUORATE_GUARDED_BY(mutex_) = false;  // Journal::OnSegmentLimitsSet has been called
  bool scheduled_ QUORATE_GUARDED_BY(mutex_) = false;
  bool closed_ QUORATE_GUARDED_BY(mutex_) = false;
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  // True once image_ has contained the broker registration of this process.
  bool registered_ QUORATE_GUARDED_BY(mutex_) = false;
  bool waited_to_lead_ QUORATE_GUARDED_BY(mutex_) = false;  // some partition has waited for that registration
  // Replicas that a reassignment has removed, but whose logs still exist. They have no Partition object.
  absl::btree_set<PartitionId> removed_ QUORATE_GUARDED_BY(mutex_);
  // stored_names_ maps a topic name to its ids in stored_topics_. It is cleared once the strays are set aside.
  // seen_deleted_ holds the stored topics whose deletion this broker has seen in the metadata.
  absl::flat_hash_map<std::string, absl::flat_hash_set<TopicId>> stored_names_ QUORATE_GUARDED_BY(mutex_);
  absl::flat_hash_set<TopicId> seen_deleted_ QUORATE_GUARDED_BY(mutex_);
  absl::btree_set<PartitionId> claimed_strays_ QUORATE_GUARDED_BY(mutex_);
  bool waited_for_strays_ QUORATE_GUARDED_BY(mutex_) = false;  // some partition has waited for ReleaseStrays
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_PARTITION_TABLE_H_
