// File: net/resolver.h
//
// Resolves host names to addresses. If a name server doesn't respond, the system's resolver may block for longer than
// the timeout of a connection attempt. If each attempt abandoned its lookup on timeout, the name would never be
// resolved. So a lookup continues after its callers give up, and later callers wait for that same lookup. The result is
// cached, and callers can use the cached addresses when a later lookup is slow.
//
// The system's resolver can't be interrupted. So each lookup runs on its own thread, and at most kLookupsMax lookups
// run at once. These threads are never joined, not even at the end of the process.
//
// Thread-safe.
#ifndef QUORATE_NET_RESOLVER_H_
#define QUORATE_NET_RESOLVER_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace quorate::net {

class Names {
 public:
  using Addresses = std::vector<std::string>;  // "127.0.0.1", "::1", "fe80::1%eth0"; in the order in which to try them
  using LookUp = std::function<absl::StatusOr<Addresses>(const std::string& host)>;  // may block
  using Done = absl::AnyInvocable<void(const absl::StatusOr<Addresses>& response) &&>;

  static constexpr size_t kLookupsMax = 64;

  explicit Names(LookUp look_up);
  // The process-wide instance, which uses the system's resolver. It is never destroyed.
  static Names* System();

  // Looks `host` up, or joins a lookup in flight. Returns the cached addresses, which may be empty. `done` runs once,
  // perhaps before Resolve returns. A lock is held while `done` runs. So `done` must only pass the result on, and must
  // not call this class.
  Addresses Resolve(const void* caller, const std::string& host, Done done);
  // Drops the callbacks that `caller` passed to Resolve. None of them runs after Forget returns.
  void Forget(const void* caller);
  // Call it after a successful connection to `address`. From now on, the results for `host` list this address first.
  void Prefer(const std::string& host, const std::string& address);
  // Undoes Prefer. Call it when `address` no longer responds.
  void Doubt(const std::string& host, const std::string& address);
  // Returns the address that was last passed to Prefer for `host`. Returns an empty string if there is none, or if
  // Doubt has cleared it.
  [[nodiscard]] std::string Preferred(const std::string& host) const;

  // Whether `host` is a literal IP address.
  static bool IsAddress(const std::string& host);

 private:
  struct State;
  const std::shared_ptr<State> state_;  // shared with the lookup threads, which may outlive this object
};

}  // namespace quorate::net

#endif  // QUORATE_NET_RESOLVER_H_
