// File: net/local_address.h
//
// Finds the address and the name under which others see this machine.
//
// The functions block while they resolve a name. Any thread may call them.
#ifndef QUORATE_NET_LOCAL_ADDRESS_H_
#define QUORATE_NET_LOCAL_ADDRESS_H_

#include <string>
#include <vector>

#include "absl/time/time.h"
#include "quorate/types.h"

namespace quorate::net {

// Returns the source address of the route to `peer`, or an empty text. Connecting a datagram socket sends nothing.
std::string LocalAddressToward(const Endpoint& peer, int family);

// Returns the name of the first address of `host`, as Java's getCanonicalHostName does. The text is empty if there is
// none, or if the resolver needs longer than `timeout`.
std::string CanonicalName(const std::string& host, absl::Duration timeout);

// Returns the addresses of `host` as text, or none if the resolver needs longer than `timeout`.
std::vector<std::string> AddressesWithin(const std::string& host, absl::Duration timeout);

// Whether `host` leads to one of this machine's interfaces. False if the resolver needs longer than `timeout`.
bool IsLocalHost(const std::string& host, absl::Duration timeout);

}  // namespace quorate::net

#endif  // QUORATE_NET_LOCAL_ADDRESS_H_
