// The real files, on a scratch directory of the machine that runs the test.
#include "base/posix_file_system.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <fstream>
#include <future>
#include <iterator>

#include "absl/strings/match.h"
#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "base/hard_links.h"
#include "base/threads.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/extent.h"

namespace {

int disturbed_syncs = 0;  // how many of the next syncs end with EINTR
const char* pretended_release = nullptr;

int Sync(long number, int descriptor) {
  if (disturbed_syncs > 0 && disturbed_syncs-- > 0) {
    errno = EINTR;
    return -1;
  }
  return static_cast<int>(::syscall(number, descriptor));
}

}  // namespace

// In the place of the C library's, for the whole program.
extern "C" int fdatasync(int descriptor) { return Sync(SYS_fdatasync, descriptor); }
extern "C" int fsync(int descriptor) { return Sync(SYS_fsync, descriptor); }
extern "C" int uname(struct utsname* system) noexcept {
  const auto result = static_cast<int>(::syscall(SYS_uname, system));
  if (pretended_release != nullptr) std::strcpy(system->release, pretended_release);
  return result;
}

namespace quorate {
namespace {

class ScratchDirectory {
 public:
  ScratchDirectory() {
    std::string name = "/tmp/quorate-files-XXXXXX";
    REQUIRE(::mkdtemp(name.data()) != nullptr);
    path_ = name;
  }
  ~ScratchDirectory() { RemoveTree(path_); }
  [[nodiscard]] std::string At(const std::string& name) const { return path_ + "/" + name; }
  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  static void RemoveTree(const std::string& path) {
    FileSystem* files = PosixFileSystem();
    if (*files->IsDirectory(path)) {
      const std::vector<std::string> names = *files->List(path);
      for (const std::string& name : names) RemoveTree(path + "/" + name);
    }
    CHECK(files->Remove(path).ok());
  }
  std::string path_;
};

std::string ReadAll(File& file) {
  std::string out;
  REQUIRE(file.ReadAt(0, *file.Size() + 10, &out).ok());
  return out;
}

TEST_CASE("a name is a file's only name unless there is a link") {
  ScratchDirectory scratch;
  FileSystem* files = PosixFileSystem();
  REQUIRE(files->Open(scratch.At("file"), OpenMode::kCreate).ok());
  REQUIRE(::symlink("file", scratch.At("symbolic").c_str()) == 0);
  CHECK(files->IsOnlyName(scratch.At("file")));
  CHECK_FALSE(files->IsOnlyName(scratch.At("symbolic")));
  CHECK_FALSE(files->IsOnlyName(scratch.At("missing")));
  CHECK_FALSE(files->IsOnlyName(scratch.path()));
  REQUIRE(::link(scratch.At("file").c_str(), scratch.At("hard").c_str()) == 0);
  CHECK_FALSE(files->IsOnlyName(scratch.At("file")));
}

TEST_CASE("direct I/O writes to many files at once, and readers of the page cache see the new bytes") {
  constexpr size_t kBlock = DirectIo::kBlockBytes;
  constexpr size_t kFiles = 70;  // more than one system call takes
  ScratchDirectory scratch;
  const absl::StatusOr<std::unique_ptr<DirectIo>> made = PosixFileSystem()->NewDirectIo();
  if (absl::IsUnimplemented(made.status())) {
    testing::ReportSkipped("direct I/O: " + made.status().ToString());
    return;
  }
  DirectIo& io = *made.value();
  // A misaligned write stands for a device with larger blocks. The kernel refuses both in the same way.
  const size_t offset = GENERATE(size_t{DirectIo::kBlockBytes}, size_t{1});
  std::vector<std::unique_ptr<File>> files;
  std::vector<std::unique_ptr<File>> readers;
  std::vector<DirectIo::Write> writes;
  for (size_t i = 0; i < kFiles; ++i) {
    const std::string path = scratch.At(std::to_string(i));
    File* file = files.emplace_back(PosixFileSystem()->Open(path, OpenMode::kCreate).value()).get();
    const absl::Status attached = io.Attach(file);
    if (absl::IsUnimplemented(attached)) {
      testing::ReportSkipped("direct I/O: " + attached.ToString());
      return;
    }
    REQUIRE(attached.ok());
    REQUIRE(io.Allocate(file, 0, 2 * kBlock).ok());
    readers.push_back(PosixFileSystem()->Open(path, OpenMode::kRead).value());
    REQUIRE(ReadAll(*readers.back()) == std::string(2 * kBlock, '\0'));
    char* const block = io.buffer().data() + i * kBlock;
    std::fill_n(block, kBlock, static_cast<char>('0' + i));
    writes.push_back({file, offset, {block, kBlock}});
  }
  REQUIRE(io.WriteAndSync(writes).ok());
  for (size_t i = 0; i < kFiles; ++i) {
    REQUIRE(io.Detach(files[i].get()).ok());
    REQUIRE(files[i]->WriteAt(0, {"!"}).ok());
    CHECK(ReadAll(*readers[i]) ==
          std::string(2 * kBlock, '\0').replace(offset, kBlock, std::string(writes[i].bytes)).replace(0, 1, "!"));
  }
}

// Linux maps the ring of each AIO context into the process.
bool HasAioContext() {
  std::ifstream maps("/proc/self/maps");
  return absl::StrContains(std::string(std::istreambuf_iterator<char>(maps), {}), "[aio]");
}

TEST_CASE("direct I/O to one file at a time needs no AIO context, which would keep a killed process's sockets open") {
  constexpr size_t kBlock = DirectIo::kBlockBytes;
  ScratchDirectory scratch;
  const std::unique_ptr<DirectIo> io = PosixFileSystem()->NewDirectIo().value();
  const std::unique_ptr<File> file = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate).value();
  if (const absl::Status attached = io->Attach(file.get()); absl::IsUnimplemented(attached)) {
    testing::ReportSkipped("direct I/O: " + attached.ToString());
    return;
  }
  REQUIRE(io->Allocate(file.get(), 0, 2 * kBlock).ok());
  std::fill_n(io->buffer().data(), kBlock, 'x');
  REQUIRE(io->WriteAndSync({{file.get(), kBlock, {io->buffer().data(), kBlock}}}).ok());
  CHECK_FALSE(HasAioContext());
  REQUIRE(io->Detach(file.get()).ok());
  CHECK(ReadAll(*file) == std::string(kBlock, '\0') + std::string(kBlock, 'x'));
}

TEST_CASE("a file takes gathered pieces at an offset and gives them back") {
  ScratchDirectory scratch;
  auto file = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate);
  REQUIRE(file.ok());
  REQUIRE((*file)->WriteAt(2, {"one", "", "two"}).ok());
  CHECK(ReadAll(**file) == std::string("\0\0onetwo", 8));
  std::string out = "replaced";
  REQUIRE((*file)->ReadAt(5, 100, &out).ok());
  CHECK(out == "two");
  REQUIRE((*file)->ReadAt(50, 1, &out).ok());
  CHECK(out.empty());
  CHECK((*file)->Sync().ok());
  REQUIRE((*file)->Truncate(4).ok());
  CHECK(ReadAll(**file) == std::string("\0\0on", 4));
}

