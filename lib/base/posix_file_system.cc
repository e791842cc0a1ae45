#include "base/posix_file_system.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "base/platform.h"
#include "base/recognizable.h"
#include "base/threads.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate {
namespace {

// Records are nobody's business but the service's own user and group, whatever the umask.
constexpr mode_t kFileMode = 0640;
constexpr mode_t kDirectoryMode = 0750;
// One write of zeros sets the size of the page cache's folios. The kernel walks a whole folio for each later write and
// sync in it, and counts all of it as written, so a log that syncs a few blocks at a time needs small folios.
constexpr size_t kZeroBlockBytes = 32u << 10;
constexpr size_t kPiecesPerCall = IOV_MAX;
constexpr mode_t kPermissionBits = 0777;

template <typename Call>
auto RetryOnEintr(Call call) {
  decltype(call()) result;
  do {
    result = call();
  } while (result == -1 && errno == EINTR);
  return result;
}

// The wait for a descriptor has an end, so that a process which never gets one can still halt and shut down.
constexpr std::chrono::seconds kDescriptorPatience{30};
constexpr std::chrono::milliseconds kDescriptorPoll{5};

bool LacksDescriptor(int result) { return result < 0 && (errno == EMFILE || errno == ENFILE); }

// Returns whether the descriptor is still lacking.
bool RepeatUntil(std::chrono::steady_clock::time_point deadline, absl::FunctionRef<bool()> lacks) {
  while (lacks()) {
    if (std::chrono::steady_clock::now() >= deadline) return true;
    std::this_thread::sleep_for(kDescriptorPoll);
  }
  return false;
}

template <typename Call>
int OpenPatiently(Call open) {
  int result = -1;
  RepeatForDescriptor([&] { return LacksDescriptor(result = RetryOnEintr(open)); }, ThisThreadWaitsForDescriptors());
  return result;
}

// Beyond the process's file size limit (ulimit -f) a write raises SIGXFSZ, whose default action ends the process. Held
// back it is only an error, EFBIG. Threads of the library block it anyway; a host's thread that formats or recovers a
// directory does so for the call, and never hears of it.
template <typename Call>
auto WithinFileSizeLimit(Call call) {
  if (thread_blocks_signals) return RetryOnEintr(call);
  sigset_t signal;
  sigemptyset(&signal);
  sigaddset(&signal, SIGXFSZ);
  sigset_t before;
  pthread_sigmask(SIG_BLOCK, &signal, &before);
  const auto result = RetryOnEintr(call);
  const int error = errno;
  if (sigismember(&before, SIGXFSZ) == 0) {
    if (result == -1 && error == EFBIG) platform::DiscardPendingSignal(SIGXFSZ);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
  }
  errno = error;
  return result;
}

const char* ZeroBlock() {
  static const std::array<char, kZeroBlockBytes> zeros = {};
  return zeros.data();
}

class PosixFile final : public Recognizable<PosixFile, File> {
 public:
  PosixFile(std::string path, int descriptor) : path_(std::move(path)), descriptor_(descriptor) {}
  ~PosixFile() override { ::close(descriptor_); }
  PosixFile(const PosixFile&) = delete;
  PosixFile& operator=(const PosixFile&) = delete;

  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    if (absl::Status status = Unshare(); !status.ok()) return status;
    pieces_.clear();
    for (absl::string_view piece : pieces) {
      if (!piece.empty()) pieces_.push_back({const_cast<char*>(piece.data()), piece.size()});
    }
    return WritePieces(offset);
  }

  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    out->resize(length);
    size_t done = 0;
    while (done < length) {
      const ssize_t count = RetryOnEintr(
          [&] { return ::pread(descriptor_, out->data() + done, length - done, static_cast<off_t>(offset + done)); });
      if (count < 0) return ErrnoError("pread", path_, errno);
      if (count == 0) break;
      done += static_cast<size_t>(count);
    }
    out->resize(done);
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    const int result = RetryOnEintr([&] { return platform::SyncFile(descriptor_); });
    return result == 0 ? absl::OkStatus() : ErrnoError("fdatasync", path_, errno);
  }

  absl::Status Truncate(uint64_t size) override {
    if (absl::Status status = Unshare(size); !status.ok()) return status;
    const int result = WithinFileSizeLimit([&] { return ::ftruncate(descriptor_, static_cast<off_t>(size)); });
    return result == 0 ? absl::OkStatus() : ErrnoError("ftruncate", path_, errno);
  }

  absl::Status ZeroFill(uint64_t offset, uint64_t length) override {
    if (absl::Status status = Unshare(); !status.ok()) return status;
    while (length > 0) {
      const uint64_t bytes = std::min<uint64_t>(kZeroBlockBytes - offset % kZeroBlockBytes, length);
      pieces_.assign(1, {const_cast<char*>(ZeroBlock()), static_cast<size_t>(bytes)});
      if (absl::Status status = WritePieces(offset); !status.ok()) return status;
      offset += bytes;
      length -= bytes;
    }
    return absl::OkStatus();
  }

  absl::StatusOr<uint64_t> Size() override {
    struct stat info;
    if (RetryOnEintr([&] { return ::fstat(descriptor_, &info); }) != 0) return ErrnoError("fstat", path_, errno);
    return static_cast<uint64_t>(info.st_size);
  }

  absl::Status TryLock() override {
    is_locked_ = RetryOnEintr([&] { return ::flock(descriptor_, LOCK_EX | LOCK_NB); }) == 0;
    if (!is_locked_ && errno != EWOULDBLOCK) return ErrnoError("flock", path_, errno);
    // Another holder may have taken the name and its lock to a copy since this file was opened.
    if (is_locked_ && (own_name_.empty() || HasName(own_name_))) return absl::OkStatus();
    return MakeError(Reason::kInUse, Outcome::kNotApplied, absl::StrCat(path_, " is locked by another process"));
  }

  void CopyOnWrite(const std::string& path) override { own_name_ = path; }

  absl::Status StartWriteOut(uint64_t offset, uint64_t length) override {
    const int result = RetryOnEintr([&] { return platform::StartWriteOut(descriptor_, offset, length); });
    // Without the call, the next sync has more to do.
    return result == 0 || IsUnsupportedCall(errno) ? absl::OkStatus() : ErrnoError("sync_file_range", path_, errno);
  }

  [[nodiscard]] int descriptor() const override { return descriptor_; }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  [[nodiscard]] bool HasName(const std::string& path) const {
    struct stat own;
    struct stat named;
    return ::fstat(descriptor_, &own) == 0 && ::stat(path.c_str(), &named) == 0 && own.st_ino == named.st_ino;
  }

  // Runs before every change, because a backup may link a file that is already open.
  absl::Status Unshare(uint64_t bytes_max = UINT64_MAX) {
    if (own_name_.empty() || platform::CountHardLinks(descriptor_) <= 1) return name_failure_;
    const absl::Status status = MoveToCopy(bytes_max);
    if (status.ok()) return status;
    return MakeError(
        Reason::kStorage, Outcome::kUnknown,
        absl::StrCat(own_name_, " must be copied unless its other hard links are removed: ", status.message()));
  }

  absl::Status MoveToCopy(uint64_t bytes_max) {
    FileSystem& files = *PosixFileSystem();
    const absl::StatusOr<std::string> path = files.AbsolutePath(own_name_);
    if (!path.ok()) return path.status();
    if (!HasName(*path)) return ErrnoError("stat", *path, ENOENT);
    // The directory is opened first, so that a lack of descriptors can't strike after the rename.
    const absl::StatusOr<std::unique_ptr<File>> directory =
        files.Open(path->substr(0, path->rfind('/') + 1), OpenMode::kRead);
    if (!directory.ok()) return directory.status();
    const std::string draft = absl::StrCat(*path, kUnsharedSuffix);
    files.Remove(draft).IgnoreError();
    const absl::StatusOr<std::unique_ptr<File>> copy = files.CreatePrivate(draft);
    if (!copy.ok()) return copy.status();
    absl::Status status = CopyTo(**copy, bytes_max);
    if (status.ok() && is_locked_) status = (*copy)->TryLock();
    if (status.ok()) status = files.Rename(draft, *path);
    if (!status.ok()) {
      files.Remove(draft).IgnoreError();
      return status;
    }
    // The descriptor keeps its number, so a concurrent ReadAt sees either file, and both have the same bytes.
    if (RetryOnEintr([&] { return platform::ReplaceDescriptor(descriptor_, (*copy)->descriptor()); }) < 0 ||
        RetryOnEintr([&] { return platform::SyncDirectory((*directory)->descriptor()); }) != 0) {
      name_failure_ = ErrnoError("replace", *path, errno);
    }
    return name_failure_;
  }

  absl::Status CopyTo(File& copy, uint64_t bytes_max) {
    // Only this descriptor can report that an earlier write was lost.
    if (absl::Status status = Sync(); !status.ok()) return status;
    struct stat info;
    if (::fstat(descriptor_, &info) != 0) return ErrnoError("fstat", path_, errno);
    // Only root may give a file away, and only root has to: its copy would lock the service's user out.
    if (::fchown(copy.descriptor(), info.st_uid, info.st_gid) != 0 && !IsUnsupportedCall(errno)) {
      return ErrnoError("fchown", path_, errno);
    }
    if (::fchmod(copy.descriptor(), info.st_mode & kPermissionBits) != 0) return ErrnoError("fchmod", path_, errno);
    const uint64_t size = std::min(static_cast<uint64_t>(info.st_size), bytes_max);
    std::string bytes;
    for (uint64_t at = 0; at < size; at += kZeroBlockBytes) {
      absl::Status status = ReadAt(at, std::min<uint64_t>(kZeroBlockBytes, size - at), &bytes);
      if (status.ok()) status = copy.WriteAt(at, {bytes});
      if (!status.ok()) return status;
    }
    return copy.Sync();
  }

  absl::Status WritePieces(uint64_t offset) {
    size_t first = 0;
    while (first < pieces_.size()) {
      const int count = static_cast<int>(std::min(pieces_.size() - first, kPiecesPerCall));
      const ssize_t written = WithinFileSizeLimit(
          [&] { return ::pwritev(descriptor_, &pieces_[first], count, static_cast<off_t>(offset)); });
      if (written < 0) return ErrnoError("pwritev", path_, errno);
      if (written == 0) return ErrnoError("pwritev", path_, ENOSPC);  // nothing moved and no reason given
      offset += static_cast<uint64_t>(written);
      auto rest = static_cast<size_t>(written);
      while (first < pieces_.size() && rest >= pieces_[first].iov_len) rest -= pieces_[first++].iov_len;
      if (rest > 0) {
        pieces_[first].iov_base = static_cast<char*>(pieces_[first].iov_base) + rest;
        pieces_[first].iov_len -= rest;
      }
    }
    return absl::OkStatus();
  }

  const std::string path_;
  const int descriptor_;
  std::vector<struct iovec> pieces_;  // of the write under way; kept for its memory
  std::string own_name_;              // set by CopyOnWrite
  absl::Status name_failure_;         // set if the name may not lead to this descriptor's file after a crash
  bool is_locked_ = false;
};

