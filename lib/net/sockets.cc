#include "net/sockets.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/platform.h"
#include "net/descriptor_budget.h"
#include "net/resolver.h"
#include "quorate/status.h"

namespace quorate::net {
namespace {

constexpr int kBacklog = 512;
constexpr int kKeepAliveIdleSeconds = 120;
constexpr int kKeepAliveProbeSeconds = 10;
constexpr int kKeepAliveProbes = 3;

absl::Status SocketError(absl::string_view what, const Endpoint& bind, int error) {
  Reason reason = error == EADDRINUSE ? Reason::kInUse : Reason::kInvalidArgument;
  // A name server may still give the address that this node had before it moved.
  if (error == EADDRNOTAVAIL && !Names::IsAddress(bind.host)) reason = Reason::kUnreachable;
  return MakeError(
      reason, Outcome::kNotApplied,
      absl::StrCat("can't ", what, " ", bind.Address(), ": ", std::strerror(error),
                   error == EADDRINUSE ? "; stop the process that holds the port, or choose another" : ""));
}

struct Resolved {
  sockaddr_storage address{};
  socklen_t length = 0;
  int family = AF_UNSPEC;
};

absl::StatusOr<Resolved> ResolveForBind(const Endpoint& bind) {
  Resolved result;
  if (bind.host.empty()) {
    auto* any = reinterpret_cast<sockaddr_in6*>(&result.address);
    any->sin6_family = AF_INET6;
    any->sin6_addr = in6addr_any;
    any->sin6_port = htons(bind.port);
    result.length = sizeof(sockaddr_in6);
    result.family = AF_INET6;
    return result;
  }
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE;
  addrinfo* list = nullptr;
  const int error = ::getaddrinfo(bind.host.c_str(), std::to_string(bind.port).c_str(), &hints, &list);
  if (error != 0) {
    // Even an unknown name may exist in a moment: Kubernetes publishes a pod's name after it has started the pod.
    return MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                     absl::StrCat("can't resolve ", bind.host, " to listen on it: ", ::gai_strerror(error)));
  }
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(list, ::freeaddrinfo);
  const addrinfo* chosen = list;
  for (const addrinfo* it = list; it != nullptr; it = it->ai_next) {
    if (it->ai_family != AF_INET) continue;
    chosen = it;
    break;
  }
  std::memcpy(&result.address, chosen->ai_addr, chosen->ai_addrlen);
  result.length = chosen->ai_addrlen;
  result.family = chosen->ai_family;
  return result;
}

// An IPv4 address that came in over an IPv6 socket (::ffff:a.b.c.d).
const in_addr* MappedIpv4(const sockaddr_in6* address) {
  if (!IN6_IS_ADDR_V4MAPPED(&address->sin6_addr)) return nullptr;
  return reinterpret_cast<const in_addr*>(&address->sin6_addr.s6_addr[12]);
}

bool IsWildcard(const Resolved& resolved) {
  const std::string text = AddressOf(reinterpret_cast<const sockaddr*>(&resolved.address));
  return text == "0.0.0.0" || text == "::";
}

// The addresses that a socket for `bind` would serve.
std::vector<Resolved> CoveredAddresses(const Endpoint& bind) {
  const absl::StatusOr<Resolved> resolved = ResolveForBind(bind);
  if (!resolved.ok()) return {};
  if (!IsWildcard(*resolved)) return {*resolved};
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return {};
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owner(list, ::freeifaddrs);
  std::vector<Resolved> covered;
  for (const ifaddrs* it = list; it != nullptr; it = it->ifa_next) {
    const int family = it->ifa_addr == nullptr ? AF_UNSPEC : it->ifa_addr->sa_family;
    if (family != resolved->family && !(family == AF_INET && bind.host.empty())) continue;
    Resolved& own = covered.emplace_back();
    own.family = family;
    own.length = family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6);
    std::memcpy(&own.address, it->ifa_addr, own.length);
    if (family == AF_INET) {
      reinterpret_cast<sockaddr_in*>(&own.address)->sin_port = htons(bind.port);
    } else {
      reinterpret_cast<sockaddr_in6*>(&own.address)->sin6_port = htons(bind.port);
    }
  }
  return covered;
}

bool AcceptsConnections(const Resolved& own) {
  constexpr int kPatienceMs = 100;  // this machine's kernel answers at once, unless a firewall drops the packet
  const int fd = platform::OpenSocket(own.family, SOCK_STREAM);
  if (fd < 0) return false;
  if (::connect(fd, reinterpret_cast<const sockaddr*>(&own.address), own.length) != 0 && errno == EINPROGRESS) {
    pollfd polled = {fd, POLLOUT, 0};
    ::poll(&polled, 1, kPatienceMs);
  }
  const bool is_connected = !IdentityByAddresses(fd).empty();
  ::close(fd);
  return is_connected;
}

}  // namespace

