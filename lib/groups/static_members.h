// File: groups/static_members.h
//
// The static members of a group (KIP-345). An instance id survives a restart of its client. The member id changes,
// which fences the previous incarnation.
//
// Values; one thread at a time.
#ifndef QUORATE_GROUPS_STATIC_MEMBERS_H_
#define QUORATE_GROUPS_STATIC_MEMBERS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "wire/errors.h"

namespace quorate::groups {

class StaticMembers {
 public:
  using InstanceId = std::optional<std::string>;  // none: the member isn't static, and isn't tracked

  void Set(const InstanceId& instance_id, const std::string& member_id) {
    if (instance_id.has_value()) member_ids_[*instance_id] = member_id;
  }
  void Erase(const InstanceId& instance_id) {
    if (instance_id.has_value()) member_ids_.erase(*instance_id);
  }
  // Null: no member has that instance id.
  [[nodiscard]] const std::string* MemberOf(const InstanceId& instance_id) const {
    const auto found = instance_id.has_value() ? member_ids_.find(*instance_id) : member_ids_.end();
    return found == member_ids_.end() ? nullptr : &found->second;
  }
  // The member id that a LeaveGroup refers to. Tools name members by their instance id alone.
  [[nodiscard]] std::string Leaving(const std::string& member_id, const InstanceId& instance_id) const {
    const std::string* const owner = MemberOf(instance_id);
    return member_id.empty() && owner != nullptr ? *owner : member_id;
  }
  // Returns the error code for a request that names this member id and instance id.
  [[nodiscard]] wire::ErrorCode Check(const std::string& member_id, const InstanceId& instance_id) const {
    if (!instance_id.has_value()) return wire::kNone;
    const std::string* const owner = MemberOf(instance_id);
    if (owner == nullptr) return wire::kUnknownMemberId;
    return *owner == member_id ? wire::kNone : wire::kFencedInstanceId;
  }

 private:
  std::map<std::string, std::string> member_ids_;
};

}  // namespace quorate::groups

#endif  // QUORATE_GROUPS_STATIC_MEMBERS_H_
