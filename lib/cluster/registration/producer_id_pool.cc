#include "cluster/registration/producer_id_pool.h"

#include <utility>

#include "wire/errors.h"
#include "wire/messages/transactions.h"

namespace quorate::broker {

void ProducerIdPool::Next(Done done) {
  int64_t id = -1;
  {
    const MutexLock lock(mutex_);
    if (now_.count == 0) std::swap(now_, next_);
    if (now_.count > 0) {
      id = now_.first++;
      --now_.count;
    } else if (!stopped_ && source_ != nullptr && epoch_ != kNoBrokerEpoch && waiting_.size() < kWaitingMax) {
      waiting_.push_back(std::exchange(done, nullptr));
    }
  }
  if (done) std::move(done)(id < 0 ? wire::kCoordinatorLoadInProgress : wire::kNone, id);
  RequestBlock();
}

void ProducerIdPool::InitProducer(absl::AnyInvocable<void(wire::InitProducerIdResponse) &&> respond) {
  Next([respond = std::move(respond)](wire::ErrorCode error, int64_t id) mutable {
    wire::InitProducerIdResponse response;
    response.error_code = error;
    response.producer_id = id;
    response.producer_epoch = error == wire::kNone ? 0 : -1;
    std::move(respond)(std::move(response));
  });
}

void ProducerIdPool::SetBrokerEpoch(BrokerEpoch epoch) {
  {
    const MutexLock lock(mutex_);
    epoch_ = epoch;
    if (waiting_.empty()) return;  // Don't take a block before a producer asks for an id.
  }
  RequestBlock();
}

void ProducerIdPool::RequestBlock() {
  BrokerEpoch epoch;
  {
    const MutexLock lock(mutex_);
    const bool enough = waiting_.empty() && now_.count + next_.count >= kLow;
    if (enough || source_ == nullptr || stopped_ || epoch_ == kNoBrokerEpoch || requesting_) return;
    requesting_ = true;
    epoch = epoch_;
  }
  source_->NextBlock(self_, epoch, timeout_, [self = shared_from_this()](absl::StatusOr<ProducerIdBlock> block) {
    self->OnBlock(std::move(block));
  });
}

void ProducerIdPool::OnBlock(absl::StatusOr<ProducerIdBlock> block) {
  const bool has_some = block.ok() && block->count > 0;
  std::vector<Done> waiting;
  {
    const MutexLock lock(mutex_);
    requesting_ = false;
    if (has_some) next_ = *block;
    waiting.swap(waiting_);
  }
  // After a failure, the pool doesn't retry by itself. It requests a block again when a producer next asks for an id.
  for (Done& done : waiting) {
    if (has_some) {
      Next(std::move(done));
    } else {
      std::move(done)(wire::kCoordinatorLoadInProgress, -1);
    }
  }
}

void ProducerIdPool::Stop() {
  std::vector<Done> waiting;
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
    now_ = next_ = {};
    waiting.swap(waiting_);
  }
  for (Done& done : waiting) std::move(done)(wire::kCoordinatorLoadInProgress, -1);
}

}  // namespace quorate::broker
