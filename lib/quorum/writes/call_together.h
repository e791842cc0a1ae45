// File: quorum/writes/call_together.h
//
// Lets calls that have arrived together share one batch and one read round. The first would otherwise leave alone.
//
// Thread-safe.
#ifndef QUORATE_QUORUM_WRITES_CALL_TOGETHER_H_
#define QUORATE_QUORUM_WRITES_CALL_TOGETHER_H_

#include "absl/functional/function_ref.h"
#include "quorate/quorum_node.h"

namespace quorate::quorum {

// `make_calls` starts calls of `node`, which handles no event meanwhile. So it must not wait for their results.
void CallTogether(QuorumNode& node, absl::FunctionRef<void()> make_calls);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_WRITES_CALL_TOGETHER_H_
