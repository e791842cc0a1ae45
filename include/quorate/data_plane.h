// File: quorate/data_plane.h
//
// Lets the controller manage the partitions of your own service (docs/manual/dividing-work.md).
//
//   class Workers : public quorate::DataPlane {
//     void OnAcquired(const quorate::ShardPtr& shard) override { Start(shard); }
//     void OnHandOver(const quorate::ShardPtr& shard, quorate::Task go) override { Drain(shard, std::move(go)); }
//     void OnLost(const quorate::ShardPtr& shard) override { Abort(shard); }
//   };
//   auto node = quorate::Node::Create(options, {.data_plane = &workers});
//
// The topic config quorate.data.plane selects one of two kinds of topics:
// * `ownership`: each partition has one owner, and no data. Any running node with a data plane can take it over.
// * `replicated`: each replica keeps a log, and you move its bytes. quorate runs the ISR, the high watermark and the
//   elections, so that only a replica with all committed records leads.
//
// The calls about one partition, and the completions of its shards, come one at a time, in order, with no lock held.
// * A ClusterMember makes calls about different partitions on several threads. A call that throws or hangs fails only
//   its shard, as Shard::Fail does.
// * A Node makes all calls on one thread ("quorate-plane"). A call that hangs gets the node fenced until it returns,
//   and an exception halts the node. The data_plane_ fields of NodeOptions change that.
//
// Give your calls timeouts, and allow several threads. With only one, a node whose call hangs can be given partitions
// until NodeOptions::data_plane_stall has passed.
//
// A replicated topic takes these steps (examples/sharded_kv/store.cc). Send the bytes over your own connections, or
// with Shard::Send.
// * Any replica answers DescribeLog, and deletes its log in OnRemoved.
// * From OnFollow on, a follower syncs its log, and sends the bytes of Acknowledge to the leader. It repeats that after
//   each append, and about once a second.
// * The leader passes those bytes to Report, and sends the records after FollowerProgress::end.
// * A follower that the leader finds `diverging` cuts its log at TruncationPoint, and acknowledges again. If
//   TruncationMayLoseRecords, it keeps a copy first.
// * For a write, the leader calls CheckWritable, appends, syncs, calls ReportDurable, and answers when AwaitCommitted
//   completes.
// * A new leader keeps its whole log, and serves the end of it only once AwaitCommitted has covered that. It should
//   append and await a record of its own first, because only then is the inherited end as safe as any write.
// * For a linearizable read, the leader commits an empty record. Or give the topic a lease, and check HoldsLease after
//   you have read committed state.
//
// Writes need no lease. With quorate.lease.ms=0, a dead leader is replaced at once, but a planned move fails the writes
// in flight with an unknown outcome. So make them idempotent, and repeat them.
//
// quorate never touches the logs. A growth of the topic moves no data between them, and the replication throttles and
// `kafka-log-dirs` don't cover them.
#ifndef QUORATE_DATA_PLANE_H_
#define QUORATE_DATA_PLANE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "quorate/record.h"
#include "quorate/types.h"

namespace quorate {

// Of one message or reply between replicas.
inline constexpr size_t kShardMessageBytesMax = 1u << 20;

// The outline of a replica's log. A record's epoch is the token of the leader that first wrote it. For each epoch with
// records, in ascending order, the list has the offset at which they end. So the last entry is the log's end, and an
// empty log has none. Offsets may count records or bytes. Of the epochs in a snapshot of yours, keep at least the last.
using EpochEnds = std::vector<LogPosition>;

// What a leader learns from a follower's acknowledgement.
struct FollowerProgress {
  NodeId replica = kNoNode;
  LogPosition end = {};
  // Set if the follower's log isn't a prefix of the leader's. The acknowledgement then doesn't count. Pass this value
  // to the follower, which cuts its log at TruncationPoint and acknowledges again.
  std::optional<LogPosition> diverging = std::nullopt;
};

// Where a follower with the log `own` must cut it.
[[nodiscard]] Offset TruncationPoint(const EpochEnds& own, LogPosition diverging);
// Whether that cut may remove the last copy of acknowledged records, because a lossy election has come after them. Keep
// a copy of them then. `partition` is Shard::info().
[[nodiscard]] bool TruncationMayLoseRecords(const EpochEnds& own, const PartitionInfo& partition);

// This node's part in one partition, for one leader epoch. Thread-safe; it may outlive the node.
//
// A method that takes `done` either returns an error and drops `done`, or returns OK and runs it exactly once. Timeouts
// must be positive and finite. Once the shard is superseded, calls fail with Reason::kLeadershipLost.
class Shard {
 public:
  using Done = absl::AnyInvocable<void(absl::Status) &&>;
  using Reply = absl::AnyInvocable<void(absl::StatusOr<std::string>) &&>;

