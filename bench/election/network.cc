#include "network.h"

#include <algorithm>

#include "quorate/system.h"
#include "sim_world.h"

namespace quorate::bench {

int64_t LinkQueue::Send(const LinkShape& shape, int64_t now, size_t bytes) {
  busy_until_ = std::max(busy_until_, now);
  if (shape.mbit > 0) busy_until_ += static_cast<int64_t>(static_cast<double>(bytes) * 8e3 / shape.mbit);
  double delay_ms = shape.round_trip_ms / 2;
  if (shape.jitter_ms > 0) delay_ms += shape.jitter_ms * Uniform(*SystemRandom());
  last_arrival_ = std::max(last_arrival_, busy_until_ + static_cast<int64_t>(delay_ms * 1e6));
  return last_arrival_;
}

}  // namespace quorate::bench
