// File: base/send_scope.h
//
// Combines sends when a thread completes many requests in a row. While a SendScope exists, a connection may defer its
// sends until the scope ends. The connection then sends all its responses with one system call.
//
// A scope belongs to the thread that created it. Scopes may nest, and the outermost one runs the deferred sends.
#ifndef QUORATE_BASE_SEND_SCOPE_H_
#define QUORATE_BASE_SEND_SCOPE_H_

#include <utility>
#include <vector>

#include "quorate/environment.h"

namespace quorate {

class SendScope {
 public:
  // The code inside a scope must not block, and the thread must hold no lock when the scope ends.
  SendScope() {
    if (outermost_ == nullptr) outermost_ = this;
  }
  ~SendScope() {
    if (outermost_ != this) return;
    outermost_ = nullptr;
    for (Task& send : deferred_) std::move(send)();
  }
  SendScope(const SendScope&) = delete;
  SendScope& operator=(const SendScope&) = delete;

  // Runs `send` when this thread's scope ends, or at once if the thread has no scope.
  static void Defer(Task send) {
    if (outermost_ == nullptr) return std::move(send)();
    outermost_->deferred_.push_back(std::move(send));
  }

 private:
  static inline thread_local SendScope* outermost_ = nullptr;
  std::vector<Task> deferred_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_SEND_SCOPE_H_
