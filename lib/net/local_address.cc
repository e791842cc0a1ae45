#include "net/local_address.h"

#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include "absl/strings/str_cat.h"

namespace quorate::net {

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
  const int probe = ::socket(family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const bool is_known = probe >= 0 && ::connect(probe, found->ai_addr, found->ai_addrlen) == 0 &&
                        ::getsockname(probe, own, &size) == 0 &&
                        ::getnameinfo(own, size, text, sizeof(text), nullptr, 0, NI_NUMERICHOST) == 0;
  if (probe >= 0) ::close(probe);
  ::freeaddrinfo(found);
  return is_known ? text : "";
}

}  // namespace quorate::net
