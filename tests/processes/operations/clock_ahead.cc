// A library for LD_PRELOAD. The wall clock is a day ahead while the file $CLOCK_AHEAD_WHILE exists.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>
#include <ctime>

// NOLINTNEXTLINE: the C library has chosen the names
extern "C" int clock_gettime(clockid_t clock, timespec* time) noexcept {
  const auto result = static_cast<int>(syscall(SYS_clock_gettime, clock, time));
  const char* const path = clock == CLOCK_REALTIME ? std::getenv("CLOCK_AHEAD_WHILE") : nullptr;
  if (path != nullptr && access(path, F_OK) == 0) time->tv_sec += 86'400;
  return result;
}

// NOLINTNEXTLINE: likewise
extern "C" time_t time(time_t* out) noexcept {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  if (out != nullptr) *out = now.tv_sec;
  return now.tv_sec;
}
