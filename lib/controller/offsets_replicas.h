// File: controller/offsets_replicas.h
//
// Adds replicas to __consumer_offsets as brokers are unfenced, up to offsets.topic.replication.factor. The topic is
// created with the brokers that exist when the first consumer arrives, which may be a single one.
//
// Stateless; works on a Draft.
#ifndef QUORATE_CONTROLLER_OFFSETS_REPLICAS_H_
#define QUORATE_CONTROLLER_OFFSETS_REPLICAS_H_

#include "controller/config.h"
#include "controller/draft.h"
#include "quorate/metadata.h"

namespace quorate::controller {

// Whether AddOffsetsReplicas would add a record.
bool OffsetsNeedReplicas(const ControllerConfig& config, const MetadataImage& image);
// Adds one replica to each partition that lacks one, for at most a slice of partitions. The draft must be settled.
void AddOffsetsReplicas(const ControllerConfig& config, Draft& draft);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_OFFSETS_REPLICAS_H_