// The kernel destroys a killed process's AIO context before it closes the sockets, which delays a failover by some
// 30 ms. So only writes to several files at once open the context.
class PosixDirectIo final : public DirectIo {
 public:
  // The buffer bypasses malloc. Once glibc has freed so large a block, each of its arenas keeps twice that size, and
  // the advice for huge pages would stay on the application's heap.
  static absl::StatusOr<std::unique_ptr<DirectIo>> Create() {
    void* const mapping = ::mmap(nullptr, kMappedBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapping == MAP_FAILED) return absl::UnimplementedError("no memory for direct I/O");
    return std::unique_ptr<DirectIo>(new PosixDirectIo(mapping));
  }
  ~PosixDirectIo() override {
    if (context_.has_value()) platform::CloseAio(*context_);
    ::munmap(mapping_, kMappedBytes);
  }
  PosixDirectIo(const PosixDirectIo&) = delete;
  PosixDirectIo& operator=(const PosixDirectIo&) = delete;

  absl::Span<char> buffer() override { return {static_cast<char*>(buffer_), kBufferBytes}; }

  absl::Status Attach(File* file) override {
    if (PosixFile::Recognize(file) == nullptr) return absl::UnimplementedError("no direct I/O for a wrapped file");
    if (!refusal_.ok()) return refusal_;
    if (RetryOnEintr([&] { return platform::EnableDirectIo(file->descriptor()); }) == 0) return absl::OkStatus();
    const int error = errno;
    const absl::Status status = ErrnoError("enable direct I/O for", PathOf(file), error);
    return IsUnsupportedCall(error) ? absl::UnimplementedError(status.message()) : status;
  }

