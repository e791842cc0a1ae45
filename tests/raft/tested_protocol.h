// Chooses how the core's tests and scenarios learn of failures. The environment variable QUORATE_CORE_PROTOCOL names
// it, and ctest runs the same program once for each:
//
//   member   (the default) by timers, as a QuorumMember or a controller does
//   host     with EngineConfig::links_are_monitored, as a group of a QuorumHost does
//
// A host's groups sleep, learn of failures from their links, and agree on a first candidate. The tag [unmonitored]
// marks the tests of the timers that this replaces, and the run as a host leaves them out.
#ifndef QUORATE_TESTS_RAFT_TESTED_PROTOCOL_H_
#define QUORATE_TESTS_RAFT_TESTED_PROTOCOL_H_

#include <cstdint>

#include "quorate/messages.h"

namespace quorate::raft {

enum class TestedProtocol : uint8_t { kMember, kHost };

TestedProtocol ProtocolUnderTest();
inline bool TestsHost() { return ProtocolUnderTest() == TestedProtocol::kHost; }

// Whether this is a survey, a notice or a check of the history. Most tests keep those out of sight.
bool IsBackgroundProbe(const Message& message);

}  // namespace quorate::raft

#endif  // QUORATE_TESTS_RAFT_TESTED_PROTOCOL_H_
