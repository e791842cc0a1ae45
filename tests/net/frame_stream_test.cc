#include "net/frame_stream.h"

#include <sys/socket.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <functional>
#include <future>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "net/bytes.h"
#include "net/dial.h"
#include "net/monotonic.h"
#include "net/sockets.h"
#include "quorate/system.h"
#include "support/catch.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::net {
namespace {

using quorate::testing::WaitUntil;

class Recorder final : public FrameReceiver {
 public:
  bool OnFrame(Frame frame, BudgetShare share) override {
    const std::lock_guard<std::mutex> lock(mutex);
    frames.emplace_back(frame.bytes);
    if (keep_shares) shares.push_back(std::move(share));
    return !one_by_one;
  }
  void OnClosed(absl::Status why) override {
    const std::lock_guard<std::mutex> lock(mutex);
    ++closed;
    reason = std::move(why);
  }
  size_t count() {
    const std::lock_guard<std::mutex> lock(mutex);
    return frames.size();
  }
  bool is_closed() {
    const std::lock_guard<std::mutex> lock(mutex);
    return closed > 0;
  }

  bool one_by_one = false;
  bool keep_shares = false;
  std::mutex mutex;
  std::vector<std::string> frames;
  std::vector<BudgetShare> shares;
  int closed = 0;
  absl::Status reason;
};

// A socket pair. A FrameStream owns one socket, and the test reads and writes the other socket directly.
struct End {
  explicit End(IoThread* thread, FrameStreamOptions options = {}, const std::string& first_bytes = "") {
    int fds[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    other = fds[1];
    stream = FrameStream::Make(thread, fds[0], options);
    stream->Start(recorder, first_bytes);
  }
  ~End() {
    stream->Close(absl::OkStatus());
    CHECK(WaitUntil([this] { return recorder->is_closed(); }, absl::Seconds(10)));
    CHECK(recorder->closed == 1);
    HangUp();
  }
  void HangUp() {
    if (other >= 0) ::close(std::exchange(other, -1));
  }
  void Write(const std::string& bytes) {
    REQUIRE(::write(other, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size()));
  }
  bool Gets(size_t frames) {
    return WaitUntil([&] { return recorder->count() >= frames; }, absl::Seconds(10));
  }
  std::string Read(size_t bytes) {
    std::string out;
    char buffer[65536];
    REQUIRE(WaitUntil(
        [&] {
          const ssize_t n = ::read(other, buffer, sizeof(buffer));
          if (n > 0) out.append(buffer, static_cast<size_t>(n));
          return out.size() >= bytes || n == 0;
        },
        absl::Seconds(20)));
    return out;
  }

  std::shared_ptr<Recorder> recorder = std::make_shared<Recorder>();
  std::shared_ptr<FrameStream> stream;
  int other = -1;
};

TEST_CASE("Frames that gather keep their order, and leave before the stream closes", "[net]") {
  const auto threads = *IoThreads::Start(1);
  End end(threads->Next(), {.waits_for_output = true});
  const std::string large(1u << 20, 'x');
  end.stream->SendSoon({InMemory("a")});
  end.stream->Send({InMemory("b")});
  end.stream->SendSoon({InMemory(large)});
  end.Write(Framed("request"));
  CHECK(end.Read(2 + large.size()) == "ab" + large);
  CHECK(end.Gets(1));
  end.stream->SendSoon({InMemory("c")});
  end.stream->CloseWhenSent(absl::OkStatus());
  CHECK(end.Read(1) == "c");
}

TEST_CASE("Frames go both ways", "[net]") {
  const auto threads = *IoThreads::Start(1);
  End end(threads->Next(), {}, Framed("first") + std::string("\0\0", 2));
  end.Write(std::string("\0\x03", 2) + "abc" + Framed("") + Framed("last"));
  REQUIRE(end.Gets(4));
  CHECK(end.recorder->frames == std::vector<std::string>{"first", "abc", "", "last"});
  end.stream->Send({InMemory("an "), InMemory("answer")});
  CHECK(end.Read(9) == "an answer");
  end.HangUp();
  REQUIRE(WaitUntil([&] { return end.recorder->is_closed(); }, absl::Seconds(10)));
  CHECK(end.recorder->reason.ok());
}

TEST_CASE("No bytes are lost when the receiver pauses the stream after each frame", "[net]") {
  const auto threads = *IoThreads::Start(1);
  End end(threads->Next());
  end.recorder->one_by_one = true;
  std::string all;
  for (int i = 0; i < 30; ++i) all += Framed(std::string(static_cast<size_t>(i * 100), 'x'));
  end.Write(all);
  for (size_t i = 1; i <= 30; ++i) {
    REQUIRE(end.Gets(i));
    CHECK(end.recorder->count() == i);
    end.stream->Resume();
  }
  CHECK(end.recorder->frames.back().size() == 2900);
}

TEST_CASE("A stream stops reading until a slow peer has received all pending output", "[net]") {
  const auto threads = *IoThreads::Start(1);
  FrameStreamOptions options;
  options.waits_for_output = true;
  End end(threads->Next(), options);
  std::string sent;
  for (int i = 0; i < 40; ++i) {
    const std::string part(100'000, static_cast<char>('a' + i % 26));
    sent += part;
    end.stream->Send({InMemory(part)});
  }
  CHECK(end.stream->unsent_bytes() > 0);
  end.Write(Framed("next request"));
  CHECK(end.recorder->count() == 0);
  CHECK(end.Read(sent.size()) == sent);
  CHECK(end.Gets(1));
}

TEST_CASE("A stream reports why its connection closed", "[net]") {
  const auto threads = *IoThreads::Start(1);
  FrameStreamOptions options;
  options.frame_bytes_max = 1000;
  const auto closed = [](End* end) {
    REQUIRE(WaitUntil([&] { return end->recorder->is_closed(); }, absl::Seconds(20)));
    return end->recorder->reason;
  };
  SECTION("a length of two gigabytes") {
    End end(threads->Next(), options);
    end.Write(std::string("\x7f\xff\xff\xff", 4));
    CHECK(absl::IsInvalidArgument(closed(&end)));
  }
  SECTION("the peer hangs up in the middle of a frame") {
    End end(threads->Next(), options);
    end.Write(std::string("\0\0\0\x09half", 8));
    end.HangUp();
    CHECK(absl::IsUnavailable(closed(&end)));
  }
  SECTION("the peer sends nothing") {
    options.idle_max = absl::Milliseconds(50);
    End silent(threads->Next(), options);
    CHECK(absl::IsDeadlineExceeded(closed(&silent)));
  }
  SECTION("a frame that never ends") {
    options.frame_period = absl::Milliseconds(50);
    End half(threads->Next(), options);
    half.Write(std::string("\0\0\0\x09half", 8));
    CHECK(absl::IsAborted(closed(&half)));
  }
  SECTION("CloseWhenSent sends all output first") {
    End end(threads->Next(), options);
    const std::string much(3 << 20, 'x');
    end.stream->Send({InMemory(much)});
    end.stream->CloseWhenSent(absl::AbortedError("enough"));
    CHECK(end.Read(much.size() + 1) == much);
    CHECK(absl::IsAborted(closed(&end)));
  }
  SECTION("CloseWhenSent doesn't reset the connection even if some input is unread") {
    End end(threads->Next(), options);
    end.recorder->one_by_one = true;
    end.Write(Framed("taken") + Framed("not taken"));
    REQUIRE(end.Gets(1));
    end.Write(Framed(std::string(900, 'x')));
    end.stream->Send({InMemory("answer")});
    end.stream->CloseWhenSent(absl::AbortedError("enough"));
    CHECK(end.Read(6) == "answer");
    CHECK(absl::IsAborted(closed(&end)));
    char more = 0;
    CHECK(::read(end.other, &more, 1) == 0);
    CHECK(end.recorder->count() == 1);
  }
}

TEST_CASE("A stream calls OnClosed even if Close on another thread races with Start", "[net]") {
  const auto threads = *IoThreads::Start(1);
  IoThread* const thread = threads->Next();
  int fds[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
  const auto recorder = std::make_shared<Recorder>();
  std::promise<std::shared_ptr<FrameStream>> begun;
  std::promise<void> closed;
  thread->Post([&] {
    const std::shared_ptr<FrameStream> stream = FrameStream::Make(thread, fds[0], {});
    stream->Start(recorder, "");
    begun.set_value(stream);
    closed.get_future().wait();
  });
  begun.get_future().get()->Close(absl::CancelledError("not any more"));
  closed.set_value();
  REQUIRE(WaitUntil([&] { return recorder->is_closed(); }, absl::Seconds(10)));
  CHECK(absl::IsCancelled(recorder->reason));
  ::close(fds[1]);
}

TEST_CASE("Sockets aren't read while the byte budget is full, and reading resumes when space is free", "[net]") {
  const auto threads = *IoThreads::Start(2);
  ByteBudget budget(100'000);
  FrameStreamOptions options;
  options.budget = &budget;
  End first(threads->Next(), options);
  End second(threads->Next(), options);
  first.recorder->keep_shares = true;
  first.Write(Framed(std::string(120'000, 'x')));
  REQUIRE(first.Gets(1));
  REQUIRE(WaitUntil([&] { return budget.used() == 120'000; }, absl::Seconds(10)));
  second.Write(Framed(std::string(5000, 'w')));
  // Give the I/O threads time to run. The second frame must not arrive while the budget is used up.
  CHECK_FALSE(WaitUntil([&] { return second.recorder->count() > 0; }, absl::Milliseconds(30)));
  {
    const std::lock_guard<std::mutex> lock(first.recorder->mutex);
    first.recorder->shares.clear();
  }
  CHECK(second.Gets(1));
  CHECK(WaitUntil([&] { return budget.used() == 0; }, absl::Seconds(10)));
}

// A peer sends most of a large frame and then stalls. The partial frame fills the byte budget that all streams share.
TEST_CASE("A stalled frame doesn't block other streams' small frames, and eventually times out", "[net]") {
  const auto threads = *IoThreads::Start(2);
  ByteBudget budget(100'000);
  FrameStreamOptions options;
  options.budget = &budget;
  options.frame_period = absl::Hours(1);
  const bool drops = GENERATE(false, true);
  options.stall_timeout = drops ? absl::Milliseconds(20) : absl::Hours(1);
  End frozen(threads->Next(), options);
  options.stall_timeout = absl::Hours(1);
  End other(threads->Next(), options);
  frozen.Write(Framed(std::string(150'000, 'x')).substr(0, 140'000));
  if (drops) {
    REQUIRE(WaitUntil([&] { return frozen.recorder->is_closed(); }, absl::Seconds(10)));
    CHECK(WaitUntil([&] { return budget.used() == 0; }, absl::Seconds(10)));
  } else {
    REQUIRE(WaitUntil([&] { return !budget.HasRoom(); }, absl::Seconds(10)));
    other.Write(Framed("probe"));
    CHECK(other.Gets(1));
  }
}

TEST_CASE("A small frame that arrives in pieces is read even when the byte budget is full", "[net]") {
  const auto threads = *IoThreads::Start(1);
  ByteBudget budget(1000);
  const BudgetShare others(&budget, 1000);
  // Another reader has the only right to exceed the budget.
  REQUIRE(budget.EnterOrWait(&others, true, [] {}));
  FrameStreamOptions options;
  options.budget = &budget;
  options.stall_timeout = options.slow_after = absl::Hours(1);
  const size_t cut = GENERATE(2, 24);
  const std::string small = Framed(std::string(100, 'x'));
  End end(threads->Next(), options, small.substr(0, cut));
  SECTION("nothing follows the frame") {
    end.Write(small.substr(cut));
    CHECK(end.Gets(1));
  }
  SECTION("a large frame can't get in behind the small one") {
    end.Write(small.substr(cut) + Framed(std::string(20'000, 'y')));
    CHECK_FALSE(WaitUntil([&] { return end.recorder->count() > 1; }, absl::Milliseconds(30)));
  }
  SECTION("a large frame can't get in as small pieces") {
    end.Write(small.substr(cut));
    const std::string large = Framed(std::string(6000, 'y'));
    end.Write(large.substr(0, 3000));
    REQUIRE(WaitUntil([&] { return budget.used() == 7000; }, absl::Seconds(10)));
    end.Write(large.substr(3000));
    CHECK_FALSE(WaitUntil([&] { return end.recorder->count() > 1; }, absl::Milliseconds(30)));
  }
}

TEST_CASE("PauseUntil keeps a stream from beginning new frames", "[net]") {
  const auto threads = *IoThreads::Start(1);
  ByteBudget budget(100'000);
  FrameStreamOptions options;
  options.budget = &budget;
  End end(threads->Next(), options);
  const std::string frame = Framed(std::string(5000, 'x'));
  SECTION("reading resumes on time") {
    const Instant until = MonotonicNow() + absl::Milliseconds(30);
    end.stream->PauseUntil(until);
    end.Write(frame + frame);
    CHECK(end.Gets(2));
    CHECK(MonotonicNow() >= until);
  }
  SECTION("a partly received frame is completed, and the next one takes no memory") {
    end.Write(frame.substr(0, 100));
    REQUIRE(WaitUntil([&] { return budget.used() == 5000; }, absl::Seconds(10)));
    end.stream->PauseUntil(MonotonicNow() + absl::Hours(1));
    end.Write(frame.substr(100) + frame.substr(0, 100));
    REQUIRE(end.Gets(1));
    REQUIRE(WaitUntil([&] { return budget.used() == 0; }, absl::Seconds(10)));
    CHECK_FALSE(WaitUntil([&] { return budget.used() > 0; }, absl::Milliseconds(30)));
  }
  SECTION("the stream closes when the peer hangs up") {
    end.stream->PauseUntil(MonotonicNow() + absl::Hours(1));
    end.HangUp();
    CHECK(WaitUntil([&] { return end.recorder->is_closed(); }, absl::Seconds(10)));
  }
}

// A pause can last for days, and a paused stream with unread bytes doesn't notice that its peer has gone.
TEST_CASE("A pause doesn't keep an idle stream open", "[net]") {
  const auto threads = *IoThreads::Start(1);
  FrameStreamOptions options;
  options.idle_max = absl::Milliseconds(200);
  End end(threads->Next(), options);
  end.stream->PauseUntil(MonotonicNow() + absl::Hours(1));
  REQUIRE(WaitUntil([&] { return end.recorder->is_closed(); }, absl::Seconds(20)));
  CHECK(absl::IsDeadlineExceeded(end.recorder->reason));
}

TEST_CASE("Slow senders reserve whole frames, but leave a part of the byte budget to a fast sender", "[net]") {
  const auto threads = *IoThreads::Start(1);
  ByteBudget budget(2'000'000);
  FrameStreamOptions options;
  options.budget = &budget;
  options.frame_period = options.stall_timeout = options.slow_after = absl::Hours(1);
  End fast(threads->Next(), options);
  options.slow_after = absl::ZeroDuration();
  const std::string frame = Framed(std::string(150'000, 'x'));
  std::list<End> reserved;
  std::list<End> waiting;
  for (size_t i = 1; i <= 14; ++i) {
    End& end = (i <= 10 ? reserved : waiting).emplace_back(threads->Next(), options);
    end.Write(frame.substr(0, 100));
    REQUIRE(WaitUntil([&] { return end.stream->received_bytes() == 100; }, absl::Seconds(10)));
    // The I/O thread runs this task only after the stream has begun to wait for more bytes. That wait marks the sender
    // as slow.
    std::promise<void> has_waited;
    threads->Next()->Post([&] { has_waited.set_value(); });
    has_waited.get_future().wait();
    end.Write(frame.substr(100, 70'000));
    if (i <= 10) REQUIRE(WaitUntil([&] { return budget.used() == i * 150'000; }, absl::Seconds(10)));
  }

  for (size_t sent = 1; sent <= 10; ++sent) {
    fast.Write(Framed(std::string(16'000, 'y')));
    REQUIRE(fast.Gets(sent));
  }
  for (std::list<End>* ends : {&reserved, &waiting}) {
    for (End& end : *ends) end.Write(frame.substr(70'100));
    for (End& end : *ends) CHECK(end.Gets(1));
  }
  CHECK(WaitUntil([&] { return budget.used() == 0; }, absl::Seconds(10)));
}

TEST_CASE("Fast senders keep their quarter of the byte budget when slow senders exceed their share", "[net]") {
  ByteBudget budget(1000);
  const BudgetShare slow(&budget, GENERATE(750, 1200), Sender::kSlow);
  const BudgetShare fast(&budget, 249);
  CHECK(budget.HasRoomFor(Sender::kFast));
  CHECK_FALSE(budget.HasRoomFor(Sender::kSlow));
  const BudgetShare last(&budget, 1);
  CHECK_FALSE(budget.HasRoomFor(Sender::kFast));
}

TEST_CASE("A frame stays charged to the fast senders' share if its sender turns slow while the slow share is full",
          "[net]") {
  const auto threads = *IoThreads::Start(1);
  ByteBudget budget(1'000'000);
  const BudgetShare slow(&budget, 750'000, Sender::kSlow);
  FrameStreamOptions options;
  options.budget = &budget;
  options.slow_after = absl::ZeroDuration();
  options.stall_timeout = absl::Hours(1);
  End end(threads->Next(), options);
  const std::string frame = Framed(std::string(60'000, 'x'));
  for (size_t sent = 100; sent <= 1000; sent += 100) {
    end.Write(frame.substr(sent - 100, 100));
    REQUIRE(WaitUntil([&] { return end.stream->received_bytes() == sent; }, absl::Seconds(10)));
  }
  const BudgetShare fast(&budget, 190'000);
  CHECK_FALSE(budget.HasRoomFor(Sender::kFast));
  end.Write(frame.substr(1000));
  CHECK(end.Gets(1));
}

TEST_CASE("A slow sender's partial frame reserves memory for its whole length, unless the frame is too long", "[net]") {
  const auto [length, charged] = GENERATE(table<size_t, size_t>({{1'000'000, 1'000'000}, {5'000'000, 64u << 10}}));
  const auto threads = *IoThreads::Start(1);
  ByteBudget budget(100'000'000);
  FrameStreamOptions options;
  options.budget = &budget;
  options.slow_after = absl::ZeroDuration();
  End end(threads->Next(), options);
  const std::string frame = Framed(std::string(length, 'x'));
  for (size_t sent = 100; sent <= 1000; sent += 100) {
    end.Write(frame.substr(sent - 100, 100));
    REQUIRE(WaitUntil([&] { return end.stream->received_bytes() == sent; }, absl::Seconds(10)));
  }
  CHECK(WaitUntil([&budget, expected = charged] { return budget.used() == expected; }, absl::Seconds(10)));
}

TEST_CASE("A frame gets its whole buffer at once only while the byte budget is less than half full", "[net]") {
  const auto [taken, charged] = GENERATE(table<size_t, size_t>({{0, 150'000}, {500'000, 64u << 10}}));
  const auto threads = *IoThreads::Start(1);
  ByteBudget budget(1'000'000);
  const BudgetShare others(&budget, taken);
  FrameStreamOptions options;
  options.budget = &budget;
  options.slow_after = absl::Hours(1);
  End end(threads->Next(), options);
  const std::string frame = Framed(std::string(150'000, 'x'));
  end.Write(frame);
  REQUIRE(end.Gets(1));
  REQUIRE(WaitUntil([&] { return budget.used() == others.bytes(); }, absl::Seconds(10)));
  end.Write(frame.substr(0, 100));
  CHECK(WaitUntil([&budget, expected = taken + charged] { return budget.used() == expected; }, absl::Seconds(10)));
}

TEST_CASE("A stream notices a slow reader's progress before the kernel reports the socket as writable", "[net]") {
  const auto threads = *IoThreads::Start(1);
  FrameStreamOptions options;
  options.stall_timeout = absl::Milliseconds(10);
  End end(threads->Next(), options);
  end.stream->Send({InMemory(std::string(3'000'000, 'x'))});
  for (int round = 0; round < 2; ++round) {
    const uint64_t unsent = end.stream->unsent_bytes();
    end.Read(65'536);
    CHECK(WaitUntil([&] { return end.stream->unsent_bytes() < unsent; }, absl::Seconds(10)));
  }
}

TEST_CASE("A stalled peer is disconnected if its output keeps a deleted file open", "[net]") {
  const auto threads = *IoThreads::Start(1);
  FrameStreamOptions options;
  options.stall_timeout = absl::Milliseconds(10);
  End end(threads->Next(), options);
  if (GENERATE(false, true)) {
    threads->Next()->Post(
        [stream = end.stream] { stream->SetResponseBudget(std::make_shared<ResponseBudget>(64u << 20, 8)); });
  }
  std::string body;
  for (int i = 0; body.size() < 3'000'000; ++i) body += std::to_string(i);
  const testing::TempDir directory;
  std::shared_ptr<File> file = *PosixFileSystem()->Open(directory / "segment", OpenMode::kCreate);
  REQUIRE(file->WriteAt(0, {body}).ok());
  const std::weak_ptr<File> watched = file;
  end.stream->Send({BufferSlice{file, {}, file.get(), 0, body.size()}});
  file.reset();
  REQUIRE(PosixFileSystem()->Remove(directory / "segment").ok());
  CHECK(WaitUntil([&] { return watched.expired(); }, absl::Seconds(10)));
  CHECK(WaitUntil([&] { return end.recorder->is_closed(); }, absl::Seconds(10)));
}

TEST_CASE("Timers of an I/O thread run in time, unless they are cancelled", "[net]") {
  auto threads = *IoThreads::Start(1);
  IoThread* const thread = threads->Next();
  std::atomic<int> ran{0};
  const Instant now = Instant::FromNanos(1);
  CHECK(thread->Cancel(thread->PostAt(Instant::Infinite(), [&ran] { ran += 100; })));
  const Executor::TimerId late = thread->PostAt(Instant::FromNanos(INT64_MAX / 2), [&ran] { ran += 100; });
  thread->PostAt(now, [&ran] { ++ran; });
  thread->PostAt(now, [&ran] { ++ran; });
  CHECK(WaitUntil([&] { return ran == 2; }, absl::Seconds(10)));
  CHECK(thread->Cancel(late));
  CHECK_FALSE(thread->Cancel(late));
  // An I/O thread blocks signals, because they must go only to the application's threads.
  sigset_t mask;
  sigemptyset(&mask);
  std::atomic<bool> looked{false};
  thread->Post([&] {
    ::pthread_sigmask(SIG_SETMASK, nullptr, &mask);
    looked = true;
  });
  REQUIRE(WaitUntil([&] { return looked.load(); }, absl::Seconds(10)));
  CHECK(sigismember(&mask, SIGTERM) == 1);
  thread->PostAt(Instant::FromNanos(INT64_MAX / 2), [&ran] { ran += 100; });
  threads.reset();
  CHECK(ran == 2);
}

TEST_CASE("An abandoned connection is reset only if it has undelivered output", "[net]") {
  const bool has_output = GENERATE(false, true);
  Endpoint address{"", "127.0.0.1", 0};
  const int listener = Bind(address).value();
  REQUIRE(Listen(listener, address).ok());
  address.port = LocalPort(listener).value();
  std::promise<Dialled> dialled;
  const std::unique_ptr<IoThread> thread = IoThread::Start("test").value();
  const auto dial = Dial::Start(thread.get(), address, absl::Seconds(30),
                                [&](Dialled result) { dialled.set_value(std::move(result)); });
  const Connection connection = dialled.get_future().get().connection;
  int peer = -1;
  REQUIRE(WaitUntil([&] { return (peer = ::accept(listener, nullptr, nullptr)) >= 0; }, absl::Seconds(30)));
  std::string buffer(65536, 'x');
  while (has_output && ::write(connection.fd, buffer.data(), buffer.size()) > 0) {
  }
  const auto recorder = std::make_shared<Recorder>();
  const auto stream = FrameStream::Make(thread.get(), connection, {.resets_if_abandoned = true});
  stream->Start(recorder);
  stream->Close(absl::DeadlineExceededError("no response"));
  REQUIRE(WaitUntil([&] { return recorder->is_closed(); }, absl::Seconds(30)));
  ssize_t n = 1;
  while (n > 0) n = ::read(peer, buffer.data(), buffer.size());
  const int error = n < 0 ? errno : 0;
  CHECK(error == (has_output ? ECONNRESET : 0));
  ::close(peer);
  ::close(listener);
}

}  // namespace
}  // namespace quorate::net
