// File: controller/node_histories.h
//
// Remembers how the nodes of applications came and went, so that the placer can tell a crash loop and a rolling update
// from a plain join (docs/internals/placer.md). A worker has a new id at each start, so a new node takes over the
// history of one of its service that has gone.
//
// The histories are in the metadata. Only their timers aren't: a new controller starts those again.
//
// Not thread-safe; owned by the controller.
#ifndef QUORATE_CONTROLLER_NODE_HISTORIES_H_
#define QUORATE_CONTROLLER_NODE_HISTORIES_H_

#include <cstdint>
#include <map>

#include "controller/draft.h"
#include "controller/sessions.h"
#include "quorate/environment.h"

namespace quorate::controller {

// Equal for nodes that can stand in for each other: they name the same topics, and all or none are workers.
uint64_t ServiceOf(const BrokerInfo& broker);

// Adds the histories of the nodes that the draft takes into or out of service. `before` lacks the draft's records.
// `stopping` has asked to shut down, or is kNoNode.
void RecordComingsAndGoings(const MetadataImage& before, NodeId stopping, Draft& draft);

class NodeHistories {
 public:
  void Clear() { timers_.clear(); }
  // The log has taken `record`.
  void Note(const metadata::NodeHistoryRecord& record);
  // Raises allowances, and ends the states whose time is up.
  void OnTime(Instant now, const Sessions& sessions, Draft& draft);

 private:
  std::map<NodeId, Instant> timers_;  // when OnTime first saw the node in its present state
};

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_NODE_HISTORIES_H_
