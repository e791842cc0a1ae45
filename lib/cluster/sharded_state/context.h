// File: cluster/sharded_state/context.h
//
// What the parts of a Plane share.
//
// The first group of fields is constant once the plane is open. The others belong to `lane`.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_CONTEXT_H_
#define QUORATE_CLUSTER_SHARDED_STATE_CONTEXT_H_

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/stoppable_executor.h"
#include "cluster/sharded_state/known.h"
#include "cluster/sharded_state/plane.h"
#include "multiraft/host.h"

namespace quorate::raft_topics {

struct Context {
  PlaneOptions options = {};
  NodeId self = kNoNode;
  std::string path = {};
  Clock* clock = nullptr;
  FileSystem* files = nullptr;
  ExecutorFactory* workers = nullptr;  // for what waits for the application's code
  std::shared_ptr<LogSink> log_sink = {};
  requests::Requests* requests = nullptr;
  multiraft::Host* host = nullptr;
  std::function<void(absl::Status)> halt = {};  // the whole node; only on `lane`
  // It stops before the parts end. A callback that may outlive them holds it, and does nothing but post to it.
  std::shared_ptr<StoppableExecutor> lane = {};

  MetadataImagePtr image = MetadataImage::Empty();
  BrokerEpoch epoch = kNoBrokerEpoch;
  Known known = {};
  std::set<PartitionId> first_lives = {};  // M-204: this process is the first to have these founders' replicas
  bool is_stopped = false;

  // The image has this process's registration, so it is newer than all that earlier processes have acted on.
  [[nodiscard]] bool is_current() const {
    const BrokerInfo* const own = image->FindBroker(self);
    return own != nullptr && own->epoch == epoch;
  }
  void Log(LogLevel level, absl::string_view line) const { log_sink->Write(level, "raft_topics", line); }
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_CONTEXT_H_
