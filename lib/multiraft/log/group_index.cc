#include "multiraft/log/group_index.h"

#include <iterator>

namespace quorate::multiraft {
namespace {

constexpr Offset kBeyondAll{INT64_MAX};
constexpr uint64_t kBatchInDigestBytes = kEntryHeaderBytes + 24;  // see EncodeLostBatch

void Remember(const Entry& entry, const Place& place, GroupIndex::Latest* latest) {
  latest->body.assign(entry.body.data(), entry.body.size());
  latest->block = place.block;
}

}  // namespace

bool GroupIndex::Apply(const Entry& entry, const Place& place) {
  switch (entry.type) {
    case EntryType::kDefinition:
      Remember(entry, place, &definition_);
      return true;
    case EntryType::kVote:
      Remember(entry, place, &vote_);
      return true;
    case EntryType::kBounds: {
      const std::optional<Bounds> bounds = ParseBounds(entry.body);
      if (!bounds.has_value()) return false;
      bounds_ = *bounds;
      bounds_block_ = place.block;
      Remove(Offset(0), bounds_.start.end);
      return true;
    }
    case EntryType::kBatch:
    case EntryType::kLostBatch: {
      const auto facts = entry.type == EntryType::kBatch ? FactsOfBatch(entry.body) : ParseLostBatch(entry.body);
      if (facts.has_value()) Put(*facts, place);
      return facts.has_value();
    }
    case EntryType::kTruncate:
      if (entry.body.size() != sizeof(int64_t)) return false;
      Remove(Offset(ReadLittleEndian<int64_t>(entry.body.data())), kBeyondAll);
      return true;
    case EntryType::kErase:
      Remove(Offset(0), kBeyondAll);
      vote_ = {};
      bounds_ = {};
      bounds_block_ = kNoOffset;
      return true;
    default:
      return false;
  }
}

bool GroupIndex::HasIntact(absl::string_view lost_batch) const {
  const std::optional<BatchFacts> facts = ParseLostBatch(lost_batch);
  const auto found = facts.has_value() ? batches_.find(facts->base) : batches_.end();
  return found != batches_.end() && !found->second.is_lost() && found->second.end == facts->end &&
         found->second.crc == facts->crc;
}

void GroupIndex::Put(const BatchFacts& facts, const Place& place) {
  if (!batches_.empty() && facts.base < batches_.rbegin()->second.end) Remove(facts.base, facts.end);
  batches_.emplace_hint(batches_.end(), facts.base, IndexedBatch{facts.end, facts.epoch, facts.crc, place});
  batch_bytes_ += kEntryHeaderBytes + place.bytes;
}

void GroupIndex::Remove(Offset from, Offset to) {
  auto at = batches_.lower_bound(from);
  while (at != batches_.end() && at->first < to) {
    const IndexedBatch removed = at->second;
    at = batches_.erase(at);
    if (removed.is_lost() && removed.end > to) {
      batches_.emplace(to, removed);
      return;
    }
    batch_bytes_ -= kEntryHeaderBytes + removed.place.bytes;
  }
}

LogPosition GroupIndex::end() const {
  if (batches_.empty()) return bounds_.start;
  return {batches_.rbegin()->second.epoch, batches_.rbegin()->second.end};
}

std::optional<LogPosition> GroupIndex::BoundaryAt(Offset offset) const {
  if (offset == bounds_.start.end) return bounds_.start;
  const auto after = batches_.lower_bound(offset);
  if (after == batches_.begin() || std::prev(after)->second.end != offset) return std::nullopt;
  return LogPosition{std::prev(after)->second.epoch, offset};
}

uint64_t GroupIndex::bytes() const {
  const auto bytes_of = [](const Latest& latest) {
    return latest.body.empty() ? 0 : kEntryHeaderBytes + latest.body.size();
  };
  const uint64_t bounds = bounds_block_ == kNoOffset ? 0 : kEntryHeaderBytes + sizeof(LogPosition);
  return batch_bytes_ + bytes_of(definition_) + bytes_of(vote_) + bounds;
}

uint64_t GroupIndex::digest_bytes() const { return bytes() - batch_bytes_ + batches_.size() * kBatchInDigestBytes; }

}  // namespace quorate::multiraft
