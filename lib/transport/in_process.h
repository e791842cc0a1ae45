// File: transport/in_process.h
//
// What quorate's nodes need of an InProcessNetwork, beyond its public interface.
#ifndef QUORATE_LIB_TRANSPORT_IN_PROCESS_H_
#define QUORATE_LIB_TRANSPORT_IN_PROCESS_H_

#include <memory>
#include <string>

#include "quorate/transport_adapters.h"

namespace quorate::transport {

// Returns a client whose calls have this RpcRequest::principal. An application's own network makes its usual client.
std::unique_ptr<RpcClient> MakeRpcClientAs(InProcessNetwork& network, const std::string& principal);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_IN_PROCESS_H_
