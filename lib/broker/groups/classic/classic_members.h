// File: broker/groups/classic/classic_members.h
//
// ClassicMembers holds the members of a classic group, with their sessions, protocols and pending requests. It knows
// which member is the leader. ClassicMembers also tracks reserved member ids. An id becomes reserved when the
// coordinator sends it in a MEMBER_ID_REQUIRED response. It stays reserved until the client joins with that id, or the
// reservation expires. ClassicRebalance (classic_rebalance.h) tracks the group's generation.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_MEMBERS_H_
#define QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_MEMBERS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/groups/group.h"
#include "broker/groups/hosted_members.h"
#include "broker/groups/records.h"
#include "wire/errors.h"

namespace quorate::groups {

struct ClassicMember {
  using Protocols = std::vector<wire::JoinGroupRequest::Protocol>;

  std::string id;
  std::optional<std::string> instance_id;  // set for a static member, which keeps its place across restarts
  std::string client_id;
  std::string host;
  int32_t session_timeout_ms = 0;
  int32_t rebalance_timeout_ms = 0;
  Protocols protocols;  // most preferred first
  std::string assignment;

  Instant alive_until;
  std::optional<uint64_t> join;  // identifies the member's JoinGroup request while it awaits a response
  std::optional<uint64_t> sync;  // identifies the member's SyncGroup request while it awaits a response
  bool owes_sync = false;        // the member has joined this generation, but hasn't sent SyncGroup yet
  bool newcomer = true;          // the member hasn't been part of any generation yet
  size_t counted_bytes = 0;      // the member's part of ClassicMembers::bytes()

  // The metadata log's end when the member last had no positions. 0 if it comes from an earlier coordinator.
  Offset positions_since;
  bool is_fenced = false;  // its commits and heartbeats fail until it rejoins, so that it drops its positions
};

// The metadata that a member has sent for one protocol; empty if it doesn't support that protocol.
const std::string& MetadataFor(const ClassicMember& member, absl::string_view protocol);

class ClassicMembers {
 public:
  explicit ClassicMembers(Alarm* alarm) : alarm_(alarm) {}

  // ---- Joining and leaving ----
  // Replaces all members with the members in `group`, which was read from __consumer_offsets.
  void Load(const GroupValue& group);
  // Reserves an issued member id until the deadline. While an id is reserved, a rebalance waits for that client's
  // JoinGroup, even if all members have already rejoined.
  void Reserve(const std::string& id, Instant until, const std::optional<wire::HostBroker>& host);
  // Ends the reservation of `id`. Returns false if the id wasn't reserved.
  bool Release(const std::string& id);
  ClassicMember* Add(const std::string& id, const std::optional<std::string>& instance_id);
  ClassicMember* Rename(Event* event, const std::string& old_id, const std::string& new_id);
  void SetProtocols(ClassicMember* member, ClassicMember::Protocols protocols);
  void SetAssignment(ClassicMember* member, std::string assignment);
  void Remove(Event* event, const std::string& id);
  // Removes the dynamic (non-static) members that haven't rejoined.
  void DropAbsent(Event* event);
  // Removes the members whose session has expired. `sync_is_over` means that the deadline for SyncGroup has passed, so
  // members that haven't sent SyncGroup are removed too. Returns true if any member was removed.
  bool DropLate(Event* event, bool sync_is_over);
  // Returns the members and the reserved ids whose broker is gone.
  [[nodiscard]] std::vector<std::string> Orphans(const MetadataImage& image) const;
  // Removes them. Returns true if a member was among them.
  bool DropOrphans(Event* event);
  void KeepAlive(Event* event, ClassicMember* member);
  void ScheduleWake();

  // ---- Waiting ----
  void WaitForJoin(Event* event, uint64_t token, ClassicMember* member);
  // These three functions respond to the member's pending JoinGroup or SyncGroup. They do nothing if none is pending.
  void CompleteJoin(Event* event, ClassicMember* member, wire::JoinGroupResponse response);
  void CompleteSync(Event* event, ClassicMember* member, wire::SyncGroupResponse response, bool after_log = false);
  void RefuseSync(Event* event, ClassicMember* member, wire::ErrorCode error);

  // ---- The members together ----
  void ChooseLeader();
  [[nodiscard]] std::string ChooseProtocol() const;
  [[nodiscard]] absl::Duration RebalanceTimeout() const;
  // Returns true if `protocols` contains a protocol that all other members support. If an existing member has sent
  // `protocols`, pass that member as `known`, so that the check skips it. For a new member, pass null.
  [[nodiscard]] bool OthersKnowOneOf(const ClassicMember::Protocols& protocols, const ClassicMember* known) const;

  // ---- Looking up ----
  // The member that the request refers to, by instance id or member id. Null for a new member.
  [[nodiscard]] const ClassicMember* Known(const wire::JoinGroupRequest& request) const;
  // Returns NONE, UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID.
  [[nodiscard]] wire::ErrorCode CheckMember(const std::string& id, const std::optional<std::string>& instance_id) const;
  // Returns null if there is no such member.
  [[nodiscard]] ClassicMember* Find(const std::string& id);
  [[nodiscard]] bool IsReserved(const std::string& id) const { return pending_.contains(id); }
  [[nodiscard]] size_t reserved() const { return pending_.size(); }
  [[nodiscard]] bool has_reserved() const { return !pending_.empty(); }
  [[nodiscard]] const StaticMembers& instances() const { return instances_; }
  [[nodiscard]] const std::string& leader() const { return leader_; }
  [[nodiscard]] size_t joins() const { return joins_; }
  [[nodiscard]] size_t metadata_bytes() const { return metadata_bytes_; }
  // An estimate of the memory that the members and the reserved ids take.
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] size_t size() const { return members_.size(); }
  [[nodiscard]] bool empty() const { return members_.empty(); }
  [[nodiscard]] auto begin() { return members_.begin(); }
  [[nodiscard]] auto end() { return members_.end(); }
  [[nodiscard]] auto begin() const { return members_.begin(); }
  [[nodiscard]] auto end() const { return members_.end(); }

 private:
  struct Reservation {
    Instant until;
    std::optional<wire::HostBroker> host;
  };

  void Recount(ClassicMember* member);

  Alarm* alarm_;
  size_t bytes_ = 0;
  std::map<std::string, ClassicMember> members_;
  StaticMembers instances_;
  std::string leader_;
  std::map<std::string, size_t, std::less<>> supporters_;  // protocol → how many members support it
  size_t metadata_bytes_ = 0;                              // the total size of all members' protocol metadata
  size_t joins_ = 0;                                       // how many members await a JoinGroup response
  std::map<std::string, Reservation> pending_;             // by reserved member id
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_MEMBERS_H_
