// File: service/client/leader_poll.h
//
// Asks proposal services who leads, and remembers each one's last response. The questions use connections of their own,
// so they don't queue behind proposals. Each server has at most one open question.
//
// A refusal names no leader, but still shows that the server lives.
//
// Thread-safe, except that Ask and Close must not overlap.
#ifndef QUORATE_SERVICE_CLIENT_LEADER_POLL_H_
#define QUORATE_SERVICE_CLIENT_LEADER_POLL_H_

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "base/succession.h"
#include "quorate/environment.h"
#include "quorate/status.h"
#include "quorate/transport.h"

namespace quorate::service {

// A server that is asked this often shows several times within kReplacedLeaderGrace that it lives.
inline constexpr absl::Duration kLifeSignInterval = absl::Milliseconds(200);
// A server that leaves the question open for longer no longer keeps its queries from its successor.
inline constexpr absl::Duration kLifeSignPatience = absl::Milliseconds(150);

class LeaderPoll {
 public:
  struct Report {
    Endpoint server = {};
    Instant at = {};
    LeaderHint leader = {};  // the id is kNoNode if the server named no leader
  };

  LeaderPoll(Clock* clock, absl::string_view group, absl::Duration connect_timeout, std::unique_ptr<RpcClient> rpc);

  // Does nothing if the server's last question is still open, or was asked less than `interval` ago.
  void Ask(const Endpoint& server, absl::Duration interval);
  // Ends the open questions. Ask must not be called afterwards.
  void Close() { rpc_.reset(); }

  // The server's last response, unless it came before `since`.
  [[nodiscard]] std::optional<Report> ReportOf(const Endpoint& server, Instant since) const;
  // Whether the server has left a question open for longer than `patience`.
  [[nodiscard]] bool IsOverdue(const Endpoint& server, absl::Duration patience) const;
  // For how long a replaced leader may be mute before its calls end as unknown. If it has never answered, the
  // connection gets the time to fail first, because that proves that the calls weren't applied.
  [[nodiscard]] absl::Duration Grace(bool has_answered) const { return has_answered ? kReplacedLeaderGrace : timeout_; }

 private:
  struct Polled {
    bool is_open = false;
    std::optional<Instant> asked_at;
    std::optional<Report> report;
    bool has_failed = false;  // the last question got an error
  };

  void OnResponse(const Endpoint& server, const absl::StatusOr<std::string>& response);

  Clock* const clock_;
  const std::string method_;
  const absl::Duration timeout_;

  mutable Mutex mutex_;
  std::map<std::string, Polled> polled_ QUORATE_GUARDED_BY(mutex_);  // by address
  std::unique_ptr<RpcClient> rpc_;  // is last, because its destructor waits for OnResponse
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_LEADER_POLL_H_
