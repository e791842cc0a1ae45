// File: journal/compaction/key_map.h
//
// The newest offset of each key in a part of a log, for compaction. It stores whole keys instead of hashes, because a
// collision would lose a record.
//
// Not thread-safe.
#ifndef QUORATE_JOURNAL_COMPACTION_KEY_MAP_H_
#define QUORATE_JOURNAL_COMPACTION_KEY_MAP_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/string_view.h"

namespace quorate::journal {

class KeyMap {
 public:
  explicit KeyMap(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Offsets must be ascending.
  void Put(absl::string_view key, int64_t offset);
  // Whether the map knows no newer record of this key.
  [[nodiscard]] bool IsNewest(absl::string_view key, int64_t offset) const;
  // Whether the memory limit is reached, so that the caller should stop soon.
  [[nodiscard]] bool full() const { return bytes_ >= bytes_max_; }

 private:
  const size_t bytes_max_;
  size_t bytes_ = 0;
  std::deque<std::string> blocks_;  // hold the keys
  absl::flat_hash_map<absl::string_view, int64_t> offsets_;
};

}  // namespace quorate::journal

#endif  // QUORATE_JOURNAL_COMPACTION_KEY_MAP_H_
