// File: broker/replicas/partition.h
//
// One partition replica on this node. This class runs the partition::Replica state machine on a strand (a serial
// executor). It stores the records in the journal, the write-ahead log that partitions share. A caller passes in a
// function, called an action, which receives the state machine. The action's effects (writes, responses and
// notifications) are carried out before the next action runs.
//
// The log is opened when it is first needed. Calls that arrive meanwhile wait, in order.
//
// When the log fails, requests get KAFKA_STORAGE_ERROR, a leader gives up its leadership, and the log is opened again
// after a backoff.
//
// When an invariant of the state machine breaks (base/invariant.h), the current action's effects are dropped. Pending
// requests fail, and the replica is closed permanently. The node then gives up the leadership of all its partitions,
// and shuts down.
//
// Thread-safe. Actions and callbacks run on the strand: they must not block, and may call this object again. Call
// Close before the last reference is released, because the destructor doesn't complete pending requests.
#ifndef QUORATE_BROKER_REPLICAS_PARTITION_H_
#define QUORATE_BROKER_REPLICAS_PARTITION_H_

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/any_invocable.h"
#include "base/invariant.h"
#include "base/strand.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/journal.h"
#include "broker/replicas/broker_context.h"
#include "broker/replicas/lost_markers.h"
#include "broker/replicas/oversized_batches.h"
#include "broker/replicas/producer_snapshots.h"
#include "broker/replicas/replicas.h"
#include "cluster/partition/replica.h"
#include "cluster/partition/settings.h"
#include "wire/errors.h"

namespace quorate::broker {

// A batch to be appended. Nothing else reads its memory yet, so Append can write the offset and leader epoch in place.
struct NewBatch {
  std::shared_ptr<const void> owner;
  char* bytes = nullptr;
  size_t size = 0;
  partition::BatchInfo info;
  bool* is_stored = nullptr;  // if not null, receives whether the log takes the batch, before the append finishes
};

class Partition : public std::enable_shared_from_this<Partition> {
 public:
  using Replica = partition::Replica;
  using Effects = partition::Effects;
  using Action = absl::AnyInvocable<void(Replica&, Effects*) &&>;
  using Finish = absl::AnyInvocable<void(wire::ErrorCode error, Offset offset) &&>;

  Partition(std::shared_ptr<BrokerContext> context, PartitionId id, std::string topic, int32_t min_insync_replicas,
            bool compacted = false);

  [[nodiscard]] const PartitionId& id() const { return id_; }
  [[nodiscard]] const std::string& topic() const { return topic_; }
  [[nodiscard]] journal::PartitionKey key() const { return {id_.topic.value(), id_.partition}; }
  [[nodiscard]] TopicTraffic& traffic() const { return *traffic_; }

  // Sets the partition's metadata. Call it before other threads can see this object, so that no request finds the
  // partition without metadata.
  //
  // This broker may have asked the controller for an ISR change before this object existed. If that change is still
  // pending, pass it in `proposed`. The replica then treats the change as its own proposal.
  void Prepare(const PartitionInfo& partition, std::vector<partition::Peer> peers, int32_t successor_epoch,
               std::optional<partition::IsrProposal> proposed = std::nullopt);

  // Runs `action` once the log is open. If the replica is closed, the action gets an error from the state machine.
  template <typename F>
  void Do(F action) {
    Enter([this, action = std::move(action)]() mutable {
      MustWait() ? Postpone(Action(std::move(action))) : Run(std::move(action));
    });
  }
  // Runs `action` without waiting for the log to open. Use it for updates that the state machine accepts in any state.
  template <typename F>
  void Notify(F action) {
    Enter([this, action = std::move(action)]() mutable { Run(std::move(action)); });
  }
  // Applies the partition's current assignment from the metadata. Opens the log at once if the partition has other
  // replicas. `successor_epoch` is that of metadata::LossRecord.
  void Assign(const PartitionInfo& partition, std::vector<partition::Peer> peers, int32_t successor_epoch = 0);
  void SetMinInsyncReplicas(int32_t min);
  void SetCompacted(bool compacted);
  // Sets this replica's replication throttles. Each rate is in bytes per second, or is partition::kUnthrottled. A fetch
  // that is already waiting for the throttle notices a new rate within Throttle::kWaitMax.
  void SetThrottles(const partition::Settings& settings) {
    leader_rate_ = settings.leader_throttle.RateOf(id_.partition);
    follower_rate_ = settings.follower_throttle.RateOf(id_.partition);
  }
  [[nodiscard]] int64_t leader_rate() const { return leader_rate_.load(std::memory_order_relaxed); }
  [[nodiscard]] int64_t follower_rate() const { return follower_rate_.load(std::memory_order_relaxed); }
  // Call it when this follower may fetch again, for example after a backoff. The replica then passes its fetch position
  // to the replica fetcher again.
  void ResumeFetching();
  // Call it when this log's damaged ranges have changed. A damaged range is a range of offsets whose records are
  // corrupt or lost. The journal keeps the list of these ranges.
  void OnDamage();
  // Call it when a read from the disk has failed. The replica stays open, because the rest of its log may be readable.
  void OnReadFailed(absl::Status why);

