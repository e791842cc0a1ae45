// File: broker/groups/consumer/consumer_group.h
//
// A group on the consumer protocol (KIP-848), in which the broker assigns partitions. A member uses its heartbeats to
// join, to leave, and to report its subscription and owned partitions. The heartbeat response carries the new
// assignment.
//
// A group consists of its topics, its members and its epochs (consumer_topics.h, consumer_members.h,
// consumer_epochs.h). This class forwards requests to those three parts. When the log is replayed, it passes each
// record to the part that the record belongs to. This class also validates offset requests, and describes the group for
// ListGroups and ConsumerGroupDescribe.
//
// A member is removed if its session expires, or if it doesn't revoke partitions within its rebalance timeout. A static
// member can leave temporarily by sending member epoch -2. The next member that joins with the same instance id
// inherits the absent member's assignment.
//
// Target assignments are computed during heartbeats, so an idle group costs nothing. The only background work is
// matching regular expressions against a large number of topics (consumer_topics.h).
//
// See rules K-G1 to K-G11 in docs/internals/rules.md. Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_GROUP_H_
#define QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_GROUP_H_

#include <cstdint>
#include <optional>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "broker/groups/consumer/consumer_epochs.h"
#include "broker/groups/consumer/consumer_members.h"
#include "broker/groups/consumer/consumer_topics.h"
#include "broker/groups/group.h"
#include "wire/errors.h"

namespace quorate::groups {

class ConsumerGroup final : public Group {
 public:
  using Group::Group;

  [[nodiscard]] GroupKind kind() const override { return GroupKind::kConsumer; }

  absl::Status Replay(absl::string_view key, std::optional<absl::string_view> value) override;
  void Start(Event* event) override { members_.Start(event); }

  void Handle(Event* event, const Caller& caller, uint64_t token, const Request& request) override;
  void OnTime(Event* event) override;
  [[nodiscard]] bool HasOrphans(const MetadataImage& image) const override { return !members_.Orphans(image).empty(); }

  wire::ErrorCode CheckCommit(Event* event, const Caller& caller, const wire::OffsetCommitRequest& request) override;
  [[nodiscard]] bool HasOwnedSinceEpoch(const wire::OffsetCommitRequest& request, const PartitionId& id) const override;
  [[nodiscard]] wire::ErrorCode CheckFetch(const wire::OffsetFetchRequest::Group& request) const override;
  [[nodiscard]] wire::ErrorCode CheckDelete(absl::string_view topic) const override;
  [[nodiscard]] std::optional<int64_t> UnusedSince(absl::string_view topic, int64_t committed_ms) const override;

  [[nodiscard]] wire::ListGroupsResponse::ListedGroup List() const override;
  [[nodiscard]] bool has_members() const override { return !members_.empty(); }
  [[nodiscard]] bool HasInstance(const std::optional<std::string>& instance_id) const override {
    return members_.instances().MemberOf(instance_id) != nullptr;
  }
  [[nodiscard]] size_t member_count() const override { return members_.size(); }
  [[nodiscard]] bool HasMember(const std::string& member_id) const override {
    return members_.Find(member_id) != nullptr;
  }
  [[nodiscard]] size_t member_bytes() const override { return members_.bytes(); }
  [[nodiscard]] bool logged() const override { return epochs_.logged(); }
  [[nodiscard]] bool busy() const override { return !members_.empty(); }
  void Delete(Event* event) override { epochs_.Delete(event); }

  // Imports the members of a classic group into this new group. If the members can't be imported, changes nothing and
  // returns false.
  bool Import(Event* event, const GroupValue& classic);

 private:
  [[nodiscard]] wire::ConsumerGroupDescribeResponse::DescribedGroup Describe(const MetadataImage& image) const;

  ConsumerTopics topics_{id(), alarm()};
  ConsumerMembers members_{id(), &topics_, alarm()};
  ConsumerEpochs epochs_{&members_, &topics_, alarm()};
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CONSUMER_CONSUMER_GROUP_H_
