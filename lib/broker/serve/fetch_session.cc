#include "broker/serve/fetch_session.h"

#include <algorithm>
#include <utility>

#include "base/request_bounds.h"
#include "broker/serve/leader_hints.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr int16_t kFetchVersionWithStorageError = 6;
constexpr int16_t kFetchVersionFromFollowers = 11;
constexpr size_t kSpentMax = 100;
constexpr size_t kRequestsWaitingMax = 32;  // the most requests that one connection can have in flight
// A request discards the records that it has read from disk but can't fit into the response. It may discard
// kDiscardedBytesMin bytes, plus kDiscardedPerKept bytes for each byte in the response.
constexpr uint64_t kDiscardedBytesMin = 64u << 10;
constexpr uint64_t kDiscardedPerKept = 2;

// Responds without partitions. The client's next request gets the data.
void RespondWithNothing(FetchSession::Call request) {
  wire::FetchResponse response;
  response.session_id = request.session_id;
  std::move(request.respond)(std::move(response));
}

// Old clients may not know KAFKA_STORAGE_ERROR, and give up on an unknown error. They retry NOT_LEADER_OR_FOLLOWER.
void ReplaceStorageErrors(wire::FetchResponse* response) {
  for (auto& topic : response->responses) {
    for (auto& partition : topic.partitions) {
      if (partition.error_code == wire::kKafkaStorageError) partition.error_code = wire::kNotLeaderOrFollower;
    }
  }
}

}  // namespace

FetchSession::FetchSession(std::shared_ptr<BrokerContext> context, std::shared_ptr<PartitionTable> table,
                           std::function<void()> on_end)
    : context_(std::move(context)),
      table_(std::move(table)),
      on_end_(std::move(on_end)),
      strand_(
          context_->executor, [this] { context_->StopIfBroken("reader"); }, nullptr,
          [this] { return shared_from_this(); }),
      charge_(context_->options.response_budget) {}

// ---- Requests ----

void FetchSession::Handle(Call request) {
  Enter([this, request = std::move(request)]() mutable {
    if (closed_) return RespondWithNothing(std::move(request));
    if (next_.size() >= kRequestsWaitingMax) {
      // Dropping this request loses its partition changes, so end the session. The client opens a new one.
      if (on_end_) on_end_();
      Close();
      return RespondWithNothing(std::move(request));
    }
    if (reading_ != nullptr) return next_.push_back(std::move(request));
    Begin(std::move(request));
    Turn();
  });
}

void FetchSession::Close() {
  Enter([this] {
    closed_ = true;
    if (request_.has_value()) RespondWithNothing(EndRequest());
    for (Call& request : std::exchange(next_, {})) RespondWithNothing(std::move(request));
    for (const auto& [key, entry] : entries_) entry->StopWaiting();
    entries_.clear();
    queue_.clear();
    queue_begin_ = 0;
  });
}

void FetchSession::Begin(Call call) {
  QUORATE_INVARIANT(reading_ == nullptr, "request=", number_);
  if (request_.has_value()) RespondWithNothing(EndRequest());
  request_ = std::move(call);
  keep_alive_ = shared_from_this();
  ++number_;
  wire::FetchRequest& request = request_->request;
  const int16_t version = request_->version;
  const bool has_state = version >= kFetchVersionWithReplicaState;
  const NodeId follower(has_state ? request.replica_state.replica_id : request.replica_id);
  const bool stable_only = request.isolation_level == 1;
  const bool visibility_changed =
      stable_only != params_.stable_only || (follower.value() < 0) != (params_.follower == kNoNode);
  params_.follower = follower.value() < 0 ? kNoNode : follower;
  params_.follower_epoch = has_state ? BrokerEpoch(request.replica_state.replica_epoch) : kNoBrokerEpoch;
  params_.stable_only = stable_only;
  params_.may_follow = version >= kFetchVersionFromFollowers;
  const bool may_wait = request_->deadline > context_->clock->Now();
  params_.waits = request_->session_id != 0 || may_wait;
  params_.accumulates = may_wait && request.min_bytes > 1;
  const bool selects = context_->options.rack_aware_reads && params_.follower == kNoNode && !request.rack_id.empty();
  params_.image = selects ? table_->image() : nullptr;
  params_.client_rack = std::move(request.rack_id);
  // Normally the session rereads an idle partition only after a wake-up, a callback that runs when new records become
  // visible to this client. Visibility depends on the ACLs, the isolation level and the kind of client (follower or
  // consumer). If one of these three has changed, records may have become visible without a wake-up, so reread every
  // partition.
  //
  // Also reread every partition if the request can't wait. Such a request must see records that were just acknowledged,
  // even if the wake-up for those records hasn't arrived yet.
  const uint64_t acls_version = request_->readable == nullptr ? 0 : request_->readable->version;
  const bool acls_changed = std::exchange(acls_version_, acls_version) != acls_version;
  if (visibility_changed || acls_changed || !may_wait || RedirectsConsumer()) {
    for (const auto& [key, entry] : entries_) Queue(entry);
  }
  UpdatePartitions(&request);
  size_.store(entries_.size(), std::memory_order_relaxed);
}

