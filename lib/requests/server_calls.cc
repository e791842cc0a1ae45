#include "requests/server_calls.h"

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "base/text.h"
#include "base/voter_check.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorate/transport_adapters.h"
#include "requests/admin_codec.h"
#include "requests/methods.h"

namespace quorate::requests {
namespace {

constexpr absl::Duration kRetryBackoff = absl::Milliseconds(100);
constexpr absl::Duration kRetryBackoffMax = absl::Seconds(2);  // even if a server suggests a longer backoff
constexpr absl::Duration kProgressInterval = absl::Milliseconds(500);
// With less than this left (or a quarter of the timeout), a caller that already has an error doesn't retry, because the
// retry would only time out.
constexpr absl::Duration kLastTryMin = absl::Seconds(1);

bool MayRepeat(const absl::Status& error, Effect effect) {
  if (MayTryAgain(error, effect != Effect::kOnce,
                  {RetryCondition::kOtherNode, RetryCondition::kNeverThisNode, RetryCondition::kQueueSpace}))
    return true;
  // A dry run reports the obstacle instead of waiting for it to clear.
  if (effect == Effect::kNone) return false;
  if (MayTryAgain(error, effect == Effect::kIdempotent, {RetryCondition::kPendingOperation})) return true;
  // Only one attempt timed out; a change may take longer than the longest attempt.
  return effect == Effect::kIdempotent && RetryConditionOf(error) == RetryCondition::kLongerTimeout;
}

absl::Status Explain(const Endpoint& server, const absl::Status& error) {
  StatusDetail detail = DetailOf(error).value_or(StatusDetail());
  if (WasNotReached(error)) {
    return MakeError(detail, absl::StrCat(error.message(), " (is the node running?)"));
  }
  return MakeError(detail, absl::StrCat(server.Address(), ": ", error.message()));
}

// Combines all errors, the most informative first: a node's own refusal ranks above a node that is down.
absl::Status Failure(const std::vector<absl::Status>& errors, absl::Duration timeout) {
  std::vector<absl::Status> heard;
  for (const absl::Status& error : errors) {
    if (!error.ok()) heard.push_back(error);
  }
  if (heard.empty()) {
    return MakeError(Reason::kDeadlineExceeded, Outcome::kNotApplied,
                     absl::StrCat("the timeout of ", ShownDuration(timeout), " left no time to ask a server"));
  }
  std::stable_partition(heard.begin(), heard.end(),
                        [](const absl::Status& error) { return ReasonOf(error) != Reason::kUnreachable; });
  std::string message(heard.front().message());
  for (size_t i = 1; i < heard.size(); ++i) absl::StrAppend(&message, "; ", heard[i].message());
  absl::StrAppend(&message, " (gave up after ", ShownDuration(timeout), ")");
  return MakeError(DetailOf(heard.front()).value_or(StatusDetail()), message);
}

}  // namespace

// A call in flight; shared with its callbacks, which may run late.
struct ServerCalls::Flight {
  std::mutex mutex;
  std::condition_variable changed;
  std::optional<absl::StatusOr<std::string>> response;
  bool asking = false;  // a progress request is in flight
  std::optional<PendingVoterChange> progress;
};

absl::Status ServerCalls::Check(const AdminClientOptions& options) {
  if (options.servers.empty()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an admin client needs at least one server (host:port)");
  }
  for (const Endpoint& server : options.servers) {
    if (const std::string fault = FindAddressFault(server); !fault.empty()) {
      return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, absl::StrCat("the list of servers ", fault));
    }
  }
  if (options.timeout <= absl::ZeroDuration() || options.timeout == absl::InfiniteDuration()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "an admin client's timeout must be positive and finite");
  }
  return absl::OkStatus();
}

ServerCalls::ServerCalls(AdminClientOptions options)
    : servers_(std::move(options.servers)),
      timeout_(options.timeout),
      rpc_(options.rpc != nullptr ? std::move(options.rpc) : NewGrpcRpcClient()) {}

