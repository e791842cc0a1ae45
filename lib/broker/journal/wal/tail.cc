#include "broker/journal/wal/tail.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/invariant.h"
#include "broker/batches/record_batch.h"

namespace quorate::journal {
namespace {

// A partition keeps room for this many entries, so that a quiet partition doesn't allocate for each append.
constexpr size_t kTailEntriesKept = 64;
// `entries` shrinks once its capacity exceeds its size by this factor. A steady load reaches a factor of 4: half of the
// entries may be evicted ones, and the vector grows by doubling.
constexpr size_t kTailSlackMax = 8;

// Erases the evicted entries once they are at least half of all entries, and frees the memory of a mostly empty vector.
void TrimEntries(Tail::Partition* partition) {
  std::vector<Tail::Entry>& entries = partition->entries;
  if (partition->begin * 2 >= entries.size()) {
    entries.erase(entries.begin(), entries.begin() + static_cast<ptrdiff_t>(partition->begin));
    partition->begin = 0;
  }
  if (entries.capacity() <= std::max(kTailEntriesKept, kTailSlackMax * entries.size())) return;
  std::vector<Tail::Entry> smaller;
  smaller.reserve(std::max(kTailEntriesKept, 2 * entries.size()));
  std::ranges::move(entries, std::back_inserter(smaller));
  entries = std::move(smaller);
}

}  // namespace

Tail::Partition* Tail::Find(const PartitionKey& key) {
  const auto found = partitions_.find(key);
  return found == partitions_.end() ? nullptr : found->second.get();
}

Tail::Partition* Tail::Add(const PartitionKey& key, Offset end, Offset high_watermark) {
  auto partition = std::make_unique<Partition>();
  partition->end = partition->known_from = end;
  partition->high_watermark = high_watermark;
  Partition* added = partition.get();
  partitions_[key] = std::move(partition);
  return added;
}

void Tail::Append(const PartitionKey& key, Partition* partition, Entry entry) {
  const uint64_t bytes = entry.slice.memory.size() + kEntryBytes;
  QUORATE_INVARIANT(entry.first >= partition->end && entry.last >= entry.first, "first=", entry.first.value(),
                    " last=", entry.last.value(), " end=", partition->end.value());
  QUORATE_INVARIANT(order_.empty() || entry.call >= order_.back().call, "call=", entry.call,
                    " after=", order_.back().call);
  partition->end = entry.last + 1;
  order_.push_back(Oldest{key, entry.call, bytes});
  bytes_ += bytes;
  partition->entries.push_back(std::move(entry));
}

void Tail::Truncate(Partition* partition, Offset end) {
  QUORATE_INVARIANT(end <= partition->end, "to=", end.value(), " end=", partition->end.value());
  std::vector<Entry>& entries = partition->entries;
  while (entries.size() > partition->begin && entries.back().first >= end) entries.pop_back();
  if (entries.size() > partition->begin && entries.back().last >= end) {
    Entry& last = entries.back();
    absl::string_view kept = last.slice.memory;
    size_t length = 0;
    while (const std::optional<wire::Batch> batch = wire::TakeBatch(&kept)) {
      // Drop the first batch that reaches `end`, and all later ones. `end` can lie inside a batch only if it is the log
      // start offset. The batch's records below `end` are then already deleted, so dropping the whole batch is safe.
      if (batch->header.last_offset() >= end.value()) break;
      length += batch->bytes.size();
      last.last = Offset(batch->header.last_offset());
    }
    last.slice.memory = last.slice.memory.substr(0, length);
    if (length == 0) entries.pop_back();
  }
  partition->end = end;
  partition->known_from = std::min(partition->known_from, end);
  TrimEntries(partition);
}

void Tail::Forget(Partition* partition, Offset start) {
  std::vector<Entry>& entries = partition->entries;
  size_t& begin = partition->begin;
  while (begin < entries.size() && entries[begin].last < start) entries[begin++].slice = BufferSlice();
  partition->known_from = std::max(partition->known_from, start);
  TrimEntries(partition);
}

void Tail::SetDurable(uint64_t call) {
  while (bytes_ > bytes_max_ && !order_.empty() && order_.front().call <= call) {
    const Oldest oldest = order_.front();
    order_.pop_front();
    QUORATE_INVARIANT(bytes_ >= oldest.bytes, "entry=", oldest.bytes, " of=", bytes_);
    bytes_ -= oldest.bytes;
    Partition* partition = Find(oldest.key);
    if (partition == nullptr) continue;
    std::vector<Entry>& entries = partition->entries;
    size_t& begin = partition->begin;
    for (; begin < entries.size() && entries[begin].call <= oldest.call; ++begin) {
      partition->known_from = entries[begin].last + 1;
      entries[begin].slice = BufferSlice();
    }
    TrimEntries(partition);
  }
}

std::optional<std::vector<BufferSlice>> Tail::Read(const Partition& partition, Offset from, size_t max_bytes) const {
  if (partition.removed || from > partition.end) return std::nullopt;
  std::vector<BufferSlice> slices;
  if (from == partition.end) return slices;
  const auto begin = partition.entries.begin() + static_cast<ptrdiff_t>(partition.begin);
  if (from < partition.known_from) return std::nullopt;
  auto next = std::lower_bound(begin, partition.entries.end(), from,
                               [](const Entry& entry, Offset offset) { return entry.last < offset; });
  size_t left = max_bytes;
  for (; next != partition.entries.end(); ++next) {
    const absl::string_view all = next->slice.memory;
    const bool whole = from <= next->first && all.size() <= left;
    const absl::string_view selected = whole ? all : SelectBatches(all, from, left);
    if (!slices.empty() && selected.size() > left) break;
    slices.push_back(BufferSlice{next->slice.owner, selected});
    left -= std::min(left, selected.size());
    if (left == 0 || selected.data() + selected.size() != all.data() + all.size()) break;
  }
  return slices;
}

absl::string_view SelectBatches(absl::string_view batches, Offset from, size_t max_bytes) {
  absl::string_view rest = batches;
  const char* begin = nullptr;
  size_t length = 0;
  while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
    if (batch->header.last_offset() < from.value()) continue;
    if (begin != nullptr && length + batch->bytes.size() > max_bytes) break;
    if (begin == nullptr) begin = batch->bytes.data();
    length += batch->bytes.size();
  }
  return begin == nullptr ? absl::string_view() : absl::string_view(begin, length);
}

}  // namespace quorate::journal
