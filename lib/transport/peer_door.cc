#include "transport/peer_door.h"

#include <utility>

#include "quorate/limits.h"
#include "transport/peer_hub.h"
#include "transport/peer_stream.h"

namespace quorate::transport {
namespace {

constexpr absl::Duration kHelloTimeout = absl::Seconds(2);
constexpr size_t kWaitingMax = limits::kObserversMax + limits::kVotersMax;

}  // namespace

void PeerDoor::Add(const std::shared_ptr<PeerHub>& hub) {
  const std::lock_guard<std::mutex> lock(mutex_);
  std::erase_if(hubs_, [](const std::weak_ptr<PeerHub>& each) { return each.expired(); });
  hubs_.push_back(hub);
}

bool PeerDoor::IsInUse() const {
  const std::lock_guard<std::mutex> lock(mutex_);
  return !hubs_.empty();
}

std::vector<std::shared_ptr<PeerHub>> PeerDoor::Hubs() const {
  std::vector<std::shared_ptr<PeerHub>> hubs;
  const std::lock_guard<std::mutex> lock(mutex_);
  for (const std::weak_ptr<PeerHub>& each : hubs_) {
    if (std::shared_ptr<PeerHub> hub = each.lock(); hub != nullptr) hubs.push_back(std::move(hub));
  }
  return hubs;
}

bool PeerDoor::Enter(const std::shared_ptr<InboundStream>& stream) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (closed_ || waiting_.size() >= kWaitingMax) return false;
  waiting_.emplace(stream.get(), stream);
  return true;
}

void PeerDoor::EndOverdue(Instant now) {
  std::vector<std::shared_ptr<InboundStream>> overdue;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [raw, stream] : waiting_) {
      if (stream->created() + kHelloTimeout <= now) overdue.push_back(stream);
    }
  }
  for (const auto& stream : overdue) stream->Cancel();
  for (const auto& hub : Hubs()) hub->CancelUnauthorized();
}

void PeerDoor::Close() {
  std::vector<std::shared_ptr<InboundStream>> streams;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    closed_ = true;
    for (const auto& [raw, stream] : waiting_) streams.push_back(stream);
  }
  for (const auto& stream : streams) stream->Cancel();
  for (const auto& hub : Hubs()) hub->CancelInbound();
}

std::shared_ptr<PeerHub> PeerDoor::HubFor(const Hello& hello) const {
  std::shared_ptr<PeerHub> best;
  int best_fit = -1;
  for (std::shared_ptr<PeerHub>& hub : Hubs()) {
    if (!hub->is_running()) continue;
    const TransportIdentity& who = hub->identity();
    int fit = 0;
    if (who.cluster_id == hello.who.cluster_id) {
      // One port may serve two nodes of the same cluster. Prefer the node that the hello (the stream's first message)
      // names as its target. If the hello names no target, the sender may be one of these two nodes, so prefer a node
      // other than the sender.
      const bool meant = hello.intended > kNoNode ? who.self.id == hello.intended : who.self.id != hello.who.self.id;
      fit = meant ? 2 : 1;
    }
    if (fit <= best_fit) continue;
    best_fit = fit;
    best = std::move(hub);
  }
  return best;
}

std::shared_ptr<InboundStream> PeerDoor::Release(InboundStream* stream) {
  const std::lock_guard<std::mutex> lock(mutex_);
  const auto found = waiting_.find(stream);
  if (found == waiting_.end()) return nullptr;
  std::shared_ptr<InboundStream> released = std::move(found->second);
  waiting_.erase(found);
  return released;
}

}  // namespace quorate::transport
