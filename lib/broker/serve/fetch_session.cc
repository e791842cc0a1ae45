#include "broker/serve/fetch_session.h"

#include <algorithm>
#include <utility>

#include "broker/serve/leader_hints.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

constexpr int16_t kFetchVersionFromFollowers = 11;
constexpr size_t kSpentMax = 100;
constexpr size_t kRequestsWaitingMax = 32;  // the most that one connection can have in flight

// Responds without partitions. The client's next request gets the data.
void RespondWithNothing(Reader::Question request) {
  wire::FetchResponse response;
  response.session_id = request.session_id;
  std::move(request.respond)(std::move(response));
}

}  // namespace

Reader::Reader(std::shared_ptr<HostContext> context, std::shared_ptr<PartitionTable> table,
               std::function<void()> on_end)
    : context_(std::move(context)),
      table_(std::move(table)),
      on_end_(std::move(on_end)),
      strand_(
          context_->executor, [this] { context_->StopIfBroken("reader"); }, nullptr,
          [this] { return shared_from_this(); }),
      charge_(context_->options.response_budget) {}

// ---- Requests ----

void Reader::Ask(Question request) {
  Enter([this, request = std::move(request)]() mutable {
    if (closed_) return RespondWithNothing(std::move(request));
    if (next_.size() >= kRequestsWaitingMax) {
      // The session would miss this change, so it ends, and the client begins another.
      if (on_end_) on_end_();
      Close();
      return RespondWithNothing(std::move(request));
    }
    if (busy_ != nullptr) return next_.push_back(std::move(request));
    Begin(std::move(request));
    Turn();
  });
}

void Reader::Close() {
  Enter([this] {
    closed_ = true;
    if (request_.has_value()) RespondWithNothing(EndRequest());
    for (Question& request : std::exchange(next_, {})) RespondWithNothing(std::move(request));
    for (const auto& [key, entry] : entries_) entry->StopWaiting();
    entries_.clear();
    queue_.clear();
    queue_begin_ = 0;
  });
}

void Reader::Begin(Question query) {
  QUORATE_INVARIANT(busy_ == nullptr, "question=", number_);
  if (request_.has_value()) RespondWithNothing(EndRequest());
  request_ = std::move(query);
  self_ = shared_from_this();
  ++number_;
  wire::FetchRequest& request = request_->request;
  const int16_t version = request_->version;
  const bool has_state = version >= kFetchVersionWithReplicaState;
  const NodeId follower(has_state ? request.replica_state.replica_id : request.replica_id);
  const bool stable_only = request.isolation_level == 1;
  const bool is_other = stable_only != terms_.stable_only || (follower.value() < 0) != (terms_.follower == kNoNode);
  terms_.follower = follower.value() < 0 ? kNoNode : follower;
  terms_.follower_epoch = has_state ? BrokerEpoch(request.replica_state.replica_epoch) : kNoBrokerEpoch;
  terms_.stable_only = stable_only;
  terms_.may_follow = version >= kFetchVersionFromFollowers;
  const bool has_time = request_->deadline > context_->clock->Now();
  terms_.waits = request_->session_id != 0 || has_time;
  terms_.accumulates = has_time && request.min_bytes > 1;
  const bool selects = context_->options.rack_aware_reads && terms_.follower == kNoNode && !request.rack_id.empty();
  terms_.image = selects ? table_->image() : nullptr;
  terms_.client_rack = std::move(request.rack_id);
  // Reread every partition. Other read terms make the registered waits wrong, and a request that can't wait must see
  // records that were just acknowledged, whose wake-up is still queued.
  if (is_other || !has_time) {
    for (const auto& [key, entry] : entries_) Queue(entry);
  }
  TakeNames(&request);
  size_.store(entries_.size(), std::memory_order_relaxed);
}

void Reader::TakeNames(wire::FetchRequest* request) {
  const bool by_id = request_->version >= kFetchVersionWithTopicIds;
  const auto key_of = [&](const auto& topic, int32_t partition) {
    return by_id ? Key("", TopicId(topic.topic_id), partition) : Key(topic.topic, TopicId(), partition);
  };
  for (const wire::FetchRequest::FetchTopic& topic : request->topics) {
    for (const wire::FetchRequest::FetchPartition& partition : topic.partitions) {
      EntryPtr& entry = entries_[key_of(topic, partition.partition)];
      if (entry == nullptr) {
        entry = std::make_shared<ReadEntry>();
        entry->topic = topic.topic;
        entry->topic_id = TopicId(topic.topic_id);
        entry->by_id = by_id;
      }
      // Trust the follower's own values, because it may have dropped our last response.
      if (partition.high_watermark != INT64_MAX) entry->last_sent_watermark = partition.high_watermark;
      if (terms_.follower != kNoNode) entry->last_sent_start = partition.log_start_offset;
      entry->requested = partition;
      entry->named = true;
      entry->nothing_below = kNoOffset;
      Queue(entry);
    }
  }
  for (const wire::FetchRequest::ForgottenTopic& topic : request->forgotten_topics_data) {
    for (const int32_t partition : topic.partitions) {
      const auto found = entries_.find(key_of(topic, partition));
      if (found == entries_.end()) continue;
      found->second->gone = true;
      found->second->StopWaiting();
      entries_.erase(found);
    }
  }
}