  absl::Status Detach(File* file) override {
    return platform::DisableDirectIo(file->descriptor()) == 0 ? absl::OkStatus()
                                                              : ErrnoError("fcntl", PathOf(file), errno);
  }

  absl::Status Allocate(File* file, uint64_t offset, uint64_t length) override {
    const int result = WithinFileSizeLimit([&] { return platform::Allocate(file->descriptor(), offset, length); });
    return result == 0 ? absl::OkStatus() : ErrnoError("fallocate", PathOf(file), errno);
  }

  absl::Status WriteAndSync(absl::Span<const Write> writes) override {
    while (!writes.empty()) {
      const size_t count = std::min(writes.size(), platform::kAioWritesMax);
      std::array<platform::AioWrite, platform::kAioWritesMax> calls;
      for (size_t i = 0; i < count; ++i) {
        calls[i] = {writes[i].file->descriptor(), writes[i].offset, writes[i].bytes.data(), writes[i].bytes.size()};
      }
      if (count > 1) OpenContext();
      if (context_.has_value()) platform::WriteAndSync(*context_, calls.data(), count);
      for (size_t i = 0; i < count; ++i) {
        if (absl::Status status = Complete(writes[i], calls[i].result); !status.ok()) return status;
      }
      writes.remove_prefix(count);
    }
    return absl::OkStatus();
  }