bool HasListener(const Endpoint& bind) { return std::ranges::any_of(CoveredAddresses(bind), AcceptsConnections); }

std::string IdentityOfSocket(int fd) {
  struct stat info = {};
  if (::fstat(fd, &info) != 0) return "";
  return info.st_ino == 0 ? IdentityByAddresses(fd) : absl::StrCat(info.st_dev, ":", info.st_ino);
}

std::string IdentityByAddresses(int fd) {
  std::string identity;
  for (const bool is_own : {true, false}) {
    sockaddr_storage storage{};
    auto* const address = reinterpret_cast<sockaddr*>(&storage);
    socklen_t length = sizeof(storage);
    if ((is_own ? ::getsockname(fd, address, &length) : ::getpeername(fd, address, &length)) != 0) return "";
    absl::StrAppend(&identity, AddressOf(address), " ", PortOf(address), " ");
  }
  return identity;
}

absl::StatusOr<int> Bind(const Endpoint& bind) {
  absl::StatusOr<Resolved> resolved = ResolveForBind(bind);
  if (!resolved.ok()) return resolved.status();
  int fd = platform::OpenSocket(resolved->family, SOCK_STREAM);
  if (fd < 0 && bind.host.empty()) {
    // A kernel without IPv6.
    Endpoint ipv4 = bind;
    ipv4.host = "0.0.0.0";
    return Bind(ipv4);
  }
  if (fd < 0) return SocketError("make a socket for", bind, errno);
  const int on = 1;
  const int off = 0;
  if (resolved->family == AF_INET6) {
    ::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, bind.host.empty() ? &off : &on, sizeof(on));
  }
  // Sockets with SO_REUSEADDR share a port until one of them listens. The option is therefore used for binding only if
  // connections of an earlier process are in the way.
  const auto* const address = reinterpret_cast<const sockaddr*>(&resolved->address);
  if (::bind(fd, address, resolved->length) == 0) return fd;
  if (errno == EADDRINUSE && platform::ReuseHidesListeners() && HasListener(bind)) {
    ::close(fd);
    return SocketError("listen on", bind, EADDRINUSE);
  }
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  if (::bind(fd, address, resolved->length) != 0) {
    const int error = errno;
    ::close(fd);
    return SocketError("listen on", bind, error);
  }
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &off, sizeof(off));
  return fd;
}

absl::Status Listen(int fd, const Endpoint& bind) {
  const int on = 1;
  ::setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  return ::listen(fd, kBacklog) == 0 ? absl::OkStatus() : SocketError("listen on", bind, errno);
}

absl::StatusOr<uint16_t> LocalPort(int fd) {
  sockaddr_storage address{};
  socklen_t length = sizeof(address);
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&address), &length) != 0) {
    return absl::InternalError(absl::StrCat("getsockname: ", std::strerror(errno)));
  }
  return PortOf(reinterpret_cast<const sockaddr*>(&address));
}

void PrepareConnection(int fd) {
  // Each may fail only where the system doesn't know it, and the connection works without.
  const auto set = [fd](int level, int name, int value) { ::setsockopt(fd, level, name, &value, sizeof(value)); };
  set(IPPROTO_TCP, TCP_NODELAY, 1);
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, platform::KeepAliveIdleOption(), kKeepAliveIdleSeconds);
  set(IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveProbeSeconds);
  set(IPPROTO_TCP, TCP_KEEPCNT, kKeepAliveProbes);
}

void SetResetOnClose(int fd, bool resets) {
  const linger value{.l_onoff = resets ? 1 : 0, .l_linger = 0};
  ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &value, sizeof(value));
}

int CapByDescriptors(int connections) {
  return std::max(1, std::min(connections, DescriptorBudget::OfProcess().clients()));
}

std::string AddressOf(const struct sockaddr* address) {
  char text[INET6_ADDRSTRLEN] = "?";
  if (address->sa_family == AF_INET) {
    ::inet_ntop(AF_INET, &reinterpret_cast<const sockaddr_in*>(address)->sin_addr, text, sizeof(text));
  } else if (address->sa_family == AF_INET6) {
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(address);
    if (const in_addr* v4 = MappedIpv4(v6)) {
      ::inet_ntop(AF_INET, v4, text, sizeof(text));
    } else {
      ::inet_ntop(AF_INET6, &v6->sin6_addr, text, sizeof(text));
    }
  }
  return text;
}

uint16_t PortOf(const struct sockaddr* address) {
  if (address->sa_family == AF_INET) return ntohs(reinterpret_cast<const sockaddr_in*>(address)->sin_port);
  if (address->sa_family == AF_INET6) return ntohs(reinterpret_cast<const sockaddr_in6*>(address)->sin6_port);
  return 0;
}

}  // namespace quorate::net
