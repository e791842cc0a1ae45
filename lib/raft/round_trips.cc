#include "raft/round_trips.h"

#include <algorithm>
#include <cstddef>
#include <variant>

#include "base/message_kinds.h"

namespace quorate::raft {
namespace {

constexpr size_t kTimedRequestsMax = 8;
constexpr size_t kTripSamplesMin = 3;
constexpr size_t kTripSamplesMax = 5;

// The responses to the other requests wait for a quorum, or are large.
bool IsAnsweredAtOnce(const MessageBody& body) {
  return std::holds_alternative<FetchRequest>(body) || std::holds_alternative<VoteRequest>(body) ||
         std::holds_alternative<BeginEpochRequest>(body) || IsProbe(body);
}

}  // namespace

void RoundTrips::Sent(Instant now, const Message& message) {
  if (message.to.id < NodeId(0) || !IsAnsweredAtOnce(message.body)) return;
  Path& path = paths_[message.to.id];
  // A resent request keeps its id, and so do all fetches of a session.
  if (message.request_id <= path.last_id) return;
  path.last_id = message.request_id;
  if (path.unanswered.size() == kTimedRequestsMax) path.unanswered.erase(path.unanswered.begin());
  path.unanswered.push_back({message.request_id, now});
}

bool RoundTrips::Answered(Instant now, const Message& response) {
  const auto found = paths_.find(response.from.id);
  if (found == paths_.end()) return false;
  Path& path = found->second;
  const auto request = std::ranges::find(path.unanswered, response.request_id, &Request::id);
  if (request == path.unanswered.end()) return false;
  if (path.samples.size() == kTripSamplesMax) path.samples.erase(path.samples.begin());
  path.samples.push_back(now - request->sent);
  path.unanswered.clear();
  return true;
}

absl::Duration RoundTrips::To(NodeId peer) const {
  const auto found = paths_.find(peer);
  if (found == paths_.end() || found->second.samples.size() < kTripSamplesMin) return absl::ZeroDuration();
  return std::ranges::min(found->second.samples);
}

absl::Duration RoundTrips::Longest() const {
  absl::Duration longest;
  for (const auto& [peer, path] : paths_) longest = std::max(longest, To(peer));
  return longest;
}

}  // namespace quorate::raft
