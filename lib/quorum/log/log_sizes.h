// File: quorum/log/log_sizes.h
//
// Remembers the log's size at some committed batch boundaries, so that the log can be trimmed to a size.
//
// One thread at a time uses an object.
#ifndef QUORATE_QUORUM_LOG_LOG_SIZES_H_
#define QUORATE_QUORUM_LOG_LOG_SIZES_H_

#include <cstdint>
#include <vector>

#include "quorate/types.h"

namespace quorate::quorum {

class LogSizes {
 public:
  // The log has grown by `bytes`, and now reaches `end`.
  void Add(LogPosition end, uint64_t bytes) {
    total_ += bytes;
    if (marks_.empty() || total_ - marks_.back().total >= kSpacingBytes) marks_.push_back({end, total_});
  }

  // Returns the latest known boundary that `bytes` or more follow, or {0, 0}.
  [[nodiscard]] LogPosition StartOfLast(uint64_t bytes) const {
    LogPosition start;
    for (const Mark& mark : marks_) {
      if (total_ - mark.total < bytes) break;
      start = mark.position;
    }
    return start;
  }

  void ForgetBelow(Offset start) {
    std::erase_if(marks_, [start](const Mark& mark) { return mark.position.end < start; });
  }

 private:
  static constexpr uint64_t kSpacingBytes = 64u << 10;

  struct Mark {
    LogPosition position;
    uint64_t total = 0;
  };
  std::vector<Mark> marks_;
  uint64_t total_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_LOG_LOG_SIZES_H_