 private:
  static constexpr size_t kHugePageBytes = 2u << 20;
  static constexpr size_t kBufferBytes = 2 * kHugePageBytes;
  static constexpr size_t kMappedBytes = kBufferBytes + kHugePageBytes;  // with room to align the buffer

  explicit PosixDirectIo(void* mapping) : mapping_(mapping), buffer_(mapping) {
    size_t space = kMappedBytes;
    platform::PreferHugePages(std::align(kHugePageBytes, kBufferBytes, buffer_, space), kBufferBytes);
  }

  static const std::string& PathOf(File* file) { return static_cast<PosixFile*>(file)->path(); }

  // Without a context the files are written one by one, which is slower than the page cache with parallel syncs.
  void OpenContext() {
    if (context_.has_value() || !refusal_.ok()) return;
    context_ = platform::OpenAio();
    if (context_.has_value()) return;
    refusal_ = absl::UnimplementedError("no asynchronous I/O: " + std::generic_category().message(errno));
  }

  // Makes a write that the kernel didn't start, or cut short. If the kernel refuses direct I/O, for example because
  // the device has larger blocks, the write goes through the page cache, and the file stays there. A write that failed
  // is never repeated, because the error may have come from its sync.
  absl::Status Complete(const Write& write, int64_t result) {
    if (result == static_cast<int64_t>(write.bytes.size())) return absl::OkStatus();
    if (result < 0 && result != -EINVAL && result != -EAGAIN) {
      return ErrnoError("direct write", PathOf(write.file), static_cast<int>(-result));
    }
    // Try again without the page cache first, because a socket may still be sending the range's old pages.
    if (result != -EINVAL) {
      const absl::Status again = write.file->WriteAt(write.offset, {write.bytes});
      if (ErrnoOf(again) != EINVAL) return again.ok() ? write.file->Sync() : again;
    }
    refusal_ = absl::UnimplementedError("the kernel refused a direct write");
    absl::Status status = Detach(write.file);
    if (status.ok()) status = write.file->WriteAt(write.offset, {write.bytes});
    return status.ok() ? write.file->Sync() : status;
  }

