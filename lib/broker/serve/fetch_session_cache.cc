#include "broker/serve/fetch_session_cache.h"

#include <algorithm>
#include <utility>

#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr int16_t kFetchVersionWithSessions = 7;
constexpr absl::Duration kIdleMin = absl::Minutes(2);  // before a session may be evicted as idle
constexpr absl::Duration kWaitMax = absl::Minutes(5);  // the client may be gone
constexpr size_t kSessionPartitionsMax = 100'000;      // in one session
// A frame holds 2 GiB, and the first batch and the partitions' headers come on top of this limit.
constexpr int32_t kFetchBytesMax = 1 << 30;
constexpr int32_t kLastEpoch = INT32_MAX;

// kNoNode for a consumer.
NodeId FollowerOf(int16_t version, const wire::FetchRequest& request) {
  const int32_t id = version >= kFetchVersionWithReplicaState ? request.replica_state.replica_id : request.replica_id;
  return id >= 0 ? NodeId(id) : kNoNode;
}

size_t CountPartitions(const wire::FetchRequest& request) {
  size_t count = 0;
  for (const wire::FetchRequest::FetchTopic& topic : request.topics) count += topic.partitions.size();
  return count;
}

}  // namespace

void FetchSessionCache::Fetch(const CallContext& context, int16_t version, wire::FetchRequest request,
                              ResponseCallback<wire::FetchResponse> respond) {
  const Instant now = context_->clock->Now();
  FetchSession::Call call;
  call.version = version;
  call.listener = context.listener;
  call.readable = context.topic_filter;
  const absl::Duration wait = std::min(absl::Milliseconds(std::max(request.max_wait_ms, 0)), kWaitMax);
  call.deadline = std::min(context.deadline, now + wait);
  const NodeId follower = FollowerOf(version, request);
  request.max_bytes = std::min(request.max_bytes, kFetchBytesMax);
  if (follower == kNoNode) request.max_bytes = std::min(request.max_bytes, context_->options.client_fetch_max_bytes);
  const int32_t epoch = version < kFetchVersionWithSessions ? -1 : request.session_epoch;
  std::shared_ptr<FetchSession> session;
  std::shared_ptr<FetchSession> closed;
  std::shared_ptr<FetchSession> evicted;
  wire::ErrorCode error = wire::kNone;
  {
    const MutexLock lock(mutex_);
    if (epoch > 0) {
      call.incremental = true;
      call.session_id = request.session_id;
      error = Continue(context.principal, version, request, &session);
    } else {
      const auto old = version < kFetchVersionWithSessions ? sessions_.end() : sessions_.find(request.session_id);
      if (old != sessions_.end() && old->second.principal == context.principal) {
        closed = std::move(old->second.session);
        sessions_.erase(old);
      }
      if (epoch == 0) {
        call.session_id = Begin(context.principal, version >= kFetchVersionWithTopicIds, follower,
                                CountPartitions(request), &session);
      }
    }
    evicted = std::move(evicted_);
  }
  if (closed != nullptr) closed->Close();
  if (evicted != nullptr) evicted->Close();
  if (error != wire::kNone) {
    wire::FetchResponse response;
    response.error_code = error;
    return std::move(respond)(std::move(response));
  }
  if (session == nullptr) session = MakeSession(0);
  call.request = std::move(request);
  call.respond = std::move(respond);
  session->Handle(std::move(call));
}

wire::ErrorCode FetchSessionCache::Continue(const std::string& principal, int16_t version,
                                            const wire::FetchRequest& request, std::shared_ptr<FetchSession>* session) {
  const auto found = sessions_.find(request.session_id);
  if (found == sessions_.end() || found->second.principal != principal) return wire::kFetchSessionIdNotFound;
  Entry& entry = found->second;
  if (entry.by_id != (version >= kFetchVersionWithTopicIds)) return wire::kFetchSessionTopicIdError;
  if (entry.next_epoch != request.session_epoch) return wire::kInvalidFetchSessionEpoch;
  if (entry.session->size() + CountPartitions(request) > 2 * kSessionPartitionsMax)
    return wire::kFetchSessionIdNotFound;
  entry.next_epoch = request.session_epoch == kLastEpoch ? 1 : request.session_epoch + 1;
  entry.last_used = context_->clock->Now();
  *session = entry.session;
  return wire::kNone;
}

int32_t FetchSessionCache::Begin(const std::string& principal, bool by_id, NodeId follower, size_t partitions,
                                 std::shared_ptr<FetchSession>* session) {
  if (follower != kNoNode) EvictSessionOf(follower);
  if (stopped_ || partitions == 0 || partitions > kSessionPartitionsMax) return 0;
  if (!EvictFor(follower != kNoNode, partitions)) return 0;
  int32_t id = 0;
  while (id == 0 || sessions_.contains(id)) id = static_cast<int32_t>(random_->Next() & INT32_MAX);
  *session = MakeSession(id);
  sessions_[id] = {*session, 1, by_id, follower, context_->clock->Now(), principal};
  return id;
}

// A follower names each position once. A delayed request of a session that it has given up would take the leader back
// to an older position, which no later request corrects.
void FetchSessionCache::EvictSessionOf(NodeId follower) {
  const auto found = std::find_if(sessions_.begin(), sessions_.end(),
                                  [follower](const auto& entry) { return entry.second.follower == follower; });
  if (found == sessions_.end()) return;
  evicted_ = std::move(found->second.session);
  sessions_.erase(found);
}

// Evicts an idle session first, or else a smaller one. An active follower's session is evicted only for another
// follower (K-F13).
bool FetchSessionCache::EvictFor(bool follower, size_t partitions) {
  if (sessions_.size() < context_->options.fetch_sessions_max) return true;
  if (sessions_.empty()) return false;
  const Instant now = context_->clock->Now();
  const auto is_idle = [&](const Entry& entry) { return now - entry.last_used >= kIdleMin; };
  const auto worth = [&](const auto& pair) {
    const Entry& entry = pair.second;
    return std::make_tuple(!is_idle(entry), entry.follower != kNoNode, entry.session->size());
  };
  const auto least = std::min_element(sessions_.begin(), sessions_.end(),
                                      [&](const auto& a, const auto& b) { return worth(a) < worth(b); });
  if (worth(*least) >= std::make_tuple(true, follower, partitions)) return false;
  evicted_ = std::move(least->second.session);
  sessions_.erase(least);
  return true;
}

std::shared_ptr<FetchSession> FetchSessionCache::MakeSession(int32_t id) {
  std::function<void()> on_end;
  if (id != 0) {
    on_end = [weak = weak_from_this(), id] {
      if (const std::shared_ptr<FetchSessionCache> self = weak.lock()) self->Remove(id);
    };
  }
  return std::make_shared<FetchSession>(context_, table_, std::move(on_end));
}

void FetchSessionCache::Remove(int32_t id) {
  const MutexLock lock(mutex_);
  sessions_.erase(id);
}

void FetchSessionCache::Stop() {
  absl::btree_map<int32_t, Entry> sessions;
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
    sessions.swap(sessions_);
  }
  for (auto& [id, entry] : sessions) entry.session->Close();
}

}  // namespace quorate::broker
