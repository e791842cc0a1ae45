// File: requests/server_calls.h
//
// Blocking RPCs for the tools' clients (admin_client.cc, maintenance_client.cc). Tries the servers in turn over
// RpcClient until one responds or the timeout passes. This class decides which failures are safe to retry.
//
// Thread-safe.
#ifndef QUORATE_REQUESTS_SERVER_CALLS_H_
#define QUORATE_REQUESTS_SERVER_CALLS_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/admin_client.h"
#include "quorate/transport.h"
#include "quorate/voter_change.h"

namespace quorate::requests {

// The effect of a call, which determines when it can be retried safely.
enum class Effect {
  kNone,        // read-only
  kOnce,        // a change; retried only if it was certainly not applied
  kIdempotent,  // a change that succeeds if it is already in effect
};

class ServerCalls {
 public:
  using Progress = std::function<void(const PendingVoterChange&)>;

  static absl::Status Check(const AdminClientOptions& options);
  explicit ServerCalls(AdminClientOptions options);  // `options` must have passed Check

  absl::StatusOr<std::string> Send(const char* method, const std::string& payload, Effect effect) const {
    return SendUntil(servers_, method, payload, effect, timeout_, nullptr);
  }
  // `on_progress` reports on a quorum change, which may take long. Null for all other calls.
  absl::StatusOr<std::string> SendUntil(const std::vector<Endpoint>& servers, const char* method,
                                        const std::string& payload, Effect effect, absl::Duration timeout,
                                        const Progress& on_progress) const;

  [[nodiscard]] const std::vector<Endpoint>& servers() const { return servers_; }
  [[nodiscard]] absl::Duration timeout() const { return timeout_; }

 private:
  struct Flight;
  absl::StatusOr<std::string> CallOnce(const Endpoint& server, const char* method, const std::string& payload,
                                       absl::Duration timeout, const Progress& on_progress) const;
  void RequestProgress(const Endpoint& server, const std::shared_ptr<Flight>& flight) const;

  const std::vector<Endpoint> servers_;
  const absl::Duration timeout_;
  const std::unique_ptr<RpcClient> rpc_;
};

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_SERVER_CALLS_H_
