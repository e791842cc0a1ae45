// A library for LD_PRELOAD. Syncs wait while the file $SYNC_HANGS_WHILE exists.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

namespace {

int SyncLater(long call, int descriptor) {
  const char* const path = std::getenv("SYNC_HANGS_WHILE");
  while (path != nullptr && access(path, F_OK) == 0) usleep(20'000);
  return static_cast<int>(syscall(call, descriptor));
}

}  // namespace

// NOLINTNEXTLINE: the C library has chosen the names
extern "C" int fdatasync(int descriptor) { return SyncLater(SYS_fdatasync, descriptor); }

// NOLINTNEXTLINE: likewise
extern "C" int fsync(int descriptor) { return SyncLater(SYS_fsync, descriptor); }
