#include "controller/sessions.h"

#include <algorithm>
#include <iterator>

namespace quorate::controller {

void Sessions::Clear() {
  sessions_.clear();
  deadlines_.clear();
}

void Sessions::Touch(NodeId broker, Instant now) {
  Expect(broker, now);
  Session& session = sessions_[broker];
  session.heard = now;
  session.over_since = std::nullopt;
}

void Sessions::Expect(NodeId broker, Instant now) {
  Session& session = sessions_[broker];
  if (session.tracked) deadlines_.erase({session.valid_until, broker});
  session.valid_until = now + timeout_;
  if (session.tracked) deadlines_.insert({session.valid_until, broker});
}

void Sessions::SetMetadataOffset(NodeId broker, Offset offset) { sessions_[broker].metadata_offset = offset; }

void Sessions::SetShutdownOffset(NodeId broker, Offset offset) { sessions_[broker].shutdown_offset = offset; }

void Sessions::SetReportedGone(NodeId broker, BrokerEpoch epoch, Instant now) {
  Session& session = sessions_[broker];
  session.gone_epoch = epoch;
  session.gone_at = now;
}

void Sessions::SetOver(NodeId broker, Instant now) {
  std::optional<Instant>& since = sessions_[broker].over_since;
  if (!since.has_value()) since = now;
}

void Sessions::Track(NodeId broker) {
  Session& session = sessions_[broker];
  session.tracked = true;
  deadlines_.insert({session.valid_until, broker});
}

void Sessions::Untrack(NodeId broker) {
  auto it = sessions_.find(broker);
  if (it == sessions_.end() || !it->second.tracked) return;
  it->second.tracked = false;
  deadlines_.erase({it->second.valid_until, broker});
}

void Sessions::Forget(NodeId broker) {
  Untrack(broker);
  sessions_.erase(broker);
}

bool Sessions::Valid(NodeId broker, Instant now) const {
  auto it = sessions_.find(broker);
  if (it == sessions_.end() || !it->second.tracked) return false;
  return now <= std::max(it->second.valid_until, FirstEnd());
}

Offset Sessions::MetadataOffset(NodeId broker) const {
  auto it = sessions_.find(broker);
  return it == sessions_.end() ? kNoOffset : it->second.metadata_offset;
}

std::optional<Instant> Sessions::LastHeard(NodeId broker) const {
  auto it = sessions_.find(broker);
  return it == sessions_.end() ? std::nullopt : it->second.heard;
}

absl::Duration Sessions::SilenceOf(NodeId broker, Instant now) const {
  auto it = sessions_.find(broker);
  return it == sessions_.end() ? absl::InfiniteDuration() : now - it->second.valid_until + timeout_;
}

bool Sessions::OutlivedReport(NodeId broker, BrokerEpoch epoch) const {
  auto it = sessions_.find(broker);
  return it != sessions_.end() && it->second.gone_epoch == epoch && it->second.heard > it->second.gone_at;
}

std::optional<Offset> Sessions::ShutdownOffset(NodeId broker) const {
  auto it = sessions_.find(broker);
  return it == sessions_.end() ? std::nullopt : it->second.shutdown_offset;
}

std::optional<Instant> Sessions::OverSince(NodeId broker) const {
  auto it = sessions_.find(broker);
  return it == sessions_.end() ? std::nullopt : it->second.over_since;
}

Instant Sessions::FirstEnd() const {
  if (deadlines_.empty()) return Instant::Infinite();
  const Instant together = deadlines_.begin()->first + timeout_ / 4;
  return std::prev(deadlines_.lower_bound({together + absl::Nanoseconds(1), NodeId(INT32_MIN)}))->first;
}

std::vector<NodeId> Sessions::Stale(Instant now) const {
  std::vector<NodeId> stale;
  if (now <= FirstEnd()) return stale;
  for (const auto& [valid_until, broker] : deadlines_) {
    if (now <= valid_until) break;
    stale.push_back(broker);
  }
  return stale;
}

Instant Sessions::NextDeadline() const {
  return deadlines_.empty() ? Instant::Infinite() : FirstEnd() + absl::Nanoseconds(1);
}

}  // namespace quorate::controller
