// File: quorum/state/apply/apply_call_size.h
//
// Decides how many records the next call of Apply gets.
//
// Callbacks share the apply thread, so no caller hears of its result or its deadline during a call. Calls should
// therefore be short. But a state machine with a high cost per call, such as a database's commit, keeps up only with
// large calls. That cost is the time of a call with a single record, less that of each further record. The other calls
// may take a multiple of it.
//
// Only the apply thread uses this class.
#ifndef QUORATE_QUORUM_STATE_APPLY_APPLY_CALL_SIZE_H_
#define QUORATE_QUORUM_STATE_APPLY_APPLY_CALL_SIZE_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstdlib>

#include "absl/time/time.h"

namespace quorate::quorum {

class ApplyCallSize {
 public:
  // Calls stay well below `apply_stall`, so that merging doesn't make a state machine look stuck.
  explicit ApplyCallSize(absl::Duration apply_stall)
      : call_ns_max_(apply_stall > absl::ZeroDuration() ? absl::ToInt64Nanoseconds(apply_stall / 4) : INT64_MAX) {}

  [[nodiscard]] size_t records() const { return records_; }
  // Whether a call costs more than a further record in it.
  [[nodiscard]] bool has_cost_per_call() const { return FixedNs() > further_ns_; }

  void NoteCall(size_t records, absl::Duration took) {
    const int64_t ns = absl::ToInt64Nanoseconds(took);
    const int64_t record_ns = std::max<int64_t>(ns / static_cast<int64_t>(records), 1);
    // A call that was cut down to one record says nothing against the larger calls before it. Nor does a long one that
    // has only the cost per call.
    const bool costs_as_single = ns > kCallNs / 2 && std::abs(ns - single_ns_) < single_ns_ / 4;
    record_ns_ = records_ == 1 || costs_as_single ? std::min(record_ns_, record_ns) : record_ns;
    if (records > 1) further_ns_ = std::max<int64_t>(ns - single_ns_, 0) / static_cast<int64_t>(records - 1);
    if (records == 1) {
      single_ns_ = ns;
      // A lone record's quick call must not put off the measurement that follows a rise of the cost.
      if (records_ == 1) long_calls_left_ = kLongCallsPerSingle;
    } else if (ns > kCallNs / 2 && --long_calls_left_ <= 0) {
      records_ = 1;
      return;
    }
    // Only a call with a second record can show that `further_ns_` has fallen.
    const int64_t least_ns = records == 1 ? std::max(kCallNs, 2 * record_ns_) : kCallNs;
    const int64_t call_ns = std::min(std::max(least_ns, kCostMultiple * FixedNs()), call_ns_max_);
    records_ = static_cast<size_t>(std::clamp<int64_t>(call_ns / record_ns_, 1, kRecordsMax));
  }
  // A DiskStateMachine's Commit belongs to the cost per call.
  void NoteCommit(absl::Duration took) { commit_ns_ = absl::ToInt64Nanoseconds(took); }

 private:
  // The node can stop only between two calls, so even a fast state machine gets no more.
  static constexpr int64_t kRecordsMax = 1024;
  static constexpr int64_t kCallNs = 100'000'000;
  static constexpr int64_t kCostMultiple = 8;
  static constexpr int kLongCallsPerSingle = 16;

  [[nodiscard]] int64_t FixedNs() const { return std::max<int64_t>(single_ns_ - further_ns_, 0) + commit_ns_; }

  const int64_t call_ns_max_;
  size_t records_ = kRecordsMax;
  int64_t record_ns_ = 1;   // the last call's time per record
  int64_t single_ns_ = 0;   // the last call with one record
  int64_t further_ns_ = 0;  // what each further record has added to the last larger call
  int64_t commit_ns_ = 0;
  int long_calls_left_ = 0;  // until single_ns_ is measured again
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_APPLY_APPLY_CALL_SIZE_H_
