// File: broker/shares/window.h
//
// The state of one partition's records for one share group (KIP-932), as the partition's leader holds it. The window
// reaches from the oldest unfinished record to the newest that was read:
//
//   available → reserved → acquired → accepted       Reserve, Deliver, Acknowledge
//                  ↓           ↓    → archived       rejected, or released at the delivery limit
//              available   available                 Cancel; released, or the lock has expired
//
// A delivery has two steps, because the leader must first confirm that it still owns the state
// (broker/shares/coordinator.h). A reservation neither expires nor counts, so an outage can't use up a record's
// deliveries.
//
// It is a pure state machine. Calls must come from one thread at a time.
#ifndef QUORATE_BROKER_SHARES_WINDOW_H_
#define QUORATE_BROKER_SHARES_WINDOW_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "absl/types/span.h"
#include "broker/shares/records.h"
#include "config/group_settings.h"
#include "quorate/environment.h"
#include "wire/errors.h"
#include "wire/messages/share_fetch.h"
#include "wire/messages/share_state.h"

namespace quorate::shares {

// Identifies the session that holds a lock. It is never 0.
using Holder = uint64_t;

enum class Acknowledgement : int8_t { kGap = 0, kAccept = 1, kRelease = 2, kReject = 3, kRenew = 4 };

// The offsets of one batch of the log.
struct Extent {
  int64_t first = 0;
  int64_t last = 0;
  bool is_deliverable = true;  // false for a marker, an emptied batch, or an aborted one that the group skips
};

struct Demand {
  int64_t records = 0;
  bool is_exact = false;   // otherwise the last batch is taken whole
  int64_t batch_size = 0;  // a range of acquired records ends with the first batch that makes it this long
};

struct OffsetSpan {
  int64_t first = 0;
  int64_t last = 0;
};

// What has happened to records, for the metrics and the log.
struct Tally {
  uint64_t delivered = 0;
  uint64_t accepted = 0;
  uint64_t rejected = 0;
  uint64_t released = 0;   // by an acknowledgement, or by the end of a session
  uint64_t expired = 0;    // their locks
  uint64_t exhausted = 0;  // archived at the delivery limit
  std::vector<OffsetSpan> exhausted_offsets = {};
};

struct Refusal {
  wire::ErrorCode error = wire::kNone;
  absl::string_view message = {};
};

class Window {
 public:
  // Forgets what `stored` says about the offsets from `valid_end` on, which the log has lost or never had.
  Window(const wire::ShareState& stored, int64_t valid_end);

  void Configure(const config::GroupSettings& settings) { settings_ = settings; }

  // The offset from which to read, or nullopt if no record can be delivered before others are finished.
  [[nodiscard]] std::optional<int64_t> NextOffset();
  // `extents` are the batches that a read at `from` has returned. Offsets between them hold no record.
  std::vector<wire::AcquiredRecords> Reserve(Holder holder, int64_t from, absl::Span<const Extent> extents,
                                             const Demand& demand);
  // One of these two follows each Reserve, with its result.
  void Deliver(absl::Span<const wire::AcquiredRecords> reserved, Instant now);
  void Cancel(absl::Span<const wire::AcquiredRecords> reserved);

  // Applies all batches, or none. Offsets before the window need no lock, because they are finished.
  Refusal Acknowledge(Holder holder, absl::Span<const wire::AcknowledgementBatch> batches, bool is_renewal,
                      Instant now);
  void ReleaseAll(Holder holder);
  void ExpireLocks(Instant now);
  // Archives the records before the log's start, even locked ones. Their holders may still acknowledge them.
  void SkipTo(int64_t log_start);

  // Sets the start offset and the batches. As in Kafka, a delivery is stored only when it has failed.
  void Save(wire::ShareState* state) const;
  // Rises whenever Save would give another result.
  [[nodiscard]] uint64_t version() const { return version_; }

  [[nodiscard]] int64_t start() const { return start_; }
  [[nodiscard]] bool has_locks() const { return locked_ > 0; }
  // No lock expires before this time.
  [[nodiscard]] Instant next_expiry() const { return next_expiry_; }
  [[nodiscard]] size_t bytes() const;
  Tally TakeTally() { return std::exchange(tally_, {}); }

 private:
  // Consecutive offsets in the same state.
  struct Run {
    int64_t last = 0;
    RecordState state = RecordState::kAvailable;
    int16_t deliveries = 0;
    Holder holder = 0;
    Instant expiry = {};
  };
  using Runs = std::map<int64_t, Run>;  // by first offset; they cover [start_, end_)

  // Calls `change(run, size)` for the runs of these offsets.
  template <typename F>
  void Change(int64_t first, int64_t last, F change);
  Runs::iterator SplitAt(int64_t offset);
  void Count(const Runs::value_type& run, int64_t sign);
  void Merge(int64_t first, int64_t last);
  void Append(int64_t last, RecordState state, int16_t deliveries);
  void Archive(int64_t first, int64_t last);
  void Finish(Run* run, RecordState state);
  void Return(Run* run, int64_t size);
  [[nodiscard]] int64_t locks_max() const { return std::min<int64_t>(settings_.record_locks_max, kWindowMax); }
  [[nodiscard]] bool HasRoom() const { return end_ - start_ < locks_max(); }

  struct Reservation;
  // Returns false if the reservation must end within or after this batch.
  bool ReserveIn(const Extent& extent, Reservation* reservation);
  [[nodiscard]] Refusal CheckHeld(Holder holder, const wire::AcknowledgementBatch& batch) const;
  void Apply(int64_t first, int64_t last, Acknowledgement type, Instant now);

  config::GroupSettings settings_;
  int64_t start_ = 0;
  int64_t end_ = 0;
  Runs runs_;
  int64_t available_ = 0;       // offsets in that state
  int64_t locked_ = 0;          // reserved or acquired offsets
  int64_t available_from_ = 0;  // no offset before it is available
  Instant next_expiry_ = Instant::Infinite();
  uint64_t version_ = 0;
  Tally tally_;
};

}  // namespace quorate::shares

#endif  // QUORATE_BROKER_SHARES_WINDOW_H_
