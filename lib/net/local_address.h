// File: net/local_address.h
//
// Finds the address under which others see this machine.
//
// LocalAddressToward blocks while it resolves a name. Any thread may call it.
#ifndef QUORATE_NET_LOCAL_ADDRESS_H_
#define QUORATE_NET_LOCAL_ADDRESS_H_

#include <string>

#include "quorate/types.h"

namespace quorate::net {

// Returns the source address of the route to `peer`, or an empty text. Connecting a datagram socket sends nothing.
std::string LocalAddressToward(const Endpoint& peer, int family);

}  // namespace quorate::net

#endif  // QUORATE_NET_LOCAL_ADDRESS_H_
