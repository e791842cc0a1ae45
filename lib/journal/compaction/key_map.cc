#include "journal/compaction/key_map.h"

#include <algorithm>

namespace quorate::journal {
namespace {

constexpr size_t kKeyBlockBytes = 64u << 10;
constexpr size_t kEntryBytes = 40;  // per key in the table

}  // namespace

void KeyMap::Put(absl::string_view key, int64_t offset) {
  const auto found = offsets_.find(key);
  if (found != offsets_.end()) {
    found->second = offset;
    return;
  }
  if (blocks_.empty() || blocks_.back().capacity() - blocks_.back().size() < key.size()) {
    blocks_.emplace_back().reserve(std::max(kKeyBlockBytes, key.size()));
    bytes_ += blocks_.back().capacity();
  }
  std::string& block = blocks_.back();
  block.append(key.data(), key.size());
  offsets_.emplace(absl::string_view(block).substr(block.size() - key.size()), offset);
  bytes_ += kEntryBytes;
}

bool KeyMap::IsNewest(absl::string_view key, int64_t offset) const {
  const auto found = offsets_.find(key);
  return found == offsets_.end() || found->second <= offset;
}

}  // namespace quorate::journal
