#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <iostream>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "cli/program.h"
#include "quorate/admin_client.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace {

// What is there, as soon as there is something.
absl::StatusOr<std::optional<size_t>> ReadStandardInput(char* to, size_t size, absl::Duration timeout) {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  const int ready = ::poll(&input, 1, static_cast<int>(absl::ToInt64Milliseconds(timeout)));
  if (ready == 0 || (ready < 0 && errno == EINTR)) return std::nullopt;
  const ssize_t count = ::read(STDIN_FILENO, to, size);
  if (count >= 0) return static_cast<size_t>(count);
  if (errno == EINTR || errno == EAGAIN) return std::nullopt;
  return quorate::MakeError(quorate::Reason::kUnspecified, quorate::Outcome::kNotApplied,
                            absl::StrCat("the standard input can't be read: ", std::strerror(errno)));
}

// By the first of these that is set, as setlocale decides.
bool ShowsUtf8() {
  for (const char* name : {"LC_ALL", "LC_CTYPE", "LANG"}) {
    const char* value = std::getenv(name);
    if (value != nullptr && *value != '\0') return absl::StrContains(absl::AsciiStrToLower(value), "utf");
  }
  return false;
}

}  // namespace

int main(int argc, char** argv) {
  // `quorate topics --list | head -1` ends with a message, not with a signal.
  std::signal(SIGPIPE, SIG_IGN);
  quorate::cli::Context context;
  context.out = &std::cout;
  context.err = &std::cerr;
  context.files = quorate::PosixFileSystem();
  context.random = quorate::SystemRandom();
  context.clock = quorate::SystemClock();
  context.make_admin = [](quorate::AdminClientOptions options) {
    return quorate::AdminClient::Create(std::move(options));
  };
  context.read_input = ReadStandardInput;
  context.terminal = ::isatty(STDOUT_FILENO) == 1;
  context.utf8 = ShowsUtf8();
  context.interactive = context.terminal && ::isatty(STDIN_FILENO) == 1;
  const int exit_code = quorate::cli::RunProgram(std::vector<std::string>(argv, argv + argc), &context);
  if (!context.has_abandoned_threads) return exit_code;
  std::cout.flush();
  std::_Exit(exit_code);
}
