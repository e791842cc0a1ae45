// File: cluster/registration/producer_id_pool.h
//
// Hands out ids to idempotent producers. The controller allocates the ids in blocks, and commits each block before the
// pool may use it (K-I9). The pool requests the next block early, so that producers hardly ever wait for the
// controller. If the pool is empty, up to kWaitingMax producers wait for a block. If the request for that block fails,
// the waiting producers get COORDINATOR_LOAD_IN_PROGRESS and retry.
//
// Thread-safe. The pool doesn't hold its lock when it calls the ProducerIdSource.
#ifndef QUORATE_CLUSTER_REGISTRATION_PRODUCER_ID_POOL_H_
#define QUORATE_CLUSTER_REGISTRATION_PRODUCER_ID_POOL_H_

#include <cstdint>
#include <memory>
#include <vector>

#include "base/mutex.h"
#include "cluster/registration/controller_channel.h"
#include "wire/errors.h"

namespace quorate::wire {
struct InitProducerIdResponse;
}  // namespace quorate::wire

namespace quorate::broker {

// The controller hands out producer ids in blocks. It commits each block to the metadata log before a broker uses the
// block (K-I9).
struct ProducerIdBlock {
  int64_t first = 0;
  int32_t count = 0;
};
class ProducerIdSource {
 public:
  virtual ~ProducerIdSource() = default;
  // Thread-safe. `done` runs exactly once, on any thread, possibly before the call returns.
  virtual void NextBlock(NodeId broker, BrokerEpoch epoch, absl::Duration timeout,
                         ChannelDone<ProducerIdBlock> done) = 0;
};

class ProducerIdPool : public std::enable_shared_from_this<ProducerIdPool> {
 public:
  // Called once. On failure, `error` is a Kafka error code and `id` is -1.
  using Done = absl::AnyInvocable<void(wire::ErrorCode error, int64_t id) &&>;

  // `source` must stay valid until the last response arrives.
  ProducerIdPool(ProducerIdSource* source, NodeId self, absl::Duration timeout)
      : source_(source), self_(self), timeout_(timeout) {}

  void Next(Done done);
  // Like Next, for an InitProducerId request without a transactional id.
  void InitProducer(absl::AnyInvocable<void(wire::InitProducerIdResponse) &&> respond);
  void SetBrokerEpoch(BrokerEpoch epoch);
  // Pending and later requests fail with COORDINATOR_LOAD_IN_PROGRESS.
  void Stop();

 private:
  static constexpr size_t kWaitingMax = 10'000;
  static constexpr int32_t kLow = 100;  // the next block is requested when fewer ids than this are left

  void RequestBlock();  // requests a block, if one is needed and none is in flight
  void OnBlock(absl::StatusOr<ProducerIdBlock> block);

  ProducerIdSource* const source_;
  const NodeId self_;
  const absl::Duration timeout_;

  Mutex mutex_;
  BrokerEpoch epoch_ QUORATE_GUARDED_BY(mutex_) = kNoBrokerEpoch;
  ProducerIdBlock now_ QUORATE_GUARDED_BY(mutex_);   // the rest of the current block
  ProducerIdBlock next_ QUORATE_GUARDED_BY(mutex_);  // used when `now_` is used up
  std::vector<Done> waiting_ QUORATE_GUARDED_BY(mutex_);
  bool requesting_ QUORATE_GUARDED_BY(mutex_) = false;
  bool stopped_ QUORATE_GUARDED_BY(mutex_) = false;
};

}  // namespace quorate::broker

#endif  // QUORATE_CLUSTER_REGISTRATION_PRODUCER_ID_POOL_H_
