// File: raft/probes.h
//
// The messages that travel as a ProbeRequest or ProbeResponse, and the one function that tells them apart. Applications
// serialise quorate/messages.h by hand, so its variant can't grow (docs/internals/formats/probes.md).
#ifndef QUORATE_RAFT_PROBES_H_
#define QUORATE_RAFT_PROBES_H_

#include <cstdint>
#include <optional>
#include <variant>

#include "absl/strings/string_view.h"
#include "quorate/messages.h"
#include "raft/outbox.h"

namespace quorate::raft {

enum class ProbeKind : uint8_t {
  kNone,     // no probe
  kUnknown,  // has bytes under a request id that marks no kind
  // The core's requests, which have no bytes and no tag. Each has a struct below.
  kEndpointCheck,
  kFoundingQuestion,
  kFounderNotice,
  kHistoryCheck,
  kEpochNotice,
  kCoreAnswer,  // to any of those five; it carries the sender's standing
  // The request id marks the others, and the field `repair` has their bytes. No core answers them.
  kRepair,  // a request or its answer (quorum/repair/repair_link.h)
  kSide,    // likewise (quorum/side_link.h); the first byte is a SideTopic
  kBundle,  // a request between hosts (multiraft/links/bundle.h)
  kPulse,   // a response between hosts (multiraft/links/pulse.h)
};

enum class SideTopic : uint8_t { kCalls = 1, kClock = 2, kDigest = 3, kRoll = 8, kLag = 12, kProgram = 13 };

ProbeKind KindOfProbe(const Message& message);

// ---- The kinds with bytes ----

// A core counts its request ids from 1, and never reaches the first two of these.
inline constexpr uint64_t kRepairRequestIdBit = uint64_t{1} << 62;  // the low 32 bits name the peer that was asked
inline constexpr uint64_t kSideRequestId = uint64_t{1} << 61;
inline constexpr uint64_t kHostLinkRequestId = 1;  // of bundles and pulses

// `bytes` isn't empty.
MessageBody ProbeRequestWith(Bytes bytes);
MessageBody ProbeResponseWith(Bytes bytes);
// Points into `message`. Empty if that is no probe.
absl::string_view BytesOfProbe(const Message& message);

// ---- The core's requests ----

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

using Probe = std::variant<EndpointCheck, FoundingQuestion, FounderNotice, HistoryCheck, EpochNotice>;

void SendProbe(Outbox& outbox, const EndpointCheck& check);
void SendProbe(Outbox& outbox, const FoundingQuestion& question);
void SendProbe(Outbox& outbox, const FounderNotice& notice);
void SendProbe(Outbox& outbox, const HistoryCheck& check);
void SendProbe(Outbox& outbox, const EpochNotice& notice);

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
