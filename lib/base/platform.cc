#include "base/platform.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>

#if defined(__linux__) && !defined(QUORATE_POSIX_FALLBACKS)

#include <linux/magic.h>
#include <linux/sockios.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/utsname.h>
#include <sys/vfs.h>

#include "base/file_errors.h"

namespace quorate::platform {

int StartWriteOut(int file, uint64_t offset, uint64_t length) {
  return ::sync_file_range(file, static_cast<off_t>(offset), static_cast<off_t>(length),
                           SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
}

// Uses syncfs only where it is reliable: it flushes the device's cache on ext4 and XFS, and reports write errors from
// Linux 5.8 on. It also needs sync_file_range; otherwise only a file's own sync reports that its write-out failed.
int SyncFileSystem(int directory) {
  struct statfs info;
  struct utsname system;
  int major = 0;
  int minor = 0;
  const bool is_reliable = ::fstatfs(directory, &info) == 0 &&
                           (info.f_type == EXT4_SUPER_MAGIC || info.f_type == XFS_SUPER_MAGIC) &&
                           ::uname(&system) == 0 && std::sscanf(system.release, "%d.%d", &major, &minor) == 2 &&
                           (major > 5 || (major == 5 && minor >= 8)) &&
                           (::sync_file_range(directory, 0, 0, 0) == 0 || !IsUnsupportedCall(errno));
  if (is_reliable) return ::syncfs(directory);
  errno = ENOSYS;
  return -1;
}

// getrandom never returns a partial result for up to 256 bytes, so the loop only repeats after an error.
uint64_t Entropy() {
  uint64_t value = 0;
  while (::getrandom(&value, sizeof(value), 0) != static_cast<ssize_t>(sizeof(value))) {
  }
  return value;
}

std::optional<Wakeup> OpenWakeup() {
  const int descriptor = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  return descriptor < 0 ? std::nullopt : std::make_optional(Wakeup{descriptor, descriptor});
}

bool HasSendFile() { return true; }

// sendfile has no MSG_NOSIGNAL, and the calling thread may be the application's. SIGPIPE is blocked for the call, and
// the signal that the call raised is consumed. A signal that was pending before belongs to the application and stays.
ssize_t SendFile(int socket, int file, off_t position, size_t length) {
  sigset_t pipe;
  sigset_t before;
  sigset_t pending;
  sigemptyset(&pipe);
  sigaddset(&pipe, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &pipe, &before);
  const bool was_blocked = sigismember(&before, SIGPIPE) == 1;
  const bool was_pending = was_blocked && ::sigpending(&pending) == 0 && sigismember(&pending, SIGPIPE) == 1;
  const ssize_t sent = ::sendfile(socket, file, &position, length);
  const int error = errno;
  // A call that sent a part before the connection broke raises the signal and reports no error.
  const bool may_have_raised = sent < 0 ? error == EPIPE : static_cast<size_t>(sent) < length;
  if (may_have_raised && !was_pending) {
    const timespec no_wait{};
    while (::sigtimedwait(&pipe, nullptr, &no_wait) < 0 && errno == EINTR) {
    }
  }
  if (!was_blocked) ::pthread_sigmask(SIG_UNBLOCK, &pipe, nullptr);
  errno = error;
  return sent;
}

int MoreToSendFlag() { return MSG_MORE; }

bool HasSentAll(int socket) {
  int in_flight = 0;
  return ::ioctl(socket, SIOCOUTQ, &in_flight) != 0 || in_flight == 0;
}

}  // namespace quorate::platform

#else

namespace quorate::platform {
namespace {

int NoSuchCall() {
  errno = ENOSYS;
  return -1;
}

}  // namespace

int StartWriteOut(int, uint64_t, uint64_t) { return NoSuchCall(); }

int SyncFileSystem(int) { return NoSuchCall(); }

uint64_t Entropy() {
  uint64_t value = 0;
  while (::getentropy(&value, sizeof(value)) != 0) {
  }
  return value;
}

std::optional<Wakeup> OpenWakeup() {
  int ends[2];
  if (::pipe(ends) != 0) return std::nullopt;
  for (const int end : ends) {
    ::fcntl(end, F_SETFD, FD_CLOEXEC);
    ::fcntl(end, F_SETFL, O_NONBLOCK);
  }
  return Wakeup{ends[0], ends[1]};
}

bool HasSendFile() { return false; }

ssize_t SendFile(int, int, off_t, size_t) { return NoSuchCall(); }

int MoreToSendFlag() { return 0; }

bool HasSentAll(int) { return false; }

}  // namespace quorate::platform

#endif

namespace quorate::platform {

// A failed write is harmless: the pipe is full, so its reader wakes anyway.
void Wake(const Wakeup& wakeup) {
  const uint64_t one = 1;
  while (::write(wakeup.write, &one, sizeof(one)) < 0 && errno == EINTR) {
  }
}

void ClearWakeup(const Wakeup& wakeup) {
  uint64_t wakes[64];
  while (::read(wakeup.read, wakes, sizeof(wakes)) == static_cast<ssize_t>(sizeof(wakes))) {
  }
}

void CloseWakeup(const Wakeup& wakeup) {
  ::close(wakeup.read);
  if (wakeup.write != wakeup.read) ::close(wakeup.write);
}

}  // namespace quorate::platform
