#include "quorum/context/tenancy.h"

namespace quorate::quorum {

void ConfigureForHost(Tenancy* tenancy, raft::EngineConfig* config) {
  config->has_one_life = tenancy->assurances().has_one_life;
  config->leads_until = tenancy->assurances().leads_until;
  config->time_lost = [tenancy] { return tenancy->time_lost(); };
  config->push_room = [tenancy](NodeId peer) { return tenancy->PushRoom(peer); };
  config->is_host_down = [tenancy](NodeId peer) { return tenancy->IsHostDown(peer); };
}

}  // namespace quorate::quorum