TEST_CASE("a write of more pieces than the kernel takes at once arrives whole") {
  ScratchDirectory scratch;
  auto file = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate);
  std::string expected;
  std::vector<std::string> texts;
  for (int i = 0; i < 5000; ++i) texts.push_back(std::to_string(i) + ",");
  std::vector<absl::string_view> pieces;
  for (const std::string& text : texts) {
    pieces.push_back(text);
    expected += text;
  }
  REQUIRE((*file)->WriteAt(0, pieces).ok());
  CHECK(ReadAll(**file) == expected);
}

TEST_CASE("zero fill overwrites exactly its range") {
  ScratchDirectory scratch;
  auto file = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate);
  const std::string ones(5'000'000, '1');
  REQUIRE((*file)->WriteAt(0, {ones}).ok());
  REQUIRE((*file)->ZeroFill(3, 4'999'990).ok());
  std::string expected = ones;
  expected.replace(3, 4'999'990, 4'999'990, '\0');
  CHECK(ReadAll(**file) == expected);
}

TEST_CASE("open modes") {
  ScratchDirectory scratch;
  FileSystem* files = PosixFileSystem();
  for (OpenMode mode : {OpenMode::kRead, OpenMode::kReadWrite}) {
    const absl::Status missing = files->Open(scratch.At("a"), mode).status();
    CHECK(absl::IsNotFound(missing));
    CHECK(ReasonOf(missing) == Reason::kStorage);
    CHECK(absl::StrContains(missing.message(), scratch.At("a")));
    CHECK(absl::StrContains(missing.message(), "open"));
  }
  CHECK(files->Open(scratch.At("a"), OpenMode::kCreate).ok());
  CHECK(ReasonOf(files->Open(scratch.At("a"), OpenMode::kCreate).status()) == Reason::kStorage);
  CHECK(files->Open(scratch.At("a"), OpenMode::kOpenOrCreate).ok());
  auto reader = files->Open(scratch.At("a"), OpenMode::kRead);
  CHECK(ReasonOf((*reader)->WriteAt(0, {"x"})) == Reason::kStorage);
}

