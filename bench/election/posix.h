// Descriptors, child processes and lines on pipes.
#ifndef QUORATE_BENCH_ELECTION_POSIX_H_
#define QUORATE_BENCH_ELECTION_POSIX_H_

#include <poll.h>
#include <sys/types.h>

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"

namespace quorate::bench {

class OwnedFd {
 public:
  OwnedFd() = default;
  explicit OwnedFd(int fd) : fd_(fd) {}
  OwnedFd(OwnedFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  OwnedFd& operator=(OwnedFd&& other) noexcept {
    std::swap(fd_, other.fd_);
    return *this;
  }
  ~OwnedFd();
  [[nodiscard]] int get() const { return fd_; }
  [[nodiscard]] bool is_open() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
};

struct LineReader {
  // Reads once, and passes on each line that is complete. Closes `fd` at the end of the input.
  void Read(absl::FunctionRef<void(const std::string&)> on_line);

  OwnedFd fd;
  std::string partial;
};

struct Child {
  void Tell(const std::string& line) const;

  pid_t pid = -1;
  OwnedFd input;
  LineReader output;
};

// Without `pipe_output`, the child shares our standard output. `prepare` runs in the child, and may only make system
// calls. If it returns false, the child ends.
absl::StatusOr<Child> Spawn(std::vector<std::string> command, bool pipe_output, absl::FunctionRef<bool()> prepare);

// Waits for an event until `nanos` on the monotonic clock. It waits at most 0.1 s, so that a loop sees its stop flag.
void PollUntil(std::vector<pollfd>& polled, int64_t nanos);

// Rewrites the last line of a terminal; "" clears it. It prints nothing if standard error isn't a terminal.
void ShowProgress(const std::string& text);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_POSIX_H_
