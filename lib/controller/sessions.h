// File: controller/sessions.h
//
// When each broker was last heard, and what it said about its progress. Soft state: it is in no record
// and no image. A new controller starts with a fresh deadline for everybody, so that its own election
// fences nobody (fault F-B04).
//
// A broker that is fenced is heard as well but has no deadline; Track and Untrack follow the image.
//
// Brokers that die at one moment, as in a power cut, were last heard up to one heartbeat apart. Their sessions end
// together: with the last of those that end within a quarter of the timeout after the first. So they are fenced in one
// decision, and none of them is made the leader of what the others led.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_SESSIONS_H_
#define QUORATE_CONTROLLER_SESSIONS_H_

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"
#include "quorate/types.h"

namespace quorate::controller {

// For SetShutdownOffset: there is no last record yet.
inline constexpr Offset kStillLeaving{INT64_MAX};

class Sessions {
 public:
  explicit Sessions(absl::Duration timeout) : timeout_(timeout) {}

  void Clear();
  // Heard at `now`.
  void Touch(NodeId broker, Instant now);
  // Not heard, but nobody could have heard it until now: a new controller gives everybody a whole session.
  void Expect(NodeId broker, Instant now);
  void SetMetadataOffset(NodeId broker, Offset offset);
  // The last offset of the records that began its controlled shutdown.
  void SetShutdownOffset(NodeId broker, Offset offset);
  // Others reported it gone in this epoch, and were believed.
  void SetReportedGone(NodeId broker, BrokerEpoch epoch, Instant now);

  // Its process has ended: a new one has its directory. Counts from the first time on, until it is heard again.
  void SetOver(NodeId broker, Instant now);

  // Its silence counts, or no longer. Neither forgets when it was heard.
  void Track(NodeId broker);
  void Untrack(NodeId broker);
  // As if never heard.
  void Forget(NodeId broker);

  // Tracked, and its session hasn't ended.
  [[nodiscard]] bool Valid(NodeId broker, Instant now) const;
  [[nodiscard]] Offset MetadataOffset(NodeId broker) const;  // kNoOffset until it said
  [[nodiscard]] std::optional<Instant> LastHeard(NodeId broker) const;
  // Since it was heard, or since this controller became active.
  [[nodiscard]] absl::Duration SilenceOf(NodeId broker, Instant now) const;
  // It was heard after it had been reported gone in this epoch: the report was false.
  [[nodiscard]] bool OutlivedReport(NodeId broker, BrokerEpoch epoch) const;
  [[nodiscard]] std::optional<Offset> ShutdownOffset(NodeId broker) const;
  [[nodiscard]] std::optional<Instant> OverSince(NodeId broker) const;

  // The tracked brokers whose sessions ended, the longest ago first; among equals by id.
  [[nodiscard]] std::vector<NodeId> Stale(Instant now) const;
  // When Stale will have something to say, if nothing is heard until then.
  [[nodiscard]] Instant NextDeadline() const;

 private:
  struct Session {
    Instant valid_until;  // inclusive
    bool tracked = false;
    Offset metadata_offset = kNoOffset;
    std::optional<Offset> shutdown_offset;
    std::optional<Instant> heard;
    BrokerEpoch gone_epoch = kNoBrokerEpoch;  // of the last report that it is gone
    Instant gone_at;
    std::optional<Instant> over_since;
  };

  // When the sessions that end first are over, inclusive.
  [[nodiscard]] Instant FirstEnd() const;

  absl::Duration timeout_;
  absl::btree_map<NodeId, Session> sessions_;
  absl::btree_set<std::pair<Instant, NodeId>> deadlines_;  // of the tracked ones
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_SESSIONS_H_
