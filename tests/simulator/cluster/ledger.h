// Ledger is the simulator's safety checker. It knows every record that was sent, acknowledged or read.
//
// A committed record that goes missing is a violation, except in two cases:
// * Retention, compaction or DeleteRecords may have deleted the record.
// * The loss is "excused": faults destroyed every copy of the record, or an unclean election chose a leader without
//   it. The excuse ends if a leader serves the record nevertheless. With the defaults and three brokers, the faults of
//   one broker's disks excuse nothing.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_LEDGER_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_LEDGER_H_

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "simulator/cluster/cluster.h"

namespace quorate::cluster_simulator {

inline constexpr char kOffsetsTopic[] = "__consumer_offsets";
inline constexpr char kShareStateTopic[] = "__share_group_state";
// The transactional clients (transaction_loops.h) use these topics.
inline constexpr char kTransactionsTopic[] = "__transaction_state";
inline constexpr char kOutputTopic[] = "output";
inline constexpr char kCompactedTopic[] = "compacted";
// These belong to Defaults. The second has the ordinary clients.
inline constexpr char kHandOverTopic[] = "hand-over";
inline constexpr char kGrowingTopic[] = "growing";

// Returns false for the internal topics and those with clients of their own. The non-transactional clients and the
// simulated operator use only the other topics.
inline bool IsOrdinaryTopic(const std::string& topic) {
  return !topic.starts_with("__") && topic != kOutputTopic && topic != kCompactedTopic && topic != kHandOverTopic;
}

// A log start offset that a leader has reported, but that its followers may not have yet. As in Kafka, if that leader
// fails, the next leader may have a lower log start offset.
struct PendingLogStart {
  int64_t offset = 0;
  int32_t leader_epoch = 0;
  int acknowledgements = 0;  // batches acknowledged since the report
};

// The limits of retention. INT64_MAX means no limit.
struct Retention {
  int64_t millis = INT64_MAX;
  int64_t bytes = INT64_MAX;
  friend bool operator==(const Retention&, const Retention&) = default;
};

// The checker's knowledge of one partition. A topic that is deleted and created again gets new histories.
struct PartitionHistory {
  PartitionId id;
  std::string topic;
  std::string name;  // TOPIC-INDEX, which is also the name of the partition's directory
  int replicas = 0;
  ReplicaList brokers;  // the brokers that hold the replicas
  int min_isr = 1;
  int32_t traced_epoch = -1;
  bool deleted = false;
  Retention retention;  // the strictest limits that a running node may be applying
  bool compaction = false;
  int64_t sent_bytes = 0;         // an upper bound of the log's size
  int unclean_requests = 0;       // the requests for an unclean election that may still take effect
  int32_t lossy_epoch = -1;       // the leader epoch of the last lossy election
  RecordId loss_horizon = 0;      // the records below it were sent before the last excused loss
  bool lacks_whole_copy = false;  // only damaged replicas hold some record, so an operator may have to decide
  std::set<int> impaired;         // the brokers that have lost data, and aren't intact members of the ISR again yet
  std::set<int> ever_impaired;
  bool has_moved = false;
  bool had_min_isr = false;         // an operator has set min.insync.replicas
  int64_t log_start = 0;            // the highest log start offset that a client has seen
  int64_t committed_log_start = 0;  // no future leader may have a lower log start offset
  std::optional<PendingLogStart> pending_log_start;
  std::vector<RecordId> records;
  std::map<int64_t, RecordId> by_offset;  // the records that were acknowledged or read
};

class Ledger {
 public:
  explicit Ledger(Cluster* cluster);

  // Updates the topics and their settings from the cluster's newest metadata. Returns the partitions that are new.
  std::vector<PartitionHistory*> Refresh();
  [[nodiscard]] std::vector<PartitionHistory*> LivePartitions();

  RecordId NewRecord(PartitionHistory* partition);
  static std::string KeyOf(RecordId id);
  static std::string ValueOf(RecordId id);

