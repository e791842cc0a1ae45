// File: broker/replicas_offsets.h
//
// ListOffsets and OffsetForLeaderEpoch: where a time, or a leader epoch, is in a log.
//
// Thread-safe. Each answers as the method of Replicas with its name does.
#ifndef QUORATE_BROKER_REPLICAS_OFFSETS_H_
#define QUORATE_BROKER_REPLICAS_OFFSETS_H_

#include <cstdint>

#include "broker/partition_table.h"
#include "broker/replicas.h"

namespace quorate::broker {

void AnswerListOffsets(PartitionTable& table, journal::Journal* journal, int16_t version,
                       const wire::ListOffsetsRequest& request, Answer<wire::ListOffsetsResponse> answer);
void AnswerOffsetForLeaderEpoch(PartitionTable& table, const wire::OffsetForLeaderEpochRequest& request,
                                Answer<wire::OffsetForLeaderEpochResponse> answer);

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_OFFSETS_H_
