#include "service/member/own_methods.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "transport/method_guard.h"

namespace quorate::service {

RpcHandler OwnMethods::Guarded(const std::string& method, RpcHandler handler) {
  added_.insert(method);
  const auto listed = operations_.find(method);
  const bool is_listed = listed != operations_.end();
  // A ProposalService or a QuorumAdmin has an option `authorize` of its own.
  if (authorize_ == nullptr || (!is_listed && transport::IsLibraryMethod(method))) return handler;
  return [authorize = authorize_, operation = is_listed ? listed->second : MemberAccess::Operation::kAdminister,
          handler = std::move(handler)](RpcRequest request, RpcReply reply) mutable {
    const std::string principal = request.principal.empty() ? "User:ANONYMOUS" : request.principal;
    if (authorize({operation, principal})) return handler(std::move(request), std::move(reply));
    std::move(reply)(MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                                    absl::StrCat("the caller may not use ", request.method)));
  };
}

absl::Status OwnMethods::Check() const {
  for (const auto& [method, operation] : operations_) {
    if (added_.contains(method)) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("rpc_operations names ", method, ", but attach_rpc has added no such method"));
  }
  return absl::OkStatus();
}

}  // namespace quorate::service
