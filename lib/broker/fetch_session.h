// File: broker/fetch_session.h
//
// What a follower asks one leader for, as a fetch session (KIP-227): the first request names every partition and where
// to read it from, each further one only what changed since. So a request costs what changed, however many partitions
// follow that leader.
//
//   session.Set(id, position, high_watermark);            // as often as it changes
//   const FetchSession::Question question = session.Next(limits);
//   … the answer: session.OnAnswer(question.number, error, session_id), and for each partition in it
//   session.AskedFor(id, question.number)                 // the position that the leader answered to
//
// One request may overtake another: while the leader has nothing to say and keeps a request waiting, the next one can
// name partitions that are new. From then on that one waits for all of them, and the older one only ends (K-F11).
//
// A leader may have no room for sessions, or forget them. Then every request names everything.
//
// Not thread-safe.
#ifndef QUORATE_BROKER_FETCH_SESSION_H_
#define QUORATE_BROKER_FETCH_SESSION_H_

#include <cstdint>
#include <memory>
#include <optional>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "partition/replica.h"
#include "quorate/metadata.h"
#include "wire/messages/fetch.h"

namespace quorate::broker {

class FetchSession {
 public:
  using Position = partition::FetchPosition;

  struct Limits {
    int32_t wait_ms = 0;  // while the leader has less than min_bytes; a session is opened without
    int32_t min_bytes = 1;
    int32_t max_bytes = 0;
    int32_t partition_max_bytes = 0;
  };
  struct Question {
    uint64_t number = 0;
    std::shared_ptr<wire::FetchRequest> request;  // without who asks
  };
  enum class Verdict : uint8_t {
    kGood,
    kOvertaken,  // a later request has taken its place: there is nothing in it
    kForgotten,  // the leader doesn't know the session: the next request names everything
    kRefused,    // the whole request, with the answer's error
  };

  // `high_watermark`: as the follower knows it.
  void Set(const PartitionId& id, const Position& position, Offset high_watermark);
  void Remove(const PartitionId& id);
  // The next request names every partition. A leader counts a position only when it is named.
  void NameAllAgain();

  [[nodiscard]] bool empty() const { return partitions_.empty(); }
  // Partitions that the leader doesn't know of yet, or not from where.
  [[nodiscard]] bool has_news() const { return !news_.empty(); }
  // Whether the next request says only what changed.
  [[nodiscard]] bool is_open() const { return next_epoch_ != 0; }
  // The answer to the request that names everything has to come first.
  [[nodiscard]] bool is_opening() const { return opening_; }

  Question Next(const Limits& limits);
  Verdict OnAnswer(uint64_t number, int16_t error, int32_t session_id);
  // The request or its answer got lost: the leader may have told what we don't know.
  void OnLost(uint64_t number);

  // None if the partition is read from elsewhere by now.
  [[nodiscard]] std::optional<Position> AskedFor(const PartitionId& id, uint64_t number) const;

 private:
  struct Partition {
    Position position;
    Offset high_watermark;
    bool told = false;        // the leader knows of it
    uint64_t valid_from = 0;  // the first request that asked for these records; 0: none yet
  };

  void BeginAnew() { next_epoch_ = 0; }
  void Name(const PartitionId& id, Partition& partition, int32_t max_bytes, wire::FetchRequest* request) const;

  absl::btree_map<PartitionId, Partition> partitions_;
  absl::btree_set<PartitionId> news_;       // of partitions_: to be named
  absl::btree_set<PartitionId> forgotten_;  // the leader still has them
  uint64_t last_number_ = 0;
  uint64_t opened_by_ = 0;  // the request that named everything last
  bool opening_ = false;    // it isn't answered yet
  bool refused_ = false;    // the leader had no room for a session
  int32_t id_ = 0;
  int32_t next_epoch_ = 0;  // 0: the next request names everything
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_FETCH_SESSION_H_
