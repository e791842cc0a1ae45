// File: service/member/run_until_signalled.h
//
// The wait in RunUntilSignalled of a QuorumMember, a QuorumHost and a ClusterMember.
//
// Thread-safe.
#ifndef QUORATE_SERVICE_MEMBER_RUN_UNTIL_SIGNALLED_H_
#define QUORATE_SERVICE_MEMBER_RUN_UNTIL_SIGNALLED_H_

#include "absl/functional/function_ref.h"

namespace quorate::service {

// Blocks until the process gets SIGTERM or SIGINT, or until `has_ended` returns true.
void AwaitStopSignal(absl::FunctionRef<bool()> has_ended);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_RUN_UNTIL_SIGNALLED_H_
