#include "cli/server/systemd.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "cli/common/context.h"
#include "quorate/text.h"

namespace quorate::cli {

Systemd::Systemd(const Environment& environment) {
  const auto variable = [&environment](const std::string& name) {
    const auto found = environment.find(name);
    return found == environment.end() ? std::string() : found->second;
  };
  // A service's child process inherits JOURNAL_STREAM even if its standard error is redirected. So check that the
  // variable matches the device and inode of standard error.
  struct stat stream {};
  logs_to_journal_ = ::fstat(STDERR_FILENO, &stream) == 0 &&
                     variable("JOURNAL_STREAM") == absl::StrCat(stream.st_dev, ":", stream.st_ino);

  address_ = variable("NOTIFY_SOCKET");
  if (address_.empty() || address_.size() >= sizeof(sockaddr_un::sun_path)) return;
  if (address_.front() == '@') address_.front() = '\0';  // an abstract socket
  // Open the socket in advance, so that the node can still ping systemd's watchdog if it runs out of file descriptors.
  socket_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  const std::string watched = variable("WATCHDOG_PID");
  int64_t micros = 0;
  if (absl::SimpleAtoi(variable("WATCHDOG_USEC"), &micros) && micros > 0 &&
      (watched.empty() || watched == absl::StrCat(::getpid()))) {
    watchdog_interval_ = std::max(absl::Microseconds(micros) / 3, absl::Milliseconds(10));
  }
}

Systemd::~Systemd() {
  if (socket_ >= 0) ::close(socket_);
}

void Systemd::Status(absl::string_view text) {
  if (text == status_) return;
  status_ = std::string(text);
  Send(absl::StrCat("STATUS=", ReadableText(text)));
}

void Systemd::Ready(absl::string_view text) { Send(absl::StrCat("READY=1\nSTATUS=", ReadableText(text))); }

void Systemd::Stopping(absl::Duration limit) {
  Send(absl::StrCat("STOPPING=1\nSTATUS=handing over\nEXTEND_TIMEOUT_USEC=", absl::ToInt64Microseconds(limit)));
}

// This function ignores errors, because systemd's own timeouts handle a lost datagram.
void Systemd::Send(absl::string_view message) const {
  if (socket_ < 0) return;
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  address_.copy(to.sun_path, address_.size());
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
  ::sendto(socket_, message.data(), message.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to), length);
}

}  // namespace quorate::cli
