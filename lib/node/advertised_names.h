// File: node/advertised_names.h
//
// What a node advertises for a listener without a host. The machine's name is only a guess, because other machines may
// not resolve it. So a controller prefers the address under which it is listed (AdvertisedListeners, in
// quorate/metadata_directory.h), and a broker reports where its guess differs from Kafka's.
//
// Used by the starting thread only.
#ifndef QUORATE_NODE_ADVERTISED_NAMES_H_
#define QUORATE_NODE_ADVERTISED_NAMES_H_

#include <vector>

#include "base/problem_list.h"
#include "node/node_ports.h"
#include "quorate/log_sink.h"
#include "quorate/node_options.h"
#include "quorate/quorum_node.h"

namespace quorate::node {

// The controller's endpoints for quorum/admin/membership/own_endpoints.h. Where a listed address has replaced the host
// name, that name follows as an alternative.
std::vector<Endpoint> EndpointChoices(const NodeOptions& options, const NodePorts& ports, NodeNetwork& network);

// Kafka advertises the canonical name. quorate keeps the host name, because certificates may have only that one.
// Blocks for at most half a second.
void WarnOfCanonicalName(const NodeOptions& options, const NodePorts& ports, LogSink& sink);

// Raises a problem for each port that listens where the others won't dial it. Blocks for at most a second for each.
void ReportListenProblems(const NodeOptions& options, const QuorumOptions& quorum, const NodePorts& ports,
                          ProblemList* problems);

}  // namespace quorate::node

#endif  // QUORATE_NODE_ADVERTISED_NAMES_H_
