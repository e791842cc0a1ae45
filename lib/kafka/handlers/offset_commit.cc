// OffsetCommit: stores a group's offsets. groups/committed_offsets.cc does the work.
#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeOffsetCommit(const Backend& backend, ApiTable* table) {
  ServeOne<wire::OffsetCommitRequest, wire::OffsetCommitResponse>(backend, table);
}

}  // namespace quorate::kafka
