// File: broker/damage_relay.h
//
// Carries the journal's reports of damage to the replicas. The journal starts before them and ends after them, so it
// can't call them directly. A report that finds no receiver is dropped: a replica reads its damage when it opens.
//
// Thread-safe. The receiver is called without the lock held.
#ifndef QUORATE_BROKER_DAMAGE_RELAY_H_
#define QUORATE_BROKER_DAMAGE_RELAY_H_

#include <functional>
#include <utility>

#include "base/mutex.h"
#include "journal/journal.h"

namespace quorate::broker {

class DamageRelay {
 public:
  using Receiver = std::function<void(journal::PartitionKey)>;

  void Connect(Receiver receiver) {
    const MutexLock lock(mutex_);
    receiver_ = std::move(receiver);
  }

  void Report(journal::PartitionKey key) {
    RelockableLock lock(mutex_);
    const Receiver receiver = receiver_;
    lock.Unlock();
    if (receiver) receiver(key);
  }

 private:
  Mutex mutex_;
  Receiver receiver_ QUORATE_GUARDED_BY(mutex_);
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_DAMAGE_RELAY_H_
