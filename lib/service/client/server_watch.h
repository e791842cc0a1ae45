// File: service/client/server_watch.h
//
// Judges a server at which a client's calls wait, by what the members say about the leader (M-80). Silence alone
// proves nothing, because the server may be slow or far away. It only makes the client ask.
//
// Not thread-safe.
#ifndef QUORATE_SERVICE_CLIENT_SERVER_WATCH_H_
#define QUORATE_SERVICE_CLIENT_SERVER_WATCH_H_

#include <optional>
#include <utility>

#include "absl/time/time.h"
#include "absl/types/span.h"
#include "service/client/leader_poll.h"

namespace quorate::service {

// After this much silence, a client asks who leads. Followers take longer to give a leader up.
inline constexpr absl::Duration kSilenceBeforePoll = absl::Milliseconds(60);

class ServerWatch {
 public:
  struct Verdict {
    // Set if the members are to be asked, at this interval.
    std::optional<absl::Duration> poll_interval = {};
    // Set if another member names another leader. Only then do the fields below count.
    std::optional<LeaderPoll::Report> witness = {};
    bool missed_election = false;  // that leader's epoch is newer than any that the server has acted on
    absl::Duration mute_for = {};  // the time since the witness's news, or since the server's last sign of life
    bool keeps_queries = false;    // it lives, and knows the witness's news or may yet learn them
  };

  // `epoch` is that of the hint which has led to the server.
  ServerWatch(Endpoint server, std::optional<Epoch> epoch) : server_(std::move(server)), epoch_(epoch) {}

  // A call at the server has ended. Only a successful proposal has an `epoch`.
  void OnResult(bool succeeded, std::optional<Epoch> epoch);
  // Call it periodically while calls wait at the server.
  Verdict Judge(Instant now, const LeaderPoll& poll, absl::Span<const Endpoint> members);

  [[nodiscard]] const Endpoint& server() const { return server_; }
  // If false, the connection may still be opening.
  [[nodiscard]] bool has_served() const { return has_served_; }

 private:
  const Endpoint server_;
  std::optional<Epoch> epoch_;
  std::optional<Epoch> epoch_before_silence_;
  bool has_served_ = false;
  std::optional<Instant> silent_since_;
  std::optional<Instant> doubted_since_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_SERVER_WATCH_H_
