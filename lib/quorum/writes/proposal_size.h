// File: quorum/writes/proposal_size.h
//
// How much several writes may put into one proposal.
//
// A leader admits a proposal whole or not at all. So a proposal holds only a part of what succeeds in a second, or it
// could take longer than its writes have. Its time would also pass for a fixed cost, and raise the window's target.
//
// It has no clock. Not thread-safe.
#ifndef QUORATE_QUORUM_WRITES_PROPOSAL_SIZE_H_
#define QUORATE_QUORUM_WRITES_PROPOSAL_SIZE_H_

#include <cstddef>
#include <string>

#include "absl/types/span.h"
#include "quorate/environment.h"

namespace quorate::quorum {

inline constexpr size_t kGatheredRecordsMin = 2;
inline constexpr size_t kGatheredRecordsMax = 256;
inline constexpr size_t kGatheredBytesMax = 128u << 10;
inline constexpr size_t kProposalsPerSecondMin = 16;

class ProposalSize {
 public:
  // What has succeeded.
  struct Finished {
    size_t records = 0;
    size_t bytes = 0;
    size_t result_bytes_max = 0;
    // Of the largest ordered proposal that took hardly longer than a small one.
    size_t quick_records = 0;
    size_t quick_bytes = 0;
  };

  static Finished Of(size_t bytes, absl::Span<const std::string> results);
  // Call it also before a proposal is made, with nothing, so that old successes stop counting.
  void Note(Instant now, const Finished& finished);
  [[nodiscard]] size_t records() const { return records_; }
  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  Instant since_;
  Finished this_second_;
  Finished last_second_;
  size_t records_ = 1;
  size_t bytes_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_PROPOSAL_SIZE_H_
