// File: node/api_hook.h
//
// Lets a TestCluster inject faults into a node's Kafka handlers, although the node doesn't know TestCluster.
#ifndef QUORATE_NODE_API_HOOK_H_
#define QUORATE_NODE_API_HOOK_H_

#include "cluster/server/api_table.h"
#include "quorate/types.h"

namespace quorate::node {

class ApiHook {
 public:
  virtual ~ApiHook() = default;

  // May replace the handlers in `table`. The node calls it for each table, before that table serves a request.
  virtual void Install(NodeId node, kafka::ApiTable* table) = 0;
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_API_HOOK_H_