void Reader::Turn() {
  while (request_.has_value() && busy_ == nullptr) {
    const EntryPtr entry = TakeFromQueue();
    if (entry == nullptr) return Decide();
    // A partition that keeps growing would otherwise be read again for ever.
    if (entry->bytes > 0 && IsComplete()) {
      Queue(entry);
      return SendResponse();
    }
    if (!entry->in_response) read_.push_back(entry);
    entry->in_response = true;
    // An underflow would leave a budget that allows no more reads.
    QUORATE_INVARIANT(bytes_ >= entry->bytes, "entry=", entry->bytes, " of=", bytes_);
    DropResult(entry.get());
    if (entry->FindHost(*table_)) {
      Read(entry);
    } else if (entry->result.error_code == wire::kNotLeaderOrFollower) {
      urgent_ = true;
    } else {
      ++unknown_;  // an unknown partition doesn't end the wait for the others (K-F3)
    }
  }
}

void Reader::Decide() {
  if (IsComplete()) return SendResponse();
  ArmTimer();
}

bool Reader::IsComplete() const {
  const wire::FetchRequest& request = request_->request;
  const auto enough = static_cast<uint64_t>(std::max(std::min(request.min_bytes, request.max_bytes), 0));
  if (urgent_ || unknown_ + full_ >= entries_.size() || available_ >= enough) return true;
  // Records in a parked request can't be evicted, so they go to the connection when memory is short.
  if (bytes_ > 0 && response_budget() != nullptr && response_budget()->IsUnderPressure()) return true;
  return context_->clock->Now() >= request_->deadline;
}

void Reader::ArmTimer() {
  if (timer_ != Executor::kNoTimer) return;
  timer_ = context_->executor->PostAt(request_->deadline, [weak = weak_from_this(), number = number_] {
    const std::shared_ptr<Reader> self = weak.lock();
    if (self == nullptr) return;
    self->Enter([&reader = *self, number] {
      if (reader.request_.has_value() && reader.number_ == number && reader.busy_ == nullptr) reader.SendResponse();
    });
  });
}

void Reader::SendResponse() {
  QUORATE_INVARIANT(request_.has_value() && busy_ == nullptr, "question=", number_);
  wire::FetchResponse response = MakeResponse();
  Question request = EndRequest();
  const bool is_last = request.session_id == 0;
  if (is_last) {
    for (const auto& [key, entry] : entries_) entry->StopWaiting();
  }
  const bool is_empty = !is_last && entries_.empty();
  response.session_id = is_empty ? 0 : request.session_id;
  if (is_empty && on_end_) on_end_();
  TellLeaders(*table_, request.listener, &response);
  std::move(request.respond)(std::move(response));
}

// Partitions that had something to report are queued again for the next request, whether or not it was sent. The client
// may have missed the response, and then fetches from the same offset without naming the partition.
Reader::Question Reader::EndRequest() {
  if (timer_ != Executor::kNoTimer) context_->executor->Cancel(std::exchange(timer_, Executor::kNoTimer));
  // Partitions whose records didn't fit go first next time (K-F1).
  for (const EntryPtr& entry : read_) {
    if (entry != busy_ && entry->has_more && request_->session_id != 0) Queue(entry);
  }
  for (const EntryPtr& entry : read_) {
    // Close ends a request while a read is in flight, whose result still belongs to the partition's strand.
    if (entry == busy_) continue;
    const bool has_news = entry->HasNews();
    entry->in_response = false;
    DropResult(entry.get());
    if (has_news && request_->session_id != 0) Queue(entry);
  }
  read_.clear();
  charge_.Set(0);
  if (busy_ == nullptr) terms_.image = nullptr;
  unknown_ = 0;
  urgent_ = false;
  self_.reset();
  return *std::exchange(request_, std::nullopt);
}

