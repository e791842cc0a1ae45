// Chooses the protocol that the core's tests and scenarios run. The environment variable QUORATE_CORE_PROTOCOL names
// it, and ctest runs the same program once for each:
//
//   plain    (the default) without the history rules, as with stores and transports that haven't opted in
//   member   with CoreConfig::keeps_history, as a QuorumMember or a controller ships
//   host     also with CoreConfig::links_are_monitored, as a group of a QuorumHost ships
//
// A host's groups sleep, learn of failures from their links, and agree on a first candidate. The tag [unmonitored]
// marks the tests of the timers that this replaces, and the run as a host leaves them out.
#ifndef QUORATE_TESTS_RAFT_TESTED_PROTOCOL_H_
#define QUORATE_TESTS_RAFT_TESTED_PROTOCOL_H_

#include <cstdint>

#include "quorate/messages.h"
#include "quorate/raft/core.h"

namespace quorate::raft {

enum class TestedProtocol : uint8_t { kPlain, kMember, kHost };

TestedProtocol ProtocolUnderTest();
inline bool TestsHistory() { return ProtocolUnderTest() != TestedProtocol::kPlain; }
inline bool TestsHost() { return ProtocolUnderTest() == TestedProtocol::kHost; }
void SetProtocol(TestedProtocol protocol, CoreConfig* config);

// Whether this is a request that the plain protocol lacks: a survey, a notice or a check of the history.
bool IsBackgroundProbe(const Message& message);

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_TESTED_PROTOCOL_H_
