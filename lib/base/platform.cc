#include "base/platform.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdio>

static_assert(sizeof(off_t) == sizeof(uint64_t), "compile with -D_FILE_OFFSET_BITS=64");

namespace quorate::platform {
namespace {

// Some sandboxes refuse getrandom and getentropy, but provide /dev/urandom.
bool ReadUrandom(uint64_t* value) {
  const int device = ::open("/dev/urandom", O_RDONLY | O_CLOEXEC);
  if (device < 0) return false;
  const bool is_read = ::read(device, value, sizeof(*value)) == static_cast<ssize_t>(sizeof(*value));
  ::close(device);
  return is_read;
}

int64_t CountLinksWithFstat(int file) {
  struct stat info;
  return ::fstat(file, &info) == 0 ? static_cast<int64_t>(info.st_nlink) : -1;
}

}  // namespace
}  // namespace quorate::platform

#if defined(__linux__) && !defined(QUORATE_POSIX_FALLBACKS)

#include <linux/aio_abi.h>
#include <linux/magic.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>

#include "base/file_errors.h"

namespace quorate::platform {
namespace {

bool IsOnExt4OrXfs(int file) {
  struct statfs info;
  return ::fstatfs(file, &info) == 0 && (info.f_type == EXT4_SUPER_MAGIC || info.f_type == XFS_SUPER_MAGIC);
}

bool IsLinuxAtLeast(int wanted_major, int wanted_minor) {
  struct utsname system;
  int major = 0;
  int minor = 0;
  return ::uname(&system) == 0 && std::sscanf(system.release, "%d.%d", &major, &minor) == 2 &&
         (major > wanted_major || (major == wanted_major && minor >= wanted_minor));
}

}  // namespace

int StartWriteOut(int file, uint64_t offset, uint64_t length) {
  return ::sync_file_range(file, static_cast<off_t>(offset), static_cast<off_t>(length),
                           SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
}

// Uses syncfs only where it is reliable. There are three conditions:
// * The file system is ext4 or XFS, where syncfs flushes the device's cache.
// * The kernel is Linux 5.17 or newer. Older ones drop the errors of the file system's own commit and cache flush.
// * sync_file_range is available. Even on a new kernel, syncfs can miss the error of an earlier write-back, so the
//   caller also checks each file for errors with sync_file_range.
int SyncFileSystem(int directory) {
  const bool is_reliable = IsOnExt4OrXfs(directory) && IsLinuxAtLeast(5, 17) &&
                           (::sync_file_range(directory, 0, 0, 0) == 0 || !IsUnsupportedCall(errno));
  if (is_reliable) return ::syncfs(directory);
  errno = ENOSYS;
  return -1;
}

int64_t CountHardLinks(int file) {
#ifdef STATX_NLINK
  struct statx info;
  if (::statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_NLINK, &info) == 0) return info.stx_nlink;
#endif
  return CountLinksWithFstat(file);
}

// Requires Linux 5.8. On some older kernels, an RWF_DSYNC write to a preallocated range completes before the file's
// metadata is durable. A power failure could then lose the write.
int EnableDirectIo(int file) {
  if (!IsOnExt4OrXfs(file) || !IsLinuxAtLeast(5, 8)) {
    errno = EOPNOTSUPP;
    return -1;
  }
  // IsOnExt4OrXfs also accepts ext2 and ext3, because they report the same file system type as ext4. Neither ext2 nor
  // ext3 supports fallocate, so a trial call to fallocate rules them out.
  if (::fallocate(file, FALLOC_FL_KEEP_SIZE, 0, 1) != 0) return -1;
  const int flags = ::fcntl(file, F_GETFL);
  if (flags < 0 || ::fcntl(file, F_SETFL, flags | O_DIRECT) != 0) return -1;
  // With data=journal or encryption, ext4 accepts O_DIRECT and still uses the page cache. A write would then change
  // pages that a socket has yet to send. Real direct I/O refuses to read a single byte.
  char byte = 0;
  const ssize_t count = ::pread(file, &byte, 1, 0);
  if (count == 0 || (count < 0 && errno == EINVAL)) return 0;
  const int error = count < 0 ? errno : EOPNOTSUPP;
  if (DisableDirectIo(file) == 0) errno = error;
  return -1;
}

int DisableDirectIo(int file) {
  const int flags = ::fcntl(file, F_GETFL);
  return flags < 0 ? -1 : ::fcntl(file, F_SETFL, flags & ~O_DIRECT);
}

int Allocate(int file, uint64_t offset, uint64_t length) {
  return ::fallocate(file, 0, static_cast<off_t>(offset), static_cast<off_t>(length));
}

void PreferHugePages(void* memory, size_t length) { ::madvise(memory, length, MADV_HUGEPAGE); }

std::optional<AioContext> OpenAio() {
  aio_context_t context = 0;
  if (::syscall(SYS_io_setup, kAioWritesMax, &context) != 0) return std::nullopt;
  // A sandbox may allow io_setup and still forbid io_submit or io_getevents. Test both calls with zero requests.
  timespec no_wait{};
  if (::syscall(SYS_io_submit, context, 0L, nullptr) == 0 &&
      ::syscall(SYS_io_getevents, context, 0L, 0L, nullptr, &no_wait) == 0) {
    return context;
  }
  const int error = errno;
  CloseAio(context);
  errno = error;
  return std::nullopt;
}

void CloseAio(AioContext context) { ::syscall(SYS_io_destroy, static_cast<aio_context_t>(context)); }

void WriteAndSync(AioContext context, AioWrite* writes, size_t count) {
  const auto id = static_cast<aio_context_t>(context);
  iocb requests[kAioWritesMax];
  iocb* pointers[kAioWritesMax];
  for (size_t i = 0; i < count; ++i) {
    iocb& request = requests[i] = {};
    request.aio_data = i;
    request.aio_lio_opcode = IOCB_CMD_PWRITE;
    request.aio_rw_flags = RWF_DSYNC;
    request.aio_fildes = static_cast<uint32_t>(writes[i].file);
    request.aio_buf = reinterpret_cast<uintptr_t>(writes[i].bytes);
    request.aio_nbytes = writes[i].length;
    request.aio_offset = static_cast<int64_t>(writes[i].offset);
    pointers[i] = &request;
    writes[i].result = 0;
  }
  const long started = ::syscall(SYS_io_submit, id, count, pointers);
  for (long i = 0; i < started; ++i) writes[i].result = -EIO;  // the result if io_getevents fails below
  io_event events[kAioWritesMax];
  for (long in_flight = started; in_flight > 0;) {
    const long ended = ::syscall(SYS_io_getevents, id, in_flight, in_flight, events, nullptr);
    if (ended < 0 && errno == EINTR) continue;
    if (ended < 0) return;
    for (long i = 0; i < ended; ++i) writes[events[i].data].result = events[i].res;
    in_flight -= ended;
  }
}

// For requests of up to 256 bytes, getrandom never returns a partial result, so the loop only repeats after an error.
uint64_t Entropy() {
  uint64_t value = 0;
  while (::getrandom(&value, sizeof(value), 0) != static_cast<ssize_t>(sizeof(value)) && !ReadUrandom(&value)) {
  }
  return value;
}

pid_t ThisThreadId() { return ::gettid(); }

bool IsRunnable(pid_t thread) {
  const int file = ::open(absl::StrCat("/proc/self/task/", thread, "/stat").c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  std::array<char, 64> text{};  // "ID (NAME) STATE ..."
  const ssize_t size = ::read(file, text.data(), text.size());
  ::close(file);
  const absl::string_view line(text.data(), static_cast<size_t>(std::max<ssize_t>(size, 0)));
  const size_t name_end = line.rfind(')');
  return name_end != absl::string_view::npos && line.substr(name_end, 3) == ") R";
}

std::optional<Wakeup> OpenWakeup() {
  const int descriptor = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  return descriptor < 0 ? std::nullopt : std::make_optional(Wakeup{descriptor, descriptor});
}

bool ReuseHidesListeners() { return false; }

bool HasSendFile() { return true; }

// sendfile can raise SIGPIPE, because it has no MSG_NOSIGNAL flag. The calling thread may be an application thread that
// doesn't block SIGPIPE. This function therefore blocks SIGPIPE around sendfile, and consumes the signal if sendfile
// raised it. A SIGPIPE that was already pending belongs to the application, and is left pending.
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
  // If the connection breaks after a partial send, sendfile raises SIGPIPE but reports no error.
  const bool may_have_raised = sent < 0 ? error == EPIPE : static_cast<size_t>(sent) < length;
  if (may_have_raised && !was_pending) DiscardPendingSignal(SIGPIPE);
  if (!was_blocked) ::pthread_sigmask(SIG_UNBLOCK, &pipe, nullptr);
  errno = error;
  return sent;
}

int MoreToSendFlag() { return MSG_MORE; }

void AcknowledgeNow(int socket) {
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof(on));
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

int64_t CountHardLinks(int file) { return CountLinksWithFstat(file); }

int EnableDirectIo(int) { return NoSuchCall(); }

int DisableDirectIo(int) { return NoSuchCall(); }

int Allocate(int, uint64_t, uint64_t) { return NoSuchCall(); }

void PreferHugePages(void*, size_t) {}

std::optional<AioContext> OpenAio() {
  errno = ENOSYS;
  return std::nullopt;
}

void CloseAio(AioContext) {}

void WriteAndSync(AioContext, AioWrite*, size_t) {}

uint64_t Entropy() {
  uint64_t value = 0;
  while (::getentropy(&value, sizeof(value)) != 0 && !ReadUrandom(&value)) {
  }
  return value;
}

pid_t ThisThreadId() { return 0; }

bool IsRunnable(pid_t) { return false; }

std::optional<Wakeup> OpenWakeup() {
  int ends[2];
  if (::pipe(ends) != 0) return std::nullopt;
  for (const int end : ends) {
    ::fcntl(end, F_SETFD, FD_CLOEXEC);
    ::fcntl(end, F_SETFL, O_NONBLOCK);
  }
  return Wakeup{ends[0], ends[1]};
}

bool ReuseHidesListeners() { return true; }

bool HasSendFile() { return false; }

ssize_t SendFile(int, int, off_t, size_t) { return NoSuchCall(); }

int MoreToSendFlag() { return 0; }

void AcknowledgeNow(int) {}

}  // namespace quorate::platform

#endif

namespace quorate::platform {

// A write fails only if the pipe is full. That is harmless, because a full pipe wakes its reader anyway.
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
