#include "wire/messages/quorate.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, QuorateAdminRequest& m) {
  f("Method", m.method);
  f("Payload", m.payload, kBytes);
  f("TimeoutMs", m.timeout_ms);
}

QUORATE_WIRE_MESSAGE(QuorateAdminRequest)

void Describe(Fields& f, QuorateAdminResponse& m) {
  f("ErrorCode", m.error_code);
  f("Payload", m.payload, kBytes);
}

QUORATE_WIRE_MESSAGE(QuorateAdminResponse)

}  // namespace quorate::wire