void FetchSession::UpdatePartitions(wire::FetchRequest* request) {
  const bool by_id = request_->version >= kFetchVersionWithTopicIds;
  const auto key_of = [&](const auto& topic, int32_t partition) {
    return by_id ? Key("", TopicId(topic.topic_id), partition) : Key(topic.topic, TopicId(), partition);
  };
  for (const wire::FetchRequest::FetchTopic& topic : request->topics) {
    for (const wire::FetchRequest::FetchPartition& partition : topic.partitions) {
      EntryPtr& entry = entries_[key_of(topic, partition.partition)];
      if (entry == nullptr) entry = std::make_shared<Entry>(topic.topic, TopicId(topic.topic_id), by_id);
      entry->Update(partition, params_.follower != kNoNode);
      Queue(entry);
    }
  }
  for (const wire::FetchRequest::ForgottenTopic& topic : request->forgotten_topics_data) {
    for (const int32_t partition : topic.partitions) {
      const auto found = entries_.find(key_of(topic, partition));
      if (found == entries_.end()) continue;
      found->second->removed = true;
      found->second->StopWaiting();
      entries_.erase(found);
    }
  }
}

void FetchSession::Turn() {
  while (request_.has_value() && reading_ == nullptr) {
    const EntryPtr entry = TakeFromQueue();
    if (entry == nullptr) return Decide();
    // If the response is ready and already has records of this partition, send it instead of reading the partition
    // again. Without this check, a partition that keeps growing would be reread for ever.
    if (entry->bytes() > 0 && IsComplete()) {
      Queue(entry);
      return SendResponse();
    }
    if (!entry->in_response) read_.push_back(entry);
    entry->in_response = true;
    // DropResult subtracts the entry's bytes. If response_bytes_ underflowed, the response would seem full for ever.
    QUORATE_INVARIANT(response_bytes_ >= entry->bytes(), "entry=", entry->bytes(), " of=", response_bytes_);
    DropResult(entry.get());
    if (Authorize(entry.get()) && entry->Resolve(*table_) && !Redirect(entry.get())) {
      Read(entry);
    } else if (entry->result().error_code == wire::kNotLeaderOrFollower) {
      urgent_ = true;
    } else {
      ++unknown_;  // the request keeps waiting for records in its other partitions (K-F3)
    }
  }
}

void FetchSession::Decide() {
  if (IsComplete()) return SendResponse();
  ArmTimer();
}

bool FetchSession::IsComplete() const {
  const wire::FetchRequest& request = request_->request;
  const auto enough = static_cast<uint64_t>(std::max(std::min(request.min_bytes, request.max_bytes), 0));
  if (urgent_ || unknown_ + full_ >= entries_.size() || available_ >= enough) return true;
  // Respond early when memory is short. The records that this request has gathered occupy memory until the response is
  // sent, so waiting longer would keep that memory from other requests.
  if (response_bytes_ > 0 && response_budget() != nullptr && response_budget()->IsUnderPressure()) return true;
  return context_->clock->Now() >= request_->deadline;
}

void FetchSession::ArmTimer() {
  if (timer_ != Executor::kNoTimer) return;
  timer_ = context_->executor->PostAt(request_->deadline, [weak = weak_from_this(), number = number_] {
    const std::shared_ptr<FetchSession> self = weak.lock();
    if (self == nullptr) return;
    self->Enter([&session = *self, number] {
      if (session.request_.has_value() && session.number_ == number && session.reading_ == nullptr)
        session.SendResponse();
    });
  });
}

