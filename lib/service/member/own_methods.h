// File: service/member/own_methods.h
//
// The port as QuorumMemberOptions::attach_rpc sees it. It asks `authorize` before a method of `rpc_operations` runs.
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

class OwnMethods final : public RpcServer {
 public:
  // `options` have been through PrepareSecurity.
  OwnMethods(const QuorumMemberOptions& options, RpcServer* port)
      : authorize_(options.authorize), operations_(options.rpc_operations), port_(port) {}

  void Handle(std::string method, RpcHandler handler) override;
  // Fails if a listed method wasn't added, since a misspelt name would leave the real one open. Warns of the others.
  absl::Status Check(LogSink& log) const;

 private:
  const MemberAuthorizer authorize_;
  const std::map<std::string, MemberAccess::Operation> operations_;
  RpcServer* const port_;
  std::set<std::string> added_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_OWN_METHODS_H_
