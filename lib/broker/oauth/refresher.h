// File: broker/oauth/refresher.h
//
// Repeats a fetch on a thread of its own: when the last result says so, with a backoff after a failure, and on request.
// However many requests there are, they cause at most one fetch per second.
//
// Thread-safe.
#ifndef QUORATE_BROKER_OAUTH_REFRESHER_H_
#define QUORATE_BROKER_OAUTH_REFRESHER_H_

#include <cstdint>
#include <functional>
#include <memory>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/mutex.h"
#include "base/retry.h"
#include "broker/oauth/issuer_client.h"
#include "quorate/environment.h"
#include "quorate/security.h"

namespace quorate::oauth {

class Refresher {
 public:
  // Returns the time until the next fetch.
  using Job = std::function<absl::StatusOr<absl::Duration>()>;
  // The fetches are numbered from 1.
  using Ticket = uint64_t;

  explicit Refresher(const OAuthEndpoint& endpoint)
      : client_(endpoint), backoff_(endpoint.backoff_min, endpoint.backoff_max) {}
  ~Refresher() { Stop(); }

  // The job does its fetch with this client.
  IssuerClient& client() { return client_; }

  // Runs `job` at once, and then again and again. Call it once. It fails if there is no thread.
  absl::Status Start(Job job);
  // Cancels a running fetch, and waits until the job has returned.
  void Stop();

  // Asks for a fetch that begins after this call, and returns its number.
  Ticket Request();
  // Returns false once that fetch has succeeded or failed, or can no longer happen.
  [[nodiscard]] bool IsPending(Ticket ticket);

 private:
  void Run(const Job& job);

  IssuerClient client_;
  Backoff backoff_;  // only Run uses it

  Mutex mutex_;
  CondVar changed_;
  std::unique_ptr<Executor> thread_ QUORATE_GUARDED_BY(mutex_);  // null if no job runs or will run
  Ticket begun_ QUORATE_GUARDED_BY(mutex_) = 0;
  Ticket ended_ QUORATE_GUARDED_BY(mutex_) = 0;
  Ticket requested_ QUORATE_GUARDED_BY(mutex_) = 0;
};

}  // namespace quorate::oauth

#endif  // QUORATE_BROKER_OAUTH_REFRESHER_H_
