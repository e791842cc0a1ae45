// File: base/cluster_identity.h
//
// Keeps a client with the first cluster and history that it meets (docs/internals/history.md).
//
// An address isn't an identity, and neither is a cluster's name: empty disks found a new history under the old one. So
// servers say who they are, and the client decides.
//
// ClusterIdentity is a plain value. ClusterPin is thread-safe.
#ifndef QUORATE_BASE_CLUSTER_IDENTITY_H_
#define QUORATE_BASE_CLUSTER_IDENTITY_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/string_view.h"
#include "base/mutex.h"
#include "quorate/types.h"

namespace quorate {

// The numbers are digests of history ids (security/history_digest.h). Zero stands for none.
struct ClusterIdentity {
  ClusterId cluster = {};
  uint64_t history = 0;      // zero until the server is bound to one
  uint64_t parent = 0;       // the history that this one was recovered from
  uint64_t family = 0;       // a recovery keeps it
  bool is_restored = false;  // it began with a backup, or with existing state
  friend bool operator==(const ClusterIdentity&, const ClusterIdentity&) = default;
};

std::string EncodeIdentity(const ClusterIdentity& identity);
// Ignores further bytes. Too few, as from a server before release 2.0, give an identity without a cluster.
ClusterIdentity DecodeIdentity(absl::string_view bytes);

// Whether ClusterPin has refused a server for good. Another server may still be the right one.
bool IsOtherCluster(const absl::Status& status);

class ClusterPin {
 public:
  // Keeps the first identity, and replaces it by its restore or recovery. Refuses any other with kWrongCluster. A
  // server that has no history yet gets kNoLeader, because it may be about to found another.
  absl::Status Admit(const ClusterIdentity& server);
  [[nodiscard]] ClusterIdentity kept() const;

 private:
  mutable Mutex mutex_;
  ClusterIdentity kept_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate

#endif  // QUORATE_BASE_CLUSTER_IDENTITY_H_
