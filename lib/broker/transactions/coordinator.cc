#include "broker/transactions/coordinator.h"

#include <re2/re2.h>

#include <algorithm>
#include <tuple>

#include "base/invariant.h"
#include "metadata/records.h"
#include "quorate/migration.h"

namespace quorate::transactions {
namespace {

// The highest epoch is never given to a producer, so the coordinator can always bump a producer's epoch once more. It
// needs that bump to fence the producer, and writes the abort markers with the bumped epoch.
constexpr int16_t kEpochMax = INT16_MAX;
constexpr int16_t kEndVersionWithEpochBump = 5;
// OnTime stops after appending this many bytes of records. Its next call does the remaining work.
constexpr size_t kSliceBytes = 50'000;
constexpr absl::Duration kExpiryCheckMin = absl::Milliseconds(10);
// The expiry of transactional ids is checked at least this often, because it depends on the wall clock, which may jump.
constexpr absl::Duration kExpiryCheckMax = absl::Minutes(10);

bool IsPreparing(const Transaction& t) { return t.state == State::kPrepareCommit || t.state == State::kPrepareAbort; }
bool IsComplete(const Transaction& t) { return t.state == State::kCompleteCommit || t.state == State::kCompleteAbort; }
bool Commits(const Transaction& t) { return t.state == State::kPrepareCommit || t.state == State::kCompleteCommit; }
bool IsExhausted(const Transaction& t) { return t.producer_epoch >= kEpochMax - 1; }

// Returns the producer id and epoch that the producer's next transaction uses.
std::pair<int64_t, int16_t> CurrentProducer(const Transaction& t) {
  if (t.next_producer_id >= 0) return {t.next_producer_id, int16_t{0}};
  return {t.producer_id, t.producer_epoch};
}

wire::ErrorCode CheckProducer(const Transaction& t, int64_t id, int16_t epoch) {
  const auto [current_id, current_epoch] = CurrentProducer(t);
  if (id != current_id) return wire::kInvalidProducerIdMapping;
  return epoch == current_epoch && epoch != kEpochMax ? wire::kNone : wire::kProducerFenced;
}

// Returns whether `id` and `epoch` are the values that the producer had before its last epoch bump. The coordinator
// doesn't fence a producer that sends these values, because the producer may not have learned its new epoch yet. For
// example, the response to its last request may have been lost, or its transaction may have timed out.
bool IsPredecessor(const Transaction& t, int64_t id, int16_t epoch) {
  const int64_t last_id = t.producer_epoch == 0 ? t.previous_producer_id : t.producer_id;
  return t.last_producer_epoch >= 0 && epoch == t.last_producer_epoch && id == last_id;
}

void ReplaceProducerId(int64_t id, Transaction* t) {
  t->previous_producer_id = std::exchange(t->producer_id, id);
  t->producer_epoch = 0;
}

bool Contains(const TopicPartitions& partitions, const std::string& topic, int32_t index) {
  const auto found = partitions.find(topic);
  return found != partitions.end() && found->second.contains(index);
}

// Estimates of the memory that an item takes, with its nodes in maps and the heap's headers.
size_t IdBytes(absl::string_view id) { return 384 + id.size(); }
size_t TopicBytes(const std::string& topic) { return 128 + topic.size(); }
constexpr size_t kPartitionBytes = 48;

size_t BytesOf(const Record& record) { return record.key.size() + (record.value ? record.value->size() : 0) + 32; }

template <typename Message>
Message WithProducer(const Transaction& t) {
  Message response;
  std::tie(response.producer_id, response.producer_epoch) = CurrentProducer(t);
  return response;
}

AddResponse Accept(const AddRequest& request) { return std::get<AddResponse>(Refuse(request, 0, wire::kNone)); }

template <typename Visit>
void ForEachResult(AddResponse* response, Visit visit) {
  for (auto& topic : response->topic_results) {
    for (auto& result : topic.results_by_partition)
      visit(topic.name, result.partition_index, &result.partition_error_code);
  }
}

}  // namespace

// ---- Loading ----

absl::Status Coordinator::Replay(absl::string_view key, std::optional<absl::string_view> value) {
  const absl::StatusOr<std::string> id = DecodeKey(key);
  if (!id.ok()) return id.status();
  if (!value.has_value()) {
    entries_.erase(*id);
    return absl::OkStatus();
  }
  absl::StatusOr<Transaction> transaction = DecodeValue(*value);
  if (!transaction.ok()) return transaction.status();
  entries_[*id].transaction = *std::move(transaction);
  return absl::OkStatus();
}

void Coordinator::Start(Now now, MetadataImagePtr image, Effects* out) {
  image_ = std::move(image);
  for (auto at = entries_.begin(); at != entries_.end(); ++at) {
    const Transaction& transaction = at->second.transaction;
    id_bytes_ += IdBytes(at->first);
    CountPartitions(&at->second);
    TrackIdleness(now, at);
    if (IsPreparing(transaction)) RequestMarkers(now, at, out);
    if (transaction.state != State::kOngoing) continue;
    // The age may be negative, because the previous coordinator's clock may be ahead of this broker's.
    const absl::Duration age = absl::Milliseconds(now.wall_ms) - absl::Milliseconds(transaction.start_ms);
    const absl::Duration left = absl::Milliseconds(transaction.timeout_ms) - std::max(age, absl::ZeroDuration());
    SetDeadline(at, now.time + std::max(left, absl::ZeroDuration()));
  }
}

void Coordinator::OnMetadata(Now /*now*/, MetadataImagePtr image, Effects* /*out*/) { image_ = std::move(image); }

// ---- Requests ----

void Coordinator::Handle(Now now, const Caller& caller, uint64_t token, Request request, Effects* out) {
  if (const auto* list = std::get_if<wire::ListTransactionsRequest>(&request)) {
    return out->responses.push_back({token, List(now, *list)});
  }
  Call call{token, caller.version, std::move(request)};
  const std::string& id = IdOf(call.request);
  if (id.empty() || id.size() > kTransactionalIdBytesMax) return RespondWithError(call, wire::kInvalidRequest, out);
  Dispatch(now, std::move(call), out);
}

void Coordinator::Dispatch(Now now, Call call, Effects* out) {
  if (std::holds_alternative<wire::InitProducerIdRequest>(call.request)) return InitProducer(now, std::move(call), out);
  if (std::holds_alternative<AddRequest>(call.request)) return AddPartitions(now, std::move(call), out);
  if (std::holds_alternative<wire::EndTxnRequest>(call.request)) return EndTransaction(now, std::move(call), out);
  out->responses.push_back({call.token, Describe(std::get<DescribeRequest>(call.request))});
}

void Coordinator::RespondWithError(const Call& call, wire::ErrorCode error, Effects* out) {
  const bool follows_from_state =
      error == wire::kProducerFenced || error == wire::kInvalidProducerIdMapping || error == wire::kInvalidTxnState;
  out->responses.push_back({call.token, Refuse(call.request, call.version, error), follows_from_state});
}

void Coordinator::WaitForMarkers(Entry* entry, Call call, Effects* out) {
  if (entry->deadline.is_infinite()) return RespondWithError(call, wire::kConcurrentTransactions, out);
  entry->waiting.push_back(std::move(call));
}

std::optional<int64_t> Coordinator::TakeProducerId(Call* call, Effects* out) {
  if (spare_producer_id_.has_value()) return std::exchange(spare_producer_id_, std::nullopt);
  waiting_for_id_.push_back(std::move(*call));
  ++out->producer_ids_wanted;
  return std::nullopt;
}

void Coordinator::OnProducerId(Now now, int64_t id, Effects* out) {
  if (!QUORATE_INVARIANT(!waiting_for_id_.empty(), "producer=", id)) return;
  Call call = std::move(waiting_for_id_.front());
  waiting_for_id_.pop_front();
  if (id < 0) return RespondWithError(call, wire::kCoordinatorLoadInProgress, out);
  spare_producer_id_ = id;
  Dispatch(now, std::move(call), out);
}

// Handles InitProducerId, and fences older producers (K-T21).
void Coordinator::InitProducer(Now now, Call call, Effects* out) {
  const auto& request = std::get<wire::InitProducerIdRequest>(call.request);
  const int32_t timeout_ms = request.transaction_timeout_ms;
  if ((request.producer_id == -1) != (request.producer_epoch == -1)) {
    return RespondWithError(call, wire::kInvalidRequest, out);
  }
  if (timeout_ms <= 0 || absl::Milliseconds(timeout_ms) > options_.timeout_max) {
    return RespondWithError(call, wire::kInvalidTransactionTimeout, out);
  }
  auto at = entries_.find(*request.transactional_id);
  if (at == entries_.end()) {
    const bool is_full = entries_.size() >= options_.ids_max;
    out->ids_limit_reached = out->ids_limit_reached || is_full;
    if (is_full && idle_.empty()) return RespondWithError(call, wire::kCoordinatorNotAvailable, out);
    const size_t bytes = IdBytes(*request.transactional_id);
    if (!is_full && state_bytes() + bytes > options_.state_bytes_max && EvictableBytes(now, bytes) < bytes) {
      out->bytes_limit_reached = true;
      return RespondWithError(call, wire::kCoordinatorNotAvailable, out);
    }
    const std::optional<int64_t> id = TakeProducerId(&call, out);
    if (!id.has_value()) return;
    if (is_full) ExpireOldest(out);
    Evict(now, 2 * bytes, out);  // more than the new id takes, so that the pressure ends
    at = entries_.try_emplace(*request.transactional_id).first;
    id_bytes_ += IdBytes(at->first);
    // If the transactional id is unknown because it has expired, the request may carry an old producer id and epoch. A
    // retry would carry them too. Store that id and epoch, so that the coordinator recognizes the retry and doesn't
    // fence the producer.
    at->second.transaction = {.producer_id = *id,
                              .producer_epoch = 0,
                              .previous_producer_id = request.producer_id,
                              .last_producer_epoch = request.producer_epoch,
                              .timeout_ms = timeout_ms};
    Store(now, at, out);
    return out->responses.push_back({call.token, WithProducer<wire::InitProducerIdResponse>(at->second.transaction)});
  }

  Transaction& transaction = at->second.transaction;
  const bool continues = request.producer_id != -1;
  const bool repeats = continues && IsPredecessor(transaction, request.producer_id, request.producer_epoch);
  // Check for fencing before aborting an ongoing transaction. Kafka uses the opposite order, which lets a fenced
  // producer abort the transaction of the producer that replaced it.
  if (continues && !repeats && CheckProducer(transaction, request.producer_id, request.producer_epoch) != wire::kNone) {
    return RespondWithError(call, wire::kProducerFenced, out);
  }
  if (IsPreparing(transaction)) return WaitForMarkers(&at->second, std::move(call), out);
  if (repeats && transaction.producer_epoch != kEpochMax) {
    return out->responses.push_back({call.token, WithProducer<wire::InitProducerIdResponse>(transaction), true});
  }
  if (transaction.state == State::kOngoing) {
    Abort(now, at, /*may_continue=*/continues, out);
    return RespondWithError(call, wire::kConcurrentTransactions, out);
  }
  // A quorum recovery may have restored an older state than the partitions have. They would then know the next epochs
  // of this producer id, and take new batches for duplicates.
  const bool predates_recovery = transaction.producer_id < metadata::LastRecovery(*image_).next_producer_id;
  // An imported id is above those of every recovery, so that check would never replace it.
  const bool is_imported = transaction.producer_id >= kImportedProducerIdShift;
  if (IsExhausted(transaction) || predates_recovery || is_imported) {
    const std::optional<int64_t> id = TakeProducerId(&call, out);
    if (!id.has_value()) return;
    ReplaceProducerId(*id, &transaction);
  } else {
    ++transaction.producer_epoch;
  }
  transaction.last_producer_epoch = request.producer_epoch;
  transaction.timeout_ms = timeout_ms;
  transaction.state = State::kEmpty;
  transaction.start_ms = -1;
  Store(now, at, out);
  out->responses.push_back({call.token, WithProducer<wire::InitProducerIdResponse>(transaction)});
}

// Returns an error response if any of the partitions doesn't exist, and nullopt otherwise.
std::optional<AddResponse> Coordinator::CheckPartitions(const AddRequest& request) const {
  AddResponse response = Accept(request);
  bool all_exist = true;
  ForEachResult(&response, [&](const std::string& name, int32_t index, wire::ErrorCode* error) {
    const std::optional<TopicInfo> topic = image_->FindTopic(name);
    const bool exists = topic.has_value() && index >= 0 && index < topic->partition_count;
    *error = exists ? wire::kOperationNotAttempted : wire::kUnknownTopicOrPartition;
    all_exist = all_exist && exists;
  });
  if (all_exist) return std::nullopt;
  return response;
}

bool Coordinator::HasRoomFor(const AddRequest& request, const Transaction& transaction) const {
  uint64_t growth = 0;
  for (const auto& topic : request.topics) {
    if (!transaction.partitions.contains(topic.name)) growth += TopicBytes(topic.name);
    for (const int32_t index : topic.partitions) {
      if (!Contains(transaction.partitions, topic.name, index)) growth += kPartitionBytes;
    }
  }
  return growth == 0 || state_bytes() + growth <= options_.state_bytes_max ||
         partition_bytes_ + growth <= options_.partition_bytes_min;
}

// Handles AddPartitionsToTxn, which adds all of the partitions or none (K-T22). A `verify_only` request only checks
// that the partitions are already in the transaction (K-T10).
void Coordinator::AddPartitions(Now now, Call call, Effects* out) {
  const auto& request = std::get<AddRequest>(call.request);
  if (std::optional<AddResponse> refusal = CheckPartitions(request)) {
    return out->responses.push_back({call.token, *std::move(refusal)});
  }
  const auto at = entries_.find(request.transactional_id);
  if (at == entries_.end()) return RespondWithError(call, wire::kInvalidProducerIdMapping, out);
  Transaction& transaction = at->second.transaction;
  if (const auto error = CheckProducer(transaction, request.producer_id, request.producer_epoch);
      error != wire::kNone) {
    return RespondWithError(call, error, out);
  }
  if (IsPreparing(transaction)) return WaitForMarkers(&at->second, std::move(call), out);
  if (!request.verify_only && !HasRoomFor(request, transaction)) {
    out->bytes_limit_reached = true;
    return RespondWithError(call, wire::kCoordinatorNotAvailable, out);
  }

  AddResponse response = Accept(request);
  bool lacks_some = false;
  ForEachResult(&response, [&](const std::string& topic, int32_t index, wire::ErrorCode* error) {
    if (Contains(transaction.partitions, topic, index)) return;
    lacks_some = true;
    if (request.verify_only) {
      *error = wire::kTransactionAbortable;
    } else {
      transaction.partitions[topic].insert(index);
    }
  });
  if (lacks_some && !request.verify_only) {
    if (transaction.state != State::kOngoing) {
      transaction.state = State::kOngoing;
      transaction.start_ms = now.wall_ms;
      transaction.client_version = 0;
      SetDeadline(at, now.time + absl::Milliseconds(transaction.timeout_ms));
    }
    if (call.version >= kAddVersionOfBrokers) transaction.client_version = kBumpsEpochs;
    Store(now, at, out);
  }
  out->responses.push_back({call.token, std::move(response), lacks_some && request.verify_only});
}

// Handles EndTxn. A retry must have the same outcome, commit or abort, as the original request (K-T23). Under
// transaction.version 2, EndTxn bumps the producer's epoch, so that each transaction has its own epoch (K-T11).
void Coordinator::EndTransaction(Now now, Call call, Effects* out) {
  const auto& request = std::get<wire::EndTxnRequest>(call.request);
  const auto at = entries_.find(request.transactional_id);
  if (at == entries_.end()) return RespondWithError(call, wire::kInvalidProducerIdMapping, out);
  Transaction& transaction = at->second.transaction;
  const bool bumps = call.version >= kEndVersionWithEpochBump;
  const bool has_ended = IsPreparing(transaction) || IsComplete(transaction);
  if (bumps && has_ended && transaction.client_version >= kBumpsEpochs &&
      IsPredecessor(transaction, request.producer_id, request.producer_epoch)) {
    return EndAgain(now, at, std::move(call), out);
  }
  if (const auto error = CheckProducer(transaction, request.producer_id, request.producer_epoch);
      error != wire::kNone) {
    return RespondWithError(call, error, out);
  }
  if (!bumps && has_ended) return EndAgain(now, at, std::move(call), out);
  if (IsPreparing(transaction)) return WaitForMarkers(&at->second, std::move(call), out);
  // EndTxn normally needs an ongoing transaction. The exception is an abort under transaction.version 2. In that
  // version, the producer's first batch begins the transaction. If that batch fails, the producer can't know whether a
  // transaction has begun. So the producer is allowed to abort a transaction that never began.
  if (transaction.state != State::kOngoing && (!bumps || request.committed)) {
    return RespondWithError(call, wire::kInvalidTxnState, out);
  }
  if (bumps) {
    if (IsExhausted(transaction)) {
      const std::optional<int64_t> id = TakeProducerId(&call, out);
      if (!id.has_value()) return;
      transaction.next_producer_id = *id;
    }
    transaction.last_producer_epoch = transaction.producer_epoch++;
  }
  if (transaction.state != State::kOngoing) transaction.start_ms = now.wall_ms;
  transaction.client_version = bumps ? kBumpsEpochs : int16_t{0};
  Prepare(now, at, request.committed, out);
  out->responses.push_back({call.token, WithProducer<wire::EndTxnResponse>(transaction)});
}

// Handles an EndTxn for a transaction that is already decided.
void Coordinator::EndAgain(Now now, Entries::iterator at, Call call, Effects* out) {
  Transaction& transaction = at->second.transaction;
  if (std::get<wire::EndTxnRequest>(call.request).committed != Commits(transaction)) {
    return RespondWithError(call, wire::kInvalidTxnState, out);
  }
  if (IsPreparing(transaction)) return WaitForMarkers(&at->second, std::move(call), out);
  if (transaction.producer_epoch == kEpochMax) {  // an abort used up the last epoch, so a new producer id is needed
    const std::optional<int64_t> id = TakeProducerId(&call, out);
    if (!id.has_value()) return;
    ReplaceProducerId(*id, &transaction);
    Store(now, at, out);
  }
  out->responses.push_back({call.token, WithProducer<wire::EndTxnResponse>(transaction), true});
}

// ---- The end of a transaction ----

void Coordinator::Abort(Now now, Entries::iterator at, bool may_continue, Effects* out) {
  Transaction& transaction = at->second.transaction;
  transaction.last_producer_epoch = may_continue ? transaction.producer_epoch : int16_t{-1};
  if (transaction.producer_epoch < kEpochMax) ++transaction.producer_epoch;
  Prepare(now, at, /*commit=*/false, out);
}

void Coordinator::Prepare(Now now, Entries::iterator at, bool commit, Effects* out) {
  Transaction& transaction = at->second.transaction;
  transaction.state = commit ? State::kPrepareCommit : State::kPrepareAbort;
  if (transaction.partitions.empty()) return Complete(now, at, out);
  Store(now, at, out);
  RequestMarkers(now, at, out);
}

void Coordinator::RequestMarkers(Now now, Entries::iterator at, Effects* out) {
  const Transaction& transaction = at->second.transaction;
  out->markers.push_back({.transactional_id = at->first,
                          .producer_id = transaction.producer_id,
                          .producer_epoch = transaction.producer_epoch,
                          .commit = Commits(transaction),
                          .bumps_epoch = transaction.client_version >= kBumpsEpochs,
                          .partitions = transaction.partitions});
  SetDeadline(at, now.time + options_.markers_wait);
}

void Coordinator::OnMarkersWritten(Now now, const std::string& transactional_id, Effects* out) {
  const auto at = entries_.find(transactional_id);
  if (!QUORATE_INVARIANT(at != entries_.end() && IsPreparing(at->second.transaction), "ids=", entries_.size())) return;
  Complete(now, at, out);
  for (Call& call : std::exchange(at->second.waiting, {})) Dispatch(now, std::move(call), out);
}

void Coordinator::Complete(Now now, Entries::iterator at, Effects* out) {
  Transaction& transaction = at->second.transaction;
  transaction.state = Commits(transaction) ? State::kCompleteCommit : State::kCompleteAbort;
  transaction.partitions.clear();
  if (transaction.next_producer_id >= 0)
    ReplaceProducerId(std::exchange(transaction.next_producer_id, -1), &transaction);
  SetDeadline(at, Instant::Infinite());
  Store(now, at, out);
}

void Coordinator::Store(Now now, Entries::iterator at, Effects* out) {
  at->second.transaction.update_ms = now.wall_ms;
  out->append.push_back({EncodeKey(at->first), EncodeValue(at->second.transaction)});
  CountPartitions(&at->second);
  TrackIdleness(now, at);
}

void Coordinator::CountPartitions(Entry* entry) {
  size_t bytes = 0;
  for (const auto& [topic, indexes] : entry->transaction.partitions)
    bytes += TopicBytes(topic) + indexes.size() * kPartitionBytes;
  partition_bytes_ = partition_bytes_ + bytes - std::exchange(entry->partition_bytes, bytes);
}

// ---- Time ----

void Coordinator::SetDeadline(Entries::iterator at, Instant deadline) {
  deadlines_.erase({at->second.deadline, at->first});
  at->second.deadline = deadline;
  if (!deadline.is_infinite()) deadlines_.emplace(deadline, at->first);
}

void Coordinator::TrackIdleness(Now now, Entries::iterator at) {
  Entry& entry = at->second;
  if (entry.idle_since_ms.has_value()) idle_.erase({*entry.idle_since_ms, at->first});
  entry.idle_since_ms.reset();
  if (entry.transaction.state != State::kEmpty && !IsComplete(entry.transaction)) return;
  entry.idle_since_ms = entry.transaction.update_ms;
  idle_.emplace(entry.transaction.update_ms, at->first);
  ScheduleExpiry(now);
}

void Coordinator::ScheduleExpiry(Now now) {
  if (idle_.empty()) return;
  const absl::Duration idle_for =
      std::max(absl::Milliseconds(now.expiry_ms()) - absl::Milliseconds(idle_.begin()->first), absl::ZeroDuration());
  next_expiry_ = std::min(next_expiry_,
                          now.time + std::clamp(options_.id_expiration - idle_for, kExpiryCheckMin, kExpiryCheckMax));
}

void Coordinator::ExpireOldest(Effects* out) {
  const auto at = entries_.find(idle_.begin()->second);
  out->append.push_back({EncodeKey(at->first), std::nullopt});
  idle_.erase(idle_.begin());
  id_bytes_ -= IdBytes(at->first);
  partition_bytes_ -= at->second.partition_bytes;
  entries_.erase(at);
}

uint64_t Coordinator::EvictableBytes(Now now, uint64_t wanted) const {
  if (state_bytes() <= options_.pressure_bytes) return 0;
  const absl::Duration idle_since_max = absl::Milliseconds(now.expiry_ms()) - options_.eviction_age;
  uint64_t bytes = 0;
  for (const auto& [since_ms, id] : idle_) {
    if (bytes >= wanted || absl::Milliseconds(since_ms) > idle_since_max) break;
    bytes += IdBytes(id);
  }
  return bytes;
}

void Coordinator::Evict(Now now, uint64_t wanted, Effects* out) {
  for (const uint64_t kept = id_bytes_ - EvictableBytes(now, wanted); id_bytes_ > kept;) {
    ExpireOldest(out);
    out->has_evicted = true;
  }
}

Instant Coordinator::next_deadline() const {
  return deadlines_.empty() ? next_expiry_ : std::min(next_expiry_, deadlines_.begin()->first);
}

// Aborts the transactions that have timed out (K-T5), and expires idle transactional ids (K-T6).
void Coordinator::OnTime(Now now, Effects* out) {
  size_t bytes = 0;
  while (!deadlines_.empty() && deadlines_.begin()->first <= now.time && bytes < kSliceBytes) {
    const auto at = entries_.find(deadlines_.begin()->second);
    SetDeadline(at, Instant::Infinite());
    for (const Call& call : std::exchange(at->second.waiting, {})) {
      RespondWithError(call, wire::kConcurrentTransactions, out);
    }
    const Transaction& transaction = at->second.transaction;
    if (transaction.state != State::kOngoing) continue;
    out->timed_out.push_back(at->first);
    Abort(now, at, /*may_continue=*/true, out);
    bytes += BytesOf(out->append.back());
  }
  if (now.time < next_expiry_) return;
  const absl::Duration expired_up_to = absl::Milliseconds(now.expiry_ms()) - options_.id_expiration;
  while (!idle_.empty() && absl::Milliseconds(idle_.begin()->first) <= expired_up_to && bytes < kSliceBytes) {
    ExpireOldest(out);
    bytes += BytesOf(out->append.back());
  }
  // Other kinds of state may need the room although no new id arrives. One slice at a time spreads that over all
  // shards.
  const uint64_t excess = state_bytes() - std::min(state_bytes(), options_.pressure_bytes);
  Evict(now, std::min<uint64_t>(excess, kSliceBytes), out);
  next_expiry_ = Instant::Infinite();
  ScheduleExpiry(now);
}

// ---- For tools (KIP-664) ----

Response Coordinator::Describe(const DescribeRequest& request) const {
  const auto at = entries_.find(request.transactional_id);
  if (at == entries_.end()) return Refuse(request, 0, wire::kTransactionalIdNotFound);
  const Transaction& transaction = at->second.transaction;
  DescribeResponse response;
  response.transactional_id = at->first;
  response.transaction_state = std::string(NameOf(transaction.state));
  response.transaction_timeout_ms = transaction.timeout_ms;
  response.transaction_start_time_ms = transaction.start_ms;
  response.producer_id = transaction.producer_id;
  response.producer_epoch = transaction.producer_epoch;
  for (const auto& [topic, partitions] : transaction.partitions) {
    response.topics.push_back({topic, {partitions.begin(), partitions.end()}});
  }
  return response;
}

Response Coordinator::List(Now now, const wire::ListTransactionsRequest& request) const {
  const std::string pattern_text = request.transactional_id_pattern.value_or("");
  const RE2 pattern(pattern_text, RE2::Quiet);
  if (!pattern.ok()) return Refuse(request, 0, wire::kInvalidRegularExpression);
  std::set<State> states;
  for (const std::string& name : request.state_filters) {
    if (const std::optional<State> state = StateNamed(name)) states.insert(*state);
  }
  const std::set<int64_t> producers(request.producer_id_filters.begin(), request.producer_id_filters.end());
  wire::ListTransactionsResponse response;
  for (const auto& [id, entry] : entries_) {
    const Transaction& transaction = entry.transaction;
    if (!request.state_filters.empty() && !states.contains(transaction.state)) continue;
    if (!producers.empty() && !producers.contains(transaction.producer_id)) continue;
    if (request.duration_filter >= 0 && transaction.start_ms >= now.wall_ms - request.duration_filter) continue;
    if (!pattern_text.empty() && !RE2::FullMatch(id, pattern)) continue;
    response.transaction_states.push_back({id, transaction.producer_id, std::string(NameOf(transaction.state))});
  }
  return response;
}

}  // namespace quorate::transactions
