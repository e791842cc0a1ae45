#include "transport/method_guard.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "security/principal.h"

namespace quorate::transport {
namespace {

// A method that is missing here is closed, so a new one is safe.
constexpr absl::string_view kPrefixesForClients[] = {"/quorate.v1.Proposals", "/quorate.v1.Keys/",
                                                     "/quorate.v1.Admin/Describe", "/quorate.v1.Admin/List"};

bool IsForAnonymousClients(absl::string_view method) {
  return !IsLibraryMethod(method) || std::ranges::any_of(kPrefixesForClients, [method](absl::string_view prefix) {
    return absl::StartsWith(method, prefix);
  });
}

}  // namespace

bool IsLibraryMethod(absl::string_view method) { return absl::StartsWith(method, "/quorate.v1."); }

RpcHandler RefuseAnonymous(RpcHandler handler) {
  return [handler = std::move(handler)](RpcRequest request, RpcReply reply) mutable {
    if (!security::IsAnonymous(request.principal)) return handler(std::move(request), std::move(reply));
    std::move(reply)(MakeKafkaError(kafka_errors::kClusterAuthorizationFailed,
                                    absl::StrCat("the caller may not use ", request.method,
                                                 " without a certificate that the trust store accepts")));
  };
}

RpcHandler MethodGuard::Guarded(const std::string& method, RpcHandler handler) const {
  if (wrapper_ != nullptr) handler = wrapper_(method, std::move(handler));
  if (!restricts_anonymous_ || IsForAnonymousClients(method)) return handler;
  return RefuseAnonymous(std::move(handler));
}

}  // namespace quorate::transport
