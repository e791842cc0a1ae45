// Sends sd_notify datagrams to systemd, if systemd started this process. Also detects whether standard error goes to
// the systemd journal. If the environment has no NOTIFY_SOCKET, nothing is sent.
//
// Calls must come from one thread at a time.
#ifndef QUORATE_CLI_SERVER_SYSTEMD_H_
#define QUORATE_CLI_SERVER_SYSTEMD_H_

#include <string>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "cli/server/container_environment.h"

namespace quorate::cli {

class Systemd {
 public:
  explicit Systemd(const Environment& environment);
  ~Systemd();
  Systemd(const Systemd&) = delete;
  Systemd& operator=(const Systemd&) = delete;

  // The text appears in `systemctl status`.
  void Status(absl::string_view text);
  void Ready(absl::string_view text);
  // Asks systemd to allow at least `limit` for the shutdown, regardless of the unit's own timeout.
  void Stopping(absl::Duration limit);
  void PingWatchdog() { Send("WATCHDOG=1"); }

  // How often the caller must call PingWatchdog. Infinite if the unit has no watchdog.
  [[nodiscard]] absl::Duration watchdog_interval() const { return watchdog_interval_; }
  [[nodiscard]] bool logs_to_journal() const { return logs_to_journal_; }

 private:
  void Send(absl::string_view message) const;

  std::string address_;
  int socket_ = -1;
  absl::Duration watchdog_interval_ = absl::InfiniteDuration();
  bool logs_to_journal_ = false;
  std::string status_;
};

}  // namespace quorate::cli

#endif  // QUORATE_CLI_SERVER_SYSTEMD_H_
