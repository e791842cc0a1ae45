// File: controller/deleted_topics.h
//
// What follows from the deletion of a topic with an application's data (docs/internals/raft-topics.md). Its tombstone
// prevents two failures:
//
// * An instance that starts would create the declared topic again, empty.
// * Replicas that are cut off from the controllers go on serving the name. With a successor, it would have two states.
//
// Pure functions.
#ifndef QUORATE_CONTROLLER_DELETED_TOPICS_H_
#define QUORATE_CONTROLLER_DELETED_TOPICS_H_

#include <optional>

#include "absl/status/status.h"
#include "controller/draft.h"
#include "controller/requests.h"

namespace quorate::controller {

// Adds the topic's removal, and its tombstone if it needs one.
void RemoveTopic(const TopicInfo& topic, Draft& draft);

// `node` has applied the metadata up to and including `applied`. Adds at most `records_max` records.
void NoteKnownDeletions(NodeId node, Offset applied, size_t records_max, Draft& draft);

// Fails with kChangePending while only running nodes have yet to report a deletion of one of these names. That takes a
// heartbeat, so the request is repeated instead of refused.
absl::Status CheckDeletionsReported(const CreateTopicsRequest& request, const MetadataImage& image);

// Refuses a topic whose name is still taken, or that no operator has asked for.
absl::Status CheckMayRevive(const CreateTopicsRequest::Topic& topic, const MetadataImage& image);

// Completes the request for a Kafka topic that is declared and was deleted, and returns nullopt for any other. With the
// cluster's defaults, retention would delete what the application means to keep.
std::optional<CreateTopicsRequest::Topic> WithFormerSettings(const CreateTopicsRequest::Topic& topic,
                                                             const MetadataImage& image);

}  // namespace quorate::controller

#endif  // QUORATE_CONTROLLER_DELETED_TOPICS_H_
