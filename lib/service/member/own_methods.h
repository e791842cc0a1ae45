// File: service/member/own_methods.h
//
// Asks `authorize` before a method runs that QuorumMemberOptions::attach or attach_rpc has added to the port.
//
// The thread that opens the member calls it. The handlers don't refer to this object.
#ifndef QUORATE_SERVICE_MEMBER_OWN_METHODS_H_
#define QUORATE_SERVICE_MEMBER_OWN_METHODS_H_

#include <map>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "quorate/quorum_member.h"

namespace quorate::service {

class OwnMethods {
 public:
  // `options` have been through PrepareSecurity.
  explicit OwnMethods(const QuorumMemberOptions& options)
      : authorize_(options.authorize), operations_(options.rpc_operations) {}

  // A transport::MethodGuard::Wrapper.
  RpcHandler Guarded(const std::string& method, RpcHandler handler);
  // Fails if a listed method wasn't added, since a misspelt name would leave the real one with another operation.
  [[nodiscard]] absl::Status Check() const;

 private:
  const MemberAuthorizer authorize_;
  const std::map<std::string, MemberAccess::Operation> operations_;
  std::set<std::string> added_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_OWN_METHODS_H_
