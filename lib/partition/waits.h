// File: partition/waits.h
//
// The operations that wait at a partition until an offset is reached: writes for their acknowledgement, readers for
// data. Each has a token that the caller chose; nothing polls.
//
// Values; one thread at a time.
#ifndef QUORATE_PARTITION_WAITS_H_
#define QUORATE_PARTITION_WAITS_H_

#include <cstdint>
#include <vector>

#include "quorate/environment.h"
#include "quorate/types.h"
#include "wire/errors.h"

namespace quorate::partition {

// The result of a write, or of a deletion of records.
struct Finished {
  uint64_t token = 0;
  wire::ErrorCode error = wire::kNone;  // a Kafka error code
  Offset offset;  // a write's base offset, also with an error; after a deletion the log's new start
  friend bool operator==(const Finished&, const Finished&) = default;
};

class WaitingWrites {
 public:
  // Finishes when `needed` is reached, or with REQUEST_TIMED_OUT at `deadline`.
  void Add(uint64_t token, Offset needed, Offset reported, Instant deadline);
  void Reach(Offset reached, std::vector<Finished>* out);
  void Expire(Instant now, std::vector<Finished>* out);
  void FailAll(wire::ErrorCode error, std::vector<Finished>* out);
  // Not later than the earliest deadline.
  [[nodiscard]] Instant next_deadline() const { return next_deadline_; }
  [[nodiscard]] size_t size() const { return writes_.size() - first_; }

 private:
  struct Write {
    uint64_t token = 0;
    Offset needed;
    Offset reported;
    Instant deadline;
  };
  void ForgetSpent();

  std::vector<Write> writes_;  // by `needed`; those before `first_` are spent
  size_t first_ = 0;
  Instant next_deadline_ = Instant::Infinite();
};

// How far a reader may read: followers to the log end, consumers to the high watermark or the last stable offset.
enum class ReadLimit : uint8_t { kEnd, kHighWatermark, kLastStable };

class WaitingReaders {
 public:
  // Wakes `token` once, as soon as the limit lies above `after`.
  void Add(uint64_t token, ReadLimit limit, Offset after);
  void Remove(uint64_t token);
  void Reach(ReadLimit limit, Offset reached, std::vector<uint64_t>* out);
  void WakeAll(std::vector<uint64_t>* out);
  [[nodiscard]] bool empty() const { return readers_.empty(); }

 private:
  struct Reader {
    uint64_t token = 0;
    ReadLimit limit = ReadLimit::kEnd;
    Offset after;
  };
  std::vector<Reader> readers_;
};

}  // namespace quorate::partition

#endif  // QUORATE_PARTITION_WAITS_H_