// Tries the servers round-robin until one responds or the timeout passes.
absl::StatusOr<std::string> ServerCalls::SendUntil(const std::vector<Endpoint>& servers, const char* method,
                                                   const std::string& payload, Effect effect, absl::Duration timeout,
                                                   const Progress& on_progress) const {
  const Instant deadline = SystemClock()->Now() + timeout;
  std::vector<absl::Status> errors(servers.size());  // each server's last error
  absl::Duration backoff = kRetryBackoff;
  for (size_t attempt = 0;; ++attempt) {
    const size_t index = attempt % servers.size();
    const Endpoint& server = servers[index];
    const absl::Duration left = deadline - SystemClock()->Now();
    const bool heard = std::any_of(errors.begin(), errors.end(), [](const absl::Status& e) { return !e.ok(); });
    if (left <= absl::ZeroDuration() || (heard && left < std::min(timeout / 4, kLastTryMin))) {
      return Failure(errors, timeout);
    }
    absl::StatusOr<std::string> response = CallOnce(server, method, payload, left, on_progress);
    if (response.ok()) return response;
    const bool is_over = deadline - SystemClock()->Now() <= absl::ZeroDuration();
    if (!MayRepeat(response.status(), effect) ||
        (is_over && ReasonOf(response.status()) == Reason::kDeadlineExceeded)) {
      if (ReasonOf(response.status()) != Reason::kDeadlineExceeded) return response;
      return Explain(server, response.status());
    }
    if (const std::optional<StatusDetail> detail = DetailOf(response.status()); detail.has_value()) {
      backoff = std::clamp(detail->retry_after, backoff, kRetryBackoffMax);
    }
    errors[index] = Explain(server, response.status());
    // Back off after each round: all servers were tried, and something has to change first.
    if (index + 1 == servers.size()) {
      const absl::Duration rest = std::min(std::exchange(backoff, kRetryBackoff), deadline - SystemClock()->Now());
      if (rest <= absl::ZeroDuration()) return Failure(errors, timeout);
      std::mutex mutex;
      std::unique_lock<std::mutex> lock(mutex);
      std::condition_variable().wait_for(lock, absl::ToChronoNanoseconds(rest), [] { return false; });
    }
  }
}

absl::StatusOr<std::string> ServerCalls::CallOnce(const Endpoint& server, const char* method,
                                                  const std::string& payload, absl::Duration timeout,
                                                  const Progress& on_progress) const {
  auto flight = std::make_shared<Flight>();
  rpc_->Call(server, method, payload, timeout, [flight](absl::StatusOr<std::string> bytes) {
    const std::lock_guard<std::mutex> lock(flight->mutex);
    flight->response = std::move(bytes);
    flight->changed.notify_one();
  });
  std::unique_lock<std::mutex> lock(flight->mutex);
  const auto has_response = [&flight] { return flight->response.has_value(); };
  if (!on_progress) {
    flight->changed.wait(lock, has_response);
    return *std::move(flight->response);
  }
  while (!flight->changed.wait_for(lock, absl::ToChronoNanoseconds(kProgressInterval), has_response)) {
    const std::optional<PendingVoterChange> progress = std::exchange(flight->progress, std::nullopt);
    const bool ask = !std::exchange(flight->asking, true);
    lock.unlock();  // the callbacks below may run in place
    if (progress.has_value()) on_progress(*progress);
    if (ask) RequestProgress(server, flight);
    lock.lock();
  }
  return *std::move(flight->response);
}

void ServerCalls::RequestProgress(const Endpoint& server, const std::shared_ptr<Flight>& flight) const {
  rpc_->Call(server, kDescribeQuorum, "", kProgressInterval * 4, [flight](const absl::StatusOr<std::string>& bytes) {
    absl::StatusOr<QuorumDescription> quorum =
        bytes.ok() ? DecodeQuorum(*bytes) : absl::StatusOr<QuorumDescription>(bytes.status());
    const std::lock_guard<std::mutex> lock(flight->mutex);
    flight->asking = false;
    if (quorum.ok()) flight->progress = std::move(quorum->voter_change);
  });
}

}  // namespace quorate::requests
