// File: cluster/health/monitor/last_result.h
//
// A cache with one entry, for what takes a scan of the partitions. The key, such as the metadata's digest, must cover
// all that the value depends on, so the value can't depend on the time.
//
// Thread-safe. Callers wait for a computation that is under way, instead of repeating it.
#ifndef QUORATE_CLUSTER_HEALTH_MONITOR_LAST_RESULT_H_
#define QUORATE_CLUSTER_HEALTH_MONITOR_LAST_RESULT_H_

#include <optional>
#include <utility>

#include "absl/functional/function_ref.h"
#include "base/mutex.h"

namespace quorate::node {

template <typename Key, typename Value>
class LastResult {
 public:
  [[nodiscard]] Value Get(const Key& key, absl::FunctionRef<Value()> compute) const {
    const MutexLock lock(mutex_);
    if (!last_.has_value() || last_->first != key) last_.emplace(key, compute());
    return last_->second;
  }

 private:
  mutable Mutex mutex_;
  mutable std::optional<std::pair<Key, Value>> last_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_HEALTH_MONITOR_LAST_RESULT_H_
