// Ownership as people build it on etcd: an owner has one lease, and a key with that lease for each partition.
#ifndef QUORATE_BENCH_SHARDS_ETCD_LOCKS_H_
#define QUORATE_BENCH_SHARDS_ETCD_LOCKS_H_

#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace quorate::bench {

// Starts three etcd nodes in `folder`. Returns how long it takes to revoke a lease with `locks` keys, and to take each
// of them with another lease. The new owner needs no watch, which favors etcd. NotFound if etcd isn't installed.
absl::StatusOr<absl::Duration> MoveEtcdLocks(const std::string& folder, int locks);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_SHARDS_ETCD_LOCKS_H_
