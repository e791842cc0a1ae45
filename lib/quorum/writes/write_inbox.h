// File: quorum/writes/write_inbox.h
//
// Holds the application's writes until the engine's strand takes them, all at once and in their order. Writes::Begin
// bounds them.
//
// A write that would only wait on the strand, such as for the leader's sync, needn't enter it. The strand therefore
// says until when it will come back by itself. A write calls for it only if it can't wait so long, or fills a
// proposal, which is then encoded while the disk works.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_WRITES_WRITE_INBOX_H_
#define QUORATE_QUORUM_WRITES_WRITE_INBOX_H_

#include <atomic>
#include <cstddef>
#include <vector>

#include "base/mutex.h"
#include "quorum/pending.h"

namespace quorate::quorum {

struct CalledWrite {
  Proposal proposal;
  Instant deadline;
  ProposalDone done;  // not null
  size_t bytes = 0;   // set by Writes::Begin
};

class WriteInbox {
 public:
  // Both return true if the caller must have the strand call Take now.
  [[nodiscard]] bool Put(CalledWrite&& write);
  // The strand promises to call Take by `time`. An infinite time promises nothing.
  [[nodiscard]] bool PromiseTake(Instant time);

  [[nodiscard]] bool has_writes() const { return has_writes_.load(std::memory_order_acquire); }
  std::vector<CalledWrite> Take();

 private:
  bool CallsForStrand() QUORATE_REQUIRES(mutex_);

  std::atomic<bool> has_writes_{false};
  std::atomic<Instant> promised_{Instant::Infinite()};  // changes only under the mutex
  Mutex mutex_;
  std::vector<CalledWrite> writes_ QUORATE_GUARDED_BY(mutex_);
  size_t bytes_ QUORATE_GUARDED_BY(mutex_) = 0;
  Instant first_deadline_ QUORATE_GUARDED_BY(mutex_) = Instant::Infinite();
  bool has_called_ QUORATE_GUARDED_BY(mutex_) = false;
  size_t last_count_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_WRITE_INBOX_H_