  void* const mapping_;
  void* buffer_;
  std::optional<platform::AioContext> context_;
  absl::Status refusal_;  // of further files
};

absl::StatusOr<bool> StatIsDirectory(const std::string& path, bool* exists) {
  struct stat info;
  *exists = RetryOnEintr([&] { return ::stat(path.c_str(), &info); }) == 0;
  if (*exists) return S_ISDIR(info.st_mode);
  if (errno == ENOENT || errno == ENOTDIR) return false;
  return ErrnoError("stat", path, errno);
}

// What of `path` exists, without symbolic links; nullopt: nothing does, or `path` is no way to it.
std::optional<std::string> RealPath(const std::string& path) {
  char* const real = ::realpath(path.c_str(), nullptr);
  if (real == nullptr) return std::nullopt;
  std::string result = real;
  std::free(real);
  return result;
}

}  // namespace

bool ThisThreadWaitsForDescriptors() { return thread_blocks_signals && !NoDescriptorWait::Holds(); }

void RepeatForDescriptor(absl::FunctionRef<bool()> lacks, bool waits) {
  // A thread that has waited in vain doesn't wait again at once, or a task with many files would wait for each.
  thread_local std::chrono::steady_clock::time_point waits_again;
  if (lacks()) {
    const auto now = std::chrono::steady_clock::now();
    if (!waits || now < waits_again) return;
    if (RepeatUntil(now + kDescriptorPatience, lacks)) {
      waits_again = now + 2 * kDescriptorPatience;
      return;
    }
  }
  waits_again = {};
}

absl::StatusOr<std::string> PosixFileSystemAdapter::AbsolutePath(const std::string& path) {
  if (std::optional<std::string> real = RealPath(path)) return *std::move(real);
  if (errno != ENOENT) return ErrnoError("realpath", path, errno);
  // The part that exists, and behind it what is yet to be made.
  const size_t last = path.find_last_not_of('/');
  const size_t slash = last == std::string::npos ? last : path.rfind('/', last);
  const std::string name = path.substr(slash == std::string::npos ? 0 : slash + 1, last - slash);
  if (name.empty() || name == "." || name == "..") return ErrnoError("realpath", path, ENOENT);
  const std::string parent = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  absl::StatusOr<std::string> above = AbsolutePath(parent);
  if (!above.ok()) return above;
  return absl::StrCat(*above, *above == "/" ? "" : "/", name);
}

absl::StatusOr<std::unique_ptr<File>> PosixFileSystemAdapter::Open(const std::string& path, OpenMode mode) {
  int flags = O_CLOEXEC;
  switch (mode) {
    case OpenMode::kRead:
      flags |= O_RDONLY;
      break;
    case OpenMode::kReadWrite:
      flags |= O_RDWR;
      break;
    case OpenMode::kCreate:
      flags |= O_RDWR | O_CREAT | O_EXCL;
      break;
    case OpenMode::kOpenOrCreate:
      flags |= O_RDWR | O_CREAT;
      break;
  }
  const int descriptor = OpenPatiently([&] { return ::open(path.c_str(), flags, kFileMode); });
  if (descriptor < 0) return ErrnoError("open", path, errno);
  return std::make_unique<PosixFile>(path, descriptor);
}

