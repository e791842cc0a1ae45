// File: quorum/flow/window.h
//
// Measures how fast appended batches are finished, and says how much may be unfinished at a time: about a second's
// work. A batch is finished when the leader has applied it. docs/internals/overload.md has the reasoning.
//
// Each batch gives a sample of the pace: all that was finished while it was under way, divided by that time. Records
// cost time in the state machine, so their sample begins with the call of Apply that runs at the commit, and a long
// link doesn't count against them. Bytes also cost time on disks and links, so theirs begins at the append.
//
// Pure, and not thread-safe.
#ifndef QUORATE_QUORUM_FLOW_WINDOW_H_
#define QUORATE_QUORUM_FLOW_WINDOW_H_

#include <cstdint>

#include "absl/time/time.h"
#include "quorate/environment.h"

namespace quorate::quorum {

struct Workload {
  int64_t records = 0;
  int64_t bytes = 0;

  static constexpr Workload Unlimited() { return {INT64_MAX, INT64_MAX}; }
  friend Workload operator+(Workload a, Workload b) { return {a.records + b.records, a.bytes + b.bytes}; }
  friend Workload operator-(Workload a, Workload b) { return {a.records - b.records, a.bytes - b.bytes}; }
  [[nodiscard]] bool is_positive() const { return records > 0 && bytes > 0; }
  [[nodiscard]] bool IsWithinHalfOf(Workload whole) const {
    return records <= whole.records / 2 && bytes <= whole.bytes / 2;
  }
};

// The measured cost of work, in seconds. It is zero until there is a sample.
struct Cost {
  double per_record = 0;
  double per_byte = 0;

  [[nodiscard]] double Of(Workload work) const;
};

// What a replica's records have lately cost in any role. It stands in for a new leader's pace.
class RecentCost {
 public:
  void Note(Instant began, Instant ended, int64_t records);
  [[nodiscard]] Cost At(Instant now) const;

 private:
  double seconds_ = 0;
  double records_ = 0;
  Instant noted_at_;
};

class Window {
 public:
  // A moment between two calls of Apply.
  struct Step {
    Instant at = {};
    int64_t worked_ns = 0;  // inside all calls so far; it stays zero if nobody times them
  };
  // One batch on its way.
  struct Trip {
    Workload left = {};
    Instant appended_at = {};
    Instant committed_at = Instant::Infinite();
    Step sampled_from = {};
    Workload finished_at_append = {};
    int64_t records_at_commit = 0;
    double took_before = 0;
  };

  // `weight` is the newest sample's part in the pace. Batches that finish in order need no averaging.
  explicit Window(double weight) : weight_(weight) {}

  [[nodiscard]] Trip Append(Instant now, Workload batch) const;
  // The records that finish from now on were begun after `last_step`.
  void Commit(Instant now, Step last_step, Trip& trip) const;
  void Advance(Trip& trip, Workload part);
  void Finish(Step step, Trip& trip);
  // Earlier leaders have appended these, and the batches on their way have waited for them.
  void FinishInherited(int64_t records) { finished_.records += records; }
  // Call it while nothing is unfinished. An old pace says nothing about the next records.
  void ForgetIfIdle(Instant now);

  // A short window has a quarter of a second's work, unless the cost per call needs more.
  [[nodiscard]] Workload Limit(bool is_short = false) const;
  [[nodiscard]] double Span(bool is_short = false) const;  // the seconds of work in Limit()
  [[nodiscard]] bool has_pace() const { return pace_.took > 0; }
  [[nodiscard]] Cost cost() const;
  // From the append to the finish, in seconds. `lasting` leaves a single stall out.
  [[nodiscard]] double took() const { return pace_.took; }
  [[nodiscard]] double lasting() const { return pace_.lasting; }
  [[nodiscard]] Instant finished_at() const { return finished_at_; }

 private:
  struct RecentPeak {
    void Note(Instant now, int64_t sample);
    int64_t value = 0;
    Instant at = {};
  };
  // Times are in seconds, because each batch would otherwise divide durations, which takes arithmetic of 128 bits.
  struct Pace {
    double records = 0;
    double applying = 0;  // the time for `records`
    double committing = 0;
    double bytes = 0;
    double took = 0;  // the time for `bytes`; 0 without a sample
    double lasting = 0;
    double lone_work = 0;    // the least time inside Apply since a record was applied alone
    double lone_record = 0;  // the part of `applying` that such a call accounts for
    double few_bytes = 0;    // the least of `took` since a small batch was under way alone
    bool was_stall = false;  // inside Apply, unlike a wait for a host's threads
    RecentPeak most_records = {};
    RecentPeak most_bytes = {};
  };

  double weight_;
  Pace pace_;
  Workload finished_;
  Instant finished_at_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_FLOW_WINDOW_H_
