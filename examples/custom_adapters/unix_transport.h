// A transport on Unix sockets. The endpoint host:port is the socket of that name in a directory that all members share.
// The directory's permissions decide who may connect.
#ifndef QUORATE_EXAMPLES_CUSTOM_ADAPTERS_UNIX_TRANSPORT_H_
#define QUORATE_EXAMPLES_CUSTOM_ADAPTERS_UNIX_TRANSPORT_H_

#include <memory>
#include <optional>
#include <string>

#include "quorate/transport.h"

namespace custom {

// Start listens at `self`. Without `self`, the transport only calls out.
std::unique_ptr<quorate::Transport> NewUnixTransport(std::string directory, std::optional<quorate::Endpoint> self);

}  // namespace custom

#endif  // QUORATE_EXAMPLES_CUSTOM_ADAPTERS_UNIX_TRANSPORT_H_
