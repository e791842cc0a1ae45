#include "base/platform.h"
#include "quorate/system.h"

namespace quorate {
namespace {

// Ids must not repeat between processes or after fork, so every draw is the kernel's.
class KernelRandom final : public Random {
 public:
  uint64_t Next() override { return platform::Entropy(); }
};

}  // namespace

Random* SystemRandom() {
  static auto* const random = new KernelRandom;  // never destroyed, since threads may run during the exit
  return random;
}

}  // namespace quorate
