#include "node/expired_certificates.h"

#include <memory>

#include "cluster/sharded_state/plane.h"
#include "multiraft/host.h"
#include "node/instance_port.h"

namespace quorate::node {

void YieldIfExpired(const NodeOptions& options, const NodeDependencies& dependencies, quorum::Engine& controllers,
                    const std::string& listener, bool expired) {
  if (options.is_controller && listener == options.controller_listener_names.front())
    controllers.SetIneligible(quorum::Ineligibility::kCertificateExpired, expired);
  const raft_topics::Plane* const plane = RaftPlaneIn(dependencies);
  if (plane == nullptr || listener != InstanceListener(options, dependencies)) return;
  if (const std::shared_ptr<multiraft::Host> host = plane->host()) host->SetCertificateExpired(expired);
}

}  // namespace quorate::node
