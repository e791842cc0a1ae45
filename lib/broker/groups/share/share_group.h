// File: broker/groups/share/share_group.h
//
// The membership of a share group (KIP-932). Several members may read one partition, so a member takes its new
// assignment at its next heartbeat, and never waits for another member. The group's progress isn't here, but in
// __share_group_state (broker/shares/coordinator.h). As in Kafka, an empty share group stays until it is deleted.
//
// Only the assignments that members have received are stored. After a failover, the assignor starts from those.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_SHARE_SHARE_GROUP_H_
#define QUORATE_BROKER_GROUPS_SHARE_SHARE_GROUP_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/groups/group.h"
#include "broker/groups/share/share_records.h"

namespace quorate::groups {

// Whether only a share group can serve the request.
bool IsShareRequest(const Request& request);
// Returns Kafka's refusal if the request is a malformed share heartbeat, or suits no group of `group`'s kind. `group`
// is null if there is none. A request that passes may create a share group.
std::optional<Response> RefuseShareMismatch(const Options& options, const Caller& caller, const Request& request,
                                            const Group* group);

class ShareGroup final : public Group {
 public:
  using Group::Group;

  [[nodiscard]] GroupKind kind() const override { return GroupKind::kShare; }

  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override;
  void Start(Event* event) override;

  // For a change of offsets, the response only says whether the group allows it
  // (broker/share_delivery/share_offsets.h).
  void Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) override;
  void OnTime(Event* event) override;

  // A share group has no committed offsets.
  wire::ErrorCode CheckCommit(Event*, const Caller&, const wire::OffsetCommitRequest&) override {
    return wire::kGroupIdNotFound;
  }
  [[nodiscard]] wire::ErrorCode CheckFetch(const wire::OffsetFetchRequest::Group&) const override {
    return wire::kNone;
  }
  [[nodiscard]] wire::ErrorCode CheckDelete(absl::string_view) const override { return wire::kGroupIdNotFound; }
  [[nodiscard]] std::optional<int64_t> UnusedSince(absl::string_view, int64_t) const override { return std::nullopt; }

  [[nodiscard]] wire::ListGroupsResponse::ListedGroup List() const override;
  [[nodiscard]] bool has_members() const override { return !members_.empty(); }
  [[nodiscard]] bool HasMember(const std::string& member_id) const override { return members_.contains(member_id); }
  [[nodiscard]] bool HasInstance(const std::optional<std::string>&) const override { return false; }
  [[nodiscard]] size_t member_count() const override { return members_.size(); }
  [[nodiscard]] size_t member_bytes() const override { return member_bytes_; }
  [[nodiscard]] bool logged() const override { return state_.epoch > 0; }
  [[nodiscard]] bool busy() const override { return has_members(); }
  void Delete(Event* event) override;

 private:
  struct Member {
    ShareMemberValue info;
    ShareAssignmentValue has;
    Partitions target;
    Instant alive_until;
    size_t bytes = 0;  // its part of member_bytes_
  };
  using Members = std::map<std::string, Member>;

  wire::ShareGroupHeartbeatResponse Heartbeat(Event* event, const Caller& caller,
                                              const wire::ShareGroupHeartbeatRequest& request);
  // Returns whether the member's subscription has changed.
  bool Update(Event* event, Members::iterator member, const Caller& caller,
              const wire::ShareGroupHeartbeatRequest& request);
  // Returns whether the member's partitions have changed.
  bool TakeTarget(Event* event, Members::iterator member);
  Members::iterator Remove(Event* event, Members::iterator member);
  void CountBytes(Member* member);
  [[nodiscard]] std::vector<TopicInfo> SubscribedTopics(const MetadataImage& image) const;  // sorted by id
  // Begins an epoch if `members_changed`, or if the subscribed topics have changed.
  void Refresh(Event* event, bool members_changed);
  void Assign(const MetadataImage& image);
  [[nodiscard]] wire::ShareGroupDescribeResponse::DescribedGroup Describe(const MetadataImage& image) const;

  ShareGroupValue state_;
  Members members_;
  size_t member_bytes_ = 0;
  int32_t target_epoch_ = 0;  // the epoch for which the members' targets were computed
  Instant next_target_;
  std::optional<Offset> checked_at_;  // the end of the metadata in which the topics were last looked up
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_SHARE_SHARE_GROUP_H_
