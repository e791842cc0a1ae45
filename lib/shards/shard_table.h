// File: shards/shard_table.h
//
// Keeps the application's data plane in line with the metadata (docs/internals/shards.md).
//
// The table is level-triggered. Any event only *touches* a partition. The table then compares what the application has
// with the newest metadata, and takes the next step. A partition has at most one callback queued or running, so a
// stuck application makes no queue grow.
//
// A *claim* is one leader epoch in which the metadata name this node. It is *free* once no earlier owner can hold a
// lease: after a wait, or when the owner of the epoch before has released its own claim.
//
// Thread-safe. All state lives on the table's thread.
#ifndef QUORATE_SHARDS_SHARD_TABLE_H_
#define QUORATE_SHARDS_SHARD_TABLE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "base/metrics_builder.h"
#include "reports/log_reporter.h"
#include "reports/log_source.h"
#include "shards/hosted_shard.h"
#include "shards/lease_renewer.h"
#include "shards/messenger.h"

namespace quorate::shards {

class ShardTable final : public node::LogSource, public std::enable_shared_from_this<ShardTable> {
 public:
  // `plane` must stay valid until EndPlane has returned, and the other pointers until EndTable has.
  struct Parts {
    broker::ReplicasOptions options;
    absl::Duration stall_max;  // NodeOptions::data_plane_stall
    DataPlane* plane = nullptr;
    Clock* clock = nullptr;
    Random* random = nullptr;
    ExecutorFactory* executors = nullptr;
    broker::ControllerChannel* controller = nullptr;
    broker::ReplicaChannel* channel = nullptr;
    std::shared_ptr<LogSink> log_sink;
    LeaseRenewer::Barrier barrier;
    ShardContext::Guard guard;
    std::function<void(absl::Status)> halt;
  };
  using Verdicts = absl::AnyInvocable<void(wire::ShardMessagesResponse) &&>;

  static std::shared_ptr<ShardTable> Make(Parts parts);

  // The reporter of this source, which also carries resignations. Call it before OnMetadata.
  void SetReporter(std::weak_ptr<node::LogReporter> reporter) { reporter_ = std::move(reporter); }
  // In log order.
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta);
  // `leading` is kNoBrokerEpoch while the broker may propose no ISR change.
  void SetBrokerEpoch(BrokerEpoch registered, BrokerEpoch leading);
  void OnControllerChanged() { proposals_->OnControllerChanged(); }
  void Receive(wire::ShardMessagesRequest request, Verdicts respond);

  // Whether a call of the application has taken too long.
  bool IsStuck();
  void CollectMetrics(MetricsBuilder* out) const;
  // Runs `done` once, when the application has released all that the controller has moved away.
  void AwaitHandOvers(Instant deadline, absl::AnyInvocable<void(absl::Status) &&> done);

  // The application is gone: the data plane is called no more.
  void Abandon() { is_abandoned_ = true; }
  // Ends all shards, without blocking. The other two follow in this order, and each waits for its thread.
  void Stop();
  void EndTable() { context_->table_thread.End(); }
  void EndPlane() { context_->plane_thread.End(); }

  // ---- LogSource ----
  [[nodiscard]] TopicKind kind() const override { return TopicKind::kReplicated; }
  [[nodiscard]] metadata::LogDoubt worst_doubt() const override { return metadata::kDoubtOfApplications; }
  void Read(const PartitionId& id, const PartitionInfo& partition, Done done) override;

 private:
  struct Claim {
    int32_t epoch = 0;
    Instant free_at;
    // The application doesn't rely on the claim's lease: it has never had a shard of it, or has released that.
    bool may_release = true;
    NodeId successor = kNoNode;  // the leader of the next epoch, once this one is over
  };
  struct Delivery {
    NodeId from;
    std::string message;
    Shard::Reply reply;
  };
  struct Entry {
    std::shared_ptr<const ShardTopic> topic;
    std::optional<Claim> claim;
    std::vector<Claim> former_claims;  // whose successors wait for a release
    std::shared_ptr<HostedShard> shard;
    std::shared_ptr<LogMemory> memory;  // of a replicated partition
    bool is_calling = false;            // a callback is queued or runs
    bool hands_over = false;            // OnHandOver was called for `shard`
    bool has_log = false;               // the application may have stored something
    bool resigns = false;               // as the reporter knows it
    bool was_silent = false;            // the next shard begins with a check of the log
    Instant silence_timer;              // when the last one that was set fires
    std::vector<Done> reads;            // wait until the log has no shard
    std::vector<Delivery> early;        // messages that wait for the shard of `claim`
  };
  struct Topic {
    std::shared_ptr<const ShardTopic> settings;
    bool has_lease = false;  // when it was last checked
  };
  struct ShutdownWait {
    Instant deadline;
    absl::AnyInvocable<void(absl::Status) &&> done;
  };