void FetchSession::SendResponse() {
  QUORATE_INVARIANT(request_.has_value() && reading_ == nullptr, "request=", number_);
  if (const NodeId follower = params().follower; follower != kNoNode) {
    context_->stalls->OnSent(follower, response_bytes_, context_->contact->round_trip(), context_->options.silence,
                             context_->clock);
  }
  wire::FetchResponse response = MakeResponse();
  Call request = EndRequest();
  const bool is_last = request.session_id == 0;
  if (is_last) {
    for (const auto& [key, entry] : entries_) entry->StopWaiting();
  }
  const bool is_empty = !is_last && entries_.empty();
  response.session_id = is_empty ? 0 : request.session_id;
  if (is_empty && on_end_) on_end_();
  AddLeaderHints(*table_, request.listener, &response);
  if (request.version < kFetchVersionWithStorageError) ReplaceStorageErrors(&response);
  std::move(request.respond)(std::move(response));
}

// Ends the current request. Each partition that had records or changes is queued to be read again for the next request,
// in case the client misses this response. Such a client wouldn't ask for the partition again: its fetch position stays
// the same, and an incremental request lists only the positions that have changed.
FetchSession::Call FetchSession::EndRequest() {
  if (timer_ != Executor::kNoTimer) context_->executor->Cancel(std::exchange(timer_, Executor::kNoTimer));
  // Partitions whose records didn't fit go first next time (K-F1).
  for (const EntryPtr& entry : read_) {
    if (entry != reading_ && entry->has_more() && request_->session_id != 0) Queue(entry);
  }
  for (const EntryPtr& entry : read_) {
    // Close can end a request during a read. Skip the entry that is being read, because another thread may still be
    // writing its result.
    if (entry == reading_) continue;
    const bool has_changes = entry->HasChanges();
    entry->in_response = false;
    DropResult(entry.get());
    if (has_changes && request_->session_id != 0) Queue(entry);
  }
  read_.clear();
  charge_.Set(0);
  if (reading_ == nullptr) params_.image = nullptr;
  first_ = nullptr;
  discarded_ = 0;
  unknown_ = 0;
  urgent_ = false;
  keep_alive_.reset();
  return *std::exchange(request_, std::nullopt);
}

wire::FetchResponse FetchSession::MakeResponse() {
  wire::FetchResponse response;
  for (const EntryPtr& entry : read_) {
    if (entry->removed || (request_->incremental && !entry->HasChanges())) continue;
    const bool same_topic = !response.responses.empty() && response.responses.back().topic == entry->topic() &&
                            response.responses.back().topic_id == entry->topic_id().value();
    if (!same_topic) {
      response.responses.emplace_back();
      response.responses.back().topic = entry->topic();
      response.responses.back().topic_id = entry->topic_id().value();
    }
    if (params_.follower == kNoNode) entry->CountFetched();
    response.responses.back().partitions.push_back(entry->TakeResult());
  }
  return response;
}

// ---- Partitions ----

void FetchSession::Queue(const EntryPtr& entry) {
  if (entry->removed || std::exchange(entry->queued, true)) return;
  if (queue_begin_ * 2 > queue_.size() + kSpentMax) {
    queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(queue_begin_));
    queue_begin_ = 0;
  }
  queue_.push_back(entry);
}

FetchSession::Budget FetchSession::Left() const {
  const auto max = static_cast<uint64_t>(std::max(request_->request.max_bytes, 0));
  return {max - std::min(max, response_bytes_), response_bytes_ == 0};
}

FetchSession::EntryPtr FetchSession::TakeFromQueue() {
  while (queue_begin_ < queue_.size()) {
    const Budget left = Left();
    if (request_->incremental && left.bytes == 0 && !left.first) return nullptr;
    EntryPtr entry = std::move(queue_[queue_begin_++]);
    entry->queued = false;
    if (!entry->removed) return entry;
  }
  queue_.clear();
  queue_begin_ = 0;
  return nullptr;
}

ResponseBudget* FetchSession::response_budget() const {
  return params_.follower == kNoNode ? charge_.budget().get() : nullptr;
}

