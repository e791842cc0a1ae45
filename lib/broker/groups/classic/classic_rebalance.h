// File: broker/groups/classic/classic_rebalance.h
//
// The state machine of a classic group. It runs each rebalance, from the membership change to the new assignment. It
// also writes the group's record to __consumer_offsets.
//
//   Empty ──join──▶ Preparing ──all members joined──▶ Completing ──the leader's assignment──▶ Stable
//     ▲                 │ ▲                               │                                      │
//     └── no members ───┘ └──────── a member joins, leaves or changes its subscription ──────────┘
//
// A new generation begins whenever the join phase (the state Preparing) ends. Requests from older generations are
// refused. The group's record holds the last generation that received an assignment, and a new coordinator resumes from
// that generation.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_REBALANCE_H_
#define QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_REBALANCE_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "absl/strings/string_view.h"
#include "broker/groups/classic/classic_members.h"

namespace quorate::groups {

enum class ClassicState : uint8_t { kEmpty, kPreparing, kCompleting, kStable };

class ClassicRebalance {
 public:
  // The arguments belong to the group, and must outlive this object.
  ClassicRebalance(const std::string& group_id, ClassicMembers* members, Alarm* alarm)
      : group_id_(group_id), members_(*members), alarm_(alarm) {}

  // ---- Generations ----
  void OnNewcomer(Event* event);
  void OnChange(Event* event, const char* reason);  // call it when a member joins, leaves or resubscribes
  void OnTime(Event* event);
  void EndJoinPhase(Event* event);  // does nothing while the group must still wait for members
  void TakeAssignment(Event* event, const wire::SyncGroupRequest& request);
  [[nodiscard]] wire::JoinGroupResponse Joined(const ClassicMember& member) const;
  [[nodiscard]] wire::SyncGroupResponse Synced(const ClassicMember& member) const;
  void ReadSubscriptions();
  void set_protocol_type(const std::string& type) { protocol_type_ = type; }

  // ---- The log ----
  void Load(const GroupValue& group, bool logged);
  [[nodiscard]] GroupValue Value() const;
  // Appends the group's record. Returns false, and appends nothing, if the record doesn't fit into a batch.
  [[nodiscard]] bool Log(Event* event);
  void Delete(Event* event);

  [[nodiscard]] ClassicState state() const { return state_; }
  [[nodiscard]] int64_t state_ms() const { return state_ms_; }
  [[nodiscard]] int32_t generation() const { return generation_; }
  [[nodiscard]] const std::string& protocol_type() const { return protocol_type_; }
  [[nodiscard]] const std::string& protocol() const { return protocol_; }
  [[nodiscard]] bool logged() const { return logged_; }
  // Returns true if a member of this generation subscribes to the topic, or if the subscriptions are unknown.
  [[nodiscard]] bool MayRead(absl::string_view topic) const {
    return !subscribed_.has_value() || subscribed_->contains(topic);
  }

 private:
  void Rebalance(Event* event, const char* reason);
  void BeginGeneration(Event* event);
  void SetState(const Event& event, ClassicState state);

  const std::string& group_id_;
  ClassicMembers& members_;
  Alarm* const alarm_;

  ClassicState state_ = ClassicState::kEmpty;
  int64_t state_ms_ = -1;  // the wall-clock time of the last state change
  int32_t generation_ = 0;
  std::string protocol_type_;  // empty while the group only stores offsets and no member has joined
  std::string protocol_;
  // The topics that the members subscribe to, or nullopt if their subscriptions can't be parsed.
  std::optional<std::set<std::string, std::less<>>> subscribed_;
  bool logged_ = false;

  // ---- Preparing ----
  Instant join_ends_;
  // When members join an empty group, the join phase is extended as long as more new members keep arriving. This field
  // holds the latest time at which the extended phase may end. It is nullopt if the group wasn't empty.
  std::optional<Instant> gather_until_;
  bool member_joined_ = false;
  // ---- Completing and Stable ----
  Instant sync_ends_ = Instant::Infinite();
};

}  // namespace quorate::groups

#endif  // QUORATE_BROKER_GROUPS_CLASSIC_CLASSIC_REBALANCE_H_
