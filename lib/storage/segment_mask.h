// File: storage/segment_mask.h
//
// Lets a segment overwrite a trimmed one's file without zeroing it. Its frames are stored XORed with a mask that
// no other segment has, and that no client knows. Whatever the file held before therefore reads as random bytes, like
// the garbage of a torn write. docs/internals/formats/reused-segments.md has the rules and the argument.
//
// Plain values, which any thread may use.
#ifndef QUORATE_STORAGE_SEGMENT_MASK_H_
#define QUORATE_STORAGE_SEGMENT_MASK_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/strings/string_view.h"
#include "quorate/types.h"

namespace quorate::storage {

inline constexpr int kMaskedSegmentsLevel = 6;

// Random, and the same for all segments of a log.
using MaskKey = std::array<uint64_t, 4>;

struct SegmentMask {
  static constexpr size_t kBytes = sizeof(MaskKey);

  static SegmentMask Of(const MaskKey& key, Offset base);

  // Masks or unmasks the bytes that belong at `position` of the file. `to` may be `from.data()`.
  void Apply(uint64_t position, absl::string_view from, char* to) const;
  // Unmasks what was read at `position`, but for the segment's header, which is stored plain.
  void Unmask(uint64_t position, std::string* read) const;

  friend bool operator==(const SegmentMask&, const SegmentMask&) = default;

  std::array<char, kBytes> bytes = {};
};

}  // namespace quorate::storage

#endif  // QUORATE_STORAGE_SEGMENT_MASK_H_
