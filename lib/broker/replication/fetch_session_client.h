// File: broker/replication/fetch_session_client.h
//
// The follower's side of a fetch session with one leader (KIP-227). The first request lists every partition and its
// fetch offset. Each later request lists only the changes. So a request's cost depends on the changes, not on the
// number of partitions.
//
//   session.Set(id, position, high_watermark);            // whenever the position changes
//   const FetchSessionClient::NumberedRequest request = session.Next(limits);
//   session.OnResponse(request.number, error, session_id);  // when the response arrives
//   session.PositionIn(id, request.number);                 // for each partition of the response
//
// One request may supersede another. While the leader holds a request to wait for data, the follower can send a second
// request that adds partitions. The new request then waits for data on any of the session's partitions, and the older
// request gets an empty response (K-F11).
//
// A leader's session cache may be full, or may evict the session. Without a session, every request is a full fetch.
//
// Not thread-safe.
#ifndef QUORATE_BROKER_REPLICATION_FETCH_SESSION_CLIENT_H_
#define QUORATE_BROKER_REPLICATION_FETCH_SESSION_CLIENT_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "cluster/partition/replica.h"
#include "quorate/metadata.h"
#include "wire/errors.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

class FetchSessionClient {
 public:
  using Position = partition::FetchPosition;

  struct Limits {
    int32_t wait_ms = 0;  // how long the leader may wait for min_bytes; not used when opening a session
    int32_t min_bytes = 1;
    int32_t max_bytes = 0;
    int32_t partition_max_bytes = 0;
  };
  struct NumberedRequest {
    uint64_t number = 0;
    std::shared_ptr<wire::FetchRequest> request;  // the caller still has to fill in the replica id and broker epoch
  };
  enum class Verdict : uint8_t {
    kGood,
    kOvertaken,  // a later request has superseded this one; ignore the response
    kForgotten,  // the leader doesn't know the session: the next request is a full fetch
    kRefused,    // the whole request failed, with the response's error
  };

  // Adds the partition, or updates its position. `high_watermark` is the follower's own high watermark.
  void Set(const PartitionId& id, const Position& position, Offset high_watermark);
  void Remove(const PartitionId& id);
  // Limits each fetch of this partition to `bytes`. Limits::partition_max_bytes still applies. Call it after Set.
  void LimitBytes(const PartitionId& id, int64_t bytes);
  // Forces the next request to list every partition. Call it when this broker's epoch changes. The leader adds this
  // follower to a partition's ISR only after a request with the new epoch has listed that partition.
  void NameAllAgain();

  [[nodiscard]] bool empty() const { return partitions_.empty(); }
  // Whether there are partitions or positions that the leader doesn't know yet.
  [[nodiscard]] bool has_changes() const { return !changed_.empty(); }
  // Whether a partition has an unsent change while this follower is in that partition's ISR. Producers may be waiting
  // until the leader gets that change.
  [[nodiscard]] bool has_urgent_changes() const { return is_urgent_; }
  // The total number of partitions listed in the requests that are in flight. The higher this number, the more a new
  // request costs: it supersedes the requests in flight, and the leader may have to read their partitions again.
  [[nodiscard]] size_t partitions_in_flight() const { return partitions_in_flight_; }
  [[nodiscard]] size_t size() const { return partitions_.size(); }
  // Whether the next request is incremental.
  [[nodiscard]] bool is_open() const { return next_epoch_ != 0; }
  // Whether a full fetch is in flight. The next request must wait for its response.
  [[nodiscard]] bool is_opening() const { return opening_; }

  NumberedRequest Next(const Limits& limits);
  Verdict OnResponse(uint64_t number, wire::ErrorCode error, int32_t session_id);
  // Call it when request `number` or its response was lost. The next request is then a full fetch, because a lost
  // response may have carried changes that the leader won't repeat.
  void OnLost(uint64_t number);

  // Returns the position from which request `number` fetched the partition. Returns nullopt if the position has changed
  // since that request.
  [[nodiscard]] std::optional<Position> PositionIn(const PartitionId& id, uint64_t number) const;

 private:
  struct Entry {
    Position position;
    Offset high_watermark;
    int64_t max_bytes = INT64_MAX;
    bool in_session = false;  // the leader's session includes this partition
    uint64_t valid_from = 0;  // the number of the first request that fetched from `position`, or 0
  };

  void BeginAnew() { next_epoch_ = 0; }
  void Name(const PartitionId& id, Entry& entry, int32_t max_bytes, wire::FetchRequest* request) const;

  absl::btree_map<PartitionId, Entry> partitions_;
  absl::btree_set<PartitionId> changed_;    // the partitions to list in the next request
  absl::btree_set<PartitionId> forgotten_;  // removed here, but still in the leader's session
  uint64_t last_number_ = 0;
  uint64_t opened_by_ = 0;  // the request number of the last full fetch
  bool opening_ = false;    // the last full fetch is still in flight
  bool refused_ = false;    // the leader's session cache was full
  bool is_urgent_ = false;
  size_t partitions_in_flight_ = 0;
  int32_t id_ = 0;
  int32_t next_epoch_ = 0;  // if 0, the next request is a full fetch
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICATION_FETCH_SESSION_CLIENT_H_
