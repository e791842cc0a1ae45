// File: multiraft/links/send_queue.h
//
// What all groups want to send to one host.
//
// Only a window of bytes may be unacknowledged, so the connection's own queue stays short. Large messages beyond it
// wait here, and the groups take turns. A small message passes them, unless its own group has one waiting. So a group
// that sends a snapshot delays another group's commit by one window at most.
//
// Not thread-safe.
#ifndef QUORATE_MULTIRAFT_LINKS_SEND_QUEUE_H_
#define QUORATE_MULTIRAFT_LINKS_SEND_QUEUE_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <list>
#include <string>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "multiraft/links/bundle.h"

namespace quorate::multiraft {

class SendQueue {
 public:
  static constexpr size_t kWindowBytes = 2u << 20;
  static constexpr size_t kBundleBytes = 128u << 10;  // a single message may be larger

  void Add(Parcel parcel);
  [[nodiscard]] bool has_bundle() const { return !bundles_.empty(); }
  // The next bundle, or an empty one. It begins with room for the header.
  std::string Take(uint64_t sequence);
  void Acknowledge(uint64_t sequence);
  [[nodiscard]] size_t waiting_bytes() const { return waiting_bytes_; }
  [[nodiscard]] size_t unacknowledged_bytes() const { return unacknowledged_bytes_; }

 private:
  // Small messages may exceed the window up to this, which is well below limits::kPeerSendQueueBytesMax.
  static constexpr size_t kUnacknowledgedBytesMax = 12u << 20;
  static constexpr size_t kSmallBytes = 2048;

  void Pack(const Parcel& parcel);

  std::deque<std::string> bundles_;
  std::deque<std::pair<uint64_t, size_t>> sent_;  // sequence and size
  size_t unacknowledged_bytes_ = 0;               // of both
  absl::flat_hash_map<ClusterId, std::list<Parcel>> waiting_;
  std::deque<ClusterId> turns_;  // the keys of waiting_
  size_t waiting_bytes_ = 0;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LINKS_SEND_QUEUE_H_
