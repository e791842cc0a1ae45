// File: broker/groups/classic/classic_group.h
//
// A group on the classic protocol, whose members assign partitions themselves. Each member sends its subscription in
// JoinGroup. The group's leader receives all subscriptions, and distributes the assignment through SyncGroup. Members
// keep their sessions alive with Heartbeat.
//
// This class handles the requests. The members are in classic_members.h, and the rebalance state machine is in
// classic_rebalance.h.
//
// No member can block a group for ever, because every wait has a deadline:
// * A rebalance begins with the join phase, in which the group waits for each member's JoinGroup. The phase lasts at
//   most as long as the largest rebalance timeout of any member.
// * After the join phase, the same timeout starts again. A member is removed if it doesn't send SyncGroup in time.
// * A member is removed when its session times out, or when the broker that it runs in is gone (hosted_members.h).
// * A member id that was issued with MEMBER_ID_REQUIRED expires if it isn't used within the session timeout.
//
// Rules: K-C1 to K-C37. Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_GROUP_H_
#define QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_GROUP_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/groups/classic/classic_members.h"
#include "broker/groups/classic/classic_rebalance.h"
#include "broker/groups/group.h"
#include "broker/groups/records.h"
#include "wire/errors.h"

namespace quorate::groups {

class ClassicGroup final : public Group {
 public:
  using Group::Group;
  [[nodiscard]] GroupKind kind() const override { return GroupKind::kClassic; }

  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override;
  void Start(Event* event) override;

  void Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) override;
  void OnTime(Event* event) override;
  [[nodiscard]] bool HasOrphans(const MetadataImage& image) const override { return !members_.Orphans(image).empty(); }

  wire::ErrorCode CheckCommit(Event* event, const Caller& caller, const wire::OffsetCommitRequest& request) override;
  bool FenceIfOlderThan(const std::string& member_id, Offset election) override;
  [[nodiscard]] wire::ErrorCode CheckFetch(const wire::OffsetFetchRequest::Group& /*request*/) const override {
    return wire::kNone;
  }
  [[nodiscard]] wire::ErrorCode CheckDelete(absl::string_view topic) const override;
  [[nodiscard]] std::optional<int64_t> UnusedSince(absl::string_view topic, int64_t committed_ms) const override;

  [[nodiscard]] wire::ListGroupsResponse::ListedGroup List() const override;
  [[nodiscard]] bool has_members() const override { return !members_.empty(); }
  [[nodiscard]] bool HasInstance(const std::optional<std::string>& instance_id) const override {
    return members_.instances().MemberOf(instance_id) != nullptr;
  }
  [[nodiscard]] size_t member_count() const override { return members_.size() + members_.reserved(); }
  [[nodiscard]] bool HasMember(const std::string& member_id) const override {
    return members_.CheckMember(member_id, std::nullopt) == wire::kNone;
  }
  [[nodiscard]] size_t member_bytes() const override { return members_.bytes() + rebalance_.protocol_type().size(); }
  [[nodiscard]] bool logged() const override { return rebalance_.logged(); }
  [[nodiscard]] bool busy() const override { return !members_.empty() || members_.has_reserved(); }
  void Delete(Event* event) override { rebalance_.Delete(event); }

  // Returns the group's current state as a record value, for converting the group to the consumer protocol (KIP-848).
  [[nodiscard]] GroupValue Value() const { return rebalance_.Value(); }
  // Ends the group even if it has members. Pending JoinGroup and SyncGroup requests fail with REBALANCE_IN_PROGRESS,
  // which makes their members rejoin.
  void Dissolve(Event* event);

 private:
  void Sync(Event* event, const Caller& caller, uint64_t token, const wire::SyncGroupRequest& request);
  [[nodiscard]] wire::ErrorCode CheckSync(const Caller& caller, const wire::SyncGroupRequest& request) const;
  wire::ErrorCode Heartbeat(Event* event, const wire::HeartbeatRequest& request);
  wire::LeaveGroupResponse Leave(Event* event, const Caller& caller, const wire::LeaveGroupRequest& request);
  [[nodiscard]] wire::DescribeGroupsResponse::DescribedGroup DescribeGroup() const;

  ClassicMembers members_{alarm()};
  ClassicRebalance rebalance_{id(), &members_, alarm()};
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_GROUP_H_
