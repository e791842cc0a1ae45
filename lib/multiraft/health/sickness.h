// File: multiraft/health/sickness.h
//
// Decides whether this host stays so much slower than its peers that its groups should leave it (M-171).
//
//   well -> sick          Two peers, and most of those that are up, have been four times faster for a while.
//   sick -> withdrawn     It still leads. A hand-over needs the link and the threads that may be the sick part, so the
//                         host takes its links down once, and the groups elect as if it had died.
//   withdrawn -> sick     The groups have had the time to elect. It follows and votes again.
//   sick -> recovering    The peers are no longer faster. That may only be because the load has left.
//   recovering -> well    It has rested, four times longer with each relapse.
//
// A verdict only causes elections. A wrong one costs availability, but no record.
//
// Pure, and not thread-safe.
#ifndef QUORATE_MULTIRAFT_HEALTH_SICKNESS_H_
#define QUORATE_MULTIRAFT_HEALTH_SICKNESS_H_

#include <cstdint>

#include "absl/functional/function_ref.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "multiraft/links/pulse.h"
#include "quorate/health.h"

namespace quorate::multiraft {

// A peer that is up and sends pulses.
struct Witness {
  Vitals vitals = {};  // with the recent peaks of its waits
  // Of the link to it, in the slower direction.
  absl::Duration link_wait = {};
  uint64_t link_rate = 0;
  uint64_t rate_elsewhere = 0;  // as in Pulse
  NodeId host = kNoNode;
  // Whether the link, if it is full, is known to carry less than others can.
  [[nodiscard]] bool has_narrow_link() const;
};

class Sickness {
 public:
  static constexpr char kProblem[] = "host_sick";
  static constexpr int kEpisodesMax = 4;
  static constexpr absl::Duration kEpisodesExpiry = absl::Hours(1);
  struct Waits {
    absl::Duration write = {};
    absl::Duration task = {};
    absl::Duration last_write = {};  // the longest since the last quick one
    bool is_overloaded = false;      // one of its leaders has been since the last heartbeat
  };

  Sickness(absl::Duration beat, absl::Duration host_timeout);

  // `leads` says whether this host leads a group that could elect without it. It is called rarely.
  void Beat(Waits own, absl::Span<const Witness> peers, absl::FunctionRef<bool()> leads);
  [[nodiscard]] const Vitals& vitals() const { return vitals_; }
  [[nodiscard]] absl::Duration unit() const { return unit_; }
  [[nodiscard]] bool disk_hangs() const { return vitals_.is_sick() && vitals_.oldest_write >= 2 * unit_; }
  [[nodiscard]] HealthProblem Problem() const;  // while it is sick

  // Whether a host with that wait is much slower than one with the other.
  static bool IsMuchLonger(absl::Duration wait, absl::Duration other);
  // Whether the wait is much longer than all of that host's.
  static bool StandsOut(absl::Duration wait, const Vitals& host);
  static absl::Duration Rest(absl::Duration unit, int episodes) { return unit * 5 / 2 * (1 << (2 * episodes)); }

 private:
  enum class Part : uint8_t {
    kNone,
    kDisk,
    kThreads,
    kLink,
    kBusyLink,  // the peers' links may be just as narrow, and only less used
  };

  [[nodiscard]] Part FindSlowPart(Waits own, absl::Span<const Witness> peers) const;
  [[nodiscard]] absl::Duration Patience(absl::Span<const Witness> peers) const;
  void StaySick(bool is_slow, absl::FunctionRef<bool()> leads);
  void Enter(Condition condition);

  const absl::Duration beat_;
  const absl::Duration unit_;  // the thresholds are multiples of it
  Vitals vitals_;
  Part cause_ = Part::kNone;
  absl::Duration in_condition_;
  absl::Duration balance_;  // the time that speaks for a change between sick and not sick
  bool may_withdraw_ = false;
  int episodes_ = 0;  // that cost it leaderships
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_HEALTH_SICKNESS_H_