bool FetchSession::Authorize(FetchPartition* entry) {
  if (request_->readable == nullptr) return true;
  wire::ErrorCode error = wire::kTopicAuthorizationFailed;
  if (request_->version < kFetchVersionWithTopicIds) {
    if (request_->readable->allows(entry->topic())) return true;
  } else if (const MetadataImagePtr image = table_->image(); const auto topic = image->FindTopic(entry->topic_id())) {
    if (request_->readable->allows(topic->name)) return true;
  } else {
    error = wire::kUnknownTopicId;
  }
  entry->Refuse(error);
  return false;
}

bool FetchSession::RedirectsConsumer() const {
  return params_.follower == kNoNode && context_->contact->redirects_clients();
}

bool FetchSession::Redirect(FetchPartition* entry) {
  if (!RedirectsConsumer()) return false;
  const std::optional<PartitionInfo> info = table_->image()->FindPartition(entry->id().topic, entry->id().partition);
  // A leader that is alone in the ISR keeps serving the consumer, because no other replica can take over.
  if (info.has_value() && info->leader == context_->options.self && info->isr.size() <= 1) return false;
  entry->Refuse(wire::kNotLeaderOrFollower);
  return true;
}

void FetchSession::Read(const EntryPtr& entry) {
  Budget budget = Left();
  // Only the first partition with records may exceed the byte limit, by returning one oversized batch. That partition
  // keeps this right when a waiting request rereads it because it has grown. Otherwise a consumer would never get the
  // oversized batch while other partitions keep receiving records.
  budget.first = budget.first || entry.get() == first_;
  // A batch's size is known only once the batch has been read. Without this limit, a request could read and discard one
  // batch of every remaining partition.
  const uint64_t discarded_max = std::min(budget.bytes, kDiscardedBytesMin + kDiscardedPerKept * response_bytes_);
  budget.memory_only = !budget.first && discarded_ >= discarded_max;
  throttled_ = false;
  if (const ResponseBudget* shared = response_budget()) {
    const uint64_t wanted = std::min(budget.bytes, entry->max_bytes());
    // `grant` limits the bytes of the whole response, so subtract the bytes that other partitions have already added.
    const uint64_t grant = shared->Grant(response_bytes_);
    budget.bytes = std::min(wanted, grant - std::min(grant, response_bytes_));
    throttled_ = budget.bytes < wanted;
    charge_.Set(response_bytes_ + budget.bytes);
  }
  reading_ = entry;  // partitions are read one at a time, since they share the byte limit
  entry->Read(shared_from_this(), budget);
}

void FetchSession::DropResult(FetchPartition* entry) {
  response_bytes_ -= entry->bytes();
  available_ -= entry->available();
  if (entry->is_full()) --full_;
  entry->ClearResult();
}

void FetchSession::OnRead(const EntryPtr& entry) {
  if (response_bytes_ == 0 && entry->bytes() > 0) first_ = entry.get();
  response_bytes_ += entry->bytes();
  available_ += entry->available();
  discarded_ += entry->discarded();
  if (entry->is_full()) ++full_;
  if (response_budget() != nullptr) charge_.Set(response_bytes_);
  if ((entry->is_full() && throttled_) || entry->result().preferred_read_replica >= 0) urgent_ = true;
  // Respond to a follower as soon as the high watermark rises, because consumers that read from the follower need the
  // new value (KIP-392). The same goes for the log start offset. Don't respond early if the leader's value is lower
  // than the follower's. That state can last a long time, so early responses would make a follower without a session
  // fetch in a busy loop.
  const bool has_changes = params_.follower != kNoNode && entry->HasHigherOffsets();
  if (has_changes || entry->result().error_code != wire::kNone || entry->result().diverging_epoch.end_offset >= 0)
    urgent_ = true;
  if (entry->result().error_code != wire::kNone) entry->Release();
}

void FetchSession::OnEntryRead() {
  Enter([this] {
    const EntryPtr entry = std::exchange(reading_, nullptr);
    if (!QUORATE_INVARIANT(entry != nullptr, "request=", number_)) return;
    if (closed_) return entry->StopWaiting();
    OnRead(entry);
    // Call Begin for every queued request, although only the last request gets records. Each request may add, move or
    // remove partitions of the session, and the client won't send those changes again.
    for (Call& request : std::exchange(next_, {})) Begin(std::move(request));
    Turn();
  });
}

