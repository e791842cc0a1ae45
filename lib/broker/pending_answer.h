// File: broker/pending_answer.h
//
// The response to a request about several partitions, which waits for the slowest of them:
//
//   auto pending = PendingAnswer<Response>::Make(std::move(answer));
//   for (…) { pending->Expect(); Ask(…, [pending, slot] { *slot = …; pending->Done(); }); }
//   pending->Done();   // nothing more is expected
//
// Each partition has its own slot in the response, created before the first one starts. That makes it thread-safe.
#ifndef QUORATE_BROKER_PENDING_ANSWER_H_
#define QUORATE_BROKER_PENDING_ANSWER_H_

#include <atomic>
#include <memory>
#include <utility>

#include "base/invariant.h"
#include "broker/replicas.h"

namespace quorate::broker {

template <typename Response>
class PendingAnswer {
 public:
  static std::shared_ptr<PendingAnswer> Make(ResponseCallback<Response> respond) {
    return std::make_shared<PendingAnswer>(std::move(respond));
  }
  explicit PendingAnswer(ResponseCallback<Response> respond) : respond_(std::move(respond)) {}

  void Expect() { expected_.fetch_add(1, std::memory_order_relaxed); }
  void Done() {
    const int left = expected_.fetch_sub(1, std::memory_order_acq_rel) - 1;
    if (QUORATE_INVARIANT(left >= 0, "answered too often by=", -left) && left == 0) {
      std::move(respond_)(std::move(response));
    }
  }

  Response response;

 private:
  std::atomic<int> expected_{1};
  ResponseCallback<Response> respond_;
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_PENDING_ANSWER_H_