TEST_CASE("the lock excludes a second holder until the file is closed (F-P10)") {
  ScratchDirectory scratch;
  auto first = PosixFileSystem()->Open(scratch.At("lock"), OpenMode::kOpenOrCreate);
  auto second = PosixFileSystem()->Open(scratch.At("lock"), OpenMode::kOpenOrCreate);
  REQUIRE((*first)->TryLock().ok());
  CHECK(ReasonOf((*second)->TryLock()) == Reason::kInUse);
  first->reset();
  CHECK((*second)->TryLock().ok());
}

TEST_CASE("directories: create, list sorted, rename, remove") {
  ScratchDirectory scratch;
  FileSystem* files = PosixFileSystem();
  REQUIRE(files->CreateDirectories(scratch.At("x/y/z")).ok());
  REQUIRE(files->CreateDirectories(scratch.At("x/y/z/")).ok());
  CHECK(*files->IsDirectory(scratch.At("x/y/z")));
  for (const char* name : {"b", "a", "c"}) CHECK(files->Open(scratch.At("x/") + name, OpenMode::kCreate).ok());
  CHECK(*files->List(scratch.At("x")) == std::vector<std::string>{"a", "b", "c", "y"});
  REQUIRE(files->Rename(scratch.At("x/b"), scratch.At("x/a")).ok());
  REQUIRE(files->Remove(scratch.At("x/c")).ok());
  REQUIRE(files->SyncDirectory(scratch.At("x")).ok());
  CHECK(*files->List(scratch.At("x")) == std::vector<std::string>{"a", "y"});
  CHECK(*files->Exists(scratch.At("x/a")));
  CHECK_FALSE(*files->Exists(scratch.At("x/b")));
  CHECK_FALSE(*files->Exists(scratch.At("x/a/b")));
  CHECK_FALSE(*files->IsDirectory(scratch.At("x/a")));
  CHECK(absl::IsNotFound(files->List(scratch.At("nowhere")).status()));
  CHECK(absl::IsNotFound(files->Remove(scratch.At("nowhere"))));
  CHECK(ReasonOf(files->CreateDirectories(scratch.At("x/a"))) == Reason::kStorage);
  CHECK(ReasonOf(files->SyncDirectory(scratch.At("x/a"))) == Reason::kStorage);
  CHECK(*files->FreeBytes(scratch.path()) > 0);
}

#ifdef __linux__
TEST_CASE("a file system that reports no size doesn't count as full") {
  REQUIRE(*PosixFileSystem()->TotalBytes("/proc") == 0);
  CHECK(*PosixFileSystem()->FreeBytes("/proc") == UINT64_MAX);
}
#endif

