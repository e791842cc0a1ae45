// File: base/retry.h
//
// Decides which errors allow a retry. Every retry loop in quorate uses the functions in this file, and so does
// IsRetriable.
//
// A retry must be safe, which means that the call is idempotent, or that the error proves the call had no effect
// (Outcome::kNotApplied). A retry must also have a chance to succeed. The functions below map each error to a
// RetryCondition, and each caller lists the conditions under which it retries. For example, a caller lists kOtherNode
// if it is able to send the call to another node. A caller omits kPendingOperation if it doesn't want to wait for other
// operations to finish.
//
//   if (MayTryAgain(error, call.idempotent, {RetryCondition::kOtherNode, RetryCondition::kNeverThisNode})) …
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_RETRY_H_
#define QUORATE_BASE_RETRY_H_

#include <algorithm>
#include <cstdint>
#include <initializer_list>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate {

// Says what must change before a failed call can succeed.
enum class RetryCondition : uint8_t {
  kNone,              // a retry can't succeed; the call itself must change
  kOtherNode,         // the caller must try another node, or the same node after an election
  kNeverThisNode,     // the caller must try another node; this node won't accept the call in this epoch
  kQueueSpace,        // a full queue must drain
  kPendingOperation,  // an operation in flight must end first; waiting is enough
  kLongerTimeout,     // the call needs a longer timeout
  kFreshMetadata,     // the node that received the call needs fresher metadata
  kOperator,          // an operator must act: start a node, free disk space
  kConnection,        // the connection must work again; it failed before a response arrived
};

constexpr RetryCondition RetryConditionOf(Reason reason) {
  switch (reason) {
    case Reason::kNotLeader:
    case Reason::kNoLeader:
    case Reason::kLeadershipLost:
    case Reason::kShuttingDown:
    case Reason::kUnreachable:
      return RetryCondition::kOtherNode;
    case Reason::kEpochMismatch:
    case Reason::kHalted:
      return RetryCondition::kNeverThisNode;
    case Reason::kOverloaded:
      return RetryCondition::kQueueSpace;
    case Reason::kChangePending:
    case Reason::kLeaderNotReady:
      return RetryCondition::kPendingOperation;
    case Reason::kDeadlineExceeded:
      return RetryCondition::kLongerTimeout;
    case Reason::kNotCaughtUp:
    case Reason::kUnsafeChange:
    case Reason::kDiskFull:
      return RetryCondition::kOperator;
    case Reason::kUnspecified:
    case Reason::kInvalidArgument:
    case Reason::kTooLarge:
    case Reason::kWrongCluster:
    case Reason::kWrongReplica:
    case Reason::kStorage:
    case Reason::kCorruption:
    case Reason::kNotFormatted:
    case Reason::kInUse:
    case Reason::kRefused:
    case Reason::kVoterExists:
    case Reason::kVoterNotFound:
    case Reason::kVoterRemoved:
    case Reason::kUnsupportedVersion:
    case Reason::kNoEndpoint:
    case Reason::kSessionExpired:
      return RetryCondition::kNone;
  }
  return RetryCondition::kNone;
}

// Like RetryConditionOf, for the Kafka error codes that partitions and coordinators return.
constexpr RetryCondition RetryConditionOfKafkaError(int16_t error) {
  switch (error) {
    case kafka_errors::kLeaderNotAvailable:
    case kafka_errors::kNotLeaderOrFollower:
    case kafka_errors::kNetworkException:
    case kafka_errors::kCoordinatorNotAvailable:
    case kafka_errors::kNotCoordinator:
    case kafka_errors::kKafkaStorageError:  // a broker whose disk fails gives up its leadership
    case kafka_errors::kFencedLeaderEpoch:
    case kafka_errors::kUnknownLeaderEpoch:
      return RetryCondition::kOtherNode;
    case kafka_errors::kCoordinatorLoadInProgress:
    case kafka_errors::kNotEnoughReplicas:
    case kafka_errors::kNotEnoughReplicasAfterAppend:
    case kafka_errors::kOffsetNotAvailable:
    case kafka_errors::kUnstableOffsetCommit:
      return RetryCondition::kPendingOperation;
    case kafka_errors::kRequestTimedOut:
      return RetryCondition::kLongerTimeout;
    case kafka_errors::kUnknownTopicOrPartition:
      return RetryCondition::kFreshMetadata;
    default:
      return RetryCondition::kNone;
  }
}

// Whether the caller failed to connect to the node. Reason::kUnreachable alone doesn't prove a failed connection,
// because a leader also responds with kUnreachable when it can't reach a new voter. The two cases differ in one way:
// only the leader's response carries a Kafka error code.
inline bool WasNotReached(const absl::Status& error) {
  return ReasonOf(error) == Reason::kUnreachable && KafkaErrorOf(error) == 0;
}

inline RetryCondition RetryConditionOf(const absl::Status& error) {
  if (!DetailOf(error).has_value()) {
    return error.ok() || absl::IsUnimplemented(error) ? RetryCondition::kNone : RetryCondition::kConnection;
  }
  const Reason reason = ReasonOf(error);
  return reason == Reason::kUnreachable && !WasNotReached(error) ? RetryCondition::kOperator : RetryConditionOf(reason);
}

// `repeatable` means that it does no harm if the call takes effect twice.
inline bool MayTryAgain(const absl::Status& error, bool repeatable, std::initializer_list<RetryCondition> conditions) {
  if (!repeatable && OutcomeOf(error) != Outcome::kNotApplied) return false;
  return std::find(conditions.begin(), conditions.end(), RetryConditionOf(error)) != conditions.end();
}

// ---- Backoff --------------------------------------------------------------------------------------------------------
//
// Exponential backoff: the delay doubles with each retry, up to a maximum.
//
//   Backoff backoff(absl::Milliseconds(10), absl::Seconds(1));
//   executor->PostAt(now + backoff.Next(), retry);   // after a failure
//   backoff.Reset();                                 // after a success
//
// A Backoff only computes delays; the caller does the waiting. It is copyable, and not thread-safe.

class Backoff {
 public:
  Backoff(absl::Duration first, absl::Duration max) : first_(std::min(first, max)), max_(max), next_(first_) {}

  // Counts a failure, and returns the delay before the next attempt.
  absl::Duration Next() {
    const absl::Duration delay = next_;
    next_ = std::min(2 * next_, max_);
    return delay;
  }
  void Reset() { next_ = first_; }

 private:
  absl::Duration first_;
  absl::Duration max_;
  absl::Duration next_;
};

// Computes Backoff's delays for a caller that counts the failures itself. Returns `first` if `failures` is 0.
inline absl::Duration ExponentialBackoff(absl::Duration first, absl::Duration max, int failures) {
  absl::Duration delay = first;
  for (; failures > 0 && delay < max; --failures) delay *= 2;
  return std::min(delay, max);
}

}  // namespace quorate

#endif  // QUORATE_BASE_RETRY_H_
