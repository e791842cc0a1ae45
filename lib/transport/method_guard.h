// File: transport/method_guard.h
//
// Puts the checks of callers in front of a port's RPC handlers, for TCP and gRPC alike. Every handler passes it when it
// is added, so a service can't forget them.
//
// The thread that adds the handlers calls it. They don't refer to this object.
#ifndef QUORATE_LIB_TRANSPORT_METHOD_GUARD_H_
#define QUORATE_LIB_TRANSPORT_METHOD_GUARD_H_

#include <functional>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "quorate/transport.h"

namespace quorate::transport {

// False for a method that an application has defined.
bool IsLibraryMethod(absl::string_view method);

// Returns a handler that passes on only the calls of callers with a principal.
RpcHandler RefuseAnonymous(RpcHandler handler);

class MethodGuard {
 public:
  using Wrapper = std::function<RpcHandler(const std::string& method, RpcHandler handler)>;

  // If `restricts_anonymous`, anonymous callers get only those of the library's methods that read, write or describe.
  explicit MethodGuard(bool restricts_anonymous) : restricts_anonymous_(restricts_anonymous) {}

  [[nodiscard]] bool restricts_anonymous() const { return restricts_anonymous_; }
  // The port's owner checks the handlers that are added from now on, too.
  void SetWrapper(Wrapper wrapper) { wrapper_ = std::move(wrapper); }
  [[nodiscard]] RpcHandler Guarded(const std::string& method, RpcHandler handler) const;

 private:
  const bool restricts_anonymous_;
  Wrapper wrapper_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_METHOD_GUARD_H_
