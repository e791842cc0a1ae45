// File: groups/classic_join.h
//
// Handles one JoinGroup of a classic group: a client becomes a member, or a member renews its subscription.
//
// One thread at a time.
#ifndef QUORATE_GROUPS_CLASSIC_JOIN_H_
#define QUORATE_GROUPS_CLASSIC_JOIN_H_

#include <cstdint>
#include <string>
#include <vector>

#include "groups/classic/classic_members.h"
#include "groups/classic/classic_rebalance.h"
#include "wire/errors.h"

namespace quorate::groups {

struct Joining {
  const Caller& caller;
  uint64_t token;
  const wire::JoinGroupRequest& request;
};

class ClassicJoin {
 public:
  ClassicJoin(ClassicMembers* members, ClassicRebalance* rebalance) : members_(*members), rebalance_(*rebalance) {}

  // Responds at once, or parks the request until the join phase ends.
  void Join(Event* event, const Joining& joining);

 private:
  [[nodiscard]] wire::ErrorCode CheckJoin(const Event& event, const wire::JoinGroupRequest& request) const;
  [[nodiscard]] bool HasRoom(const Event& event, const ClassicMember* known) const;
  [[nodiscard]] bool Suits(const wire::JoinGroupRequest& request, const ClassicMember* known) const;
  void GiveId(Event* event, const Joining& joining);
  void Admit(Event* event, const Joining& joining, const std::string& id);
  void JoinAgain(Event* event, const Joining& joining, ClassicMember* member);
  void ComeBack(Event* event, const Joining& joining, const std::string& old_id);
  [[nodiscard]] std::vector<std::string> TopicsOf(const ClassicMember& member) const;
  void Update(const Joining& joining, ClassicMember* member);

  ClassicMembers& members_;
  ClassicRebalance& rebalance_;
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_CLASSIC_JOIN_H_
