// File: base/descriptor_wait.h
//
// The application shares the process's descriptors, and may use them all for a moment. Many failed opens would halt a
// replica, so on the library's threads PosixFileSystem waits for a descriptor, and the shortage looks like a slow disk
// (F-P09). The application's threads get the error at once, because their caller can handle it.
//
// Code that has a better remedy than waiting, such as closing its own files, asks for the error too:
//
//   const NoDescriptorWait fails_at_once;
//
// SyncDirectory and SyncAll always wait, because they complete a change that can't be taken back.
#ifndef QUORATE_BASE_DESCRIPTOR_WAIT_H_
#define QUORATE_BASE_DESCRIPTOR_WAIT_H_

#include <utility>

namespace quorate {

// Holds for the calling thread while this object lives, and so passes through file systems that wrap the real one.
class NoDescriptorWait {
 public:
  NoDescriptorWait() : before_(std::exchange(holds_, true)) {}
  ~NoDescriptorWait() { holds_ = before_; }
  NoDescriptorWait(const NoDescriptorWait&) = delete;
  NoDescriptorWait& operator=(const NoDescriptorWait&) = delete;

  static bool Holds() { return holds_; }

 private:
  static inline thread_local bool holds_ = false;
  const bool before_;
};

}  // namespace quorate

#endif  // QUORATE_BASE_DESCRIPTOR_WAIT_H_
