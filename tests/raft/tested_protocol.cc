#include "raft/tested_protocol.h"

#include <cstdlib>
#include <string>
#include <variant>

#include "raft/running_change.h"
#include "support/catch.h"

namespace quorate::raft {

TestedProtocol ProtocolUnderTest() {
  const char* const value = std::getenv("QUORATE_CORE_PROTOCOL");
  const std::string name = value == nullptr ? "plain" : value;
  if (name == "member") return TestedProtocol::kMember;
  if (name == "host") return TestedProtocol::kHost;
  if (name != "plain") FAIL("QUORATE_CORE_PROTOCOL must be plain, member or host");
  return TestedProtocol::kPlain;
}

void SetProtocol(TestedProtocol protocol, CoreConfig* config) {
  config->keeps_history = protocol != TestedProtocol::kPlain;
  config->links_are_monitored = protocol == TestedProtocol::kHost;
}

bool IsBackgroundProbe(const Message& message) {
  return std::holds_alternative<ProbeRequest>(message.body) && message.to.id != kProbePeer;
}

}  // namespace quorate::raft
