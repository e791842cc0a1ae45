// File: raft/round_trips.h
//
// Measures the round trip to each peer, for the timeouts that grow with it (M-61).
//
// It times the requests that the protocol sends anyway, so it works over every transport and with every release. A
// sample can only be too long: the request was resent, or the response waited for a disk, a processor or a large
// message. The estimate is therefore the shortest of the last few samples. Samples don't overlap in time, so that one
// pause spoils only one of them.
//
// Single-threaded, like the whole Raft core.
#ifndef QUORATE_RAFT_ROUND_TRIPS_H_
#define QUORATE_RAFT_ROUND_TRIPS_H_

#include <cstdint>
#include <map>
#include <vector>

#include "absl/time/time.h"
#include "quorate/environment.h"
#include "quorate/messages.h"

namespace quorate::raft {

class RoundTrips {
 public:
  // Call it for each message as it leaves.
  void Sent(Instant now, const Message& message);
  // Call it for each response to this process. Returns true if that gave a sample.
  bool Answered(Instant now, const Message& response);
  void Forget(NodeId peer) { paths_.erase(peer); }

  // Both are zero until there are enough samples.
  [[nodiscard]] absl::Duration To(NodeId peer) const;
  [[nodiscard]] absl::Duration Longest() const;

 private:
  struct Request {
    uint64_t id = 0;
    Instant sent;
  };
  struct Path {
    uint64_t last_id = 0;
    std::vector<Request> unanswered;
    std::vector<absl::Duration> samples;
  };

  std::map<NodeId, Path> paths_;
};

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_ROUND_TRIPS_H_
