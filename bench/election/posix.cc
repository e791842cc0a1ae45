#include "posix.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "member_trace.h"

namespace quorate::bench {

OwnedFd::~OwnedFd() {
  if (is_open()) close(fd_);
}

void LineReader::Read(absl::FunctionRef<void(const std::string&)> on_line) {
  char buffer[16 * 1024];
  const ssize_t got = read(fd.get(), buffer, sizeof(buffer));
  if (got <= 0) {
    if (got == 0 || errno != EINTR) fd = OwnedFd();
    return;
  }
  partial.append(buffer, static_cast<size_t>(got));
  for (size_t end; (end = partial.find('\n')) != std::string::npos; partial.erase(0, end + 1)) {
    on_line(partial.substr(0, end));
  }
}

void Child::Tell(const std::string& line) const {
  // A short line fits into the pipe, and the child's end is noticed elsewhere.
  (void)!write(input.get(), (line + "\n").data(), line.size() + 1);
}

absl::StatusOr<Child> Spawn(std::vector<std::string> command, bool pipe_output, absl::FunctionRef<bool()> prepare) {
  std::vector<char*> argv;
  for (std::string& word : command) argv.push_back(word.data());
  argv.push_back(nullptr);
  const std::string failure = "election: can't start " + command.front() + "\n";
  int in[2] = {-1, -1}, out[2] = {-1, -1};
  const bool piped = pipe2(in, O_CLOEXEC) == 0 && (!pipe_output || pipe2(out, O_CLOEXEC) == 0);
  const OwnedFd its_input(in[0]), its_output(out[1]);
  Child child{piped ? fork() : -1, OwnedFd(in[1]), {OwnedFd(out[0]), ""}};
  if (child.pid < 0) return absl::ErrnoToStatus(errno, "can't start a process");
  if (child.pid > 0) return child;
  dup2(its_input.get(), STDIN_FILENO);
  if (pipe_output) dup2(its_output.get(), STDOUT_FILENO);
  if (prepare()) execvp(argv[0], argv.data());
  (void)!write(STDERR_FILENO, failure.data(), failure.size());
  _exit(127);
}

void PollUntil(std::vector<pollfd>& polled, int64_t nanos) {
  const timespec wait{0, std::clamp<int64_t>(nanos - NowNanos(), 0, 100'000'000)};
  for (pollfd& one : polled) one.revents = 0;
  ppoll(polled.data(), polled.size(), &wait, nullptr);
}

void ShowProgress(const std::string& text) {
  if (isatty(STDERR_FILENO) != 0) std::fprintf(stderr, "\r\033[K%.79s", text.c_str());
}

}  // namespace quorate::bench
