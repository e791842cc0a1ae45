// File: base/platform.h
//
// Wraps the system calls that only Linux has, and gives each a POSIX fallback. Other systems use the fallbacks. To test
// the fallbacks on Linux, build with -DQUORATE_POSIX_FALLBACKS=ON. The fallbacks are slower, but give the same
// durability.
//
// Functions that return -1 set errno. Thread-safe.
#ifndef QUORATE_BASE_PLATFORM_H_
#define QUORATE_BASE_PLATFORM_H_

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <optional>

namespace quorate::platform {

// Starts writing a range of the file to disk early, with sync_file_range. The fallback fails with ENOSYS. That is
// harmless, because the next sync writes the data anyway.
int StartWriteOut(int file, uint64_t offset, uint64_t length);
// Calls syncfs, but only on file systems and kernels where syncfs is reliable: it must flush the device's cache and
// report write errors. Elsewhere the function fails with ENOSYS, and the caller must sync each file.
int SyncFileSystem(int directory);
// Returns the number of the file's hard links, or -1. Uses statx, because a file whose times fstat has read gets a new
// time at its next write, which costs a metadata update. Fallback: fstat.
int64_t CountHardLinks(int file);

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

// An eventfd. One thread polls the `read` descriptor, and other threads wake it by calling Wake. Fallback: a pipe.
struct Wakeup {
  int read = -1;
  int write = -1;
};
std::optional<Wakeup> OpenWakeup();  // on failure, returns nullopt and sets errno
void Wake(const Wakeup& wakeup);
void ClearWakeup(const Wakeup& wakeup);
void CloseWakeup(const Wakeup& wakeup);

// Whether SendFile is available. If it isn't, the caller must read the file and send the bytes from memory.
bool HasSendFile();
// Like sendfile, but raises no SIGPIPE.
ssize_t SendFile(int socket, int file, off_t position, size_t length);
// Returns the send flag MSG_MORE. The fallback returns 0.
int MoreToSendFlag();
// Whether the TCP peer has acknowledged all bytes written to the socket. The fallback always returns false, so a caller
// that polls this function waits until its deadline.
bool HasSentAll(int socket);
// Sends the socket's delayed TCP acknowledgement now. Fallback: nothing.
void AcknowledgeNow(int socket);

}  // namespace quorate::platform

#endif  // QUORATE_BASE_PLATFORM_H_
