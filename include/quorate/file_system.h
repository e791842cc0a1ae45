// File: quorate/file_system.h
//
// The only way to the disk: every file-system call of the library goes through these
// interfaces, with its full result, so that a test can take the disk away at any call. System() in
// quorate/system.h is the real one.
//
// Contract for implementations: a call that returns OK did all of what was asked (no short writes);
// an error says call, path and errno in its message and carries Reason::kStorage. Nothing is durable
// before Sync (file contents) and SyncDirectory (names in that directory) returned OK, and after an
// error of either, nothing that was unsynced may be trusted any more.
#ifndef QUORATE_FILE_SYSTEM_H_
#define QUORATE_FILE_SYSTEM_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "absl/types/span.h"
#include "quorate/language.h"

namespace quorate {

// An open file. One thread at a time, except ReadAt, which may run beside any other call.
class File {
 public:
  virtual ~File() = default;  // closes; a close error after a successful Sync is harmless
  // Writes all pieces, one after the other, at `offset`; grows the file when needed.
  virtual absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) = 0;
  // Reads up to `length` bytes at `offset` into `out` (replaced). Fewer only at the end of the file.
  virtual absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) = 0;
  // Contents (and size) reach the disk: fdatasync.
  virtual absl::Status Sync() = 0;
  virtual absl::Status Truncate(uint64_t size) = 0;
  // Writes zeros over [offset, offset + length), so that later writes there need no new blocks.
  virtual absl::Status ZeroFill(uint64_t offset, uint64_t length) = 0;
  virtual absl::StatusOr<uint64_t> Size() = 0;
  // Takes the exclusive advisory lock, held until the file is closed. kInUse when somebody else has it.
  virtual absl::Status TryLock() = 0;
  // Starts to write a range out to the device, after waiting for what of it is on its way already: called twice, it
  // waits. Nothing is durable by that, a later sync only finds less to do. Reports an earlier failure to write out.
  virtual absl::Status StartWriteOut(uint64_t offset, uint64_t length) {
    static_cast<void>(offset);
    static_cast<void>(length);
    return absl::OkStatus();
  }
  // For sendfile(2), valid while the file is open; -1: this one isn't the kernel's.
  [[nodiscard]] virtual int descriptor() const { return -1; }
  // Protects the file's other hard links, which may be a backup: before a change, a file that has any is durably
  // replaced by a copy. This object and its lock move to the copy, and other open objects don't. `path` is the file's
  // name; repeat the call after a rename. Not for files that use DirectIo.
  virtual void CopyOnWrite(const std::string& /*path*/) {}
};

// Durable writes that bypass the page cache. One thread at a time. Its files come from the FileSystem that made it.
class DirectIo {
 public:
  static constexpr size_t kBlockBytes = 4096;
  // `offset`, the length of `bytes`, and their position in buffer() are multiples of kBlockBytes.
  struct Write {
    File* file = nullptr;
    uint64_t offset = 0;
    absl::string_view bytes;
  };

  virtual ~DirectIo() = default;
  // The memory that writes must come from: one block or more, and always the same.
  virtual absl::Span<char> buffer() = 0;
  // Switches `file` to direct I/O. Until Detach, the caller must not use the file's ReadAt, WriteAt or ZeroFill.
  // Returns Unimplemented if the file doesn't support it.
  virtual absl::Status Attach(File* file) = 0;
  virtual absl::Status Detach(File* file) = 0;
  // Extends an attached file, whose size is `offset`, with zeros. Writes to that range then need no more space.
  virtual absl::Status Allocate(File* file, uint64_t offset, uint64_t length) = 0;
  // Writes to allocated ranges of attached files, in any order, and returns when all of the writes are durable.
  virtual absl::Status WriteAndSync(absl::Span<const Write> writes) = 0;
};

enum class OpenMode {
  kRead,       // must exist
  kReadWrite,  // must exist
  kCreate,     // must not exist yet
  kOpenOrCreate,
};

// For a symbolic link, `device`, `hard_links` and `modified_ms` are those of its target.
struct PathInfo {
  uint64_t device = 0;  // the same for all directories of one file system
  uint64_t hard_links = 1;
  bool is_symbolic_link = false;
  int64_t modified_ms = -1;  // the Unix time of the last write, which may be rounded up; -1: unknown
};

// Thread-safe. Paths are absolute or relative to the process's working directory.
class FileSystem {
 public:
  virtual ~FileSystem() = default;
  // The same place under a name that goes on meaning it when the process changes its working directory, or somebody a
  // symbolic link. `path` need not exist. What is used for longer than one call is named by this.
  virtual absl::StatusOr<std::string> AbsolutePath(const std::string& path) { return path; }
  virtual absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) = 0;
  // Names (not paths) in `directory`, sorted, without "." and "..". NotFound when it doesn't exist.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& directory) = 0;
  virtual absl::StatusOr<bool> Exists(const std::string& path) = 0;
  virtual absl::StatusOr<bool> IsDirectory(const std::string& path) = 0;
  virtual absl::Status CreateDirectories(const std::string& path) = 0;
  // Atomic replacement within one file system. Durable after SyncDirectory of the parent.
  virtual absl::Status Rename(const std::string& from, const std::string& to) = 0;
  virtual absl::Status Remove(const std::string& path) = 0;
  virtual absl::Status SyncDirectory(const std::string& path) = 0;
  // Bytes free for us on the file system of `path`.
  virtual absl::StatusOr<uint64_t> FreeBytes(const std::string& path) = 0;
  // The size of that file system.
  virtual absl::StatusOr<uint64_t> TotalBytes(const std::string& path) {
    return absl::UnimplementedError("no size for the file system of " + path);
  }
  // All files and names on the file system of `directory` become durable, with one call. Unimplemented where
  // that can't be relied upon: sync each file then. A failure to write a file out earlier shows in StartWriteOut.
  virtual absl::Status SyncAll(const std::string& directory) {
    return absl::UnimplementedError("no common sync for " + directory);
  }
  // Like Open with kCreate, for a secret: only its owner may read the file.
  virtual absl::StatusOr<std::unique_ptr<File>> CreatePrivate(const std::string& path) {
    return Open(path, OpenMode::kCreate);
  }
  // Returns Unimplemented where direct I/O isn't available; the caller then uses WriteAt and Sync.
  virtual absl::StatusOr<std::unique_ptr<DirectIo>> NewDirectIo() { return absl::UnimplementedError("no direct I/O"); }
  // Whether `path` is a regular file without another hard link. Only such a file may be overwritten instead of deleted,
  // because a link may be somebody's backup. Returns false if in doubt.
  virtual bool IsOnlyName(const std::string& /*path*/) { return false; }
  // The default suits a single device without links. A wrapper of real files forwards this call and File::CopyOnWrite.
  virtual absl::StatusOr<PathInfo> Describe(const std::string& /*path*/) { return PathInfo(); }
};

}  // namespace quorate

#endif  // QUORATE_FILE_SYSTEM_H_
