// File: cluster/data_plane/guards.h
//
// The invariants that are checked just before a lease begins or is given up, and before the application deletes a log.
// They read the metadata again, and use none of the table's conclusions (docs/internals/shards.md).
//
// Each returns false, and halts the node, if an invariant is broken. They run on the table's thread.
#ifndef QUORATE_CLUSTER_DATA_PLANE_GUARDS_H_
#define QUORATE_CLUSTER_DATA_PLANE_GUARDS_H_

#include <cstdint>

#include "cluster/data_plane/shard_context.h"
#include "metadata/records.h"
#include "quorate/metadata.h"

namespace quorate::shards {

// `epoch` is that of this process's registration.
bool GuardAcquisition(ShardContext& context, const MetadataImage& image, BrokerEpoch epoch, const PartitionId& id,
                      int32_t token);
bool GuardRemoval(ShardContext& context, const MetadataImage& image, BrokerEpoch epoch, const PartitionId& id);

// `is_relied_on`: the application holds the term's lease, or a promise of it.
bool GuardRelease(ShardContext& context, const metadata::TermRecord& term, bool is_relied_on);
// `held_until`: one lease after this node first saw the term with its present count of renewals.
bool GuardExpiry(ShardContext& context, const metadata::TermRecord& term, Instant held_until);

}  // namespace quorate::shards

#endif  // QUORATE_CLUSTER_DATA_PLANE_GUARDS_H_
