// File: cluster/server/api_versions.h
//
// Builds the ApiVersions response: this node's APIs, their versions, and its features. The response lists only the APIs
// that have a handler, because clients use this list to decide which requests to send.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_SERVER_API_VERSIONS_H_
#define QUORATE_CLUSTER_SERVER_API_VERSIONS_H_

#include <cstdint>
#include <functional>
#include <vector>

#include "base/cluster_identity.h"
#include "cluster/server/api_table.h"
#include "quorate/metadata.h"
#include "quorate/types.h"
#include "wire/messages/api_versions.h"

namespace quorate::kafka {

struct NodeFacts {
  ClusterId cluster_id;
  NodeId node_id = kNoNode;
  std::vector<FeatureRange> supported_features;
  // Returns the newest metadata, which holds the finalized features. The function must be thread-safe. If the function
  // is null, no finalized features are reported.
  std::function<MetadataImagePtr()> image;
  std::function<ClusterIdentity()> identity = {};  // for quorate's own client; thread-safe, and may be null
};

wire::ApiVersionsResponse DescribeApis(const ApiTable& table, Listeners listener, const NodeFacts& facts,
                                       int16_t version, const wire::ApiVersionsRequest& request);

// Returns the response to an ApiVersions request whose version this node doesn't know. The caller must encode the
// response as version 0 (rule K-B2 in docs/internals/rules.md).
wire::ApiVersionsResponse UnknownVersionOfApiVersions();

}  // namespace quorate::kafka

#endif  // QUORATE_CLUSTER_SERVER_API_VERSIONS_H_
