// Computes when bytes arrive. Each direction between two nodes has its own bandwidth. A message waits for the earlier
// ones of its connection. Large messages also wait for each other, and small ones for the router's queue.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_WIRES_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_WIRES_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "simulator/cluster/plan.h"

namespace quorate::cluster_simulator {

class Wires {
 public:
  struct Arrival {
    Instant first_byte;
    Instant last_byte;
  };

  explicit Wires(const Distance& distance) : distance_(distance) {}

  // If `dials`, the connection's first message waits for the handshakes.
  Arrival Send(Instant now, int from, int to, const std::string& connection, size_t bytes, bool dials) {
    constexpr size_t kSmallBytes = 16u << 10;
    constexpr absl::Duration kRouterQueue = absl::Milliseconds(30);
    if (from == to) return {now, now};
    Wire& wire = wires_[{from, to}];
    const absl::Duration opening = distance_.round_trip * (dials ? distance_.handshakes : 0);
    Instant& sent = wire.connections.try_emplace(connection, now + opening).first->second;
    const absl::Duration sending =
        absl::Seconds(bytes) / (distance_.bytes_per_second * (to == distance_.wide_node ? 10 : 1));
    const Instant begin = std::max(sent, std::clamp(wire.free_at, now, now + kRouterQueue));
    wire.free_at = std::max(wire.free_at, now) + sending;
    sent = std::max(begin + sending, bytes > kSmallBytes ? wire.free_at : now);
    return {begin + distance_.round_trip / 2, sent + distance_.round_trip / 2};
  }

 private:
  struct Wire {
    Instant free_at;
    std::map<std::string, Instant> connections;  // when each has sent its last byte
  };

  const Distance distance_;
  std::map<std::pair<int, int>, Wire> wires_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_WIRES_H_
