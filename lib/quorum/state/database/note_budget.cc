#include "quorum/state/database/note_budget.h"

#include <string>
#include <utility>

namespace quorate::quorum {
namespace {

constexpr size_t kNoteBytesMax = 64u << 10;
// A result counts as repeated once it has been in all notes of a round.
constexpr uint64_t kCommitsPerRound = 32;
// A small snapshot syncs the database and writes all sessions, so it has to save several times their size.
constexpr uint64_t kRepeatedBytesMax = 4u << 20;
constexpr absl::Duration kPauseBetweenWantedSnapshots = absl::Seconds(1);

size_t BytesInNote(const Proposed& response) {
  size_t bytes = sizeof(int64_t) + sizeof(uint32_t);
  for (const std::string& result : response.results) bytes += sizeof(uint32_t) + result.size();
  return bytes;
}

}  // namespace

bool NoteBudget::Spend(size_t note_bytes, Offset begin, Offset end, const SessionTable& sessions, Instant now) {
  if (std::exchange(begin_, begin) != begin) repeated_bytes_ = 0;
  if (++commits_ % kCommitsPerRound == 0 && !snapshots_are_whole_) {
    sessions.ForEachResult(begin, [this](const Proposed& response) {
      if (response.base_offset < round_start_) repeated_bytes_ += kCommitsPerRound * BytesInNote(response);
    });
    round_start_ = end;
  }
  if ((note_bytes <= kNoteBytesMax && repeated_bytes_ <= kRepeatedBytesMax) || now < paused_until_) return false;
  repeated_bytes_ = 0;
  paused_until_ = now + kPauseBetweenWantedSnapshots;
  return true;
}

}  // namespace quorate::quorum
