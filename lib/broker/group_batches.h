// File: broker/group_batches.h
//
// The batches that one coordinator instance appends. This class builds them from records, numbers them, and tracks
// which are committed. A response that depends on batch n goes out once committed() is n or more.
//
// Not thread-safe.
#ifndef QUORATE_BROKER_GROUP_BATCHES_H_
#define QUORATE_BROKER_GROUP_BATCHES_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "broker/partition.h"
#include "groups/coordinator.h"

namespace quorate::broker {

class GroupBatches {
 public:
  // The next batch. It counts as appended from now on.
  NewBatch Make(const std::vector<groups::Record>& records, int64_t now_ms);
  // The oldest batch without offsets got the base offset `base`.
  void Placed(Offset base);
  void CommitUpTo(Offset watermark);

  // The high watermark that commits the next batch; none if no placed batch is waiting.
  [[nodiscard]] std::optional<Offset> needed() const;
  [[nodiscard]] uint64_t appended() const { return committed_ + open_.size(); }
  [[nodiscard]] uint64_t committed() const { return committed_; }
  [[nodiscard]] size_t uncommitted_bytes() const { return bytes_; }

 private:
  struct Open {
    int32_t records = 0;
    size_t bytes = 0;
    Offset end;  // once it is placed
  };

  std::deque<Open> open_;  // not committed yet
  size_t placed_ = 0;      // of them, from the front
  size_t bytes_ = 0;
  uint64_t committed_ = 0;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_GROUP_BATCHES_H_
