#include "shortages.h"

#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <mutex>
#include <thread>
#include <vector>

namespace quorate::entry_points {
namespace {

std::mutex shortage_mutex;

void TakeDescriptors(std::vector<int>* taken) {
  for (int next = ::dup(STDIN_FILENO); next >= 0; next = ::dup(STDIN_FILENO)) taken->push_back(next);
}

}  // namespace

void LimitDescriptors(int count) {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = static_cast<rlim_t>(count);
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

void LackDescriptors(int pause_micros) {
  static std::vector<int> taken;
  static std::atomic<bool> lasts = false;
  static std::thread taker;
  const std::lock_guard lock(shortage_mutex);
  if (lasts.exchange(false)) taker.join();
  if (pause_micros == 0) {
    for (; !taken.empty(); taken.pop_back()) ::close(taken.back());
    return;
  }
  TakeDescriptors(&taken);
  lasts = true;
  taker = std::thread([pause_micros] {
    for (; lasts; std::this_thread::sleep_for(std::chrono::microseconds(pause_micros))) TakeDescriptors(&taken);
  });
}

// The limit ulimit -u doesn't bind root, and counts the user's other processes. A stack that can't be mapped makes
// pthread_create fail with the same EAGAIN.
bool LackThreads(bool lacks) {
  const std::lock_guard lock(shortage_mutex);
  pthread_attr_t attributes;
  ::pthread_getattr_default_np(&attributes);
  static const size_t usual = [&] {
    size_t bytes = 0;
    ::pthread_attr_getstacksize(&attributes, &bytes);
    return bytes;
  }();
  ::pthread_attr_setstacksize(&attributes, lacks ? SIZE_MAX / 4 + 1 : usual);
  ::pthread_setattr_default_np(&attributes);
  ::pthread_attr_destroy(&attributes);
  pthread_t thread;
  const auto nothing = [](void*) -> void* { return nullptr; };
  const bool starts = ::pthread_create(&thread, nullptr, nothing, nullptr) == 0;
  if (starts) ::pthread_join(thread, nullptr);
  return starts != lacks;
}

}  // namespace quorate::entry_points
