// File: quorate/log_repair.h
//
// What a LogStore offers so that its member can repair it (LogStore::repair). The built-in file store implements it. An
// application's store may; a store that wraps another one passes repair() on. The store finds damage and writes copies.
// The member decides which copy is right (docs/internals/repair.md).
#ifndef QUORATE_LOG_REPAIR_H_
#define QUORATE_LOG_REPAIR_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "quorate/batch.h"
#include "quorate/types.h"

namespace quorate {

// Consecutive batches that can't be read, and what is still known about them.
struct LogGap {
  Offset begin = {};
  Offset end = {};  // exclusive. Without an anchor, the log may have been longer
  // The first position of this log at or after `end` whose epoch is known. Any log with that position has the batches.
  std::optional<LogPosition> anchor = {};
  // The gap is one batch that is still legible, although its checksum fails. The anchor is its end.
  bool legible = false;
  std::optional<uint32_t> first_crc = {};  // Batch::crc of the first batch; may be damaged too
  std::optional<uint32_t> last_crc = {};   // Batch::crc of the last batch
  std::string where = {};                  // file and byte, for messages
};

struct LogSurvey {
  Offset begin = {};  // the offsets that were examined
  Offset end = {};
  std::vector<LogGap> gaps = {};  // ascending
  bool repaired = false;          // the call has repaired something
  // Only Survey sets the fields below.
  Epoch start_epoch = {};                    // of the record before `begin`
  std::optional<LogPosition> lost_end = {};  // as LogStore::lost_end
  bool loss_accepted = false;                // an operator has decided to give up the first gap and all that follows it
  std::string how_to_accept_loss = {};       // a clause for messages
};

struct ScrubStep {
  std::optional<Offset> damage = {};  // pass it to Mend
  std::optional<Offset> next = {};    // nullopt: the log ends here
};

class LogRepair {
 public:
  virtual ~LogRepair() = default;

  // ---- While the store isn't open. The calls block, and each change is durable and atomic. LogStore::Open may be
  // called again after it has failed with kCorruption. ----

  // Makes the next Open fail with kCorruption if the log begins after `covered`, or if it would cut a damaged last
  // batch.
  virtual void OpenOnlyIfWhole(Offset covered) = 0;
  // Repairs what needs no copy, and lists the gaps. Visits the intact and the legible batches in order. A legible batch
  // is a reconstruction: it tells epochs and voters, and must never be stored, sent or applied.
  virtual absl::StatusOr<LogSurvey> Survey(absl::FunctionRef<absl::Status(const Batch&)> visit) = 0;
  // Like LogStore::Read, but stops at a gap. The result may be empty.
  virtual absl::StatusOr<std::vector<Batch>> ReadIntact(Offset from, size_t max_bytes) = 0;
  // Writes consecutive batches at the beginning of the first gap. Returns false if none of them fits.
  virtual absl::StatusOr<bool> Fill(const std::vector<Batch>& copies) = 0;
  // Makes the log begin at `start`. An earlier start than the present one opens a gap.
  virtual absl::Status MoveStart(LogPosition start) = 0;
  // Like LogStore::ResetTo. The next Open may complete it.
  virtual absl::Status Clear(LogPosition start) = 0;
  // Cuts the log at the beginning of its first gap, and raises LogStore::lost_end. The next Open may complete it.
  virtual absl::Status Cut(Offset end, std::optional<LogPosition> lost_end) = 0;

  // ---- While the store is open. The calls are ordered with those of the LogStore, and complete like them. ----

  // Verifies about `max_bytes`. `from` is 0, or the `next` of the previous step.
  virtual void Scrub(Offset from, size_t max_bytes, absl::AnyInvocable<void(absl::StatusOr<ScrubStep>) &&> done) = 0;
  // Examines the part of the log around `at`, repairs what needs no copy, and writes those `copies` that fit into gaps.
  // Afterwards Read reaches all intact batches of that part.
  virtual void Mend(Offset at, std::vector<Batch> copies,
                    absl::AnyInvocable<void(absl::StatusOr<LogSurvey>) &&> done) = 0;
};

}  // namespace quorate

#endif  // QUORATE_LOG_REPAIR_H_
