#include "multiraft/links/send_queue.h"

#include "base/simulation.h"

namespace quorate::multiraft {

void SendQueue::Add(Parcel parcel) {
  const ClusterId group = parcel.envelope.sender.cluster_id;
  const size_t size = parcel.size();
  const bool has_room = size <= kSmallBytes
                            ? unacknowledged_bytes_ < kUnacknowledgedBytesMax && !waiting_.contains(group)
                            : unacknowledged_bytes_ < kWindowBytes && waiting_.empty();
  // Only an acknowledgement moves the queue on, so something must be unacknowledged.
  if (has_room && !(unacknowledged_bytes_ > 0 && QUORATE_BUGGIFY("full-window"))) return Pack(parcel);
  std::list<Parcel>& queue = waiting_[group];
  if (queue.empty()) turns_.push_back(group);
  queue.push_back(std::move(parcel));
  waiting_bytes_ += size;
}

void SendQueue::Pack(const Parcel& parcel) {
  if (bundles_.empty() || bundles_.back().size() >= kBundleBytes) {
    bundles_.emplace_back().reserve(BundleHeader::kBytes + parcel.size());
    bundles_.back().resize(BundleHeader::kBytes);
  }
  AppendParcel(parcel, &bundles_.back());
  unacknowledged_bytes_ += parcel.size();
}

std::string SendQueue::Take(uint64_t sequence) {
  if (bundles_.empty()) return std::string(BundleHeader::kBytes, '\0');
  std::string bundle = std::move(bundles_.front());
  bundles_.pop_front();
  sent_.emplace_back(sequence, bundle.size() - BundleHeader::kBytes);
  return bundle;
}

void SendQueue::Acknowledge(uint64_t sequence) {
  // Each acknowledgement lets one message go, so that a flood of small ones can't hold up the large ones for ever.
  size_t limit = kWindowBytes;
  for (; !sent_.empty() && sent_.front().first <= sequence; sent_.pop_front()) {
    unacknowledged_bytes_ -= sent_.front().second;
    limit = kUnacknowledgedBytesMax;
  }
  while (!turns_.empty() && unacknowledged_bytes_ < std::exchange(limit, kWindowBytes)) {
    const auto queue = waiting_.find(turns_.front());
    turns_.pop_front();
    waiting_bytes_ -= queue->second.front().size();
    Pack(queue->second.front());
    queue->second.pop_front();
    if (queue->second.empty()) {
      waiting_.erase(queue);
    } else {
      turns_.push_back(queue->first);
    }
  }
}

}  // namespace quorate::multiraft
