// File: node/coordinator_call.h
//
// One request of an in-process consumer to its group's coordinator: the leader of the group's partition of
// __consumer_offsets (K-M7), here or on another broker. Transient errors are retried until a deadline: the topic
// doesn't exist yet (it is then created), the partition has no leader, or the coordinator is still loading.
#ifndef QUORATE_NODE_COORDINATOR_CALL_H_
#define QUORATE_NODE_COORDINATOR_CALL_H_

#include <memory>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "groups/requests.h"
#include "node/record_access.h"
#include "wire/errors.h"

namespace quorate::node {

class CoordinatorCall : public std::enable_shared_from_this<CoordinatorCall> {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<groups::Response>) &&>;

  // `request`: OffsetCommit or OffsetFetch, with the names and ids of its topics. `done` runs on any thread, perhaps
  // inside the call, and must not block. It runs once, unless the node ends first. An error in the response goes to the
  // caller unless it is transient.
  static void Begin(std::shared_ptr<RecordAccess> access, groups::Request request, Instant deadline, Done done);

  CoordinatorCall(std::shared_ptr<RecordAccess> access, groups::Request request, Instant deadline, Done done)
      : access_(std::move(access)), request_(std::move(request)), deadline_(deadline), done_(std::move(done)) {}

 private:
  void Look();
  void LookLater(absl::Status why);
  void Ask(const RecordAccess::Parts& node, int32_t partition, NodeId coordinator);
  void OnAnswer(groups::Response response);
  [[nodiscard]] bool KnowsTopics() const;

  const std::shared_ptr<RecordAccess> access_;
  const groups::Request request_;
  const Instant deadline_;
  Done done_;
};

// The first error in a response to either request; 0: none.
wire::ErrorCode ErrorIn(const groups::Response& response);

}  // namespace quorate::node

#endif  // QUORATE_NODE_COORDINATOR_CALL_H_