  // The record was acknowledged with acks=all, or served to a consumer. Both mean that it is committed at `offset`.
  void OnCommitted(PartitionHistory* partition, RecordId id, int64_t offset);
  // A leader has served the record, with no loss and no election since the request. That ends the record's excuse.
  void OnServed(RecordId id, Machine& leader);
  // A group's offset commit was acknowledged. The record's own offset in __consumer_offsets is unknown.
  void OnGroupCommit(RecordId id);
  // A broker's disk has got a batch of a transaction. No client sees when such a batch is committed, so it counts as
  // committed as soon as it may be.
  void OnBatchStored(int broker, RecordId id);
  void OnExcuse(std::function<void(RecordId)> observer) { on_excuse_ = std::move(observer); }
  [[nodiscard]] bool IsExcused(RecordId id) const;
  [[nodiscard]] int ExcusesOf(RecordId id) const { return records_[id].excuses; }
  // Whether the record is excused, or a request or a policy may have deleted it.
  [[nodiscard]] bool MayBeAbsent(RecordId id) const;
  // A consumer found no record in the range of offsets [from, to).
  void OnAbsent(const PartitionHistory& partition, int64_t from, int64_t to);
  // Checks a log start offset that a broker has reported. `committed_before` is the value that the partition's
  // committed_log_start had when the request was sent.
  void OnLogStart(PartitionHistory* partition, int32_t leader_epoch, int64_t committed_before, int64_t log_start);
  void OnBatchAcknowledged(PartitionHistory* partition);
  void OnDeleteRequested(const PartitionHistory& partition, int64_t below);
  // Call this after a disk has lost data. Excuses each record whose last intact copy was on that disk.
  void OnDataDestroyed(const Machine& machine, const std::string& only_partition = "");
  // Ends the exemptions of the replicas that have been repaired.
  void NoteRepairs();
  // Retention may act on a clock that is ahead by `lead` from now on.
  void AllowClockLead(absl::Duration lead) { clock_lead_ = std::max(clock_lead_, lead); }
  void OnProducerId(int64_t id);
  // The metadata goes back in time. Until OnConfirming, no cleanup policy excuses the loss of a further record.
  void OnRecovery();
  void OnConfirming();
  // Whether the record is committed, and `broker` has a replica of its partition.
  [[nodiscard]] bool IsCommittedOn(RecordId id, int broker) const;
  [[nodiscard]] int data_losses() const { return data_losses_; }
  [[nodiscard]] bool HasLostData(NodeId broker) const { return ever_impaired_.contains(broker.value()); }

  // Returns the lowest acceptable log end offset. That is the offset after the last record that must still exist.
  [[nodiscard]] int64_t RequiredEnd(const PartitionHistory& partition) const;
  // False if every replica is damaged, in which case the partition may stay offline.
  bool HasIntactReplica(const PartitionHistory& partition);

 private:
  struct Record {
    PartitionHistory* partition = nullptr;
    absl::Time sent_at;
    int64_t sent_bytes = 0;  // the partition's, with this record
    int64_t offset = -1;
    std::set<int> writers = {};  // from OnBatchStored
    bool committed = false;
    bool excused = false;
    int excuses = 0;  // how many have begun
    bool expired = false;
    bool under_compaction = false;
  };

  void RefreshBrokers(PartitionHistory* partition, const ReplicaList& brokers);
  void RefreshPolicies(PartitionHistory* partition, const MetadataImage& image);
  void RefreshElection(PartitionHistory* partition, const PartitionInfo& info, const MetadataImage& image);
  void CheckCopies(RecordId id);
  [[nodiscard]] bool MustSurvive(const PartitionHistory& partition) const;
  void CheckOrder(const PartitionHistory& partition, RecordId id);
  void Excuse(RecordId id);
  bool IsInSync(const Machine& machine, const PartitionHistory& partition);
  [[nodiscard]] bool IsExpired(const Record& record) const;
  [[nodiscard]] bool MayLoseOffset(RecordId id) const;

  Cluster* const cluster_;
  std::map<PartitionId, PartitionHistory> partitions_;
  std::vector<Record> records_;
  // The highest offset that DeleteRecords has requested for each partition. The key is the partition's name, because a
  // delayed request may reach a new topic of the same name.
  std::map<std::string, int64_t> deletable_below_;
  int data_losses_ = 0;
  std::set<int> ever_impaired_;
  std::function<void(RecordId)> on_excuse_;
  absl::Duration clock_lead_;
  std::set<int64_t> producer_ids_;
  bool cleanup_is_paused_ = false;
  bool was_recovered_ = false;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_LEDGER_H_