  virtual ~Shard() = default;

  [[nodiscard]] virtual const PartitionId& id() const = 0;
  [[nodiscard]] virtual const std::string& topic() const = 0;
  // The fencing token, which is the leader epoch. Each later owner of a key has a higher one, also after
  // the topic has grown or was created anew.
  // It is at least 0, a topic's first one may be higher, and a recovery of the controllers raises it by many millions.
  // An owner that loses its lease, and gets the partition back before another node has had it, may get the same token
  // again. So don't build unique ids from it. Before you start a cluster that is new, or restored from a backup older
  // than its last recovery, reset the tokens in your store.
  [[nodiscard]] virtual int32_t token() const = 0;
  [[nodiscard]] virtual NodeId leader() const = 0;
  [[nodiscard]] virtual bool leads() const = 0;
  // False from the moment at which the node knows that this shard is over. The callback that says so comes later.
  [[nodiscard]] virtual bool is_current() const = 0;
  // The replicas and the ISR, as of now or of the shard's end.
  [[nodiscard]] virtual PartitionInfo info() const = 0;

  // True if no other node will acquire the partition within `at_least` from now, unless you release it first. Always
  // false on a follower, and with quorate.lease.ms=0. Takes no lock. The process may be paused right after the call, so
  // a store outside it must still check the token.
  [[nodiscard]] virtual bool HoldsLease(absl::Duration at_least = absl::ZeroDuration()) const = 0;

  // A leader asks for another one, because it can't serve. The shard ends as usual once another node can take over.
  // A follower leaves the ISR and the eligible leader replicas, which may end the shard. It returns by acknowledging.
  // Until another node can take over, a leader's shard keeps its lease, and its resignation stands. To have the
  // partition tried again on the same node, call Fail.
  virtual absl::Status Resign() = 0;

  // ---- For replicated topics: on the leader ----

  // Fails while too few replicas are in sync to commit anything (min.insync.replicas).
  [[nodiscard]] virtual absl::Status CheckWritable() const = 0;
  // The leader's own log is durable up to `end`.
  virtual absl::Status ReportDurable(Offset end) = 0;
  // Counts a follower's Acknowledge. Report each follower's in their order: a lower position means lost records. Fails
  // if the sender has restarted since, belongs to another leader epoch, or is no replica any more. If the follower has
  // committed records that this leader lacks, the call fails and ends the shard.
  virtual absl::StatusOr<FollowerProgress> Report(absl::string_view acknowledgement) = 0;
  // Completes with OK when every in-sync replica has the log up to `end` on disk. After an error, the next leader may
  // still commit those records.
  virtual absl::Status AwaitCommitted(Offset end, absl::Duration timeout, Done done) = 0;
  // The high watermark. It begins at 0 in each epoch, until the followers have reported.
  [[nodiscard]] virtual Offset committed() const = 0;

  // ---- For replicated topics: on a follower ----

  // Returns the bytes that tell the leader that this replica's log is durable, and ends at `end`. Call it from
  // OnFollow on, even for an empty log. Until then, a member of the ISR holds up all commits, and others stay outside.
  // A new topic begins with all its running replicas in the ISR, and a new leader inherits one. A silent member leaves
  // it after replica.lag.time.max.ms. Meanwhile the leader's node has the problem `follower_silent`, and the errors of
  // AwaitCommitted and CheckWritable name the follower. A follower outside the ISR may load a snapshot of yours first.
  [[nodiscard]] virtual absl::StatusOr<std::string> Acknowledge(LogPosition end) const = 0;

  // ---- For replicated topics: on any replica ----