  explicit ShardTable(Parts parts);

  // Runs `task` on the table's thread, unless the table has stopped.
  void Post(absl::AnyInvocable<void(ShardTable&) &&> task);
  // ---- Finding work ----
  void OnImage(MetadataImagePtr image, const MetadataDelta& delta);
  void CheckRegistration();
  void ReadTopic(const TopicId& id);
  void ReadAllTopics();
  void NoteShortestLease();
  void CheckLeases();
  void FindStrays();
  void Touch(const PartitionId& id);
  void TouchAt(Instant when, const PartitionId& id);
  void TouchTopic(const TopicId& topic);
  void TouchAll();
  void Work();
  Verdict Take(NodeId from, ShardMessage message);
  void CheckShutdownWaits();
  void Close();

  // ---- One partition's steps ----
  void Reconcile(const PartitionId& id);
  void UpdateClaim(const PartitionId& id, Entry& entry, const PartitionInfo* info);
  void UpdateShard(Entry& entry, const PartitionInfo* info);
  void WatchSilence(Entry& entry);
  void UpdateResignation(const PartitionId& id, Entry& entry, const PartitionInfo* info);
  void TakeStep(const PartitionId& id, Entry& entry, const PartitionInfo* info);
  void EndShard(const PartitionId& id, Entry& entry);
  void BeginShard(const PartitionId& id, Entry& entry, const PartitionInfo& info);
  void ReadLog(const PartitionId& id, Entry& entry, const PartitionInfo& info);
  void SendReleases(const PartitionId& id, Entry& entry);
  void OnReleased(const PartitionId& id, int32_t epoch);
  void Deliver(const std::shared_ptr<HostedShard>& shard, Delivery delivery);
  // Touches the partition once `call` has returned.
  void CallPlane(const PartitionId& id, Entry& entry, absl::string_view what, Task call);
  bool HasLease(const TopicId& topic);
  // On the plane's thread. The outer nullopt means that the description is invalid, and the node halts.
  std::optional<std::optional<EpochEnds>> DescribeLog(const PartitionId& id, const std::string& topic,
                                                      int64_t epoch_end);
  // On the plane's thread. Returns false if the application must not get the shard.
  bool OpenLog(const std::shared_ptr<HostedShard>& shard, LogMemory& memory, bool was_silent);
  void SayLost(const std::shared_ptr<HostedShard>& shard);

  const Parts parts_;
  const std::shared_ptr<ShardContext> context_;
  const std::shared_ptr<broker::IsrProposals> proposals_;
  const std::shared_ptr<Messenger> messenger_;
  std::shared_ptr<LeaseRenewer> renewer_;
  std::weak_ptr<node::LogReporter> reporter_;
  std::atomic<bool> is_stopped_{false};
  std::atomic<bool> is_abandoned_{false};
  std::atomic<bool> is_stuck_{false};
  std::atomic<int64_t> claimed_{0};
  std::atomic<int64_t> led_{0};
  std::atomic<int64_t> followed_{0};

  MetadataImagePtr image_ = MetadataImage::Empty();
  BrokerEpoch wanted_epoch_ = kNoBrokerEpoch;
  // Of this process's registration, while image_ has it. Without one, the metadata may be from before the start.
  BrokerEpoch epoch_ = kNoBrokerEpoch;
  // That registration has been unfenced. Until then, the metadata may show what an earlier process led.
  bool may_lead_ = false;
  std::map<TopicId, Topic> topics_;  // the application's topics in image_, while there is a registration
  std::map<PartitionId, Entry> entries_;
  std::deque<PartitionId> touched_;
  absl::btree_set<PartitionId> is_touched_;
  uint64_t handled_ = 0;  // partitions that have left touched_
  bool is_working_ = false;
  Executor::TimerId lease_timer_ = Executor::kNoTimer;
  std::vector<ShutdownWait> shutdown_waits_;
};

}  // namespace quorate::shards

#endif  // QUORATE_SHARDS_SHARD_TABLE_H_
