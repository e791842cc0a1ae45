#include "broker/client/read_epochs.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace quorate::client {
namespace {

// For each partition. A reader needs another span only at a new leader epoch, or after a seek.
constexpr size_t kEpochSpansMax = 64;

// Whether `last` can grow to cover `next`. A single position stays apart, because a span excludes its beginning.
bool Continues(const EpochSpan& last, const EpochSpan& next) {
  if (last.epoch != next.epoch || next.begin > last.end) return false;
  if (next.begin == next.end) return next.end > last.begin || next.end == last.end;
  return last.begin < last.end && next.begin >= last.begin;
}

}  // namespace

Epoch EpochIn(absl::Span<const EpochSpan> spans, Offset position) {
  const auto found = std::find_if(spans.rbegin(), spans.rend(), [position](const EpochSpan& span) {
    return position == span.end || (position > span.begin && position < span.end);
  });
  return found == spans.rend() ? kNoLeaderEpoch : found->epoch;
}

void ReadEpochs::Note(const TopicPartition& partition, TopicId topic, absl::Span<const EpochSpan> spans, Offset end) {
  const MutexLock lock(mutex_);
  Known& known = known_[partition];
  if (known.topic != topic) known = {topic, {}, kNoLeaderEpoch};
  for (EpochSpan span : spans) {
    if (span.epoch < Epoch(0) || (span.begin >= end && span.end > end)) continue;
    span.end = std::min(span.end, end);
    if (!known.spans.empty() && Continues(known.spans.back(), span)) {
      known.spans.back().end = std::max(known.spans.back().end, span.end);
      continue;
    }
    // A repeated note takes the place of its predecessor, so that it pushes nothing else out.
    std::erase_if(known.spans, [&span](const EpochSpan& old) {
      return old.epoch == span.epoch && old.begin == span.begin && old.end <= span.end &&
             (old.begin < old.end || old.end == span.end);
    });
    if (known.spans.size() == kEpochSpansMax) known.spans.erase(known.spans.begin());
    known.spans.push_back(span);
  }
}

Epoch ReadEpochs::Find(const MetadataImage& image, const TopicPartition& partition, Offset offset) const {
  const MutexLock lock(mutex_);
  const auto known = known_.find(partition);
  if (known == known_.end() || !image.FindTopic(known->second.topic).has_value()) return kNoLeaderEpoch;
  return EpochIn(known->second.spans, offset);
}

Offset ReadEpochs::FirstLost(const TopicPartition& partition, Epoch common, Epoch lost) const {
  Offset first(INT64_MAX);
  const MutexLock lock(mutex_);
  const auto known = known_.find(partition);
  if (known == known_.end()) return first;
  for (const EpochSpan& span : known->second.spans) {
    const bool is_lost = span.epoch > std::max(common, known->second.rewound) && span.epoch <= lost;
    if (is_lost && span.begin < span.end) first = std::min(first, span.begin);
  }
  return first;
}

void ReadEpochs::OnRewound(const TopicPartition& partition, Epoch lost) {
  const MutexLock lock(mutex_);
  Epoch& rewound = known_[partition].rewound;
  rewound = std::max(rewound, lost);
}

}  // namespace quorate::client
