// The links between the processes of one machine. Hosts 1 and up run the members, and host 0 runs the client.
#ifndef QUORATE_BENCH_ELECTION_NETWORK_H_
#define QUORATE_BENCH_ELECTION_NETWORK_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"

namespace quorate::bench {

// Holds for each pair of hosts, in each direction.
struct LinkShape {
  double round_trip_ms = 0;
  double jitter_ms = 0;  // a further delay, uniform from 0 to this
  double loss_percent = 0;
  double mbit = 0;  // 0: unlimited
};

enum class LinkKind {
  kDirect,   // loopback, or the hosts' own network
  kStreams,  // a relay delays the bytes of each TCP connection
  kPackets,  // a relay carries IP packets between network namespaces
};

enum class LinkFault { kNone, kCut, kDeaf, kMute, kMtuHole };
inline constexpr int kMtuHoleBytes = 1000;  // the largest packet that passes between the host and another member

// Times one direction of a link, in nanoseconds. Bytes queue behind each other, and never overtake.
class LinkQueue {
 public:
  // Returns when the last of the bytes arrives.
  int64_t Send(const LinkShape& shape, int64_t now, size_t bytes);
  // The queue holds what the link sends in 20 ms.
  [[nodiscard]] int64_t full_until() const { return busy_until_ - 20'000'000; }

 private:
  int64_t busy_until_ = 0;
  int64_t last_arrival_ = 0;
};

class Network {
 public:
  virtual ~Network() = default;
  [[nodiscard]] virtual std::string AddressOf(int /*host*/) const { return "127.0.0.1"; }
  // Moves a child to its host, between fork and exec.
  [[nodiscard]] virtual bool Enter(int /*host*/) const { return true; }
  // Replaces the current fault. Returns false unless packets are real.
  virtual bool SetFault(int /*host*/, LinkFault /*fault*/) { return false; }
};

struct RelayedPort {
  int advertised = 0;  // others connect to it
  int bound = 0;       // the member listens on it
};
absl::StatusOr<std::unique_ptr<Network>> NewStreamNetwork(const LinkShape& shape,
                                                          const std::vector<RelayedPort>& ports);

// Says why this process can't make a packet network. Without root, it first enters a user namespace, so it must run
// before any thread starts.
absl::Status PreparePacketNetworks();
// Its namespaces have no names and no route to the outside, and end with their processes.
absl::StatusOr<std::unique_ptr<Network>> NewPacketNetwork(const LinkShape& shape, int members);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_NETWORK_H_
