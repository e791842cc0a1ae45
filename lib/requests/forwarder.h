// File: requests/forwarder.h
//
// Delivers a request to the active controller: directly if it is on this node, otherwise over RPC. While no controller
// is active the request waits, because an election is usually shorter than the caller's timeout.
//
// The caller gets exactly one response, by the deadline, with an accurate outcome. A request is resent only if it is
// idempotent, or after an error that says "not applied". If the response to any other request is lost, the caller gets
// the outcome "unknown".
//
// A broker's own request doesn't wait for a deposed controller, which may hang: once another leader is known, it is
// treated as if its connection had broken.
//
// A request travels at most one hop. It is marked as forwarded, and the node that receives a marked request must decide
// or refuse it. So two nodes that each take the other for the leader can't pass a request back and forth. The service
// (service.h) adds the client's identity.
//
// Thread-safe. Responses arrive on any thread, never with a lock held. `executor` runs retries and deadlines.
#ifndef QUORATE_REQUESTS_FORWARDER_H_
#define QUORATE_REQUESTS_FORWARDER_H_

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "base/call_context.h"
#include "quorate/environment.h"
#include "quorate/state_machine.h"
#include "quorate/status.h"
#include "quorate/transport.h"

namespace quorate::requests {

struct ControllerCall {
  std::string method;
  std::shared_ptr<const void> request;   // the struct, for the handler on this node
  std::function<std::string()> payload;  // encodes the request for another node
  absl::Duration timeout;
  bool here_or_nowhere = false;                    // another node forwarded it, so don't forward it again
  bool mark = false;                               // mark it as forwarded when sending it (admin requests)
  bool idempotent = false;                         // may be resent even if an earlier attempt may have arrived
  std::shared_ptr<const CallContext> client = {};  // for the handler on this node
};

// Has `value` if this node made the response, and `bytes` if another node did.
struct ControllerResponse {
  std::shared_ptr<void> value;
  std::string bytes;
};
using ControllerReply = absl::AnyInvocable<void(absl::StatusOr<ControllerResponse>) &&>;

class Forwarder : public std::enable_shared_from_this<Forwarder> {
 public:
  // The limit on requests that are waiting or in flight. Further requests fail with kOverloaded.
  static constexpr size_t kPendingMax = 1u << 16;

  // Handles a call on this node, as the active controller.
  using LocalHandler = absl::AnyInvocable<void(ControllerCall, ControllerReply)>;
  // Calls back, on any thread, with an error message that explains why there is no leader.
  using NoLeaderText = absl::AnyInvocable<void(absl::AnyInvocable<void(std::string) &&>)>;

  // `clock`, `executor` and `client` must stay valid until Stop has returned and the last RPC response has arrived.
  static std::shared_ptr<Forwarder> Make(NodeId self, Clock* clock, Executor* executor, RpcClient* client,
                                         size_t waiting_max, LocalHandler local, NoLeaderText no_leader_text);

  void Send(ControllerCall call, ControllerReply reply);

  // `active_here`: this node's controller takes requests.
  void OnLeadership(const Leadership& leadership, bool active_here);

  // Refuses new calls. Waiting calls fail as "not applied", and calls in flight as "unknown". `why` is a clause such as
  // "this node is shutting down". Only the first Stop has an effect.
  void Stop(Reason reason, const std::string& why);
  // Call it after Stop. Waits until no thread is inside the local handler or the RPC client; neither is used
  // afterwards. Calling it from inside one of them would deadlock.
  void Drain();

 private:
  struct Pending {
    uint64_t id = 0;
    ControllerCall call;
    ControllerReply reply;
    Instant deadline;
    Executor::TimerId timer = Executor::kNoTimer;
    bool waiting = false;  // true while it waits for a controller or a retry; false while in flight
    uint64_t wait_round = 0;
    uint64_t attempt = 0;      // responses to earlier attempts are ignored
    NodeId sent_to = kNoNode;  // while it is in flight to another node
    absl::Duration pause = absl::ZeroDuration();
    absl::Status last_error;        // the error of the last attempt
    bool may_have_arrived = false;  // an earlier attempt ended with an unknown outcome
  };
  using PendingPtr = std::shared_ptr<Pending>;

  Forwarder(NodeId self, Clock* clock, Executor* executor, RpcClient* client, size_t waiting_max, LocalHandler local,
            NoLeaderText no_leader_text);

  void Try(const PendingPtr& pending);
  void OnAnswer(const PendingPtr& pending, uint64_t generation, absl::StatusOr<ControllerResponse> answer);
  // Returns false if the attempt has already ended.
  bool EndAttempt(const PendingPtr& pending, uint64_t attempt);
  void OnDeadline(const PendingPtr& pending);
  void Finish(const PendingPtr& pending, absl::StatusOr<ControllerResponse> answer);
  // The next two need mutex_ held. WaitLocked returns false if too many calls are already waiting.
  bool WaitLocked(const PendingPtr& pending, absl::Duration retry_in);
  absl::Status NotHereError() const;

  const NodeId self_;
  Clock* const clock_;
  Executor* const executor_;
  RpcClient* const client_;
  const size_t waiting_max_;
  LocalHandler local_;           // must be thread-safe
  NoLeaderText no_leader_text_;  // must be thread-safe

  std::mutex mutex_;      // guards all below, and the fields of each Pending
  absl::Status stopped_;  // OK until Stop; then the error that new calls get
  Leadership leadership_;
  bool active_here_ = false;
  uint64_t generation_ = 0;  // counts the changes of leadership_ and active_here_
  uint64_t last_id_ = 0;
  std::map<uint64_t, PendingPtr> pending_;  // all calls that have no response yet
  size_t waiting_ = 0;
  int calling_out_ = 0;  // threads that are in the local handler or the client
  std::condition_variable called_out_;
};

}  // namespace quorate::requests

#endif  // QUORATE_REQUESTS_FORWARDER_H_
