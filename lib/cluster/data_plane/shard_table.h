// File: cluster/data_plane/shard_table.h
//
// Keeps the application's data plane in line with the metadata (docs/internals/shards.md).
//
// The table is level-triggered. Any event only *touches* a partition. The table then compares what the application has
// with the newest metadata, and takes the next step. A partition has at most one callback queued or running, so a
// stuck application makes no queue grow.
//
// A *claim* is one leader epoch in which the metadata name this node. It is *free* once no earlier owner can hold a
// lease, which the metadata's ending terms say (term_keeper.h).
//
// Thread-safe. All state lives on the table's thread.
#ifndef QUORATE_CLUSTER_DATA_PLANE_SHARD_TABLE_H_
#define QUORATE_CLUSTER_DATA_PLANE_SHARD_TABLE_H_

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
#include "cluster/data_plane/hosted_shard.h"
#include "cluster/data_plane/lease_renewer.h"
#include "cluster/data_plane/messenger.h"
#include "cluster/data_plane/shard_failures.h"
#include "cluster/data_plane/shard_waits.h"
#include "cluster/data_plane/term_keeper.h"
#include "cluster/reports/log_reporter.h"
#include "cluster/reports/log_source.h"

namespace quorate::shards {

inline constexpr char kPlaneHangs[] = "data_plane_hangs";

class ShardTable final : public node::LogSource, public std::enable_shared_from_this<ShardTable> {
 public:
  // `plane` must stay valid until EndPlane has returned, and the other pointers until EndTable has.
  struct Parts {
    broker::ReplicasOptions options;
    absl::Duration stall_max;   // NodeOptions::data_plane_stall
    absl::Duration drain_max;   // NodeOptions::data_plane_drain
    int threads_max = 1;        // NodeOptions::data_plane_threads
    bool fails_shards = false;  // NodeOptions::data_plane_fails_shards
    requests::Requests* requests = nullptr;
    DataPlane* plane = nullptr;
    Clock* clock = nullptr;
    Random* random = nullptr;
    ExecutorFactory* executors = nullptr;
    broker::ControllerChannel* controller = nullptr;
    broker::ReplicaChannel* channel = nullptr;
    std::shared_ptr<LogSink> log_sink;
    std::function<MetadataImagePtr()> image;  // the newest, on any thread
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

  // Whether calls that have taken too long keep the whole data plane from serving. Otherwise their shards fail. Call it
  // regularly.
  bool IsStuck();
  // Names a call that takes too long, also after its partition has moved or the table has stopped. Empty without one.
  [[nodiscard]] std::string DescribeHang() const;
  // The first few of the data plane's present problems.
  [[nodiscard]] std::vector<HealthProblem> Problems() const;
  // What the whole cluster should hear of: partitions that wait for a follower, or too long for a lease.
  [[nodiscard]] std::vector<HealthProblem> Waits() const;
  void CollectMetrics(MetricsBuilder* out) const;
  // Runs `done` once, when the application has released all that the controller has moved away.
  void AwaitHandOvers(Instant deadline, absl::AnyInvocable<void(absl::Status) &&> done);

  // The application is gone: the data plane is called no more.
  void Abandon() { is_abandoned_ = true; }
  // Ends all shards, without blocking. The other two follow in this order, and each waits for its thread.
  void Stop();
  void EndTable() { context_->table_thread.Stop(); }
  void EndPlane();
  // Between those two: waits for the last calls, and fails if one of them hangs beyond `deadline`.
  absl::Status AwaitPlane(Instant deadline);

  // ---- LogSource ----
  [[nodiscard]] TopicKind kind() const override { return TopicKind::kReplicated; }
  [[nodiscard]] metadata::LogDoubt worst_doubt() const override { return metadata::kDoubtOfApplications; }
  [[nodiscard]] absl::Duration patience() const override { return absl::Milliseconds(100); }
  void Read(const PartitionId& id, const PartitionInfo& partition, Done done) override;

 private:
  struct Claim {
    int32_t epoch = 0;
    Instant free_at;  // matters only for an inherited term, whose holder the metadata don't know
  };
  struct Delivery {
    NodeId from;
    std::string message;
    Shard::Reply reply;
  };
  struct Entry {
    std::shared_ptr<const ShardTopic> topic;
    std::optional<Claim> claim;
    std::shared_ptr<HostedShard> shard;
    std::shared_ptr<LogMemory> memory;  // of a replicated partition
    std::optional<int32_t> led_term;    // of the last shard that led
    bool is_calling = false;            // a callback is queued or runs
    bool hands_over = false;            // OnHandOver was called for `shard`
    bool has_log = false;               // the application may have stored something
    bool resigns = false;               // as the reporter knows it
    bool was_silent = false;            // the next shard begins with a check of the log
    Instant silence_timer;              // when the last one that was set fires
    Instant drain_end;                  // until then, the lease of a shard that hands over is renewed
    Instant lease_timer;                // like silence_timer, for the end of that lease
    Instant promised_until;             // the application may rely on the lease of a shard that has ended
    std::vector<Done> reads;            // wait until the log has no shard
    std::vector<Done> begun_reads;      // wait for the running DescribeLog
    std::vector<Delivery> early;        // messages that wait for the shard of `claim`
  };
  using AfterCall = absl::AnyInvocable<void(Entry&, bool has_thrown) &&>;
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
  void CheckTerms();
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
  void UpdateClaim(Entry& entry, const PartitionInfo* info);
  void UpdateShard(Entry& entry, const PartitionInfo* info);
  void WatchSilence(Entry& entry);
  void UpdateResignation(const PartitionId& id, Entry& entry, const PartitionInfo* info);
  void UpdateWait(const PartitionId& id, const Entry& entry);
  void TakeStep(const PartitionId& id, Entry& entry, const PartitionInfo* info);
  void EndShard(const PartitionId& id, Entry& entry);
  void HandOver(const PartitionId& id, Entry& entry);
  [[nodiscard]] bool IsFree(const PartitionId& id, const Entry& entry) const;
  [[nodiscard]] TermKeeper::Use FindUse(const metadata::TermRecord& term) const;
  [[nodiscard]] bool IsReliedOn(const metadata::TermId& term) const;
  void FailPartition(const PartitionId& id, const absl::Status& why);
  void BeginShard(const PartitionId& id, Entry& entry, const PartitionInfo& info);
  void ReadLog(const PartitionId& id, Entry& entry, const PartitionInfo& info);
  void Deliver(const std::shared_ptr<HostedShard>& shard, Delivery delivery);
  // Once `task` has returned or thrown, the table's thread runs `then`, and looks at the partition again.
  void CallPlane(const PlaneCall& call, Entry& entry, Task task, AfterCall then = nullptr);
  bool HasLease(const TopicId& topic);
  // On the plane's thread. The outer nullopt means that the description is invalid, which counts as an exception.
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
  std::shared_ptr<TermKeeper> keeper_;
  ProblemList problems_{parts_.clock, parts_.log_sink};
  ShardFailures failures_{context_, &problems_};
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
  ShardWaits waits_;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_SHARD_TABLE_H_
