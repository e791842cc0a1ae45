// File: multiraft/health/groups_owner.h
//
// What a host's health needs to know from whoever has made its groups. The defaults are those of a QuorumHost.
//
// Any thread may call the functions, until the host has stopped. They must not block.
#ifndef QUORATE_MULTIRAFT_HEALTH_GROUPS_OWNER_H_
#define QUORATE_MULTIRAFT_HEALTH_GROUPS_OWNER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorate/types.h"

namespace quorate::multiraft {

struct GroupPurpose {
  std::string topic = {};  // empty: only its id names the group
  int32_t partition = 0;
  size_t voters = 0;        // that it should have, whatever voters_min says
  bool is_shelved = false;  // its replica is meant to be closed
};

inline std::string NameOfGroup(const ClusterId& group, const GroupPurpose& purpose) {
  return purpose.topic.empty() ? "group " + group.ToString() : absl::StrCat(purpose.topic, "-", purpose.partition);
}

struct GroupsOwner {
  QuorumOwner kind = QuorumOwner::kHost;
  std::function<GroupPurpose(const ClusterId&)> purpose = [](const ClusterId&) { return GroupPurpose(); };
  std::function<bool()> has_named_hosts = [] { return true; };
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_GROUPS_OWNER_H_
