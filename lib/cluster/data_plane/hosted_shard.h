// File: cluster/data_plane/hosted_shard.h
//
// The Shard that the application gets. A leader of a replicated partition runs the broker's own partition::Replica,
// which sees only offsets anyway: the application's reports take the place of appends and fetches.
//
// The leader's answers are the application's own bytes, so a follower's node can't read them. The leader's node tells
// it in a *notice* what a broker's follower learns from a fetch: that its log is accepted, and how much is committed.
//
// Thread-safe. Completions are posted while the lock is held, so none is left over once Supersede has returned.
#ifndef QUORATE_CLUSTER_DATA_PLANE_HOSTED_SHARD_H_
#define QUORATE_CLUSTER_DATA_PLANE_HOSTED_SHARD_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"
#include "cluster/data_plane/log_memory.h"
#include "cluster/data_plane/shard_context.h"
#include "cluster/partition/replica.h"
#include "cluster/replication/isr_proposals.h"
#include "quorate/data_plane.h"

namespace quorate::shards {

// What the metadata say about an application's topic.
struct ShardTopic {
  std::string name;
  TopicKind kind = TopicKind::kOwnership;
  absl::Duration lease;
  int32_t min_isr = 1;
  int32_t partition_count = 1;
  friend bool operator==(const ShardTopic&, const ShardTopic&) = default;
};

// Fails unless the epochs and offsets ascend, and the last epoch is below `epoch_end`.
absl::Status CheckEpochEnds(const EpochEnds& log, int64_t epoch_end);

class HostedShard final : public Shard, public broker::IsrSource, public std::enable_shared_from_this<HostedShard> {
 public:
  // `memory` is null for an ownership topic.
  HostedShard(std::shared_ptr<ShardContext> context, PartitionId id, std::shared_ptr<const ShardTopic> topic,
              BrokerEpoch broker_epoch, const PartitionInfo& info, std::shared_ptr<LogMemory> memory);

  // ---- For the table ----
  // The metadata of the shard's own leader epoch.
  void Update(const ShardTopic& topic, PartitionInfo info, std::vector<partition::Peer> peers);
  // A replicated leader begins with this log, which has passed CheckEpochEnds.
  void Open(const EpochEnds& log);
  void OnNotice(absl::string_view bytes);
  // Fails all that waits. Barriers renew the lease no more, but it runs on.
  void Supersede();
  void EndLease() { lease_nanos_ = 0; }
  // Like EndLease, and the application relies on no promise any more.
  void Release();
  // A renewal of the ending term, which was sent at `sent`, has been committed.
  void ExtendLease(Moment sent);
  // Until when the application may rely on an answer of HoldsLease. Final once the lease has ended.
  [[nodiscard]] Instant promised_until() const;
  [[nodiscard]] Instant lease_end() const;
  [[nodiscard]] absl::Duration lease_length() const { return absl::Nanoseconds(lease_nanos_.load()); }
  // When the application last acknowledged, or else when the shard began.
  [[nodiscard]] Instant silent_since() const { return Instant::FromNanos(silent_since_); }
  [[nodiscard]] BrokerEpoch broker_epoch() const { return broker_epoch_; }
  [[nodiscard]] bool is_replicated() const { return topic_->kind == TopicKind::kReplicated; }

  // ---- For the partition's calls ----
  // Whether the application has got this shard, and has not been told of its end.
  bool is_shown = false;

  // ---- Shard ----
  [[nodiscard]] const PartitionId& id() const override { return id_; }
  [[nodiscard]] const std::string& topic() const override { return topic_->name; }
  [[nodiscard]] int32_t token() const override { return token_; }
  [[nodiscard]] NodeId leader() const override { return leader_; }
  [[nodiscard]] bool leads() const override { return leader_ == context_->options.self; }
  [[nodiscard]] bool is_current() const override { return is_current_; }
  [[nodiscard]] PartitionInfo info() const override;
  [[nodiscard]] bool HoldsLease(absl::Duration at_least) const override;
  absl::Status Resign() override;
  [[nodiscard]] absl::Status CheckWritable() const override;
  absl::Status ReportDurable(Offset end) override;
  absl::StatusOr<FollowerProgress> Report(absl::string_view acknowledgement) override;
  absl::Status AwaitCommitted(Offset end, absl::Duration timeout, Done done) override;
  [[nodiscard]] Offset committed() const override;
  [[nodiscard]] absl::StatusOr<std::string> Acknowledge(LogPosition end) const override;
  absl::Status Send(NodeId to, std::string message, absl::Duration timeout, Reply done) override;
  absl::Status ReportLostRecords() override;
  absl::Status Fail(const absl::Status& why) override;
  [[nodiscard]] int32_t partition_count() const override { return topic_->partition_count; }

