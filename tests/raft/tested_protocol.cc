#include "raft/tested_protocol.h"

#include <cstdlib>
#include <string>
#include <variant>

#include "raft/running_change.h"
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
  return std::holds_alternative<ProbeRequest>(message.body) && message.to.id != kProbePeer;
}

}  // namespace quorate::raft
