// What the peers of a OneCore do by themselves.
#include "raft/one_core.h"

#include "raft/quorum_notes.h"

namespace quorate::raft {

void OneCore::ConnectPeers() {
  if (!config_.links_are_monitored || core->log_end().end > Offset(0) || !core->is_voter()) return;
  for (const PeerAddress& peer : peers) core->PeerConnected(now, peer.id);
  Take();
}

// A peer has this core's history, and an intact disk.
Standing OneCore::StandingOfPeer() const {
  return {.history = NotesIn(core->VotersAsOf(core->log_end().end).removed).history};
}

void OneCore::AnswerProbes(const std::vector<Message>& probes) {
  if (probes.empty() || core->log_end().end > Offset(0)) return;
  for (const Message& probe : probes) {
    if (probe.to.id < NodeId(0)) continue;
    Message answer = From(probe.to.id.value(), ProbeResponse{});
    answer.request_id = probe.request_id;
    core->Receive(now, answer);
  }
  Take();
}

}  // namespace quorate::raft
