#include "broker/replication/fetch_session_client.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "wire/errors.h"

namespace quorate::broker {
namespace {

// Whether both positions request the same records. `start` is the follower's log start offset. The comparison ignores
// its value, and checks only whether it is set. A normal fetch sets `start`. A fetch that checks or repairs the
// follower's log leaves it unset.
bool SameRecords(const FetchSessionClient::Position& a, const FetchSessionClient::Position& b) {
  return a.leader_epoch == b.leader_epoch && a.last_epoch == b.last_epoch && a.from == b.from &&
         (a.start == kNoOffset) == (b.start == kNoOffset);
}

// Returns the entry for the topic of `id`, and appends one if needed. Callers add partitions in topic order, so only
// the last entry can match.
template <typename Topic>
Topic& TopicOf(const PartitionId& id, std::vector<Topic>* topics) {
  if (topics->empty() || topics->back().topic_id != id.topic.value()) {
    topics->emplace_back().topic_id = id.topic.value();
  }
  return topics->back();
}

}  // namespace

void FetchSessionClient::Set(const PartitionId& id, const Position& position, Offset high_watermark) {
  QUORATE_INVARIANT(position.from >= Offset(0) && position.start <= position.from, "from=", position.from.value(),
                    " start=", position.start.value());
  const auto [found, is_new] = partitions_.try_emplace(id);
  Entry& entry = found->second;
  entry.high_watermark = high_watermark;
  if (!is_new && entry.position == position) return;
  const bool has_moved = is_new || !SameRecords(entry.position, position);
  if (has_moved) entry.valid_from = 0;
  if (position.in_isr && (has_moved || entry.position.start != position.start)) is_urgent_ = true;
  entry.position = position;
  changed_.insert(id);
  if (forgotten_.erase(id) > 0) entry.in_session = true;
}

void FetchSessionClient::LimitBytes(const PartitionId& id, int64_t bytes) {
  const auto found = partitions_.find(id);
  if (found != partitions_.end()) found->second.max_bytes = bytes;
}

void FetchSessionClient::Remove(const PartitionId& id) {
  const auto found = partitions_.find(id);
  if (found == partitions_.end()) return;
  if (found->second.in_session) forgotten_.insert(id);
  partitions_.erase(found);
  changed_.erase(id);
}

void FetchSessionClient::NameAllAgain() {
  for (const auto& [id, entry] : partitions_) changed_.insert(changed_.end(), id);
}

void FetchSessionClient::Name(const PartitionId& id, Entry& entry, int32_t max_bytes,
                              wire::FetchRequest* request) const {
  entry.in_session = true;
  if (entry.valid_from == 0) entry.valid_from = last_number_;
  wire::FetchRequest::FetchPartition& requested = TopicOf(id, &request->topics).partitions.emplace_back();
  requested.partition = id.partition;
  requested.current_leader_epoch = entry.position.leader_epoch;
  requested.fetch_offset = entry.position.from.value();
  requested.last_fetched_epoch = entry.position.last_epoch;
  requested.log_start_offset = entry.position.start.value();
  requested.partition_max_bytes = static_cast<int32_t>(std::min<int64_t>(max_bytes, entry.max_bytes));
  requested.high_watermark = entry.high_watermark.value();
}

FetchSessionClient::NumberedRequest FetchSessionClient::Next(const Limits& limits) {
  NumberedRequest next{++last_number_, std::make_shared<wire::FetchRequest>()};
  wire::FetchRequest& request = *next.request;
  request.max_wait_ms = is_open() || refused_ ? limits.wait_ms : 0;
  request.min_bytes = limits.min_bytes;
  request.max_bytes = limits.max_bytes;
  request.session_id = id_;
  request.session_epoch = next_epoch_;
  if (!is_open()) {
    opened_by_ = last_number_;
    opening_ = true;
    for (auto& [id, entry] : partitions_) Name(id, entry, limits.partition_max_bytes, &request);
  } else {
    for (const PartitionId& id : changed_) {
      const auto entry = partitions_.find(id);
      if (!QUORATE_INVARIANT(entry != partitions_.end(), "partition=", id.partition)) continue;
      Name(id, entry->second, limits.partition_max_bytes, &request);
    }
    for (const PartitionId& id : forgotten_) {
      TopicOf(id, &request.forgotten_topics_data).partitions.push_back(id.partition);
    }
    next_epoch_ = next_epoch_ == INT32_MAX ? 1 : next_epoch_ + 1;
  }
  partitions_in_flight_ += opening_ ? partitions_.size() : changed_.size();
  is_urgent_ = false;
  changed_.clear();
  forgotten_.clear();
  return next;
}

FetchSessionClient::Verdict FetchSessionClient::OnResponse(uint64_t number, wire::ErrorCode error, int32_t session_id) {
  QUORATE_INVARIANT(number > 0 && number <= last_number_, "response=", number, " last_request=", last_number_);
  // A request from before the last full fetch belongs to a session that is gone.
  const bool is_old = number < opened_by_;
  if (number == opened_by_) opening_ = false;
  if (number == last_number_) partitions_in_flight_ = 0;
  switch (error) {
    case wire::kNone:
      break;
    case wire::kFetchSessionIdNotFound:
    case wire::kInvalidFetchSessionEpoch:
    case wire::kFetchSessionTopicIdError:
      if (is_old || number != last_number_) return Verdict::kOvertaken;
      id_ = 0;
      BeginAnew();
      return Verdict::kForgotten;
    default:
      return is_old ? Verdict::kOvertaken : Verdict::kRefused;
  }
  if (is_old) return Verdict::kGood;
  if (number == opened_by_) {
    id_ = session_id;
    refused_ = session_id == 0;
    next_epoch_ = refused_ ? 0 : 1;
  } else if (session_id != id_) {
    // The leader has closed the session, because the session briefly had no partitions.
    id_ = 0;
    BeginAnew();
  }
  return Verdict::kGood;
}

void FetchSessionClient::OnLost(uint64_t number) {
  if (number < opened_by_) return;
  opening_ = false;
  partitions_in_flight_ = 0;
  BeginAnew();
}

std::optional<FetchSessionClient::Position> FetchSessionClient::PositionIn(const PartitionId& id,
                                                                           uint64_t number) const {
  const auto found = partitions_.find(id);
  if (found == partitions_.end()) return std::nullopt;
  const Entry& entry = found->second;
  if (entry.valid_from == 0 || entry.valid_from > number) return std::nullopt;
  return entry.position;
}

}  // namespace quorate::broker
