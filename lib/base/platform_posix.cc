// Defines the calls of platform.h that Linux and FreeBSD have in common, and macOS lacks or spells differently.
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/platform.h"

#ifdef __APPLE__
#include <mach/mach.h>
#endif
#ifdef __linux__
#include <sys/vfs.h>
#else
#include <sys/mount.h>
#endif

namespace quorate::platform {

#if !defined(__APPLE__) && !defined(QUORATE_POSIX_FALLBACKS)

int OpenSocket(int family, int type) { return ::socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); }

int Accept(int socket, sockaddr* address, socklen_t* length) {
  return ::accept4(socket, address, length, SOCK_NONBLOCK | SOCK_CLOEXEC);
}

int ReplaceDescriptor(int descriptor, int by) { return ::dup3(by, descriptor, O_CLOEXEC); }

void FetchPages(int file, uint64_t offset, uint64_t length) {
  ::posix_fadvise(file, static_cast<off_t>(offset), static_cast<off_t>(length), POSIX_FADV_WILLNEED);
}

int MeasureDisk(const char* path, DiskSpace* space) {
  struct statvfs info = {};
  if (::statvfs(path, &info) != 0) return -1;
  *space = {uint64_t{info.f_blocks} * info.f_frsize, uint64_t{info.f_bavail} * info.f_frsize};
  return 0;
}

void DiscardPendingSignal(int number) {
  sigset_t signal;
  sigemptyset(&signal);
  sigaddset(&signal, number);
  const timespec no_wait{};
  while (::sigtimedwait(&signal, nullptr, &no_wait) < 0 && errno == EINTR) {
  }
}

#else

namespace {

int WithSocketFlags(int socket) {
  if (socket < 0 || (::fcntl(socket, F_SETFD, FD_CLOEXEC) == 0 && ::fcntl(socket, F_SETFL, O_NONBLOCK) == 0)) {
    return socket;
  }
  const int error = errno;
  ::close(socket);
  errno = error;
  return -1;
}

}  // namespace

int OpenSocket(int family, int type) { return WithSocketFlags(::socket(family, type, 0)); }

int Accept(int socket, sockaddr* address, socklen_t* length) {
  return WithSocketFlags(::accept(socket, address, length));
}

int ReplaceDescriptor(int descriptor, int by) {
  return ::dup2(by, descriptor) < 0 || ::fcntl(descriptor, F_SETFD, FD_CLOEXEC) != 0 ? -1 : descriptor;
}

void FetchPages(int, uint64_t, uint64_t) {}

int MeasureDisk(const char* path, DiskSpace* space) {
  struct statfs info = {};
  if (::statfs(path, &info) != 0) return -1;
  const auto unit = static_cast<uint64_t>(info.f_bsize);
  // FreeBSD's count is negative while root uses the reserved blocks.
  const int64_t available = std::max<int64_t>(static_cast<int64_t>(info.f_bavail), 0);
  *space = {info.f_blocks * unit, static_cast<uint64_t>(available) * unit};
  return 0;
}

void DiscardPendingSignal(int number) {
  sigset_t signals;
  if (::sigpending(&signals) != 0 || sigismember(&signals, number) != 1) return;
  sigemptyset(&signals);
  sigaddset(&signals, number);
  ::sigwait(&signals, &number);
}

#endif

#ifdef __APPLE__

// fsync leaves the data in the drive's cache. A file system without F_FULLFSYNC can't be durable, so its error stands.
int SyncFile(int file) { return ::fcntl(file, F_FULLFSYNC) == -1 ? -1 : 0; }

int SyncDirectory(int directory) { return SyncFile(directory); }

timespec ChangeTime(const struct stat& file) { return file.st_ctimespec; }

void DropCachedPages(int, uint64_t) {}

int KeepAliveIdleOption() { return TCP_KEEPALIVE; }

bool HasSentAll(int socket) {
  int in_flight = 0;
  socklen_t size = sizeof(in_flight);
  return ::getsockopt(socket, SOL_SOCKET, SO_NWRITE, &in_flight, &size) != 0 || in_flight == 0;
}

void NameThisThread(const char* name) { ::pthread_setname_np(name); }

timespec CpuTimeOf(pthread_t thread) {
  thread_basic_info_data_t info{};
  mach_msg_type_number_t count = THREAD_BASIC_INFO_COUNT;
  ::thread_info(::pthread_mach_thread_np(thread), THREAD_BASIC_INFO, reinterpret_cast<thread_info_t>(&info), &count);
  time_value_add(&info.user_time, &info.system_time);
  return {info.user_time.seconds, info.user_time.microseconds * 1000L};
}

#else

int SyncFile(int file) { return ::fdatasync(file); }

int SyncDirectory(int directory) { return ::fsync(directory); }

timespec ChangeTime(const struct stat& file) { return file.st_ctim; }

void DropCachedPages(int file, uint64_t length) {
  ::posix_fadvise(file, 0, static_cast<off_t>(length), POSIX_FADV_DONTNEED);
}

int KeepAliveIdleOption() { return TCP_KEEPIDLE; }

bool HasSentAll(int socket) {
#ifdef FIONWRITE
  constexpr auto kUnacknowledgedBytes = FIONWRITE;
#else
  constexpr auto kUnacknowledgedBytes = TIOCOUTQ;  // Linux's other name for SIOCOUTQ
#endif
  int in_flight = 0;
  return ::ioctl(socket, kUnacknowledgedBytes, &in_flight) != 0 || in_flight == 0;
}

void NameThisThread(const char* name) { ::pthread_setname_np(::pthread_self(), name); }

timespec CpuTimeOf(pthread_t thread) {
  clockid_t clock = 0;
  timespec time{};
  if (::pthread_getcpuclockid(thread, &clock) == 0) ::clock_gettime(clock, &time);
  return time;
}

#endif

}  // namespace quorate::platform
