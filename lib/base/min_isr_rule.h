// File: base/min_isr_rule.h
//
// Turns a setting of min.insync.replicas into one partition's minimum. A leader's rules know no metadata, and share
// this with the controller (metadata/min_isr.h).
#ifndef QUORATE_BASE_MIN_ISR_RULE_H_
#define QUORATE_BASE_MIN_ISR_RULE_H_

#include <cstddef>
#include <cstdint>

namespace quorate {

inline constexpr int32_t kUnsetMinIsr = 0;

// With two replicas, a minimum of 2 would stop the writes at each restart. `replicas` excludes those that are being
// added, or a growing partition would refuse writes.
inline int32_t MinIsrFor(int32_t setting, size_t replicas) {
  if (setting != kUnsetMinIsr) return setting;
  return replicas >= 3 ? 2 : 1;
}

}  // namespace quorate

#endif  // QUORATE_BASE_MIN_ISR_RULE_H_
