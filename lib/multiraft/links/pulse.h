// File: multiraft/links/pulse.h
//
// The heartbeat that says how a host's work goes (M-170; docs/internals/formats/shared-log.md).
//
// Bundles are requests, so they fill the connection that their sender has opened. A pulse is a response. It takes the
// other connection, where nothing else flows in its direction, and is read by a thread that reads no bundle.
//
// Pure functions. Parsing is safe on any bytes.
#ifndef QUORATE_MULTIRAFT_LINKS_PULSE_H_
#define QUORATE_MULTIRAFT_LINKS_PULSE_H_

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "quorate/messages.h"
#include "quorate/transport.h"

namespace quorate::multiraft {

// sickness.h has the transitions.
enum class Condition : uint8_t {
  kWell = 0,
  kRecovering = 1,  // the balancer gives it no leaders
  kSick = 2,        // it hands its leaderships over
  kWithdrawn = 3,   // it is sick, and its links count as down
};

// What a host tells all its peers.
struct Vitals {
  Condition condition = Condition::kWell;
  absl::Duration oldest_write = {};
  absl::Duration oldest_work = {};  // of writes, tasks, and the bundles on most of its links
  bool is_overloaded = false;       // one of its leaders is
  bool lacks_disk = false;          // so that it takes no records at all
  [[nodiscard]] bool is_sick() const { return condition >= Condition::kSick; }
};

struct Pulse {
  uint64_t number = 0;    // counts from 1
  uint64_t received = 0;  // as in BundleHeader
  bool is_full = false;   // the sender wants no records for now
  Vitals vitals = {};
  absl::Duration link_wait = {};  // how long the sender's data wait for the addressee
  // In bytes per second.
  uint64_t arrival_rate = 0;    // from the addressee
  uint64_t rate_elsewhere = 0;  // on the sender's busiest other link
};

Message WrapPulse(const TransportIdentity& from, NodeId to, IncarnationId process, const Pulse& pulse);
std::optional<Pulse> PulseIn(const Message& message);

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LINKS_PULSE_H_
