// File: broker/journal/segments/bad_blocks.h
//
// Distinguishes a block that the device has lost from a transient read error. Wrongly declaring a block lost destroys
// records: consumers skip its offsets, and a repair or truncation may drop them. So EIO counts as damage only if the
// same bytes keep failing while a synced write to the same disk succeeds.
//
// Thread-safe; blocking.
#ifndef QUORATE_BROKER_JOURNAL_SEGMENTS_BAD_BLOCKS_H_
#define QUORATE_BROKER_JOURNAL_SEGMENTS_BAD_BLOCKS_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "broker/journal/journal.h"
#include "quorate/file_system.h"

namespace quorate::journal {

class BadBlocks {
 public:
  static constexpr absl::Duration kLostAfter = absl::Seconds(30);

  // `options` must outlive this object.
  explicit BadBlocks(const JournalOptions& options) : options_(options) {}

  // Reads like File::ReadAt, but a lost block reads as zeros. Only the first `needed` bytes are required. If a block
  // beyond those bytes is unreadable, the call still succeeds and returns the bytes before that block.
  absl::Status Read(File* file, const std::string& path, uint64_t position, uint64_t needed, uint64_t length,
                    std::string* out);

 private:
  // The byte range and the time of a file's first failed read. No block of the file counts as lost until kLostAfter has
  // passed since that read. If more blocks of the file fail, they don't restart the timer.
  struct Suspect {
    uint64_t position = 0;
    uint64_t length = 0;
    Instant since;
  };

  // Reads from the file. If the read succeeds and covers the range of the file's Suspect, removes that Suspect.
  absl::Status TryRead(File* file, const std::string& path, uint64_t position, uint64_t length, std::string* out);
  // Call it after a failed read. Returns whether the read's bytes count as lost.
  bool IsLost(File* file, const std::string& path, uint64_t position, uint64_t length);
  [[nodiscard]] std::optional<Suspect> FindSuspect(const std::string& path) const;
  void SetSuspect(const std::string& path, Suspect suspect);
  [[nodiscard]] bool DiskWorks() const;

  const JournalOptions& options_;
  mutable Mutex mutex_;
  std::map<std::string, Suspect> suspects_ QUORATE_GUARDED_BY(mutex_);  // keyed by file path
};

}  // namespace quorate::journal

#endif  // QUORATE_BROKER_JOURNAL_SEGMENTS_BAD_BLOCKS_H_
