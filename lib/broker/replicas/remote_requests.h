// File: broker/replicas/remote_requests.h
//
// Tracks the requests that a broker or its in-process clients have sent to other brokers, and ends those whose
// partition has a new leader (M-80). They would otherwise wait at a frozen broker until their timeouts.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPLICAS_REMOTE_REQUESTS_H_
#define QUORATE_BROKER_REPLICAS_REMOTE_REQUESTS_H_

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "base/succession.h"
#include "quorate/environment.h"
#include "quorate/metadata.h"

namespace quorate::broker {

class RemoteRequests {
 public:
  struct Destination {
    NodeId broker = kNoNode;
    PartitionId partition = {};  // the request goes to `broker` as the leader of this partition
    bool is_repeatable = false;
  };

  struct View {
    Instant now;
    MetadataImagePtr image;
  };

  // `view` returns nullopt once the node has stopped. The worker thread of `post_after` must end before this object
  // does.
  RemoteRequests(std::function<std::optional<View>()> view, std::function<void(absl::Duration, Task)> post_after)
      : view_(std::move(view)), post_after_(std::move(post_after)) {}

  // Replaces `*done` by the callback for the broker's response. The original gets that response or an error, once.
  template <typename Response>
  void Watch(const Destination& destination, absl::AnyInvocable<void(absl::StatusOr<Response>) &&>* done) {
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
  static bool IsHopeless(const View& view, Request* request);

  const std::function<std::optional<View>()> view_;
  const std::function<void(absl::Duration, Task)> post_after_;
  Mutex mutex_;
  std::vector<Request> requests_ QUORATE_GUARDED_BY(mutex_);  // a sweep is planned unless it is empty
};

}  // namespace quorate::broker

#endif  // QUORATE_BROKER_REPLICAS_REMOTE_REQUESTS_H_
