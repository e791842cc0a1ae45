// File: base/call_context.h
//
// The context of a request for its handler, independent of the protocol that brought it.
//
// Plain values.
#ifndef QUORATE_BASE_CALL_CONTEXT_H_
#define QUORATE_BASE_CALL_CONTEXT_H_

#include <string>

#include "quorate/environment.h"

namespace quorate {

struct CallContext {
  Instant deadline = Instant::Infinite();    // a later response is useless
  std::string listener;                      // the listener that received the request
  std::string client_id;                     // as the client sent it; may be empty
  std::string client_address;                // "127.0.0.1:54321", for logs and the hosts of ACLs
  std::string principal = "User:ANONYMOUS";  // on whose behalf
  bool forwarded = false;                    // another node forwarded it: decide here or refuse
  bool as_node = false;  // the node itself or its application calls, with every right; never set from the wire
};

}  // namespace quorate

#endif  // QUORATE_BASE_CALL_CONTEXT_H_
