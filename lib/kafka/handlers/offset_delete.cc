// OffsetDelete: deletes some of a group's offsets. groups/committed_offsets.cc does the work.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeOffsetDelete(const Backend& backend, ApiTable* table) {
  ServeOne<wire::OffsetDeleteRequest, wire::OffsetDeleteResponse>(backend, table);
}

}  // namespace quorate::kafka
