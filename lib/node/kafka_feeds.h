// File: node/kafka_feeds.h
//
// Appends a partition's messages to a Kafka topic, exactly once (docs/internals/messages.md). Each transaction commits
// the stream's position with its records, as a group's offset. A new leader's producer has the same transactional id,
// so it fences the old one before it reads that position (M-253).
#ifndef QUORATE_NODE_KAFKA_FEEDS_H_
#define QUORATE_NODE_KAFKA_FEEDS_H_

#include <memory>

#include "broker/client/local_node.h"
#include "cluster/sharded_state/feed.h"

namespace quorate::node {

std::shared_ptr<raft_topics::Feeds> NewKafkaFeeds(std::shared_ptr<client::LocalNode> node);

}  // namespace quorate::node

#endif  // QUORATE_NODE_KAFKA_FEEDS_H_