  // ---- broker::IsrSource ----
  void Poll(Polled done) override;
  void OnResponse(Instant now, const partition::IsrProposal& proposal, wire::ErrorCode error) override;

 private:
  using Event = absl::FunctionRef<absl::Status(Instant now, partition::Effects* out)>;
  struct SentNotice {
    BrokerEpoch follower_epoch = kNoBrokerEpoch;
    Offset committed;
    Instant at;
  };
  // A follower's last acknowledgement that has counted.
  struct Heard {
    BrokerEpoch epoch = kNoBrokerEpoch;
    bool has_left = false;  // the ISR, since then
    friend bool operator==(const Heard&, const Heard&) = default;
  };

  // Runs `event` with the lock held, unless the shard is superseded, and then performs its effects.
  absl::Status Handle(Event event);
  // Like Handle, for a call that only a replicated leader may make.
  absl::Status HandleAsLeader(Event event);
  [[nodiscard]] bool LeaseLasts(absl::Duration at_least) const;
  [[nodiscard]] absl::Status CheckReplicated(bool as_leader) const;
  absl::Status ExtendLog(Instant now, Offset end, partition::Effects* out) QUORATE_REQUIRES(mutex_);
  [[nodiscard]] bool CanJudge(Epoch last_epoch, Offset committed) const QUORATE_REQUIRES(mutex_);
  [[nodiscard]] std::optional<partition::IsrProposal> ConfirmRemoval() const QUORATE_REQUIRES(mutex_);
  void NotifyIfDue(Instant now, const partition::FollowerFetch& accepted) QUORATE_REQUIRES(mutex_);
  // The running followers that haven't acknowledged to this leader, or not since they restarted or left the ISR.
  [[nodiscard]] std::vector<SilentFollower> FindSilent() const QUORATE_REQUIRES(mutex_);
  void ListSilent() QUORATE_REQUIRES(mutex_);
  [[nodiscard]] std::string DescribeSilence() const QUORATE_REQUIRES(mutex_);
  // Gives up the replica's place. `cause` is a literal.
  absl::Status Withdraw(absl::string_view cause);
  void Complete(const std::vector<partition::Finished>& finished) QUORATE_REQUIRES(mutex_);
  void ArmTimer() QUORATE_REQUIRES(mutex_);
  void OnTimer(Instant when);

  const std::shared_ptr<ShardContext> context_;
  const PartitionId id_;
  const std::shared_ptr<const ShardTopic> topic_;  // as of the shard's beginning
  const BrokerEpoch broker_epoch_;
  const int32_t token_;
  const NodeId leader_;
  const std::shared_ptr<LogMemory> memory_;

  std::atomic<bool> is_current_{true};  // changes under mutex_
  std::atomic<int64_t> lease_nanos_{0};
  mutable std::atomic<int64_t> silent_since_{context_->clock->Now().nanos()};
  SharedMoment last_confirmed_{Moment::Always()};  // a later barrier says nothing about this shard
  SharedMoment renewed_{Moment::Never()};          // see ExtendLease
  mutable std::atomic<int64_t> promised_until_{0};
  std::atomic<bool> is_released_{false};

  mutable Mutex mutex_;
  PartitionInfo info_ QUORATE_GUARDED_BY(mutex_);
  int32_t min_isr_ QUORATE_GUARDED_BY(mutex_) = 1;
  bool resigns_ QUORATE_GUARDED_BY(mutex_) = false;
  std::unique_ptr<partition::Replica> replica_ QUORATE_GUARDED_BY(mutex_);  // of a replicated leader
  LogPosition began_ QUORATE_GUARDED_BY(mutex_);                            // the end of that leader's first log
  std::map<NodeId, SentNotice> notices_ QUORATE_GUARDED_BY(mutex_);         // the last to each follower
  std::vector<partition::Peer> peers_ QUORATE_GUARDED_BY(mutex_);
  std::map<NodeId, Heard> heard_ QUORATE_GUARDED_BY(mutex_);
  partition::WaitingWrites waiting_ QUORATE_GUARDED_BY(mutex_);
  std::map<uint64_t, Done> completions_ QUORATE_GUARDED_BY(mutex_);  // by the tokens of waiting_
  uint64_t last_completion_ QUORATE_GUARDED_BY(mutex_) = 0;
  Instant timer_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_HOSTED_SHARD_H_
