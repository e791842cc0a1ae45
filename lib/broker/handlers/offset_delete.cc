// OffsetDelete: deletes some of a group's offsets. broker/groups/committed_offsets.cc does the work.
#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::OffsetDeleteRequest>& r) {
  OnGroup<kDelete>(r);
  OnEachTopic<kRead>(r);
}

}  // namespace

void ServeOffsetDelete(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  table->Serve<wire::OffsetDeleteRequest>({.needs = Authorize}, ToGroupCoordinator(backend));
}

}  // namespace quorate::kafka