wire::FetchResponse Reader::MakeResponse() {
  wire::FetchResponse response;
  for (const EntryPtr& entry : read_) {
    wire::FetchResponse::PartitionData& data = entry->result;
    if (entry->gone || (request_->incremental && !entry->HasNews())) continue;
    entry->last_sent_watermark = data.high_watermark;
    entry->last_sent_start = data.log_start_offset;
    const bool same_topic = !response.responses.empty() && response.responses.back().topic == entry->topic &&
                            response.responses.back().topic_id == entry->topic_id.value();
    if (!same_topic) {
      response.responses.emplace_back();
      response.responses.back().topic = entry->topic;
      response.responses.back().topic_id = entry->topic_id.value();
    }
    response.responses.back().partitions.push_back(std::move(data));
  }
  return response;
}

// ---- Partitions ----

void Reader::Queue(const EntryPtr& entry) {
  if (entry->gone || std::exchange(entry->queued, true)) return;
  if (queue_begin_ * 2 > queue_.size() + kSpentMax) {
    queue_.erase(queue_.begin(), queue_.begin() + static_cast<ptrdiff_t>(queue_begin_));
    queue_begin_ = 0;
  }
  queue_.push_back(entry);
}

Reader::Budget Reader::Left() const {
  const auto max = static_cast<uint64_t>(std::max(request_->request.max_bytes, 0));
  return {max - std::min(max, bytes_), bytes_ == 0};
}

Reader::EntryPtr Reader::TakeFromQueue() {
  while (queue_begin_ < queue_.size()) {
    const Budget left = Left();
    if (request_->incremental && left.bytes == 0 && !left.first) return nullptr;
    EntryPtr entry = std::move(queue_[queue_begin_++]);
    entry->queued = false;
    if (!entry->gone) return entry;
  }
  queue_.clear();
  queue_begin_ = 0;
  return nullptr;
}

ResponseBudget* Reader::response_budget() const {
  return terms_.follower == kNoNode ? charge_.budget().get() : nullptr;
}

void Reader::Read(const EntryPtr& entry) {
  Budget budget = Left();
  throttled_ = false;
  if (const ResponseBudget* shared = response_budget()) {
    const uint64_t wanted =
        std::min(budget.bytes, static_cast<uint64_t>(std::max(entry->requested.partition_max_bytes, 0)));
    // The grant is for the whole response, however many partitions it has.
    const uint64_t grant = shared->Grant(bytes_);
    budget.bytes = std::min(wanted, grant - std::min(grant, bytes_));
    throttled_ = budget.bytes < wanted;
    charge_.Set(bytes_ + budget.bytes);
  }
  busy_ = entry;  // one at a time, since the partitions share the byte limit
  entry->Read(shared_from_this(), budget);
}

void Reader::DropResult(ReadEntry* entry) {
  bytes_ -= std::exchange(entry->bytes, 0);
  available_ -= std::exchange(entry->available, 0);
  if (std::exchange(entry->is_full, false)) --full_;
  entry->result = {};
}

void Reader::OnRead(const EntryPtr& entry) {
  bytes_ += entry->bytes;
  available_ += entry->available;
  if (entry->is_full) ++full_;
  if (response_budget() != nullptr) charge_.Set(bytes_);
  if ((entry->is_full && throttled_) || entry->result.preferred_read_replica >= 0) urgent_ = true;
  // A follower's consumers wait for the high watermark (KIP-392). Offsets below the follower's own don't count as a
  // change; without a session, it would otherwise fetch again at once.
  const bool has_news = terms_.follower != kNoNode && (entry->result.high_watermark > entry->last_sent_watermark ||
                                                       entry->result.log_start_offset > entry->last_sent_start);
  if (has_news || entry->result.error_code != wire::kNone || entry->result.diverging_epoch.end_offset >= 0)
    urgent_ = true;
  if (entry->result.error_code != wire::kNone) entry->LeaveHost();
}

void Reader::OnEntryRead() {
  Enter([this] {
    const EntryPtr entry = std::exchange(busy_, nullptr);
    if (!QUORATE_INVARIANT(entry != nullptr, "question=", number_)) return;
    if (closed_) return entry->StopWaiting();
    OnRead(entry);
    // Begin each request, even if the next one ends it at once, because a session gets each change only once.
    for (Question& request : std::exchange(next_, {})) Begin(std::move(request));
    Turn();
  });
}

void Reader::OnEntryWakes(const EntryPtr& entry) {
  Enter([this, entry] {
    Queue(entry);
    Turn();
  });
}

}  // namespace quorate::broker