  // Calls OnMessage of the shard with the same token on `to`, over the nodes' own connections, and completes with its
  // reply. Waits for that node and its shard until the timeout. A message arrives at most once, possibly after its
  // timeout, and may overtake another that has no reply yet. kOverloaded: 64 MiB already wait for that node.
  // Those connections have the TLS and the login of the inter-broker listener.
  virtual absl::Status Send(NodeId to, std::string message, absl::Duration timeout, Reply done) = 0;
  // The log has lost records that were durable. A follower resigns. A leader's shard and lease end at once, even if no
  // other node can take over yet. From now on, describe and acknowledge only the intact beginning of the log.
  // A leader must call it before it writes again. Its successor starts as after Fail.
  virtual absl::Status ReportLostRecords() { return Resign(); }

  // ---- For any shard ----

  // This node can't serve the partition. The shard and its lease end at once, and OnLost follows. The partition is
  // tried again with backoff, on another node if there is one. `why` is logged, and listed among the node's problems.
  // The successor starts once OnLost has returned, and the times that HoldsLease has promised are over.
  // A replica of a replicated topic also resigns, so the election is marked as lossy once all replicas have failed.
  virtual absl::Status Fail(const absl::Status& /*why*/) { return Resign(); }
  // How many partitions the topic has for this shard. A growth ends all its shards, and they keep the old number.
  [[nodiscard]] virtual int32_t partition_count() const { return id().partition + 1; }
  // Whether the key belongs to this shard, and so is covered by its lease and its token.
  [[nodiscard]] bool Owns(absl::string_view key) const {
    return PartitionOfKey(key, partition_count()) == id().partition;
  }
};

using ShardPtr = std::shared_ptr<Shard>;

// A partition has one shard at a time: OnAcquired or OnFollow begins it, and OnLost ends it.
class DataPlane {
 public:
  virtual ~DataPlane() = default;

  // This node owns, or leads, the partition. No earlier owner of its keys holds a lease any more.
  virtual void OnAcquired(const ShardPtr& shard) = 0;
  // The partition moves, and the lease still holds. Finish the work that relies on it, then call `release`, on any
  // thread. That ends the lease, and the successor starts at once. Otherwise it starts when the lease has run out.
  // The node goes on renewing the lease for NodeOptions::data_plane_drain.
  // Meanwhile the metadata and OwnerClient already name the successor.
  virtual void OnHandOver(const ShardPtr& shard, Task release) = 0;
  // The shard is over, and another node may own the partition already. From the return on, change nothing on its
  // behalf.
  virtual void OnLost(const ShardPtr& shard) = 0;

  // ---- For replicated topics ----

  // Syncs and describes the partition's log, while it has no shard. nullopt: this node has nothing of it, not even an
  // empty log. A replica that describes less than it has acknowledged leads only if no other has a better log.
  // A replica that restarts with nothing leads only by an unclean election, so create the log with its first shard.
  // If all in-sync replicas stop, the election waits for all replicas, even for one that has long been down, because
  // any log may be an old copy. With unclean.leader.election.enable, that wait ends within a minute. If the ISR had
  // only one member, the election is marked as lossy even if nothing is lost. An invalid description counts as an
  // exception.
  virtual std::optional<EpochEnds> DescribeLog(const PartitionId& /*id*/) { return std::nullopt; }
  // This node is a follower. Tell the leader where the log ends, with Shard::Acknowledge.
  // If a follower in the ISR doesn't acknowledge for replica.lag.time.max.ms, and at least 2 s, its shard ends, its log
  // is checked, and another shard begins, possibly with the same token. A reassignment that would remove complete
  // replicas can likewise begin new shards.
  virtual void OnFollow(const ShardPtr& /*shard*/) {}
  // A message from Shard::Send. Call `reply` once, on any thread.
  virtual void OnMessage(const ShardPtr& /*shard*/, NodeId /*from*/, const std::string& /*message*/,
                         Shard::Reply reply) {
    std::move(reply)(absl::UnimplementedError("this data plane takes no messages"));
  }
  // The replica has moved to another node, or its topic was deleted. Delete its log.
  virtual void OnRemoved(const PartitionId& /*id*/) {}
  // The partitions that have a log here. Asked after each registration of the node.
  virtual std::vector<PartitionId> ListLogs() { return {}; }
  // A listed log that the metadata don't assign to this node. It was probably removed while the node was down. But the
  // metadata may have been lost too, and the log may be the last copy. So set it aside instead of deleting it.
  virtual void OnStray(const PartitionId& /*id*/) {}
};

}  // namespace quorate

#endif  // QUORATE_DATA_PLANE_H_
