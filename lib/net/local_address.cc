#include "net/local_address.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <future>
#include <memory>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/platform.h"
#include "base/threads.h"
#include "base/voter_check.h"
#include "net/resolver.h"

namespace quorate::net {
namespace {

std::string LookUpCanonicalName(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return "";
  char name[NI_MAXHOST] = {};
  const int error = ::getnameinfo(found->ai_addr, found->ai_addrlen, name, sizeof(name), nullptr, 0, NI_NAMEREQD);
  ::freeaddrinfo(found);
  return error == 0 ? name : "";
}

std::vector<std::string> LookUpAddresses(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &hints, &found) != 0) return {};
  std::vector<std::string> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    char text[NI_MAXHOST] = {};
    if (::getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) == 0)
      addresses.emplace_back(text);
  }
  ::freeaddrinfo(found);
  return addresses;
}

// The route to an own address starts at that address. Listing the interfaces would need a netlink socket, which a
// sandbox may forbid.
bool LookUpIsLocal(const std::string& host) {
  return std::ranges::any_of(LookUpAddresses(host), [](const std::string& address) {
    const int family = absl::StrContains(address, ':') ? AF_INET6 : AF_INET;
    return IsOwnMachine(address) || LocalAddressToward({"", address, 1}, family) == address;
  });
}

// The system's resolver can't be interrupted, so its thread is left behind, as in net/resolver.h.
template <typename Result>
Result LookUpWithin(absl::Duration timeout, Result (*look_up)(const std::string&), const std::string& host) {
  const auto promise = std::make_shared<std::promise<Result>>();
  std::future<Result> result = promise->get_future();
  absl::StatusOr<Thread> thread =
      TryStartThread("quorate-names", [promise, look_up, host] { promise->set_value(look_up(host)); });
  if (!thread.ok()) return Result();
  thread->detach();
  return result.wait_for(absl::ToChronoMilliseconds(timeout)) == std::future_status::ready ? result.get() : Result();
}

}  // namespace

std::string CanonicalName(const std::string& host, absl::Duration timeout) {
  return LookUpWithin(timeout, LookUpCanonicalName, host);
}

std::vector<std::string> AddressesWithin(const std::string& host, absl::Duration timeout) {
  return Names::IsAddress(host) ? std::vector{host} : LookUpWithin(timeout, LookUpAddresses, host);
}

bool IsLocalHost(const std::string& host, absl::Duration timeout) {
  return IsOwnMachine(host) || LookUpWithin(timeout, LookUpIsLocal, host);
}

std::string LocalAddressToward(const Endpoint& peer, int family) {
  addrinfo hints{};
  hints.ai_family = family;
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (::getaddrinfo(peer.host.c_str(), absl::StrCat(peer.port).c_str(), &hints, &found) != 0) return "";
  sockaddr_storage storage{};
  auto* const own = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof(storage);
  char text[NI_MAXHOST] = {};
  const int probe = platform::OpenSocket(family, SOCK_DGRAM);
  const bool is_known = probe >= 0 && ::connect(probe, found->ai_addr, found->ai_addrlen) == 0 &&
                        ::getsockname(probe, own, &size) == 0 &&
                        ::getnameinfo(own, size, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) == 0;
  if (probe >= 0) ::close(probe);
  ::freeaddrinfo(found);
  return is_known ? text : "";
}

}  // namespace quorate::net