absl::StatusOr<std::unique_ptr<File>> PosixFileSystemAdapter::CreatePrivate(const std::string& path) {
  const int descriptor =
      OpenPatiently([&] { return ::open(path.c_str(), O_CLOEXEC | O_RDWR | O_CREAT | O_EXCL, S_IRUSR | S_IWUSR); });
  if (descriptor < 0) return ErrnoError("open", path, errno);
  return std::make_unique<PosixFile>(path, descriptor);
}

absl::StatusOr<std::unique_ptr<DirectIo>> PosixFileSystemAdapter::NewDirectIo() { return PosixDirectIo::Create(); }

bool PosixFileSystemAdapter::IsOnlyName(const std::string& path) {
  struct stat info {};
  return RetryOnEintr([&] { return ::lstat(path.c_str(), &info); }) == 0 && S_ISREG(info.st_mode) && info.st_nlink == 1;
}

absl::StatusOr<PathInfo> PosixFileSystemAdapter::Describe(const std::string& path) {
  struct stat info {};
  if (RetryOnEintr([&] { return ::lstat(path.c_str(), &info); }) != 0) return ErrnoError("lstat", path, errno);
  const bool is_link = S_ISLNK(info.st_mode);
  if (is_link && RetryOnEintr([&] { return ::stat(path.c_str(), &info); }) != 0) return ErrnoError("stat", path, errno);
  return PathInfo{static_cast<uint64_t>(info.st_dev), static_cast<uint64_t>(info.st_nlink), is_link,
                  (static_cast<int64_t>(info.st_mtime) + 1) * 1000};
}

absl::StatusOr<std::vector<std::string>> PosixFileSystemAdapter::List(const std::string& directory) {
  DIR* stream = nullptr;
  OpenPatiently([&] { return (stream = ::opendir(directory.c_str())) == nullptr ? -1 : 0; });
  if (stream == nullptr) return ErrnoError("opendir", directory, errno);
  std::vector<std::string> names;
  errno = 0;
  while (const struct dirent* entry = ::readdir(stream)) {
    const absl::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
    errno = 0;
  }
  const int error = errno;
  ::closedir(stream);
  if (error != 0) return ErrnoError("readdir", directory, error);
  std::sort(names.begin(), names.end());
  return names;
}

absl::StatusOr<bool> PosixFileSystemAdapter::Exists(const std::string& path) {
  bool exists = false;
  absl::StatusOr<bool> is_directory = StatIsDirectory(path, &exists);
  if (!is_directory.ok()) return is_directory.status();
  return exists;
}

absl::StatusOr<bool> PosixFileSystemAdapter::IsDirectory(const std::string& path) {
  bool exists = false;
  return StatIsDirectory(path, &exists);
}

absl::Status PosixFileSystemAdapter::CreateDirectories(const std::string& path) {
  for (size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
    const std::string parent = path.substr(0, end);
    const auto make = [&] { return ::mkdir(parent.c_str(), kDirectoryMode); };
    if (!parent.empty() && RetryOnEintr(make) != 0 && errno != EEXIST) {
      return ErrnoError("mkdir", parent, errno);
    }
    if (end == std::string::npos) break;
  }
  absl::StatusOr<bool> is_directory = IsDirectory(path);
  if (!is_directory.ok()) return is_directory.status();
  return *is_directory ? absl::OkStatus() : ErrnoError("mkdir", path, ENOTDIR);
}

absl::Status PosixFileSystemAdapter::Rename(const std::string& from, const std::string& to) {
  if (RetryOnEintr([&] { return ::rename(from.c_str(), to.c_str()); }) == 0) return absl::OkStatus();
  return ErrnoError("rename", absl::StrCat(from, " to ", to), errno);
}

