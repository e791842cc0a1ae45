#include "raft/protocol.h"

#include <variant>

#include "base/message_kinds.h"
#include "base/overloaded.h"

namespace quorate::raft {

Protocol::Protocol(CoreState& state, Roles& roles)
    : history(state, roles),
      committed(state, roles),
      candidacy(state),
      link(state, roles, candidacy),
      discovery(state, candidacy, link),
      elections(state, roles, candidacy, link, discovery, history),
      founding(state, candidacy, elections),
      joining(state, roles),
      transfers(state, roles, candidacy),
      reads(state, roles, link, transfers),
      snapshots(state, roles),
      snapshot_fetch(state, roles, link, snapshots, committed),
      following(state, roles, candidacy, link, discovery, joining, reads, snapshot_fetch, history, committed),
      leading(state, roles, transfers, snapshots),
      membership(state, roles, candidacy, joining, transfers, leading),
      sleeping(state, history, committed, candidacy, link, joining, reads, snapshot_fetch) {}

void Protocol::Deliver(const Message& message) {
  std::visit(Overloaded{[&](const VoteResponse& body) { elections.On(message, body); },
                        [&](const VoteRequest& body) { elections.On(message, body); },
                        [&](const EndEpochResponse& body) { elections.On(message, body); },
                        [&](const EndEpochRequest& body) { elections.On(message, body); },
                        [&](const VoterChangeResponse& body) { joining.On(message, body); },
                        [&](const ReadRequest& body) { reads.On(message, body); },
                        [&](const ReadResponse& body) { reads.On(message, body); },
                        [&](const SnapshotRequest& body) { snapshots.On(message, body); },
                        [&](const SnapshotResponse& body) { snapshot_fetch.On(message, body); },
                        [&](const BeginEpochRequest& body) { following.On(message, body); },
                        [&](const FetchResponse& body) { following.On(message, body); },
                        [&](const BeginEpochResponse& body) { leading.On(message, body); },
                        [&](const FetchRequest& body) { leading.On(message, body); },
                        [&](const VoterChangeRequest& body) { membership.On(message, body); },
                        [](const OpaqueBody auto&) {},  // the driver's
                        [&](const ProbeBody auto&) { membership.AnswerProbe(message); },
                        [&](const ProbeResponse& body) {
                          founding.OnAnswer(message);
                          membership.On(message, body);
                        }},
             message.body);
}

}  // namespace quorate::raft
