// File: base/destroy_elsewhere.h
//
// Destroys an object whose destructor would wait for the calling thread, as when an application drops the last
// reference to a node in one of the node's own callbacks. A new thread destroys it, and the process waits for that
// thread before it exits.
//
// Thread-safe.
#ifndef QUORATE_BASE_DESTROY_ELSEWHERE_H_
#define QUORATE_BASE_DESTROY_ELSEWHERE_H_

#include "quorate/environment.h"

namespace quorate {

// Runs `destroy` on another thread. If no thread can be started, it never runs and the object leaks.
void DestroyElsewhere(Task destroy);

}  // namespace quorate

#endif  // QUORATE_BASE_DESTROY_ELSEWHERE_H_
