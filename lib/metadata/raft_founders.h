// File: metadata/raft_founders.h
//
// Which founders of a Raft partition have yet to begin (M-204; docs/internals/raft-topics.md has the argument).
//
// RaftGroupRecord::founders lists each such founder a second time, with an id that no disk has. A founder has that
// entry removed before it creates its replica. So the metadata tell a late founder from an older copy of its disk.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_METADATA_RAFT_FOUNDERS_H_
#define QUORATE_METADATA_RAFT_FOUNDERS_H_

#include <algorithm>
#include <cstdint>
#include <vector>

#include "metadata/records.h"

namespace quorate::metadata {

inline Founder YetToBegin(NodeId node) { return {node, DirectoryId(Uuid(0, 1))}; }

inline bool HasYetToBegin(const RaftGroupRecord& group, NodeId node) {
  return std::ranges::count(group.founders, YetToBegin(node)) > 0;
}

inline std::vector<Founder> FoundersOf(const RaftGroupRecord& group) {
  std::vector<Founder> founders = group.founders;
  std::erase_if(founders, [](const Founder& entry) { return entry == YetToBegin(entry.node); });
  return founders;
}

}  // namespace quorate::metadata

#endif  // QUORATE_METADATA_RAFT_FOUNDERS_H_
