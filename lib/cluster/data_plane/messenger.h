// File: cluster/data_plane/messenger.h
//
// Carries the shards' messages between nodes, in ShardMessages requests. There are four kinds: an application's
// *call*, its *reply*, the *release* of a lease, and a leader's *notice* to a follower (hosted_shard.h).
//
// Each peer has one queue and at most one request in flight, so many small messages share a request. The receiver
// responds without waiting for its application, and replies travel in its own requests. So a slow call delays no other.
//
// A message is sent again, until its deadline, if it certainly hasn't arrived or its receiver isn't ready. All but
// calls are idempotent, so they are also repeated after a broken connection.
//
// Thread-safe. The channel is used only on the table's thread.
#ifndef QUORATE_CLUSTER_DATA_PLANE_MESSENGER_H_
#define QUORATE_CLUSTER_DATA_PLANE_MESSENGER_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "cluster/data_plane/shard_context.h"
#include "cluster/replication/replica_channel.h"
#include "quorate/data_plane.h"
#include "wire/messages/quorate.h"

namespace quorate::shards {

using ShardMessage = wire::ShardMessagesRequest::ShardMessage;

// The numbers of both enums are on the wire. The kind 2 is retired.
enum MessageKind : int8_t { kCallMessage = 0, kReplyMessage = 1, kNoticeMessage = 3 };
enum Verdict : int32_t { kTaken = 0, kNotYet = 1, kOutdated = 2 };

class Messenger : public std::enable_shared_from_this<Messenger> {
 public:
  // `first_call` is random, so that a reply to an earlier process matches no call.
  Messenger(std::shared_ptr<ShardContext> context, broker::ReplicaChannel* channel, uint64_t first_call)
      : context_(std::move(context)), channel_(channel), last_call_(static_cast<int64_t>(first_call >> 2)) {}

  // As Shard::Send.
  absl::Status Call(ShardPtr shard, NodeId to, std::string message, absl::Duration timeout, Shard::Reply done);
  void Notify(NodeId to, const PartitionId& id, int32_t token, std::string notice);

  // Returns the callback with which the application replies, or null if too many calls have no reply yet.
  Shard::Reply Admit(NodeId from, const ShardMessage& call);
  void OnReply(NodeId from, ShardMessage reply);

  // Fails all calls, and sends nothing more.
  void Stop();

 private:
  class Responder;
  struct Outgoing {
    ShardMessage message;
    Instant deadline;
    int refusals = 0;
  };
  struct Peer {
    std::deque<Outgoing> queue;
    size_t call_bytes = 0;   // of the calls that haven't completed
    size_t reply_bytes = 0;  // of the replies that haven't arrived
    bool is_busy = false;    // a request is scheduled or in flight
    int failures = 0;
    absl::Status last_failure;
  };
  struct PendingCall {
    ShardPtr shard;
    NodeId to;
    size_t bytes = 0;
    Instant deadline;
    Shard::Reply done;
    bool may_have_arrived = false;
  };

  void Respond(NodeId to, int64_t call, size_t admitted_bytes, absl::StatusOr<std::string> result);
  void Enqueue(NodeId to, Outgoing outgoing) QUORATE_REQUIRES(mutex_);
  void ScheduleFlush(NodeId to, absl::Duration delay) QUORATE_REQUIRES(mutex_);
  bool IsWanted(const Outgoing& outgoing, Instant now) QUORATE_REQUIRES(mutex_);
  void Forget(NodeId to, const Outgoing& outgoing) QUORATE_REQUIRES(mutex_);
  void Complete(int64_t call, absl::StatusOr<std::string> result) QUORATE_REQUIRES(mutex_);
  void NoteArrival(const Outgoing& outgoing, bool may_have_arrived) QUORATE_REQUIRES(mutex_);
  void ArmTimer() QUORATE_REQUIRES(mutex_);
  void OnTimer(Instant when);
  void Flush(NodeId to);
  void OnFailed(NodeId to, std::vector<Outgoing> sent, const absl::Status& why) QUORATE_REQUIRES(mutex_);
  void OnVerdicts(NodeId to, std::vector<Outgoing> sent, const std::vector<int32_t>& verdicts) QUORATE_REQUIRES(mutex_);

  const std::shared_ptr<ShardContext> context_;
  broker::ReplicaChannel* const channel_;

  mutable Mutex mutex_;
  std::map<NodeId, Peer> peers_ QUORATE_GUARDED_BY(mutex_);
  std::map<int64_t, PendingCall> calls_ QUORATE_GUARDED_BY(mutex_);
  std::set<std::pair<Instant, int64_t>> deadlines_ QUORATE_GUARDED_BY(mutex_);  // of calls_
  Instant timer_at_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
  int64_t last_call_ QUORATE_GUARDED_BY(mutex_);
  size_t admitted_bytes_ QUORATE_GUARDED_BY(mutex_) = 0;  // of the peers' calls that have no reply yet
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_MESSENGER_H_
