// File: net/thread.h
//
// Starts this library's socket threads with a name and with all signals blocked, so that the application's signals are
// never handled on a thread that it doesn't know.
//
// Any thread.
#ifndef QUORATE_NET_THREAD_H_
#define QUORATE_NET_THREAD_H_

#include <thread>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"

namespace quorate::net {

// `name` has at most 15 characters. ResourceExhausted when the system has no thread left.
absl::StatusOr<std::thread> StartThread(const char* name, absl::AnyInvocable<void() &&> run);

}  // namespace quorate::net

#endif  // QUORATE_NET_THREAD_H_
