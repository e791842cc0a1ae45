#include "quorum/writes/proposal_size.h"

#include <algorithm>

namespace quorate::quorum {
namespace {

constexpr size_t kGatheredBytesMin = 4u << 10;
constexpr size_t kGatheredResultBytesMax = 1u << 20;

}  // namespace

ProposalSize::Finished ProposalSize::Of(size_t bytes, absl::Span<const std::string> results) {
  Finished finished{.records = results.size(), .bytes = bytes};
  for (const std::string& result : results)
    finished.result_bytes_max = std::max(finished.result_bytes_max, result.size());
  return finished;
}

void ProposalSize::Note(Instant now, const Finished& finished) {
  if (const absl::Duration age = now - since_; age >= absl::Seconds(1)) {
    last_second_ = age < absl::Seconds(2) ? this_second_ : Finished();
    this_second_ = {};
    since_ = now;
  }
  this_second_.records += finished.records;
  this_second_.bytes += finished.bytes;
  this_second_.result_bytes_max = std::max(this_second_.result_bytes_max, finished.result_bytes_max);
  this_second_.quick_records = std::max(this_second_.quick_records, finished.quick_records);
  this_second_.quick_bytes = std::max(this_second_.quick_bytes, finished.quick_bytes);
  const auto lately = [this](size_t Finished::*field) { return std::max(this_second_.*field, last_second_.*field); };
  const size_t bytes = kGatheredBytesMin + lately(&Finished::bytes) / kProposalsPerSecondMin;
  const size_t records = kGatheredRecordsMin + lately(&Finished::records) / kProposalsPerSecondMin;
  bytes_ = std::min(std::max(bytes, 2 * lately(&Finished::quick_bytes)), kGatheredBytesMax);
  records_ = std::min({std::max(records, 2 * lately(&Finished::quick_records)), kGatheredRecordsMax,
                       kGatheredResultBytesMax / (lately(&Finished::result_bytes_max) + 1)});
}

}  // namespace quorate::quorum
