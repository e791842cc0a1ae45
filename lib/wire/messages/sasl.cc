#include "wire/messages/sasl.h"

#include "wire/describe.h"

namespace quorate::wire {

void Describe(Fields& f, SaslHandshakeRequest& m) { f("Mechanism", m.mechanism); }

QUORATE_WIRE_MESSAGE(SaslHandshakeRequest)

void Describe(Fields& f, SaslHandshakeResponse& m) {
  f("ErrorCode", m.error_code);
  f("Mechanisms", m.mechanisms);
}

QUORATE_WIRE_MESSAGE(SaslHandshakeResponse)

void Describe(Fields& f, SaslAuthenticateRequest& m) { f("AuthBytes", m.auth_bytes, kBytes); }

QUORATE_WIRE_MESSAGE(SaslAuthenticateRequest)

void Describe(Fields& f, SaslAuthenticateResponse& m) {
  f("ErrorCode", m.error_code);
  f("ErrorMessage", m.error_message);
  f("AuthBytes", m.auth_bytes, kBytes);
  f("SessionLifetimeMs", m.session_lifetime_ms, Since(1));
}

QUORATE_WIRE_MESSAGE(SaslAuthenticateResponse)

}  // namespace quorate::wire
