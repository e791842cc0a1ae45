// File: raft/probes.h
//
// The messages that travel as a ProbeRequest. Applications serialise quorate/messages.h by hand, so its variant can't
// grow. This file translates, and the rest of the core uses the types below. A seventh message, the bundle between two
// hosts, never reaches a core (multiraft/links/bundle.h).
//
// A core answers all but a RepairProbe alike: with a ProbeResponse, which carries its standing.
#ifndef QUORATE_RAFT_PROBES_H_
#define QUORATE_RAFT_PROBES_H_

#include <cstdint>
#include <optional>
#include <variant>

#include "quorate/messages.h"
#include "raft/outbox.h"

namespace quorate::raft {

// A leader asks who listens at an address, before it puts that address into the voter set (M-34).
struct EndpointCheck {
  uint64_t request_id = 0;
};

// An empty voter asks whether the quorum exists (M-42).
struct FoundingQuestion {
  NodeId to;
  uint64_t request_id = 0;
};

// An empty candidate tells a process that it heard from it before it drew the history id.
struct FounderNotice {
  ReplicaKey to;
  IncarnationId process;
};

// A bound voter shows its history to a node, whichever directory that node has now (M-45, M-46).
struct HistoryCheck {
  NodeId to;
};

// A replica tells a peer that may be asleep that their epoch is over (sleep.h).
struct EpochNotice {
  ReplicaKey to;
  Epoch epoch;  // the new one, so above 0
};

// A damaged member asks for a copy. The driver sends and answers it (quorum/repair/repair_link.h).
struct RepairProbe {
  Bytes request;  // not empty
};

using Probe = std::variant<EndpointCheck, FoundingQuestion, FounderNotice, HistoryCheck, EpochNotice, RepairProbe>;

void SendProbe(Outbox& outbox, const EndpointCheck& check);
void SendProbe(Outbox& outbox, const FoundingQuestion& question);
void SendProbe(Outbox& outbox, const FounderNotice& notice);
void SendProbe(Outbox& outbox, const HistoryCheck& check);
void SendProbe(Outbox& outbox, const EpochNotice& notice);
MessageBody BodyOf(RepairProbe probe);

// Both return nullopt for any other message.
std::optional<Probe> ProbeIn(const Message& message);
template <typename T>
std::optional<T> ProbeAs(const Message& message) {
  const std::optional<Probe> probe = ProbeIn(message);
  const T* const wanted = probe.has_value() ? std::get_if<T>(&*probe) : nullptr;
  return wanted == nullptr ? std::nullopt : std::make_optional(*wanted);
}

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_PROBES_H_
