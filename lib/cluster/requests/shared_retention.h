// File: cluster/requests/shared_retention.h
//
// A partition's leader deletes records for all replicas, so one broker whose file lacks the retention keys would delete
// after a week what the others' files keep. Each broker therefore registers what its file keeps beyond the defaults, in
// the names of features that are never finalized. A broker without a value of its own keeps as much.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_CLUSTER_REQUESTS_SHARED_RETENTION_H_
#define QUORATE_CLUSTER_REQUESTS_SHARED_RETENTION_H_

#include <vector>

#include "config/keys.h"
#include "quorate/metadata.h"

namespace quorate::requests {

// What a broker with this file adds to its registration.
std::vector<FeatureRange> FeaturesOfRetention(const config::Values& file);

// For config::Layers::peers. These values only ever keep more than the defaults.
config::Values RetentionOfBrokers(const MetadataImage& image);

}  // namespace quorate::requests

#endif  // QUORATE_CLUSTER_REQUESTS_SHARED_RETENTION_H_
