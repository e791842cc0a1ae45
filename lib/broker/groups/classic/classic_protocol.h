// File: broker/groups/classic/classic_protocol.h
//
// Helpers for members that use the classic protocol (JoinGroup, SyncGroup). Such a member can belong to a classic group
// or to a KIP-848 group, so both kinds of groups use these helpers.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_PROTOCOL_H_
#define QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_PROTOCOL_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/groups/coordinator.h"
#include "broker/groups/requests.h"
#include "quorate/environment.h"
#include "wire/errors.h"

namespace quorate::groups {

// Starting with this JoinGroup version, a new client first gets a member id and then joins with that id (KIP-394). In
// older versions a client joins in one step. If that client misses the response, it retries as a new member, and its
// first attempt remains in the group as a stale member.
inline constexpr int16_t kJoinWithId = 4;

inline wire::JoinGroupResponse RefuseJoin(wire::ErrorCode error, const std::string& member_id) {
  wire::JoinGroupResponse response;
  response.error_code = error;
  response.member_id = member_id;
  return response;
}

inline bool HasValidSession(const Options& options, const wire::JoinGroupRequest& request) {
  const absl::Duration session = absl::Milliseconds(request.session_timeout_ms);
  return session >= options.session_timeout_min && session <= options.session_timeout_max;
}

// JoinGroup version 0 has no rebalance timeout, so the session timeout is used instead.
inline int32_t RebalanceTimeoutMs(const wire::JoinGroupRequest& request) {
  return request.rebalance_timeout_ms > 0 ? request.rebalance_timeout_ms : request.session_timeout_ms;
}

// Calls `leave` with the member id and instance id of each member that the request names, and collects the error codes.
// Up to version 2 the request names one member. Later versions may name several, and may come from an admin tool.
inline wire::LeaveGroupResponse LeaveEach(
    const Caller& caller, const wire::LeaveGroupRequest& request,
    absl::FunctionRef<wire::ErrorCode(const std::string&, const std::optional<std::string>&)> leave) {
  wire::LeaveGroupResponse response;
  if (caller.version < 3) {
    response.error_code = leave(request.member_id, std::nullopt);
    return response;
  }
  for (const auto& member : request.members) {
    response.members.push_back({.member_id = member.member_id,
                                .group_instance_id = member.group_instance_id,
                                .error_code = leave(member.member_id, member.group_instance_id)});
  }
  return response;
}

// The functions below encode and decode the subscriptions and assignments of protocol type "consumer". In a classic
// group the broker relays these messages, and reads only the list of subscribed topics. It needs that list so that it
// doesn't expire the offsets of those topics. In a KIP-848 group the broker computes the assignment itself, and encodes
// it for the members that use the classic protocol (consumer_group.cc).

inline constexpr absl::string_view kConsumerProtocolType = "consumer";

// Returns the topics of a member's subscription, or nullopt if they can't be parsed. The fields after the topic list
// may be missing, because some clients omit them even in versions that require them.
std::optional<std::vector<std::string>> SubscribedTopics(absl::string_view subscription);

struct NamedPartitions {
  std::string topic;
  std::vector<int32_t> partitions;
  friend bool operator==(const NamedPartitions&, const NamedPartitions&) = default;
};

struct ConsumerSubscription {
  int16_t version = 0;
  std::vector<std::string> topics;
  std::vector<NamedPartitions> owned;  // the partitions that the member still owns; none before version 1
};
// Like SubscribedTopics, but also reads the owned partitions.
std::optional<ConsumerSubscription> ReadSubscription(absl::string_view subscription);

std::string WriteAssignment(int16_t version, const std::vector<NamedPartitions>& partitions);
// An assignment that can't be parsed counts as empty.
std::vector<NamedPartitions> ReadAssignment(absl::string_view assignment);

// Generates a member id in Kafka's form, PREFIX-UUID. The prefix lets operators recognise the client.
std::string MakeMemberId(absl::string_view prefix, Random* random);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_PROTOCOL_H_