absl::Status PosixFileSystemAdapter::Remove(const std::string& path) {
  const int result = RetryOnEintr([&] { return ::remove(path.c_str()); });
  return result == 0 ? absl::OkStatus() : ErrnoError("remove", path, errno);
}

PosixFileSystemAdapter::PosixFileSystemAdapter() : reserve_(::open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC)) {}

PosixFileSystemAdapter::~PosixFileSystemAdapter() {
  if (reserve_ >= 0) ::close(reserve_);
}

int PosixFileSystemAdapter::OpenDirectory(const std::string& path, std::unique_lock<std::mutex>* lock) {
  int descriptor = -1;
  const auto lacks = [&] {
    descriptor = RetryOnEintr([&] { return ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC); });
    return LacksDescriptor(descriptor);
  };
  if (!lacks()) return descriptor;
  const auto deadline = std::chrono::steady_clock::now() + kDescriptorPatience;
  *lock = std::unique_lock<std::mutex>(mutex_);
  if (reserve_ >= 0) ::close(std::exchange(reserve_, -1));
  // Any other thread may take the descriptor that has just become free.
  RepeatUntil(deadline, lacks);
  return descriptor;
}

void PosixFileSystemAdapter::RestoreReserve(std::unique_lock<std::mutex> lock) {
  if (!lock.owns_lock()) lock = std::unique_lock<std::mutex>(mutex_);
  if (reserve_ < 0) reserve_ = ::open("/", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

absl::Status PosixFileSystemAdapter::SyncDirectory(const std::string& path) {
  std::unique_lock<std::mutex> lock;
  const int descriptor = OpenDirectory(path, &lock);
  if (descriptor < 0) {
    const int error = errno;
    RestoreReserve(std::move(lock));
    return ErrnoError("open", path, error);
  }
  const int result = RetryOnEintr([&] { return platform::SyncDirectory(descriptor); });
  const int error = errno;
  ::close(descriptor);
  RestoreReserve(std::move(lock));
  return result == 0 ? absl::OkStatus() : ErrnoError("fsync", path, error);
}

absl::StatusOr<uint64_t> PosixFileSystemAdapter::FreeBytes(const std::string& path) {
  platform::DiskSpace space;
  if (RetryOnEintr([&] { return platform::MeasureDisk(path.c_str(), &space); }) != 0) {
    return ErrnoError("statvfs", path, errno);
  }
  if (space.total_bytes == 0) return UINT64_MAX;  // ramfs and some FUSE file systems report no size, and aren't full
  return space.free_bytes;
}

absl::StatusOr<uint64_t> PosixFileSystemAdapter::TotalBytes(const std::string& path) {
  platform::DiskSpace space;
  if (RetryOnEintr([&] { return platform::MeasureDisk(path.c_str(), &space); }) != 0) {
    return ErrnoError("statvfs", path, errno);
  }
  return space.total_bytes;
}

absl::Status PosixFileSystemAdapter::SyncAll(const std::string& directory) {
  std::unique_lock<std::mutex> lock;
  const int descriptor = OpenDirectory(directory, &lock);
  if (descriptor < 0) {
    const int open_error = errno;
    RestoreReserve(std::move(lock));
    return ErrnoError("open", directory, open_error);
  }
  const int result = RetryOnEintr([&] { return platform::SyncFileSystem(descriptor); });
  const int error = errno;
  ::close(descriptor);
  RestoreReserve(std::move(lock));
  if (result != 0 && IsUnsupportedCall(error))
    return absl::UnimplementedError(absl::StrCat("no syncfs for ", directory));
  return result == 0 ? absl::OkStatus() : ErrnoError("syncfs", directory, error);
}

FileSystem* PosixFileSystem() {
  static auto* const adapter = new PosixFileSystemAdapter;  // never destroyed, since threads may run during the exit
  return adapter;
}

}  // namespace quorate
