// A member of a classic group. A test drives the member one request at a time. The requests go to a Desk, the fixture
// that runs one coordinator in virtual time.
#ifndef QUORATE_TESTS_BROKER_GROUPS_MEMBER_H_
#define QUORATE_TESTS_BROKER_GROUPS_MEMBER_H_

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "broker/groups/coordinator_fixture.h"
#include "wire/errors.h"
#include "wire/writer.h"

namespace quorate::groups {

// Encodes a subscription in version 1 of the consumer protocol.
inline std::string Subscription(const std::vector<std::string>& topics) {
  wire::Writer out;
  out.Int<int16_t>(1);
  out.Int(static_cast<int32_t>(topics.size()));
  for (const std::string& topic : topics) {
    out.Int(static_cast<int16_t>(topic.size()));
    out.Bytes(topic);
  }
  out.Int<int32_t>(-1);
  out.Int<int32_t>(0);
  return std::string(out.own());
}

struct JoinFields {
  std::string group = "g";
  std::string id = {};
  int32_t session_ms = 10'000;
  int32_t rebalance_ms = 5000;
  std::string type = "consumer";
  std::vector<std::string> protocols = {"range"};
  std::string metadata = Subscription({"t"});
  std::optional<std::string> instance = std::nullopt;
  std::optional<std::string> reason = std::nullopt;
};

inline wire::JoinGroupRequest JoinRequest(const JoinFields& fields) {
  wire::JoinGroupRequest request;
  request.group_id = fields.group;
  request.session_timeout_ms = fields.session_ms;
  request.rebalance_timeout_ms = fields.rebalance_ms;
  request.member_id = fields.id;
  request.group_instance_id = fields.instance;
  request.protocol_type = fields.type;
  request.reason = fields.reason;
  for (const std::string& protocol : fields.protocols) request.protocols.push_back({protocol, fields.metadata});
  return request;
}

class Member {
 public:
  explicit Member(Desk* desk, JoinFields fields = {}) : desk_(*desk), fields_(std::move(fields)) {}

  // Sends JoinGroup. A dynamic member without an id first gets one through MEMBER_ID_REQUIRED.
  void Join() {
    fields_.id = id;
    if (id.empty() && !fields_.instance.has_value()) {
      const auto answer = desk_.Ask<wire::JoinGroupResponse>(JoinRequest(fields_));
      CHECK(answer.error_code == wire::kMemberIdRequired);
      fields_.id = id = answer.member_id;
    }
    join = desk_.Begin(JoinRequest(fields_));
    if (HasJoined()) (void)Joined();
  }
  [[nodiscard]] bool HasJoined() const { return desk_.Answer<wire::JoinGroupResponse>(join).has_value(); }
  wire::JoinGroupResponse Joined() {
    REQUIRE(HasJoined());
    auto answer = *desk_.Answer<wire::JoinGroupResponse>(join);
    CHECK(answer.error_code == 0);
    id = answer.member_id;
    generation = answer.generation_id;
    return answer;
  }

  [[nodiscard]] wire::SyncGroupRequest SyncRequest(const std::map<std::string, std::string>& assignment) const {
    wire::SyncGroupRequest request;
    request.group_id = fields_.group;
    request.generation_id = generation;
    request.member_id = id;
    request.group_instance_id = fields_.instance;
    request.protocol_type = "consumer";
    request.protocol_name = "range";
    for (const auto& [member, bytes] : assignment) request.assignments.push_back({member, bytes});
    return request;
  }
  void Sync(const std::map<std::string, std::string>& assignment) {
    if (HasJoined()) (void)Joined();
    sync_ = desk_.Begin(SyncRequest(assignment));
  }
  [[nodiscard]] bool HasSynced() const { return desk_.Answer<wire::SyncGroupResponse>(sync_).has_value(); }
  [[nodiscard]] wire::SyncGroupResponse Synced() const {
    REQUIRE(HasSynced());
    return *desk_.Answer<wire::SyncGroupResponse>(sync_);
  }
  int16_t SyncError() { return desk_.Ask<wire::SyncGroupResponse>(SyncRequest({})).error_code; }

  int16_t Heartbeat() {
    return desk_
        .Ask<wire::HeartbeatResponse>(wire::HeartbeatRequest{.group_id = fields_.group,
                                                             .generation_id = generation,
                                                             .member_id = id,
                                                             .group_instance_id = fields_.instance})
        .error_code;
  }
  int16_t Commit(int64_t offset) {
    wire::OffsetCommitRequest request;
    request.group_id = fields_.group;
    request.generation_id_or_member_epoch = generation;
    request.member_id = id;
    request.group_instance_id = fields_.instance;
    request.topics = {
        {.name = "t", .topic_id = {}, .partitions = {{.partition_index = 0, .committed_offset = offset}}}};
    return desk_.Ask<wire::OffsetCommitResponse>(request, 9).topics.at(0).partitions.at(0).error_code;
  }
  int64_t Committed() {
    wire::OffsetFetchRequest request;
    request.group_id = fields_.group;
    request.topics.emplace().push_back({.name = "t", .partition_indexes = std::vector<int32_t>{0}});
    return desk_.Ask<wire::OffsetFetchResponse>(request, 7).topics.at(0).partitions.at(0).committed_offset;
  }

  // Completes JoinGroup and SyncGroup as the group's only member. The member's id is used as the bytes of its
  // assignment.
  void Settle() {
    Join();
    Sync({{id, id}});
    CHECK(Synced().error_code == 0);
  }

  std::string id;
  int32_t generation = -1;
  uint64_t join = 0;

 private:
  Desk& desk_;
  JoinFields fields_;
  uint64_t sync_ = 0;
};

// Completes JoinGroup and SyncGroup for all `members`, with the first as the group's leader. Each member's id is used
// as the bytes of its assignment.
inline void SettleAll(const std::vector<Member*>& members) {
  for (Member* member : members) member->Join();
  if (!members.front()->HasJoined() || members.front()->Joined().members.size() < members.size()) {
    members.front()->Join();
  }
  std::map<std::string, std::string> assignment;
  for (Member* member : members) {
    (void)member->Joined();
    assignment[member->id] = member->id;
  }
  for (Member* member : members) member->Sync(assignment);
  for (Member* member : members) CHECK(member->Synced().error_code == 0);
}

}  // namespace quorate::groups

#endif  // QUORATE_TESTS_BROKER_GROUPS_MEMBER_H_
