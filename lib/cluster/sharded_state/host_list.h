// File: cluster/sharded_state/host_list.h
//
// The hosts' addresses, as an instance without a Plane keeps them. After a restart without controllers, it has nobody
// else to ask for a topic's routes. The addresses are only hints, so a file that is old or lost does no harm.
//
// Thread-safe. The constructor blocks, and so does OnMetadata when the addresses change.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_HOST_LIST_H_
#define QUORATE_CLUSTER_SHARDED_STATE_HOST_LIST_H_

#include <map>
#include <string>

#include "base/mutex.h"
#include "quorate/file_system.h"
#include "quorate/metadata.h"

namespace quorate::raft_topics {

class HostList final : public MetadataPublisher {
 public:
  // `directory` is the node's.
  HostList(FileSystem* files, const std::string& directory, NodeId self, std::string listener);

  [[nodiscard]] std::map<NodeId, Endpoint> Hosts() const;
  void OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) override;

 private:
  FileSystem* const files_;
  const std::string directory_;
  const NodeId self_;
  const std::string listener_;
  mutable Mutex mutex_;
  std::map<NodeId, Endpoint> hosts_ QUORATE_GUARDED_BY(mutex_);  // as in the file
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_HOST_LIST_H_
