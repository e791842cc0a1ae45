// File: cluster/sharded_state/feed.h
//
// A partition's stream to a Kafka topic (docs/internals/messages.md). The broker layer implements it, so that the
// cluster layer links no producer.
//
// A feed is used and destroyed on the executor that it was given.
#ifndef QUORATE_CLUSTER_SHARDED_STATE_FEED_H_
#define QUORATE_CLUSTER_SHARDED_STATE_FEED_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/stoppable_executor.h"
#include "quorum/state/outbox.h"

namespace quorate::raft_topics {

// The transactional ids and the groups of all feeds begin with this.
inline constexpr absl::string_view kFeedPrefix = "quorate-send.";

class Feed {
 public:
  using Done = absl::AnyInvocable<void(absl::StatusOr<quorum::Receipt>) &&>;

  virtual ~Feed() = default;  // drops `done`
  // Appends the messages that follow the stream's first `after`, unless the topic has more than those already. The
  // receipt has the count that the topic has now, and no checksum. One call at a time; `done` runs later.
  virtual void Append(uint64_t after, std::vector<quorum::MessagePtr> messages, Done done) = 0;
};

class Feeds {
 public:
  struct Stream {
    std::string name = {};    // the same for all leaders that continue it
    std::string topic = {};   // Kafka's
    TopicId topic_id = {};    // a namesake gets nothing
    std::string sender = {};  // "accounts-3"
    std::string origin = {};  // tells it from a deleted namesake
  };

  virtual ~Feeds() = default;
  virtual std::unique_ptr<Feed> Open(Stream stream, std::shared_ptr<StoppableExecutor> lane) = 0;
};

}  // namespace quorate::raft_topics

#endif  // QUORATE_CLUSTER_SHARDED_STATE_FEED_H_
