#include "broker/replicas/remote_requests.h"

namespace quorate::broker {
namespace {

// One periodic sweep is cheaper than a timer for each request.
constexpr absl::Duration kRemoteSweepInterval = absl::Milliseconds(100);

}  // namespace

void RemoteRequests::Add(Request request) {
  {
    const MutexLock lock(mutex_);
    requests_.push_back(std::move(request));
    if (requests_.size() > 1) return;
  }
  post_after_(kRemoteSweepInterval, [this] { Sweep(); });
}

void RemoteRequests::Clear() {
  std::vector<Request> forgotten;  // is destroyed after the lock's release
  const MutexLock lock(mutex_);
  forgotten.swap(requests_);
}

bool RemoteRequests::IsHopeless(const View& view, Request* request) {
  const Destination& to = request->destination;
  const std::optional<PartitionInfo> info = view.image->FindPartition(to.partition.topic, to.partition.partition);
  const bool is_replaced = info.has_value() && info->leader != kNoNode && info->leader != to.broker;
  if (is_replaced && to.is_repeatable) return true;
  // A former leader that stays in the ISR is alive, and will tell the outcome.
  if (!is_replaced || info->InIsr(to.broker)) {
    request->deserted_since.reset();
    return false;
  }
  if (!request->deserted_since.has_value()) request->deserted_since = view.now;
  return view.now - *request->deserted_since >= kReplacedLeaderGrace;
}

void RemoteRequests::Sweep() {
  std::vector<Request> hopeless;
  bool any_left = false;
  {
    const MutexLock lock(mutex_);
    // The view is taken under the lock, so that no request was routed by newer metadata.
    const std::optional<View> view = view_();
    if (!view.has_value()) return;
    for (Request& request : std::exchange(requests_, {})) {
      if (request.has_ended()) continue;
      std::vector<Request>& list = IsHopeless(*view, &request) ? hopeless : requests_;
      list.push_back(std::move(request));
    }
    any_left = !requests_.empty();
  }
  if (any_left) post_after_(kRemoteSweepInterval, [this] { Sweep(); });
  for (const Request& request : hopeless) request.abandon();
}

}  // namespace quorate::broker
