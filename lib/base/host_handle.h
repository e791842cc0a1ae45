// File: base/host_handle.h
//
// HostHandle owns an object that runs the application's callbacks, and destroys that object safely. "Host" means the
// application that embeds quorate. There are two dangers.
//
// First, the application may destroy the handle inside a callback. The object's destructor waits for running callbacks,
// so it would wait for its own thread for ever. In that case the handle destroys the object on another thread.
//
// Second, a callback may destroy the handle while another thread is still inside one of the object's methods. The
// handle therefore counts the method calls in flight, and waits for them before it destroys the object.
//
//   HostHandle<Engine> engine(std::make_unique<Engine>(…));
//   engine->Run();   // the handle counts this call as in flight until Run returns
//
// T must have two methods. `IsCalling()` returns whether the current thread is inside a callback. `Abandon()` waits for
// the callbacks that are running on other threads. If the handle is destroyed inside a callback, it calls Abandon()
// before it passes the object to another thread for destruction.
//
// As thread-safe as T.
#ifndef QUORATE_BASE_HOST_HANDLE_H_
#define QUORATE_BASE_HOST_HANDLE_H_

#include <condition_variable>
#include <memory>
#include <mutex>
#include <utility>

#include "quorate/environment.h"

namespace quorate {

// ---- Destroy elsewhere ----------------------------------------------------------------------------------------------
//
// Destroys an object on a new thread. Use it if the object's destructor would wait for the calling thread, and so
// deadlock. That case arises when an application drops the last reference to a node inside one of that node's
// callbacks. At exit, the process waits up to ten seconds for the new thread.
//
// Thread-safe.

// Runs `destroy` on another thread. If no thread can be started, `destroy` never runs and the object leaks.
void DestroyElsewhere(Task destroy);

// ---- Host handle ----------------------------------------------------------------------------------------------------

template <typename T>
class HostHandle {
  struct Held {
    explicit Held(std::unique_ptr<T> object) : object(std::move(object)) {}
    ~Held() {
      std::unique_lock<std::mutex> lock(mutex);
      left.wait(lock, [this] { return calls == 0; });
      lock.unlock();
      object.reset();
    }

    std::unique_ptr<T> object;
    std::mutex mutex;
    std::condition_variable left;
    int calls = 0;  // the number of calls in flight; guarded by mutex
  };

  // Counts one call as in flight while this object lives.
  class Call {
   public:
    explicit Call(Held* held) : held_(held) {
      const std::lock_guard<std::mutex> lock(held_->mutex);
      ++held_->calls;
    }
    ~Call() {
      const std::lock_guard<std::mutex> lock(held_->mutex);
      if (--held_->calls == 0) held_->left.notify_all();
    }
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;
    T* operator->() const { return held_->object.get(); }

   private:
    Held* const held_;
  };

 public:
  explicit HostHandle(std::unique_ptr<T> object) : held_(new Held(std::move(object))) {}
  ~HostHandle() {
    if (!held_->object->IsCalling()) {
      delete held_;
      return;
    }
    held_->object->Abandon();
    DestroyElsewhere([held = held_] { delete held; });
  }
  HostHandle(const HostHandle&) = delete;
  HostHandle& operator=(const HostHandle&) = delete;

  Call operator->() const { return Call(held_); }

 private:
  Held* const held_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_HOST_HANDLE_H_
