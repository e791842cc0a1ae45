#include "net/output_queue.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <memory>
#include <string>

#include "net/bytes.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate::net {
namespace {

struct Pair {
  Pair() { REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0); }
  ~Pair() {
    ::close(fds[0]);
    if (fds[1] >= 0) ::close(fds[1]);
  }
  std::string Drain() {
    std::string out;
    char buffer[65536];
    for (ssize_t n = ::read(fds[1], buffer, sizeof(buffer)); n > 0; n = ::read(fds[1], buffer, sizeof(buffer)))
      out.append(buffer, static_cast<size_t>(n));
    return out;
  }
  int fds[2] = {-1, -1};
};

// A file without a descriptor, like a simulated file. The queue must use ReadAt instead of sendfile.
class ForeignFile final : public File {
 public:
  explicit ForeignFile(std::string bytes) : bytes_(std::move(bytes)) {}
  absl::Status WriteAt(uint64_t, absl::Span<const absl::string_view>) override { return absl::OkStatus(); }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    *out = offset < bytes_.size() ? bytes_.substr(offset, length) : "";
    return absl::OkStatus();
  }
  absl::Status Sync() override { return absl::OkStatus(); }
  absl::Status Truncate(uint64_t) override { return absl::OkStatus(); }
  absl::Status ZeroFill(uint64_t, uint64_t) override { return absl::OkStatus(); }
  absl::StatusOr<uint64_t> Size() override { return bytes_.size(); }
  absl::Status TryLock() override { return absl::OkStatus(); }

 private:
  const std::string bytes_;
};

BufferSlice InFile(File* file, uint64_t position, uint64_t length) {
  BufferSlice piece;
  piece.file = file;
  piece.position = position;
  piece.length = length;
  return piece;
}

// Writes all of `queue`, reading at the other end whenever the socket is full.
std::string Transfer(OutputQueue* queue, Pair* pair) {
  std::string received;
  while (true) {
    const absl::StatusOr<bool> all = queue->WriteTo(pair->fds[0]);
    REQUIRE(all.ok());
    received += pair->Drain();
    if (*all) return received;
  }
}

TEST_CASE("Output larger than kTurnBytes takes several WriteTo calls, and arrives whole", "[net]") {
  std::string body;
  for (int i = 0; body.size() < 3 * OutputQueue::kTurnBytes; ++i) body += std::to_string(i);
  Pair pair;
  // Enlarge the send buffer, so that the first WriteTo stops at kTurnBytes rather than at a full socket.
  const int buffer_bytes = 4 * OutputQueue::kTurnBytes;
  ::setsockopt(pair.fds[0], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof(buffer_bytes));
  OutputQueue queue;
  queue.Add({InMemory("head "), InMemory(body), InMemory(" tail")});
  const uint64_t before = queue.bytes();
  CHECK_FALSE(queue.WriteTo(pair.fds[0]).value());
  CHECK(before - queue.bytes() <= OutputQueue::kTurnBytes);
  CHECK((Transfer(&queue, &pair) == "head " + body + " tail"));
}

TEST_CASE("Memory buffers and file ranges are sent in order", "[net]") {
  std::string body;
  for (int i = 0; i < 200'000; ++i) body += std::to_string(i);
  const testing::TempDir directory;
  std::unique_ptr<File> file;
  SECTION("with sendfile") {
    file = *PosixFileSystem()->Open(directory / "records", OpenMode::kOpenOrCreate);
    const absl::string_view bytes(body);
    REQUIRE(file->WriteAt(0, {&bytes, 1}).ok());
    REQUIRE(file->descriptor() >= 0);
  }
  SECTION("without sendfile") { file = std::make_unique<ForeignFile>(body); }
  Pair pair;
  OutputQueue queue;
  queue.Add({InMemory("head "), InFile(file.get(), 5, 900'000), InMemory(""), InMemory(" middle ")});
  queue.Add({InFile(file.get(), 0, 3), InMemory(" tail")});
  CHECK(queue.bytes() == 5 + 900'000 + 8 + 3 + 5);
  CHECK(Transfer(&queue, &pair) == "head " + body.substr(5, 900'000) + " middle " + body.substr(0, 3) + " tail");
  CHECK(queue.bytes() == 0);
}

TEST_CASE("A write fails if the file ends before the queued range does", "[net]") {
  ForeignFile file("short");
  Pair pair;
  OutputQueue queue;
  queue.Add({InFile(&file, 2, 100)});
  absl::StatusOr<bool> all = true;
  for (int i = 0; i < 3 && all.ok(); ++i) all = queue.WriteTo(pair.fds[0]);
  CHECK(absl::IsDataLoss(all.status()));
}

TEST_CASE("Writing to a closed socket returns an error instead of raising SIGPIPE", "[net]") {
  Pair pair;
  ::close(std::exchange(pair.fds[1], -1));
  OutputQueue queue;
  queue.Add({InMemory("x")});
  CHECK(absl::IsUnavailable(queue.WriteTo(pair.fds[0]).status()));
}

TEST_CASE("Sending a file to a closed socket leaves the thread's signals as they were", "[net]") {
  const testing::TempDir directory;
  const std::unique_ptr<File> file = *PosixFileSystem()->Open(directory / "records", OpenMode::kOpenOrCreate);
  const absl::string_view bytes = "records";
  REQUIRE(file->WriteAt(0, {&bytes, 1}).ok());
  bool blocked = true;
  bool pending = false;
  SECTION("SIGPIPE is unblocked, so raising it would end the process") { blocked = false; }
  SECTION("SIGPIPE is blocked") {}
  SECTION("SIGPIPE is blocked and already pending") { pending = true; }
  sigset_t pipe;
  sigset_t original;
  sigemptyset(&pipe);
  sigaddset(&pipe, SIGPIPE);
  const auto disposition = std::signal(SIGPIPE, SIG_DFL);
  ::pthread_sigmask(blocked ? SIG_BLOCK : SIG_UNBLOCK, &pipe, &original);
  if (pending) ::pthread_kill(::pthread_self(), SIGPIPE);

  Pair pair;
  ::close(std::exchange(pair.fds[1], -1));
  OutputQueue queue;
  queue.Add({InFile(file.get(), 0, bytes.size())});
  CHECK(absl::IsUnavailable(queue.WriteTo(pair.fds[0]).status()));

  sigset_t mask;
  ::pthread_sigmask(SIG_BLOCK, nullptr, &mask);
  CHECK((sigismember(&mask, SIGPIPE) == 1) == blocked);
  const timespec no_wait{};
  CHECK((::sigtimedwait(&pipe, nullptr, &no_wait) == SIGPIPE) == pending);
  ::pthread_sigmask(SIG_SETMASK, &original, nullptr);
  CHECK(std::signal(SIGPIPE, disposition) == SIG_DFL);
}

TEST_CASE("Detach copies the queued bytes and releases the original buffers", "[net]") {
  auto buffer = std::make_shared<std::string>("a large frame");
  const std::weak_ptr<std::string> watched = buffer;
  OutputQueue queue;
  queue.Add({BufferSlice{buffer, absl::string_view(*buffer).substr(2, 5)}});
  buffer.reset();
  CHECK_FALSE(watched.expired());
  queue.Detach();
  CHECK(watched.expired());
  CHECK(queue.memory_bytes() == 5);
  Pair pair;
  CHECK(Transfer(&queue, &pair) == "large");
  CHECK(queue.memory_bytes() == 0);
}

}  // namespace
}  // namespace quorate::net
