// File: node/remote_requests.h
//
// Tracks the requests that in-process producers and consumers have sent to other brokers, and ends those whose
// partition has a new leader (M-80). They would otherwise wait at a frozen broker until their timeouts.
//
// Thread-safe.
#ifndef QUORATE_NODE_REMOTE_REQUESTS_H_
#define QUORATE_NODE_REMOTE_REQUESTS_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/succession.h"
#include "client/local_node.h"
#include "quorate/metadata.h"

namespace quorate::node {

class RemoteRequests {
 public:
  struct Destination {
    NodeId broker = kNoNode;
    PartitionId partition = {};  // the request goes to `broker` as the leader of this partition
    bool is_repeatable = false;
  };

  // The node's worker thread must end before this object does.
  explicit RemoteRequests(client::LocalNode* node) : node_(node) {}

  // Replaces `*done` by the callback for the broker's response. The original gets that response or an error, once.
  template <typename Response>
  void Watch(const Destination& destination, client::LocalNode::Done<Response>* done) {
    const auto raced = std::make_shared<RacedCallback<Response>>(std::move(*done));
    *done = [raced](absl::StatusOr<Response> response) { raced->Run(std::move(response)); };
    Add({destination, [raced] { return raced->taken(); }, [raced] { raced->Run(LeaderWasReplaced()); }});
  }
  // Forgets all requests. Call it once the worker thread has ended.
  void Clear();

 private:
  struct Request {
    Destination destination;
    std::function<bool()> has_ended;
    std::function<void()> abandon;
    std::optional<Instant> deserted_since = {};
  };

  void Add(Request request);
  void Sweep();
  static bool IsHopeless(const client::NodeView& view, Request* request);

  client::LocalNode* const node_;
  Mutex mutex_;
  std::vector<Request> requests_ QUORATE_GUARDED_BY(mutex_);  // a sweep is planned unless it is empty
};

}  // namespace quorate::node

#endif  // QUORATE_NODE_REMOTE_REQUESTS_H_