TEST_CASE("a directory can be synced without a free descriptor, again and again (F-P09)") {
  ScratchDirectory scratch;
  REQUIRE(PosixFileSystem()->SyncDirectory(scratch.path()).ok());
  struct rlimit old_limit;
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &old_limit) == 0);
  struct rlimit limit = old_limit;
  limit.rlim_cur = 64;
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &limit) == 0);
  std::vector<int> taken;
  for (int next = ::open("/", O_RDONLY); next >= 0; next = ::open("/", O_RDONLY)) taken.push_back(next);
  const absl::Status open = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate).status();
  std::vector<absl::Status> syncs;
  for (int i = 0; i < 3; ++i) syncs.push_back(PosixFileSystem()->SyncDirectory(scratch.path()));
  PosixFileSystem()->SyncAll(scratch.path()).IgnoreError();  // gives the reserve back, too
  if (const int next = ::open("/", O_RDONLY); next >= 0) taken.push_back(next);
  const absl::Status missing = PosixFileSystem()->SyncDirectory(scratch.At("nowhere"));
  syncs.push_back(PosixFileSystem()->SyncDirectory(scratch.path()));
  for (int descriptor : taken) ::close(descriptor);
  CHECK(::setrlimit(RLIMIT_NOFILE, &old_limit) == 0);
  CHECK(ReasonOf(open) == Reason::kStorage);
  CHECK(absl::IsNotFound(missing));
  for (const absl::Status& status : syncs) CHECK(status == absl::OkStatus());
}

TEST_CASE("the library's threads wait for a descriptor, also if the reserve is of no use (F-P09)") {
  ScratchDirectory scratch;
  FileSystem& files = *PosixFileSystem();
  std::function<absl::Status()> call;
  SECTION("open") {
    call = [&] { return files.Open(scratch.At("a"), OpenMode::kCreate).status(); };
  }
  SECTION("list") {
    call = [&] { return files.List(scratch.path()).status(); };
  }
  SECTION("sync") {
    call = [&] { return files.SyncDirectory(scratch.path()); };
  }
  struct rlimit old_limit;
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &old_limit) == 0);
  const struct rlimit none = {0, old_limit.rlim_max};
  std::promise<absl::Status> at_once, patiently;
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
  Thread thread = StartThread("test", [&] {
    {
      const NoDescriptorWait fails_at_once;
      at_once.set_value(files.List(scratch.path()).status());
    }
    patiently.set_value(call());
  });
  const absl::Status refused = at_once.get_future().get();
  std::future<absl::Status> result = patiently.get_future();
  const bool waits = result.wait_for(std::chrono::milliseconds(50)) == std::future_status::timeout;
  CHECK(::setrlimit(RLIMIT_NOFILE, &old_limit) == 0);
  thread.join();
  CHECK(IsOutOfDescriptors(refused));
  CHECK(waits);
  CHECK(result.get() == absl::OkStatus());
}

