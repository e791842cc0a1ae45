// File: net/sockets.h
//
// Wraps the few socket calls that the accept loop needs. Errors are returned as absl::Status.
//
// Bind resolves a host name once. If the name has several addresses, Bind takes the first IPv4 address, as the JVM
// does. So "localhost" means 127.0.0.1 for both Kafka's tools and quorate's. An empty host binds all addresses, IPv4
// and IPv6 on one socket.
#ifndef QUORATE_NET_SOCKETS_H_
#define QUORATE_NET_SOCKETS_H_

#include <sys/socket.h>

#include <string>

#include "absl/status/statusor.h"
#include "quorate/types.h"

namespace quorate::net {

// Returns a non-blocking socket that is bound to the port. The socket refuses connections until Listen is called. Fails
// with kInUse if the port is taken, and with kUnreachable if the name doesn't lead to this machine now. Bind never sets
// SO_REUSEPORT, which would let two processes share a port unnoticed.
absl::StatusOr<int> Bind(const Endpoint& bind);
// Starts listening. Sets SO_REUSEADDR, so that a restarted node gets its port back at once. `bind` is used only in the
// error message.
absl::Status Listen(int fd, const Endpoint& bind);
absl::StatusOr<uint16_t> LocalPort(int fd);
// Whether a socket of this machine listens at `bind`. For a wildcard, it tries each address of the machine. It finds
// out by connecting.
bool HasListener(const Endpoint& bind);

// Returns bytes that tell the socket behind `fd` from all other open ones, or nothing if `fd` is closed. They are its
// inode. TCP sockets have none on macOS and FreeBSD, so there they are IdentityByAddresses.
std::string IdentityOfSocket(int fd);
// The connection's two addresses, or nothing if it isn't connected.
std::string IdentityByAddresses(int fd);

// Sets TCP_NODELAY, because requests are small. Also enables TCP keepalive after two idle minutes, to detect a peer
// that vanishes silently.
void PrepareConnection(int fd);

// If `resets` is true, closing the socket discards the bytes that the kernel still holds, and sends a TCP reset.
void SetResetOnClose(int fd, bool resets);

// Caps `connections` at half of the process's descriptor limit. The other half is for the log, snapshots and outgoing
// calls.
int CapByDescriptors(int connections);

// Returns the IP address as text, such as "127.0.0.1" or "2001:db8::1". An IPv4-mapped IPv6 address is shown as IPv4.
std::string AddressOf(const struct sockaddr* address);
uint16_t PortOf(const struct sockaddr* address);

}  // namespace quorate::net

#endif  // QUORATE_NET_SOCKETS_H_
