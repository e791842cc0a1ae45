#include "wire/messages/find_coordinator.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, FindCoordinatorRequest& m) {
  f("Key", m.key, Until(3));
  f("KeyType", m.key_type, Since(1));
  f("CoordinatorKeys", m.coordinator_keys, Since(4));
}

QUORATE_WIRE_MESSAGE(FindCoordinatorRequest)

void Describe(Fields& f, FindCoordinatorResponse::Coordinator& m) {
  f("Key", m.key);
  f("NodeId", m.node_id);
  f("Host", m.host);
  f("Port", m.port);
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
}

void Describe(Fields& f, FindCoordinatorResponse& m) {
  f("ThrottleTimeMs", m.throttle_time_ms, Since(1));
  f("ErrorCode", m.error_code, Until(3));
  f("ErrorMessage", m.error_message, Since(1).Until(3));
  f("NodeId", m.node_id, Until(3));
  f("Host", m.host, Until(3));
  f("Port", m.port, Until(3));
  f("Coordinators", m.coordinators, Since(4));
}

QUORATE_WIRE_MESSAGE(FindCoordinatorResponse)

}  // namespace quorate::wire
