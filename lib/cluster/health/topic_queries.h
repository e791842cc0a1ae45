// File: cluster/health/topic_queries.h
//
// What the health rules ask about all topics of an image. The answers come from the image's indexes and counts where
// possible, because unpacking the partitions of 100,000 topics takes tens of milliseconds.
//
// Pure functions.
#ifndef QUORATE_CLUSTER_HEALTH_TOPIC_QUERIES_H_
#define QUORATE_CLUSTER_HEALTH_TOPIC_QUERIES_H_

#include "absl/strings/string_view.h"
#include "quorate/metadata.h"

namespace quorate::http {

// Visits, by name, the topics with a partition that has no leader, or has a replica outside its ISR. If there is none,
// the cost depends only on the number of brokers.
void ForEachTopicOutOfSync(const MetadataImage& image, MetadataImage::TopicVisitor visit);

// The cost doesn't depend on the number of Kafka topics.
bool HasRaftTopic(const MetadataImage& image);

// Whether a partition of the topic has a leader, and no other replica.
bool HasSoleReplica(const MetadataImage& image, absl::string_view topic);

}  // namespace quorate::http

#endif  // QUORATE_CLUSTER_HEALTH_TOPIC_QUERIES_H_
