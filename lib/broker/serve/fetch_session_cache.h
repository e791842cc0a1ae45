// File: broker/serve/fetch_session_cache.h
//
// This broker's cache of fetch sessions (KIP-227). A client that reads many partitions names them once, and then only
// the changes. A session belongs to a principal, not to a connection. The cache is bounded; a client that gets no
// session sends full fetches, which always works.
//
// Thread-safe. Sessions are called without the lock held.
#ifndef QUORATE_BROKER_SERVE_FETCH_SESSION_CACHE_H_
#define QUORATE_BROKER_SERVE_FETCH_SESSION_CACHE_H_

#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/btree_map.h"
#include "base/mutex.h"
#include "broker/serve/fetch_session.h"
#include "quorate/environment.h"

namespace quorate::broker {

class FetchSessionCache : public std::enable_shared_from_this<FetchSessionCache> {
 public:
  FetchSessionCache(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table, Random* random)
      : context_(std::move(context)), table_(std::move(table)), random_(random) {}

  // As Replicas::Fetch.
  void Fetch(const CallContext& context, int16_t version, wire::FetchRequest request,
             ResponseCallback<wire::FetchResponse> respond);
  void Stop();

 private:
  struct Entry {
    std::shared_ptr<FetchSession> session;
    int32_t next_epoch = 1;
    bool by_id = false;         // its partitions are named by topic id
    NodeId follower = kNoNode;  // followers' sessions are evicted last
    Instant last_used;
    std::string principal;  // no other one can use or close the session
  };

  // ---- With mutex_ held ----
  // Finds the session of an incremental request, or returns the error.
  wire::ErrorCode Continue(const std::string& principal, int16_t version, const wire::FetchRequest& request,
                           std::shared_ptr<FetchSession>* session) QUORATE_REQUIRES(mutex_);
  // Returns the new session's id, or 0 if the cache is full.
  int32_t Begin(const std::string& principal, bool by_id, NodeId follower, size_t partitions,
                std::shared_ptr<FetchSession>* session) QUORATE_REQUIRES(mutex_);
  void EvictSessionOf(NodeId follower) QUORATE_REQUIRES(mutex_);
  bool EvictFor(bool follower, size_t partitions) QUORATE_REQUIRES(mutex_);

  [[nodiscard]] std::shared_ptr<FetchSession> MakeSession(int32_t id);
  void Remove(int32_t id);

  const std::shared_ptr<BrokerContext> context_;
  const std::shared_ptr<PartitionTable> table_;
  Random* const random_;

  Mutex mutex_;
  absl::btree_map<int32_t, Entry> sessions_ QUORATE_GUARDED_BY(mutex_);
  std::shared_ptr<FetchSession> evicted_ QUORATE_GUARDED_BY(mutex_);  // to be closed without the lock
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_FETCH_SESSION_CACHE_H_
