// File: quorum/description.h
//
// The quorum as this node sees it, for QuorumNode::Describe.
//
// On the strand.
#ifndef QUORATE_QUORUM_DESCRIPTION_H_
#define QUORATE_QUORUM_DESCRIPTION_H_

#include "quorum/commit_feed.h"
#include "quorum/engine_context.h"

namespace quorate::quorum {

QuorumDescription DescribeQuorum(const EngineContext& context, const CommitFeed& feed);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_DESCRIPTION_H_
