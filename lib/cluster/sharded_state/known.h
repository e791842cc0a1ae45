// File: cluster/sharded_state/known.h
//
// What a node keeps of the metadata, so that its groups serve after a restart without controllers. Its copy of the
// metadata log doesn't suffice, because a node applies that only once a leader has said how much is committed.
//
// Plain values. Reading and writing block.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_KNOWN_H_
#define QUORATE_CLUSTER_SHARDED_STATE_KNOWN_H_

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/sharded_state/plane.h"

namespace quorate::raft_topics {

struct Known {
  uint16_t port = 0;                      // this node's
  std::vector<KnownTopic> topics = {};    // those that the metadata have come first
  std::map<NodeId, Endpoint> hosts = {};  // the others

  [[nodiscard]] const KnownTopic* TopicOf(const ClusterId& group) const;  // or null
  friend bool operator==(const Known&, const Known&) = default;
};

// The registered hosts other than `self`, each at its listener with that name.
std::map<NodeId, Endpoint> HostsIn(const MetadataImage& image, NodeId self, const std::string& listener);

// A missing file gives an empty value.
absl::StatusOr<Known> ReadKnown(FileSystem* files, const std::string& directory);
absl::Status WriteKnown(FileSystem* files, const std::string& directory, const Known& known);

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_KNOWN_H_
