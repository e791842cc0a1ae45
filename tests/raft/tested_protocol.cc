#include "raft/tested_protocol.h"

#include <cstdlib>
#include <string>
#include <variant>

#include "base/message_kinds.h"
#include "support/catch.h"

namespace quorate::raft {

TestedProtocol ProtocolUnderTest() {
  const char* const value = std::getenv("QUORATE_CORE_PROTOCOL");
  const std::string name = value == nullptr ? "member" : value;
  if (name == "host") return TestedProtocol::kHost;
  if (name != "member") FAIL("QUORATE_CORE_PROTOCOL must be member or host");
  return TestedProtocol::kMember;
}

bool IsBackgroundProbe(const Message& message) {
  return IsProbe(message.body) && !std::holds_alternative<EndpointCheck>(message.body);
}

}  // namespace quorate::raft
