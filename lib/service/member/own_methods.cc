#include "service/member/own_methods.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::service {

void OwnMethods::Handle(std::string method, RpcHandler handler) {
  added_.insert(method);
  const auto listed = operations_.find(method);
  if (authorize_ == nullptr || listed == operations_.end() || handler == nullptr)
    return port_->Handle(std::move(method), std::move(handler));
  port_->Handle(std::move(method), [authorize = authorize_, operation = listed->second, handler = std::move(handler)](
                                       RpcRequest request, RpcReply reply) mutable {
    const std::string principal = request.principal.empty() ? "User:ANONYMOUS" : request.principal;
    if (authorize({operation, principal})) return handler(std::move(request), std::move(reply));
    std::move(reply)(MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                                    absl::StrCat("the caller may not use ", request.method)));
  });
}

absl::Status OwnMethods::Check(LogSink& log) const {
  std::set<std::string> open = added_;
  for (const auto& [method, operation] : operations_) {
    if (open.erase(method) > 0) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat("rpc_operations names ", method, ", but attach_rpc has added no such method"));
  }
  if (authorize_ == nullptr || open.empty()) return absl::OkStatus();
  log.Write(LogLevel::kWarning, "service",
            absl::StrCat("event=methods_unchecked methods=", absl::StrJoin(open, ","),
                         " cause=\"authorize doesn't decide on them\" remedy=\"list them in rpc_operations\""));
  return absl::OkStatus();
}

}  // namespace quorate::service
