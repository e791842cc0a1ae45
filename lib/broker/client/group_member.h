// File: broker/client/group_member.h
//
// A consumer's membership in a classic group, with eager rebalances. The member joins the group, and computes the
// assignment if it is the group's leader. It then fetches the committed offsets, and sends heartbeats. The consumer
// learns of the results by calling TakeEvent:
//
//   Join → JoinGroup → SyncGroup → OffsetFetch → kAssigned … kRevoked or kLost → Join …
//
// After kRevoked the member goes on sending heartbeats until the consumer commits its offsets and calls Join again. The
// heartbeats keep the coordinator from reassigning a partition that the application is still processing.
//
// Thread-safe. The consumer uses a quorate node in its own process (local_node.h). The protocol runs on that node's
// worker thread; only that thread uses the unguarded fields.
#ifndef QUORATE_BROKER_CLIENT_GROUP_MEMBER_H_
#define QUORATE_BROKER_CLIENT_GROUP_MEMBER_H_

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "broker/client/consumer_offsets.h"
#include "broker/client/local_node.h"
#include "cluster/client/consumer_protocol.h"
#include "quorate/record.h"

namespace quorate::client {

struct GroupEvent {
  enum class Kind : uint8_t { kAssigned, kRevoked, kLost, kError };
  Kind kind = Kind::kError;
  Membership membership = {};     // for kAssigned
  EpochPositions positions = {};  // for kAssigned: the committed offsets, or kNoOffset
  absl::Status error = {};        // for kError; the member keeps trying
};

class GroupMember : public std::enable_shared_from_this<GroupMember> {
 public:
  // `on_event` runs on the node's worker thread whenever a new event is ready for TakeEvent.
  GroupMember(std::shared_ptr<LocalNode> node, ConsumerOptions options, const std::vector<std::string>& topics,
              std::function<void()> on_event)
      : node_(std::move(node)),
        options_(std::move(options)),
        topics_(topics.begin(), topics.end()),
        on_event_(std::move(on_event)) {}

  // Call it once at the start, and once after each kRevoked or kLost.
  void Join();
  // Leaves the group permanently. The member holds `token` until the coordinator has responded to LeaveGroup, or until
  // the member stops retrying. The caller can therefore use the token's deleter to learn when the member has left.
  void Leave(std::shared_ptr<void> token);
  // Call it whenever the application polls. If max_poll_interval passes without a call, the member leaves the group.
  void OnPoll();
  std::optional<GroupEvent> TakeEvent();

 private:
  // Each topic's id and partition count. Both are zero for a missing topic.
  using TopicShapes = std::map<std::string, std::pair<TopicId, int32_t>>;
  using Step = void (GroupMember::*)();

  // These three methods arrange for a member function (`step` or `handle`) to run later on the worker thread. The
  // function is skipped if `attempt_` has changed by then.
  //   After(): runs `step` after a delay.
  //   Then():  returns a callback that passes its result to `handle`.
  //   Send():  sends a request, and passes the response to `handle`.
  void After(absl::Duration delay, Step step);
  template <typename Result>
  LocalNode::Done<Result> Then(void (GroupMember::*handle)(const absl::StatusOr<Result>&));
  template <typename Request, typename Response>
  void Send(Request request, absl::Duration timeout, void (GroupMember::*handle)(const absl::StatusOr<Response>&));

  void SendJoin();
  void OnJoined(const absl::StatusOr<wire::JoinGroupResponse>& response);
  std::vector<wire::SyncGroupRequest::Assignment> AssignAsLeader(const wire::JoinGroupResponse& response);
  void OnSynced(const absl::StatusOr<wire::SyncGroupResponse>& response);
  void RetryJoin(wire::ErrorCode error);
  void FetchOffsets();
  void OnOffsets(const absl::StatusOr<EpochPositions>& positions);
  void SendHeartbeat();
  void OnHeartbeat(const absl::StatusOr<wire::HeartbeatResponse>& response);
  // Starts a rebalance. If the consumer has an assignment, the member reports kRevoked (or kLost, if `lost`) and waits
  // for the call to Join. Otherwise the member sends JoinGroup at once.
  void Rebalance(bool lost);
  void SendLeave(const std::string& member_id, Instant deadline, std::shared_ptr<void> token);
  void Report(GroupEvent event);

  const std::shared_ptr<LocalNode> node_;
  const ConsumerOptions options_;
  const std::set<std::string> topics_;
  const std::function<void()> on_event_;

  uint64_t attempt_ = 0;  // incremented at each JoinGroup and when the membership ends, to cancel older callbacks
  bool has_left_ = false;
  Membership membership_;
  std::vector<TopicPartition> partitions_;
  bool owns_ = false;     // kAssigned was reported, and Join hasn't been called since
  bool revokes_ = false;  // kRevoked or kLost was reported since the last Join
  // The topics' ids and partition counts when this member last computed the group's assignment. Empty unless this
  // member is the group's leader.
  TopicShapes assigned_from_;
  Instant last_response_;  // the time of the last response that kept the session alive

  Mutex mutex_;
  std::deque<GroupEvent> events_ QUORATE_GUARDED_BY(mutex_);  // at most one of each kind
  Instant last_poll_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::client

#endif  // QUORATE_BROKER_CLIENT_GROUP_MEMBER_H_
