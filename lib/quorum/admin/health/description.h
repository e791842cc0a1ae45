// File: quorum/admin/health/description.h
//
// Describes the quorum as this node sees it, for QuorumNode::Describe.
//
// Call it only on the engine's strand.
#ifndef QUORATE_QUORUM_ADMIN_HEALTH_DESCRIPTION_H_
#define QUORATE_QUORUM_ADMIN_HEALTH_DESCRIPTION_H_

#include "quorum/state/apply/commit_feed.h"
#include "quorum/state/state_context.h"

namespace quorate::quorum {

QuorumDescription DescribeQuorum(const StateContext& context, const CommitFeed& feed);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_ADMIN_HEALTH_DESCRIPTION_H_
