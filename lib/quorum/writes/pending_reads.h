// Tracks linearizable reads. Each read waits until the quorum confirms a read offset, and then until the state machine
// has applied the log up to that offset.
//
// To get a read offset, this class sends the Raft core a request, called a *probe*. Many reads share one probe. A probe
// covers every read that arrived before the probe was sent (M-28). So a probe stores only the id of its newest read,
// and its cost doesn't grow with the number of callers. At most kProbesMax probes are in flight at a time. At that
// limit, new reads wait for a probe to end.
//
// Each probe costs a round of messages. So overlapping probes keep a distance of an eighth of the round trip. Without
// it, a crowd of readers would use up all probes at once, and later ones would wait a round trip. The time that probes
// lately spend in queues counts in full, because more of them would only lengthen those.
//
// If a probe is refused for lack of a leader, one new probe retries all its reads after retry_backoff. So during an
// election, ten thousand waiting reads need no more probes than a single read.
//
// Each read completes exactly once: it succeeds, its deadline passes, or the node stops. If many reads become ready at
// once, they are completed in small groups. Completing all of them in one go would block the engine's strand (its
// serial executor), which also handles elections.
//
// Only the engine's strand may use this class.
#ifndef QUORATE_QUORUM_WRITES_PENDING_READS_H_
#define QUORATE_QUORUM_WRITES_PENDING_READS_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <set>
#include <utility>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"
#include "quorum/flow/latency.h"

namespace quorate::quorum {

using ReadDone = absl::AnyInvocable<void(absl::StatusOr<Offset>) &&>;

class PendingReads {
 public:
  // Adds a read. If too many reads are waiting, `done` runs at once with kOverloaded.
  void Add(Instant deadline, ReadDone done);

  // ---- Probing. --------------------------------------------------------------------------------------
  [[nodiscard]] bool has_probe() const { return !probes_.empty(); }
  // Whether some waiting read has no probe yet, and another probe is allowed.
  [[nodiscard]] bool MayProbe() const;
  // Like MayProbe, but also requires that the backoff and the distance have passed.
  [[nodiscard]] bool WantsProbe(Instant now) const { return MayProbe() && now >= NextProbeAt(); }
  // Starts a probe for all current reads. Returns the probe's id, which the caller passes to the Raft core.
  uint64_t BeginProbe(Instant now);

  // The quorum confirmed the probe. Its reads complete once everything below `offset` is applied.
  void Confirmed(uint64_t probe, Offset offset, Instant now);
  // The quorum couldn't confirm the probe. The next probe waits until `when`.
  void Refused(uint64_t probe, Instant when, absl::Status why);
  // Cancels the backoff, because the cause of the last failure may be gone. The new leader has another distance.
  void NoteNewLeader() {
    retry_at_ = Instant();
    latency_ = {};
  }

  // ---- Completing. Each call completes at most `most` reads. A bool result says whether more remain. ----
  // Completes the reads whose confirmed offset is at most `applied_end`.
  bool CompleteUpTo(Offset applied_end, size_t most = SIZE_MAX);
  // Fails the overdue reads with kDeadlineExceeded. The message includes the error of the last refused probe, and
  // ends with `suffix`.
  void Expire(Instant now, size_t most = SIZE_MAX, absl::string_view suffix = "");
  // Marks all current reads as failed; FinishSome completes them.
  void FailAll(const absl::Status& why);
  bool FinishSome(size_t most);

  [[nodiscard]] Instant NextDeadline() const;

 private:
  static constexpr size_t kProbesMax = 32;
  static constexpr int kProbesPerRoundTrip = 8;
  // Below this distance, more messages cost more time than they save.
  static constexpr absl::Duration kProbeDistanceMin = absl::Microseconds(500);
  // A probe's confirmation is stored until the state machine has applied the log up to the confirmed offset. This
  // constant limits the number of stored confirmations. At the limit, a new confirmation replaces the newest stored
  // one. The reads of the replaced confirmation then wait for the new, higher offset. That takes longer, but is still
  // correct.
  static constexpr size_t kConfirmedMax = 1024;

  struct Read {
    Instant deadline;
    ReadDone done;
  };
  struct Probe {
    uint64_t id;
    uint64_t up_to;  // the id of the newest read that this probe covers
    Instant began;
  };
  struct Confirmation {
    uint64_t up_to;
    Offset offset;
  };
  [[nodiscard]] Instant NextProbeAt() const;
  // Completes the oldest read.
  void CompleteFirst(const absl::StatusOr<Offset>& result);

  uint64_t last_id_ = 0;
  uint64_t last_probe_ = 0;
  std::map<uint64_t, Read> reads_;  // keyed by read id, so the oldest read is first
  std::set<std::pair<Instant, uint64_t>> by_deadline_;
  // An empty list allocates nothing, unlike a deque, and a host has these for each of its groups.
  std::list<Probe> probes_;            // ordered by ascending `up_to`
  std::list<Confirmation> confirmed_;  // sorted by `up_to`, and also by `offset`
  uint64_t failed_through_ = 0;        // FailAll has failed all reads with ids up to this one
  absl::Status failed_why_;
  Instant retry_at_;
  Latency latency_;
  absl::Duration probe_distance_ = kProbeDistanceMin;
  absl::Status last_refusal_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_PENDING_READS_H_
