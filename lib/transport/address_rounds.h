// The addresses of one peer, which are tried one after the other, in rounds.
//
// A name may have an address that leads nowhere: a firewall drops its packets, or the machine has IPv6 and its network
// doesn't. No error reports that, so only a timeout moves on to the next address. The timeout is short in the first
// round, to find the good address soon. It doubles each round, up to the whole connect timeout, so that a slow path is
// found as well. A single address gets the whole timeout at once.
//
// Pure; not thread-safe.
#ifndef QUORATE_LIB_TRANSPORT_ADDRESS_ROUNDS_H_
#define QUORATE_LIB_TRANSPORT_ADDRESS_ROUNDS_H_

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/time/time.h"

namespace quorate::transport {

class AddressRounds {
 public:
  static constexpr absl::Duration kFirstPatience = absl::Milliseconds(250);

  struct Try {
    std::string address;
    absl::Duration patience;
  };

  // Starts a round with the name's current addresses.
  void Begin(std::vector<std::string> addresses) {
    addresses_ = std::move(addresses);
    next_ = 0;
    patience_ = std::max(patience_ * 2, kFirstPatience);
  }
  // Whether this round has an address that wasn't tried yet.
  [[nodiscard]] bool HasNext() const { return next_ < addresses_.size(); }
  Try Next(absl::Duration connect_timeout) {
    const absl::Duration patience = addresses_.size() == 1 ? connect_timeout : std::min(patience_, connect_timeout);
    return {addresses_[next_++], patience};
  }
  // Call after a connection succeeds or the endpoint changes. The next attempt starts from the first round.
  void Reset() {
    addresses_.clear();
    next_ = 0;
    patience_ = absl::ZeroDuration();
  }

 private:
  std::vector<std::string> addresses_;
  size_t next_ = 0;
  absl::Duration patience_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_ADDRESS_ROUNDS_H_
