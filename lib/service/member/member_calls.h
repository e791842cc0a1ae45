// File: service/member/member_calls.h
//
// What the blocking calls of a QuorumNode and of a LeaderContext share.
//
// Any thread may call the functions.
#ifndef QUORATE_SERVICE_MEMBER_MEMBER_CALLS_H_
#define QUORATE_SERVICE_MEMBER_MEMBER_CALLS_H_

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/time/time.h"
#include "quorate/quorum_node.h"

namespace quorate::service {

absl::Status CheckMayBlock(const QuorumNode& node);
// How long a blocking call waits for its result, which comes from the apply thread and so may never come.
absl::Duration PatienceFor(absl::Duration timeout);
// The error of a write that has no result by then.
absl::Status WriteIsLate();

// `is_awaited` is as in StateQuery.
void BeginRead(QuorumNode& node, absl::AnyInvocable<void()> read, absl::Duration timeout,
               absl::AnyInvocable<bool()> is_awaited, absl::AnyInvocable<void(absl::Status) &&> done);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_MEMBER_CALLS_H_
