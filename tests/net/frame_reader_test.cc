#include "net/frame_reader.h"

#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "base/buffer_pool.h"
#include "net/bytes.h"
#include "support/catch.h"

namespace quorate::net {
namespace {

// Feeds `bytes` to the reader as a connection does, and returns the completed frames. If the reader holds a partial
// frame, the first bytes go directly into that frame's buffer. The remaining bytes are passed to Next().
std::vector<std::string> Feed(FrameReader* reader, absl::string_view bytes) {
  const absl::Span<char> space = reader->Space();
  const size_t in_place = std::min(space.size(), bytes.size());
  if (in_place > 0) std::memcpy(space.data(), bytes.data(), in_place);
  reader->Fill(in_place);
  absl::string_view rest = bytes.substr(in_place);
  std::vector<std::string> frames;
  while (true) {
    const absl::StatusOr<std::optional<Frame>> frame = reader->Next(&rest);
    REQUIRE(frame.ok());
    if (!frame->has_value()) break;
    frames.emplace_back((*frame)->bytes);
  }
  CHECK(rest.empty());
  return frames;
}

TEST_CASE("The reader returns whole frames, no matter how the stream is split into reads", "[net]") {
  std::mt19937 random(7);
  const auto below = [&random](size_t bound) { return static_cast<size_t>(random() % bound); };
  for (int round = 0; round < 50; ++round) {
    std::vector<std::string> sent;
    std::string stream;
    for (int i = 0; i < 20; ++i) {
      const size_t size = below(5) == 0 ? below(700'000) : below(300);
      sent.emplace_back(size, static_cast<char>('a' + i));
      stream += Framed(sent.back());
    }
    FrameReader reader(1 << 20);
    std::vector<std::string> received;
    for (size_t done = 0; done < stream.size();) {
      const size_t n = std::min(stream.size() - done, 1 + (below(3) == 0 ? below(200'000) : below(40)));
      for (std::string& frame : Feed(&reader, absl::string_view(stream).substr(done, n)))
        received.push_back(std::move(frame));
      done += n;
    }
    REQUIRE(received == sent);
    CHECK_FALSE(reader.in_frame());
    CHECK(reader.memory() == 0);
  }
}

TEST_CASE("F-X05: a frame's length prefix allocates no memory before its bytes arrive", "[net]") {
  FrameReader reader(100 << 20);
  CHECK(Feed(&reader, std::string("\x06\x40\x00\x00", 4)).empty());
  CHECK(reader.in_frame());
  CHECK(reader.memory() <= 64 << 10);
  CHECK(Feed(&reader, std::string(1000, 'x')).empty());
  CHECK(reader.memory() <= 64 << 10);
  // The buffer grows with the received bytes, to at most four times their size.
  size_t arrived = 1000;
  while (arrived < 10 << 20) {
    CHECK(Feed(&reader, std::string(50'000, 'x')).empty());
    arrived += 50'000;
    REQUIRE(reader.memory() <= std::max<size_t>(64 << 10, 4 * arrived));
  }
}

TEST_CASE("A frame of similar size to earlier frames gets its whole buffer at once, unless memory is short", "[net]") {
  FrameReader reader(100 << 20);
  const auto first_memory = [&](size_t length) {
    const std::string framed = Framed(std::string(length, 'x'));
    CHECK(Feed(&reader, framed.substr(0, 100)).empty());
    const size_t memory = reader.memory();
    CHECK(Feed(&reader, absl::string_view(framed).substr(100)).size() == 1);
    return memory;
  };
  CHECK(first_memory(300'000) == 64 << 10);
  CHECK(first_memory(300'000) == 300'000);
  CHECK(reader.has_large_frames());
  CHECK(first_memory(200) == 200);
  CHECK_FALSE(reader.has_large_frames());
  CHECK(first_memory(1'200'001) == 64 << 10);
  CHECK(first_memory(2'000'000) == 2'000'000);
  reader.set_memory_is_short(true);
  CHECK(first_memory(300'000) == 64 << 10);
}

TEST_CASE("A large frame's buffer is reused, but only when nothing refers to it", "[net]") {
  FrameReader reader(1 << 20);
  const auto read = [&](char filling) {
    const std::string bytes = Framed(std::string(200'000, filling));
    absl::string_view rest(bytes);
    return **reader.Next(&rest);
  };
  const Frame kept = read('a');
  const void* const released = read('b').bytes.data();
  const Frame third = read('c');
  CHECK(static_cast<const void*>(third.bytes.data()) == released);
  CHECK(kept.bytes == std::string(200'000, 'a'));
  CHECK(third.bytes == std::string(200'000, 'c'));
}

TEST_CASE("A buffer pool limits idle memory, hands out nearly exact sizes, and evicts buffers of unused sizes",
          "[net]") {
  constexpr size_t kLimit = 1 << 20;
  auto pool = std::make_shared<BufferPool<std::string>>(kLimit);
  std::vector<std::shared_ptr<std::string>> held;
  const auto take = [&](int count, size_t bytes) {
    for (int i = 0; i < count; ++i) {
      const size_t capacity = held.emplace_back(pool->Take(bytes))->capacity();
      CHECK((capacity >= bytes && capacity <= bytes + bytes / 8));
    }
  };
  take(20, 100'000);
  take(1, 2 * kLimit);
  held.clear();
  const size_t idle = pool->idle_bytes();
  CHECK((idle > kLimit - 110'000 && idle <= kLimit));
  take(1, 99'000);
  CHECK(pool->idle_bytes() == idle - held.back()->capacity());
  take(20, 50'000);
  CHECK(pool->idle_bytes() <= kLimit / 4);
  pool.reset();  // buffers that are in use must stay valid after the pool is destroyed
  held.back()->assign(50'000, 'x');
}

TEST_CASE("F-X04: a frame length is refused if it is negative or above the limit", "[net]") {
  const auto refused = [](const std::string& length) {
    FrameReader reader(1000);
    absl::string_view bytes(length);
    const bool refused = !reader.Next(&bytes).ok();
    CHECK(reader.memory() <= 1000);
    return refused;
  };
  CHECK_FALSE(refused(std::string("\x00\x00\x03\xe8", 4)));
  CHECK(refused(std::string("\x00\x00\x03\xe9", 4)));
  CHECK(refused(std::string("\x7f\xff\xff\xff", 4)));
  CHECK(refused(std::string("\x80\x00\x00\x00", 4)));
  CHECK(refused(std::string("\xff\xff\xff\xff", 4)));
}

TEST_CASE("A frame's memory outlives its reader", "[net]") {
  Frame kept;
  {
    FrameReader reader(1000);
    const std::string bytes = Framed("records");
    absl::string_view rest(bytes);
    kept = **reader.Next(&rest);
  }
  CHECK(kept.bytes == "records");
}

#if !defined(__SANITIZE_ADDRESS__) && !defined(__SANITIZE_THREAD__)  // sanitizers need terabytes of address space
// Returns 0 if the reader reports that it is out of memory. Call it in a child process, because it limits the memory of
// the whole process.
int ReadWithoutMemory() {
  const rlimit little{256u << 20, 256u << 20};
  if (::setrlimit(RLIMIT_AS, &little) != 0) return 10;
  FrameReader reader(1u << 30);
  const std::string part(1 << 20, 'x');
  absl::string_view length("\x3f\xff\xff\xff", 4);
  if (!reader.Next(&length).ok()) return 11;
  for (int i = 0; i < 1000; ++i) {
    absl::string_view bytes = part;
    const auto frame = reader.Next(&bytes);
    if (!frame.ok()) return absl::IsResourceExhausted(frame.status()) ? 0 : 12;
  }
  return 13;
}

TEST_CASE("Running out of memory for a frame returns an error instead of crashing", "[net]") {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(ReadWithoutMemory());
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  REQUIRE(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
}
#endif

}  // namespace
}  // namespace quorate::net
