// File: raft/futile_terms.h
//
// A voter that is elected again and again while nothing is committed lets the others go first for a while.
//
// A leader that no follower can fetch from resigns and names a successor (M-09). But two such voters can depose each
// other for ever before either gets that far: their own first records give them the best logs, and their priority may
// be the highest. It takes five voters for two of them to be a minority, so smaller quorums never wait.
//
// Single-threaded, like everything here.
#ifndef QUORATE_RAFT_FUTILE_TERMS_H_
#define QUORATE_RAFT_FUTILE_TERMS_H_

#include <cstddef>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::raft {

class FutileTerms {
 public:
  // `term`: how long a leader lasts without fetches, including its election.
  void Elected(Instant now, Offset high_watermark, size_t voters, absl::Duration term) {
    const size_t minority = (voters - 1) / 2;
    const bool again = high_watermark == elected_at_;
    elected_at_ = high_watermark;
    // One term for each voter of the minority, and one for the others' election.
    yields_until_ = again && minority > 1 ? now + term * (minority + 1) : Instant();
  }
  [[nodiscard]] bool MustYield(Instant now, Offset high_watermark) const {
    return high_watermark == elected_at_ && now < yields_until_;
  }

 private:
  Offset elected_at_ = kNoOffset;  // the high watermark when it was last elected
  Instant yields_until_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_FUTILE_TERMS_H_