void FetchSession::OnEntryWakes(const std::shared_ptr<FetchPartition>& partition) {
  Enter([this, entry = std::static_pointer_cast<Entry>(partition)] {
    Queue(entry);
    Turn();
  });
}

// ---- Fetch session cache --------------------------------------------------------------------------------------------

namespace {

constexpr int16_t kFetchVersionWithSessions = 7;
constexpr absl::Duration kIdleMin = absl::Minutes(2);  // a session unused for this long may be evicted
constexpr absl::Duration kWaitMax = absl::Minutes(5);  // caps max_wait_ms, since the client may be gone
constexpr size_t kSessionPartitionsMax = 100'000;      // the most partitions in one session
// Caps max_bytes at 1 GiB. The limit for a whole response is 2 GiB, so an oversized first batch and the headers still
// fit.
constexpr int32_t kFetchBytesMax = 1 << 30;
constexpr int32_t kLastEpoch = INT32_MAX;

// Returns the follower that sent the request, or kNoNode if a consumer sent it.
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
        call.session_id = Begin(context.principal, version >= kFetchVersionWithTopicIds, follower, request, &session);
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
  if (entry.session->size() + CountPartitions(request) > 2 * kSessionPartitionsMax || !Grow(&entry, request))
    return wire::kFetchSessionIdNotFound;
  entry.next_epoch = request.session_epoch == kLastEpoch ? 1 : request.session_epoch + 1;
  entry.last_used = context_->clock->Now();
  *session = entry.session;
  return wire::kNone;
}

int32_t FetchSessionCache::Begin(const std::string& principal, bool by_id, NodeId follower,
                                 const wire::FetchRequest& request, std::shared_ptr<FetchSession>* session) {
  if (follower != kNoNode) EvictSessionOf(follower);
  const size_t partitions = CountPartitions(request);
  if (stopped_ || partitions == 0 || partitions > kSessionPartitionsMax) return 0;
  Entry entry{nullptr, 1, by_id, follower, context_->clock->Now(), principal};
  if (!Grow(&entry, request) || !EvictFor(follower != kNoNode, partitions)) return 0;
  int32_t id = 0;
  while (id == 0 || sessions_.contains(id)) id = static_cast<int32_t>(random_->Next() & INT32_MAX);
  *session = entry.session = MakeSession(id);
  sessions_[id] = std::move(entry);
  return id;
}

bool FetchSessionCache::Grow(Entry* entry, const wire::FetchRequest& request) {
  if (entry->follower != kNoNode) return true;
  for (const auto& topic : request.topics) entry->name_bytes = std::max(entry->name_bytes, topic.topic.size());
  MessageWeight weight(context_->options.fetch_sessions_bytes_max);
  weight.AddItems((entry->session == nullptr ? 0 : entry->session->size()) + CountPartitions(request),
                  2 * entry->name_bytes);
  const uint64_t bytes = weight.bytes();
  if (bytes <= entry->bytes) return true;
  for (const auto& [id, other] : sessions_) weight.AddBytes(&other == entry ? 0 : other.bytes);
  if (weight.fits()) {
    entry->bytes = bytes;
    return true;
  }
  // The client asks for a session with every fetch, so evicting one idle session at a time makes room soon.
  const Instant now = context_->clock->Now();
  const auto idle = std::find_if(sessions_.begin(), sessions_.end(), [&](const auto& other) {
    return other.second.bytes > 0 && now - other.second.last_used >= kIdleMin;
  });
  if (idle != sessions_.end()) {
    evicted_ = std::move(idle->second.session);
    sessions_.erase(idle);
  }
  return false;
}

// A follower may have only one session. The leader records the follower's fetch position from each request. If the
// follower's abandoned session stayed open, a delayed request in that session could replace the recorded position with
// an older one. No later request would correct that, because the follower sends each position only once.
void FetchSessionCache::EvictSessionOf(NodeId follower) {
  const auto found = std::find_if(sessions_.begin(), sessions_.end(),
                                  [follower](const auto& entry) { return entry.second.follower == follower; });
  if (found == sessions_.end()) return;
  evicted_ = std::move(found->second.session);
  sessions_.erase(found);
}

// Makes space for a new session, and returns false if no session may be evicted (K-F13). Idle sessions are evicted
// first. A new follower session may also evict any consumer session, or a follower session with fewer partitions. A new
// consumer session may also evict a consumer session with fewer partitions.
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
