// File: broker/journal/proof.h
//
// What a data directory stores to show that it has all acknowledged records: a broker epoch, and how that epoch ended.
// Both share one number, so that they change atomically (docs/internals/formats/journal.md).
//
// This type only holds data, and does no locking.
#ifndef QUORATE_BROKER_JOURNAL_PROOF_H_
#define QUORATE_BROKER_JOURNAL_PROOF_H_

#include <cstddef>
#include <cstdint>

namespace quorate::journal {

struct Proof {
  enum class State : uint8_t {
    kUnknown = 0,  // as written by release 0.3 or earlier; `directories` says nothing either
    kRunning = 1,
    kStopped = 2,
    kTorn = 3,  // recovery has dropped a last write that wasn't known to be synced
  };
  static constexpr int kStateShift = 53;
  static constexpr int kDirectoriesShift = 55;

  int64_t broker_epoch = -1;  // -1 if the directory proves nothing
  State state = State::kUnknown;
  size_t directories = 1;  // how many the broker had in that epoch, up to 256

  [[nodiscard]] int64_t Pack() const {
    if (broker_epoch < 0 || state == State::kUnknown) return broker_epoch;
    return broker_epoch | static_cast<int64_t>(state) << kStateShift |
           static_cast<int64_t>(directories - 1) << kDirectoriesShift;
  }
  static Proof Unpack(int64_t stored) {
    if (stored < 0) return {};
    return {stored & ((int64_t{1} << kStateShift) - 1), static_cast<State>(stored >> kStateShift & 3),
            static_cast<size_t>(stored >> kDirectoriesShift) + 1};
  }
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_PROOF_H_
