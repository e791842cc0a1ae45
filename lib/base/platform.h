// File: base/platform.h
//
// Wraps the system calls that Linux, FreeBSD and macOS don't all have, and gives each a POSIX fallback. To test the
// fallbacks on Linux, build with -DQUORATE_POSIX_FALLBACKS=ON. The fallbacks are slower, but give the same durability.
// platform.cc has the calls that only Linux has, and platform_posix.cc those that only macOS lacks.
//
// Functions that return -1 set errno. Thread-safe.
#ifndef QUORATE_BASE_PLATFORM_H_
#define QUORATE_BASE_PLATFORM_H_

#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <ctime>
#include <optional>

namespace quorate::platform {

// Makes a file's data durable with fdatasync, or a directory's names with fsync. macOS: F_FULLFSYNC.
int SyncFile(int file);
int SyncDirectory(int directory);
// Starts writing a range of the file to disk early, with sync_file_range. The fallback fails with ENOSYS. That is
// harmless, because the next sync writes the data anyway.
int StartWriteOut(int file, uint64_t offset, uint64_t length);
// Calls syncfs, but only on file systems and kernels where syncfs is reliable: it must flush the device's cache and
// report write errors. Elsewhere the function fails with ENOSYS, and the caller must sync each file.
int SyncFileSystem(int directory);
// Returns the number of the file's hard links, or -1. Uses statx, because a file whose times fstat has read gets a new
// time at its next write, which costs a metadata update. Fallback: fstat.
int64_t CountHardLinks(int file);
// Returns when the file's data or attributes last changed.
timespec ChangeTime(const struct stat& file);
// Makes `descriptor` refer to the file of `by`, and keeps it closed on exec.
int ReplaceDescriptor(int descriptor, int by);
// Asks the kernel to forget the clean pages of the file's first `length` bytes. macOS: does nothing.
void DropCachedPages(int file, uint64_t length);
// Asks the kernel to read a range of the file into the page cache, without waiting. Fallback: does nothing.
void FetchPages(int file, uint64_t offset, uint64_t length);

struct DiskSpace {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;  // for a user without privileges
};
// Calls statvfs. Fallback: statfs, because macOS's statvfs counts blocks in 32 bits, and so wraps at 16 TiB.
int MeasureDisk(const char* path, DiskSpace* space);

// Turns on O_DIRECT. Fails with EOPNOTSUPP unless the file is on ext4 or XFS and the kernel is Linux 5.8 or newer.
// Other file systems are excluded because they can run out of space even when writing to a preallocated range.
// It also fails for a file with data whose I/O would silently use the page cache. Fallback: ENOSYS.
int EnableDirectIo(int file);
int DisableDirectIo(int file);
// Preallocates a range of the file with fallocate. The fallback fails with ENOSYS.
int Allocate(int file, uint64_t offset, uint64_t length);
// Asks for huge pages, so that the kernel splits a large write into fewer I/O segments. Fallback: does nothing.
void PreferHugePages(void* memory, size_t length);

// Linux AIO, which starts many writes with one system call. Fallback: OpenAio fails with ENOSYS.
using AioContext = uint64_t;
struct AioWrite {
  int file = -1;
  uint64_t offset = 0;
  const char* bytes = nullptr;
  size_t length = 0;
  int64_t result = 0;  // the number of bytes written, or a negated errno; 0 if the kernel didn't accept the write
};
inline constexpr size_t kAioWritesMax = 64;
std::optional<AioContext> OpenAio();  // on failure, returns nullopt and sets errno
void CloseAio(AioContext context);
// Starts up to kAioWritesMax writes with RWF_DSYNC, and waits for all of them.
void WriteAndSync(AioContext context, AioWrite* writes, size_t count);

// Returns 64 random bits from getrandom, or from getentropy in the fallback. If that system call fails, the function
// reads /dev/urandom.
uint64_t Entropy();

// Consumes the signal if it is pending. The calling thread must block it.
void DiscardPendingSignal(int number);

// Linux refuses a name of more than 15 characters.
void NameThisThread(const char* name);
// Returns zero if the thread has ended.
timespec CpuTimeOf(pthread_t thread);
// Returns the kernel's id of the calling thread, for IsRunnable.
pid_t ThisThreadId();
// Whether the thread runs or waits for a core. False without /proc, and in the fallback.
bool IsRunnable(pid_t thread);

// An eventfd. One thread polls the `read` descriptor, and other threads wake it by calling Wake. Fallback: a pipe.
struct Wakeup {
  int read = -1;
  int write = -1;
};
std::optional<Wakeup> OpenWakeup();  // on failure, returns nullopt and sets errno
void Wake(const Wakeup& wakeup);
void ClearWakeup(const Wakeup& wakeup);
void CloseWakeup(const Wakeup& wakeup);

// Like socket and accept. The new socket doesn't block, and is closed on exec. The fallback needs further calls for
// that, so a program that another thread starts meanwhile may inherit the socket.
int OpenSocket(int family, int type);
int Accept(int socket, sockaddr* address, socklen_t* length);
// Whether SO_REUSEADDR lets a socket bind 127.0.0.1 while another listens on 0.0.0.0 at that port, or the reverse.
// Linux refuses that. Fallback: true.
bool ReuseHidesListeners();
// Returns the socket option TCP_KEEPIDLE. macOS: TCP_KEEPALIVE.
int KeepAliveIdleOption();
// Whether SendFile is available. If it isn't, the caller must read the file and send the bytes from memory.
bool HasSendFile();
// Like sendfile, but raises no SIGPIPE.
ssize_t SendFile(int socket, int file, off_t position, size_t length);
// Returns the send flag MSG_MORE. The fallback returns 0.
int MoreToSendFlag();
// Whether the TCP peer has acknowledged all bytes written to the socket, which means that its send buffer is empty.
// It is also true if the system refuses to tell.
bool HasSentAll(int socket);
// Sends the socket's delayed TCP acknowledgement now. Fallback: nothing.
void AcknowledgeNow(int socket);

}  // namespace quorate::platform

#endif  // QUORATE_BASE_PLATFORM_H_
