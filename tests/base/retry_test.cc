#include "base/retry.h"

#include <cstdint>
#include <set>

#include "support/catch.h"

namespace quorate {
namespace {

absl::Status Error(Reason reason, Outcome outcome = Outcome::kNotApplied) { return MakeError(reason, outcome, "x"); }

TEST_CASE("An error is retriable if the same call may succeed later on the same node") {
  const std::set<Reason> retriable = {Reason::kNotLeader,        Reason::kNoLeader,      Reason::kLeadershipLost,
                                      Reason::kDeadlineExceeded, Reason::kOverloaded,    Reason::kShuttingDown,
                                      Reason::kUnreachable,      Reason::kChangePending, Reason::kLeaderNotReady,
                                      Reason::kNotCaughtUp,      Reason::kUnsafeChange,  Reason::kDiskFull};
  for (int i = 0; i <= static_cast<int>(Reason::kSessionExpired); ++i) {
    const auto reason = static_cast<Reason>(i);
    INFO(ToString(reason));
    CHECK(IsRetriable(Error(reason)) == retriable.contains(reason));
  }
  CHECK_FALSE(IsRetriable(absl::OkStatus()));
  CHECK_FALSE(IsRetriable(absl::UnavailableError("not quorate's")));
}

TEST_CASE("A call with an unknown outcome is retried only if it is idempotent") {
  const absl::Status lost = Error(Reason::kLeadershipLost, Outcome::kUnknown);
  CHECK_FALSE(MayTryAgain(lost, false, {RetryCondition::kOtherNode}));
  CHECK(MayTryAgain(lost, true, {RetryCondition::kOtherNode}));
  CHECK(MayTryAgain(Error(Reason::kLeadershipLost), false, {RetryCondition::kOtherNode}));
}

TEST_CASE("A call is retried only if its caller can meet the error's retry condition") {
  CHECK(MayTryAgain(Error(Reason::kOverloaded), false, {RetryCondition::kOtherNode, RetryCondition::kQueueSpace}));
  CHECK_FALSE(MayTryAgain(Error(Reason::kOverloaded), false, {RetryCondition::kOtherNode}));
  // The call will never succeed on a halted node, but it may succeed on another node.
  CHECK(MayTryAgain(Error(Reason::kHalted), false, {RetryCondition::kNeverThisNode}));
  CHECK_FALSE(MayTryAgain(Error(Reason::kInvalidArgument), true,
                          {RetryCondition::kOtherNode, RetryCondition::kNeverThisNode, RetryCondition::kQueueSpace}));
}

TEST_CASE("kUnreachable is retried on another node, but kUnreachable with a Kafka error code needs an operator") {
  StatusDetail detail;
  detail.reason = Reason::kUnreachable;
  detail.outcome = Outcome::kNotApplied;
  CHECK(RetryConditionOf(MakeError(detail, "connection refused")) == RetryCondition::kOtherNode);
  detail.kafka_error = 7;
  CHECK(RetryConditionOf(MakeError(detail, "nobody answers at the newcomer's endpoint")) == RetryCondition::kOperator);
}

TEST_CASE("A status from outside quorate counts as a connection error, unless the method is unimplemented") {
  CHECK(RetryConditionOf(absl::UnavailableError("reset")) == RetryCondition::kConnection);
  CHECK(RetryConditionOf(absl::UnimplementedError("no such method")) == RetryCondition::kNone);
}

TEST_CASE("Kafka's transient errors are retriable") {
  for (const int16_t error : {3, 5, 6, 7, 13, 14, 15, 16, 19, 20, 56, 74, 75, 78, 88}) {
    INFO(error);
    CHECK(RetryConditionOfKafkaError(error) != RetryCondition::kNone);
  }
  for (const int16_t error : {-1, 0, 1, 2, 10, 17, 18, 22, 25, 35, 36, 42, 45, 47, 87}) {
    INFO(error);
    CHECK(RetryConditionOfKafkaError(error) == RetryCondition::kNone);
  }
}

}  // namespace
}  // namespace quorate