  // Writes a batch as this partition's leader. `finish` runs once, when the write has failed or has all the
  // acknowledgements that `write.acks` requires. `finish` gets the error code and the base offset. Append sets
  // `write.token` itself.
  void Append(NewBatch batch, partition::Write write, Finish finish);
  // Like Append, for use inside an action.
  void AppendNow(NewBatch batch, partition::Write write, Finish finish, Effects* out);
  // Call it inside an action. Stores the batches that the state machine has accepted from a leader's response. `end` is
  // the offset after the last batch. The batches are written after the action's other changes to the log.
  void Store(std::vector<BufferSlice> batches, Offset end);
  // Call it inside an action. Replaces the damaged `range` with `batches`. The leader sent those batches in response to
  // a fetch at the position `requested`.
  void Repair(const partition::FetchPosition& requested, partition::OffsetRange range,
              std::vector<BufferSlice> batches);
  // Call it inside an action. Compares `theirs`, the leader's first batch at `requested`, with this replica's.
  void Compare(const partition::FetchPosition& requested, const wire::BatchHeader& theirs);
  // Call it inside an action, when this follower keeps rejecting the response to `requested`. `first` is the response's
  // first batch, or null if that can't be read.
  void ReportRejection(const partition::FetchPosition& requested, const partition::BatchInfo* first);

  // Call it inside an action, before returning a non-retriable `error` to a client. A deposed leader could derive a
  // wrong error from its stale log. So this function asks the quorum whether this broker still leads the partition. If
  // the broker still leads, `done` gets `error`. Otherwise `done` gets NOT_LEADER_OR_FOLLOWER. `done` runs on any
  // thread.
  void ConfirmError(wire::ErrorCode error, absl::AnyInvocable<void(wire::ErrorCode) &&> done);

  // Call these inside an action. WaitForFinish and WaitForData each register a callback, and return a token that
  // identifies it. Pass the token from WaitForFinish to an operation of the state machine, such as DeleteRecords.
  // `finish` runs when that operation ends. `wake` runs when there are records to read beyond the offset `after`.
  // ForgetWait cancels a WaitForData.
  uint64_t WaitForFinish(Finish finish);
  uint64_t WaitForData(partition::ReadLimit limit, Offset after, Task wake);
  void ForgetWait(uint64_t token);
  // Like ForgetWait, but any thread may call it.
  void StopWaiting(uint64_t token);

  // Call these inside an action.
  LostMarkers& lost_markers() { return lost_markers_; }
  OversizedBatches& oversized_batches() { return oversized_batches_; }

  // The log start offset, for responses. Any thread may call it.
  [[nodiscard]] Offset log_start() const { return Offset(log_start_.load(std::memory_order_relaxed)); }

  // Pending and later requests fail with `error`. If `remove` is set, the log is deleted as well.
  void Close(wire::ErrorCode error, bool remove);

 private:
  enum class State : uint8_t { kUnopened, kOpening, kOpen, kFailed };

  // Runs `task` on the strand. This object stays alive while the task runs, so the task needn't hold a reference.
  template <typename F>
  void Enter(F task) {
    const std::shared_ptr<Partition> self = shared_from_this();
    strand_.Enter(std::move(task));
  }
  template <typename F>
  void Run(F action) {
    SetProducerCapacity();
    std::move(action)(replica_, &effects_);
    CarryOut();
  }
  [[nodiscard]] bool MustWait() const;
  void Postpone(Action action);
  void CarryOut();
  bool StopIfBroken();
  void StoreNow();
  void CarryOutChange(const partition::LogChange& change);
  void SetTailAside(Offset offset);
  void Truncate(Offset offset);
  void ArmTimer();

  void SetProducerCapacity();
  bool HasRoomFor(const partition::BatchInfo& batch);
  void AccountForProducers();

  void OpenLog();
  void ReadLog();
  void OnLogRead(absl::StatusOr<partition::StoredLog> log);
  void LogTruncation(absl::string_view effect, Offset offset);
  void OnWritten(absl::Status status, uint64_t generation, Action then);
  void Fail(const absl::Status& why);
  void ReportFailure(const absl::Status& why);
  void ReportDamage();
  [[nodiscard]] std::vector<partition::OffsetRange> DamagedRanges() const;

  const std::shared_ptr<BrokerContext> context_;
  const PartitionId id_;
  const std::string topic_;
  const std::shared_ptr<TopicTraffic> traffic_ = context_->metrics->TrafficOf(topic_);
  Strand strand_;

  // ---- On the strand. ----
  partition::ReplicaOptions replica_options_;
  Replica replica_;
  Effects effects_;
  std::vector<BufferSlice> to_store_;
  Offset to_store_end_;
  Offset stored_end_;  // the end offset of the batches passed to the journal
  int failures_ = 0;   // log failures since the last successful append
  int open_retries_ = 0;
  Instant report_failure_at_;  // the earliest time for the next replica_failed log line
  Instant report_damage_at_;   // the earliest time for the next replica_damaged log line
  State state_ = State::kUnopened;
  bool closed_ = false;
  // Incremented after each failure, so that the callbacks of earlier journal calls are ignored.
  uint64_t generation_ = 0;
  std::vector<Action> waiting_to_open_;
  uint64_t last_token_ = 0;  // the newest token issued for finishes_ or wakes_
  absl::flat_hash_map<uint64_t, Finish> finishes_;
  absl::flat_hash_map<uint64_t, Task> wakes_;
  OversizedBatches oversized_batches_;
  LostMarkers lost_markers_;
  Instant report_rejection_at_;  // the earliest time for the next batches_rejected log line
  Instant timer_at_ = Instant::Infinite();
  Offset last_sent_watermark_;  // the high watermark that was last passed to the journal
  // The start time of the oldest open transaction, as last reported to the metrics.
  std::optional<int64_t> oldest_transaction_ms_;
  std::atomic<int64_t> log_start_{0};
  std::atomic<int64_t> leader_rate_{partition::kUnthrottled};
  std::atomic<int64_t> follower_rate_{partition::kUnthrottled};
  ProducerSnapshots snapshots_{context_->journal, context_->producers.get(), key()};
  ProducerBudget::Account producer_account_{context_->producers.get()};
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_PARTITION_H_
