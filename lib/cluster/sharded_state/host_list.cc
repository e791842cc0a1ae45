#include "cluster/sharded_state/host_list.h"

#include <utility>

#include "cluster/sharded_state/known.h"

namespace quorate::raft_topics {

HostList::HostList(FileSystem* files, const std::string& directory, NodeId self, std::string listener)
    : files_(files),
      directory_(files->AbsolutePath(directory).value_or(directory)),
      self_(self),
      listener_(std::move(listener)),
      hosts_(ReadKnown(files_, directory_).value_or(Known()).hosts) {}

std::map<NodeId, Endpoint> HostList::Hosts() const {
  const MutexLock lock(mutex_);
  return hosts_;
}

void HostList::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  if (!delta.everything && delta.brokers.empty()) return;
  Known known{.hosts = HostsIn(*image, self_, listener_)};
  // The first image after a start is empty.
  if (known.hosts.empty() || known.hosts == Hosts() || !WriteKnown(files_, directory_, known).ok()) return;
  const MutexLock lock(mutex_);
  hosts_ = std::move(known.hosts);
}

}  // namespace quorate::raft_topics
