// File: broker/serve/offset_handlers.h
//
// Handles two requests. ListOffsets finds the offset for a timestamp. OffsetForLeaderEpoch finds the end offset of a
// leader epoch.
//
// Thread-safe. `respond` runs exactly once, on any thread, possibly before the call returns.
#ifndef QUORATE_BROKER_SERVE_OFFSET_HANDLERS_H_
#define QUORATE_BROKER_SERVE_OFFSET_HANDLERS_H_

#include <cstdint>

#include "broker/replicas/partition_table.h"
#include "broker/replicas/replicas.h"

namespace quorate::broker {

void HandleListOffsets(PartitionTable& table, journal::Journal* journal, int16_t version,
                       const wire::ListOffsetsRequest& request, ResponseCallback<wire::ListOffsetsResponse> respond);
void HandleOffsetForLeaderEpoch(PartitionTable& table, const wire::OffsetForLeaderEpochRequest& request,
                                ResponseCallback<wire::OffsetForLeaderEpochResponse> respond);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_SERVE_OFFSET_HANDLERS_H_
