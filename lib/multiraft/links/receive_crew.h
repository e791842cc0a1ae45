// File: multiraft/links/receive_crew.h
//
// Lets several threads handle one large bundle (QuorumHostOptions::receive_threads). Each takes a share of the groups.
// The reader goes on only when all shares are done, so each group still gets its messages and sessions in order.
//
// Thread-safe.
#ifndef QUORATE_MULTIRAFT_LINKS_RECEIVE_CREW_H_
#define QUORATE_MULTIRAFT_LINKS_RECEIVE_CREW_H_

#include <cstddef>
#include <memory>
#include <vector>

#include "absl/functional/function_ref.h"
#include "quorate/environment.h"
#include "quorate/types.h"

namespace quorate::multiraft {

class ReceiveCrew {
 public:
  struct Share {
    size_t index = 0;
    size_t count = 1;
    [[nodiscard]] bool Has(const ClusterId& group) const {
      return count == 1 || (group.value().low() ^ group.value().high()) % count == index;
    }
  };

  // `threads` includes the reader.
  ReceiveCrew(ExecutorFactory* executors, int threads);

  // Calls `handle` once for each share of a bundle of that size, and returns after the last call. The caller takes
  // every share that no helper has begun, so it never waits for a thread to wake.
  void Run(size_t bytes, absl::FunctionRef<void(Share)> handle);

 private:
  std::vector<std::unique_ptr<Executor>> helpers_;
};

}  // namespace quorate::multiraft

#endif  // QUORATE_MULTIRAFT_LINKS_RECEIVE_CREW_H_
