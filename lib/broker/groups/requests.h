// File: broker/groups/requests.h
//
// The requests and responses of a group coordinator. They are Kafka's own messages, but each request must name at most
// one group. If a client's request names several groups, the caller splits the request and merges the responses. These
// types only hold data, and do no locking.
#ifndef QUORATE_BROKER_GROUPS_REQUESTS_H_
#define QUORATE_BROKER_GROUPS_REQUESTS_H_

#include <cstdint>
#include <memory>
#include <string>
#include <variant>

#include "absl/strings/string_view.h"
#include "base/call_context.h"
#include "wire/errors.h"
#include "wire/messages/consumer_groups.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"
#include "wire/messages/share_groups.h"
#include "wire/messages/transactions.h"

namespace quorate::groups {

// Asks the group coordinator to end a producer's transaction (K-T8). The coordinator applies or discards the
// transaction's pending offsets in all groups, and appends the COMMIT or ABORT marker.
struct MarkerRequest {
  int64_t producer_id = -1;
  int16_t producer_epoch = -1;
  bool commit = false;
  int32_t coordinator_epoch = -1;  // the transaction coordinator's epoch
  bool bumps_epoch = false;        // whether ending the transaction bumps the producer epoch (K-T11)
};
struct MarkerResponse {
  wire::ErrorCode error_code = wire::kNone;
};

// Request and Response list their types in the same order.
using Request =
    std::variant<wire::JoinGroupRequest, wire::SyncGroupRequest, wire::HeartbeatRequest, wire::LeaveGroupRequest,
                 wire::OffsetCommitRequest, wire::OffsetFetchRequest, wire::OffsetDeleteRequest,
                 wire::ListGroupsRequest, wire::DescribeGroupsRequest, wire::DeleteGroupsRequest,
                 wire::ConsumerGroupHeartbeatRequest, wire::ConsumerGroupDescribeRequest, wire::TxnOffsetCommitRequest,
                 MarkerRequest, wire::ShareGroupHeartbeatRequest, wire::ShareGroupDescribeRequest,
                 wire::DescribeShareGroupOffsetsRequest, wire::AlterShareGroupOffsetsRequest,
                 wire::DeleteShareGroupOffsetsRequest>;
using Response =
    std::variant<wire::JoinGroupResponse, wire::SyncGroupResponse, wire::HeartbeatResponse, wire::LeaveGroupResponse,
                 wire::OffsetCommitResponse, wire::OffsetFetchResponse, wire::OffsetDeleteResponse,
                 wire::ListGroupsResponse, wire::DescribeGroupsResponse, wire::DeleteGroupsResponse,
                 wire::ConsumerGroupHeartbeatResponse, wire::ConsumerGroupDescribeResponse,
                 wire::TxnOffsetCommitResponse, MarkerResponse, wire::ShareGroupHeartbeatResponse,
                 wire::ShareGroupDescribeResponse, wire::DescribeShareGroupOffsetsResponse,
                 wire::AlterShareGroupOffsetsResponse, wire::DeleteShareGroupOffsetsResponse>;

inline constexpr size_t kShareMemberIdBytesMax = 36;  // as in Kafka

// The client that sent a request.
struct Caller {
  int16_t version = 0;  // the request's API version
  std::string client_id;
  std::string host;                                      // "/127.0.0.1", as Kafka writes it
  std::shared_ptr<const TopicFilter> topic_filter = {};  // the topics that this client's regexes may match
};

// Returns the id of the group that a request names. That id determines which partition of __consumer_offsets handles
// the request. A request with a list of groups must already have been split to name one. ListGroups names no group, and
// goes to every partition.
const std::string& GroupOf(const Request& request);

// Returns a response that only reports `error`. The error code goes into the field that a client of this `version`
// reads. For example, an OffsetCommit response carries the error code in each partition.
Response Refuse(const Request& request, int16_t version, wire::ErrorCode error);
// The same with a text, if the response or its groups have a field for one.
Response Refuse(const Request& request, int16_t version, wire::ErrorCode error, absl::string_view message);
// Describes a group that isn't a classic one. `why` completes the sentence "Group NAME …".
wire::DescribeGroupsResponse DescribeDeadGroup(const std::string& id, int16_t version, absl::string_view why);

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_REQUESTS_H_