TEST_CASE("a write that the system refuses half-way is an error, not a short write (F-D08)") {
  ScratchDirectory scratch;
  auto file = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate);
  struct rlimit old_limit;
  REQUIRE(::getrlimit(RLIMIT_FSIZE, &old_limit) == 0);
  // The default action of SIGXFSZ is to end the process, which is the host's.
  auto* old_handler = std::signal(SIGXFSZ, SIG_DFL);
  struct rlimit limit = old_limit;
  limit.rlim_cur = 10'000;
  REQUIRE(::setrlimit(RLIMIT_FSIZE, &limit) == 0);
  const std::string bytes(20'000, 'x');
  const absl::Status status = (*file)->WriteAt(0, {bytes});
  const absl::Status grown = (*file)->Truncate(20'000);
  const absl::Status filled = (*file)->ZeroFill(5'000, 15'000);
  CHECK(::setrlimit(RLIMIT_FSIZE, &old_limit) == 0);
  sigset_t pending;
  sigpending(&pending);
  CHECK(sigismember(&pending, SIGXFSZ) == 0);
  std::signal(SIGXFSZ, old_handler);
  for (const absl::Status& refused : {status, grown, filled}) {
    CHECK(ReasonOf(refused) == Reason::kStorage);
    CHECK(absl::StrContains(refused.message(), "errno"));
  }
}

TEST_CASE("a sync that was disturbed is done again, and its disk isn't given up") {
  ScratchDirectory scratch;
  auto file = PosixFileSystem()->Open(scratch.At("a"), OpenMode::kCreate);
  REQUIRE((*file)->WriteAt(0, {"x"}).ok());
  disturbed_syncs = 2;
  CHECK((*file)->Sync() == absl::OkStatus());
  CHECK(disturbed_syncs == 0);
  disturbed_syncs = 2;
  CHECK(PosixFileSystem()->SyncDirectory(scratch.path()) == absl::OkStatus());
  CHECK(disturbed_syncs == 0);
}

TEST_CASE("an absolute path names the same place for good") {
  ScratchDirectory scratch;
  FileSystem* files = PosixFileSystem();
  REQUIRE(files->CreateDirectories(scratch.At("x")).ok());
  REQUIRE(::symlink("x", scratch.At("link").c_str()) == 0);
  const std::string before = *files->AbsolutePath(".");
  REQUIRE(::chdir(scratch.path().c_str()) == 0);
  CHECK(*files->AbsolutePath("x") == scratch.At("x"));
  CHECK(*files->AbsolutePath("link/") == scratch.At("x"));
  CHECK(*files->AbsolutePath("link/new/one/") == scratch.At("x/new/one"));
  CHECK(*files->AbsolutePath("new") == scratch.At("new"));
  CHECK(*files->AbsolutePath("x/..//x/./y") == scratch.At("x/y"));
  CHECK(*files->AbsolutePath("/") == "/");
  CHECK(*files->AbsolutePath("/no-such-directory") == "/no-such-directory");
  CHECK_FALSE(files->AbsolutePath("").ok());
  REQUIRE(::chdir(before.c_str()) == 0);
}

TEST_CASE("syncfs isn't trusted before Linux 5.17") {
  ScratchDirectory scratch;
  pretended_release = "5.16.20";
  CHECK(absl::IsUnimplemented(PosixFileSystem()->SyncAll(scratch.path())));
  pretended_release = nullptr;
}

TEST_CASE("no change of an unshared file shows through a hard link") {
  ScratchDirectory scratch;
  const std::string path = scratch.At("a");
  const auto contents = [](const std::string& of) {
    return ReadAll(*PosixFileSystem()->Open(of, OpenMode::kRead).value());
  };
  const std::unique_ptr<File> file = OpenUnshared(PosixFileSystem(), path, OpenMode::kCreate).value();
  const std::string before(100'000, 'x');
  REQUIRE(file->WriteAt(0, {before}).ok());
  REQUIRE(::chmod(path.c_str(), 0604) == 0);
  REQUIRE(::link(path.c_str(), scratch.At("backup").c_str()) == 0);
  REQUIRE(PosixFileSystem()->Open(scratch.At("a.copy.tmp"), OpenMode::kCreate).ok());  // as after a crash
  std::string after = before;
  SECTION("a write") {
    CHECK(file->WriteAt(5, {"y"}) == absl::OkStatus());
    after[5] = 'y';
  }
  SECTION("zeros") {
    CHECK(file->ZeroFill(5, 1) == absl::OkStatus());
    after[5] = 0;
  }
  SECTION("a truncation") {
    CHECK(file->Truncate(5) == absl::OkStatus());
    after.resize(5);
  }
  CHECK(contents(scratch.At("backup")) == before);
  CHECK(contents(path) == after);
  CHECK(ReadAll(*file) == after);
  CHECK(PosixFileSystem()->List(scratch.path()).value() == std::vector<std::string>{"a", "backup"});
  struct stat info {};
  REQUIRE(::stat(path.c_str(), &info) == 0);
  CHECK((info.st_mode & 0777) == 0604);
}

TEST_CASE("the lock of an unshared file stays with its name, and leaves a hard link free") {
  ScratchDirectory scratch;
  const auto open = [&](const char* name) {
    return OpenUnshared(PosixFileSystem(), scratch.At(name), OpenMode::kOpenOrCreate).value();
  };
  const std::unique_ptr<File> holder = open("a");
  std::unique_ptr<File> rival = open("a");
  REQUIRE(::link(scratch.At("a").c_str(), scratch.At("backup").c_str()) == 0);
  REQUIRE(holder->TryLock().ok());
  REQUIRE(holder->Truncate(0).ok());
  CHECK(ReasonOf(rival->TryLock()) == Reason::kInUse);
  rival.reset();
  CHECK(ReasonOf(open("a")->TryLock()) == Reason::kInUse);
  CHECK(open("backup")->TryLock().ok());
}

}  // namespace
}  // namespace quorate
