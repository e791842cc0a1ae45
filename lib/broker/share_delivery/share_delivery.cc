#include "broker/share_delivery/share_delivery.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/retry.h"
#include "base/utf8.h"
#include "broker/serve/leader_hints.h"

namespace quorate::broker {
namespace {

constexpr int32_t kOpeningEpoch = 0;
constexpr int32_t kClosingEpoch = -1;
constexpr int8_t kRecordLimitMode = 1;
constexpr absl::Duration kShareWaitMax = absl::Minutes(5);
// A session ends with its connection. This limit is for networks that have none, and begins when its locks end.
constexpr absl::Duration kShareSessionIdleMax = absl::Minutes(10);
constexpr absl::Duration kShareLoadBackoff = absl::Milliseconds(20);
constexpr absl::Duration kGivenUpLogInterval = absl::Seconds(10);
constexpr size_t kGivenUpOffsetsBytesMax = 500;
constexpr uint64_t kShareSessionBytes = 512;
constexpr uint64_t kSharePartitionBytes = 1024;
// A session must keep a partition that this broker doesn't know, because the metadata may lag, and a client names each
// partition only once. So their number is bounded instead.
constexpr size_t kUnknownSharePartitionsMax = 256;

// Returns the keys in order, beginning after `last`.
template <typename Value>
std::vector<PartitionId> KeysAfter(const std::map<PartitionId, Value>& map, const PartitionId& last) {
  std::vector<PartitionId> keys;
  keys.reserve(map.size());
  for (const auto& entry : map) keys.push_back(entry.first);
  std::rotate(keys.begin(), std::upper_bound(keys.begin(), keys.end(), last), keys.end());
  return keys;
}

bool HasAcknowledgements(const wire::ShareFetchRequest& request) {
  return std::ranges::any_of(request.topics, [](const wire::SharedTopic& topic) {
    return std::ranges::any_of(topic.partitions,
                               [](const auto& each) { return !each.acknowledgement_batches.empty(); });
  });
}

void CountTally(const shares::Tally& tally, BrokerMetrics* metrics) {
  const std::pair<uint64_t, EventCounter*> counts[] = {
      {tally.delivered, &metrics->shares.delivered}, {tally.accepted, &metrics->shares.accepted},
      {tally.rejected, &metrics->shares.rejected},   {tally.released, &metrics->shares.released},
      {tally.expired, &metrics->shares.expired},     {tally.exhausted, &metrics->shares.exhausted}};
  for (const auto& [count, counter] : counts) {
    if (count > 0) counter->Add(count);
  }
}

}  // namespace

ShareDelivery::ShareDelivery(std::shared_ptr<const ShareContext> context, std::string group, OnIdle on_idle)
    : context_(std::move(context)),
      broker_(*context_->broker),
      group_(std::move(group)),
      on_idle_(std::move(on_idle)),
      strand_(
          broker_.executor, [this] { Flush(); }, nullptr, [this] { return shared_from_this(); }) {}

void ShareDelivery::Enter(Task task) {
  const std::shared_ptr<ShareDelivery> self = shared_from_this();
  strand_.Enter(std::move(task));
}

void ShareDelivery::Handle(Call call) {
  Enter([this, call = std::move(call)]() mutable { Begin(std::move(call)); });
}

void ShareDelivery::OnDisconnect(uint64_t connection) {
  Enter(
      [this, connection] { CloseSessions([&](const Session& session) { return session.connection == connection; }); });
}

void ShareDelivery::OnMetadata() {
  Enter([] {});
}

void ShareDelivery::Stop() {
  Enter([this] {
    is_stopped_ = true;
    for (auto& [id, slot] : slots_) CheckLeader(id, &slot);
    CloseSessions([](const Session&) { return true; });
  });
}

// ---- Sessions ----

void ShareDelivery::Begin(Call call) {
  ++calls_;
  RefreshMetadata();
  const Instant now = broker_.clock->Now();
  const RequestPtr request = std::make_shared<Request>();
  request->call = std::move(call);
  request->charge.MoveTo(broker_.options.response_budget);
  const wire::ShareFetchRequest& asked = request->call.request;
  const absl::Duration wait = std::min(absl::Milliseconds(std::max(asked.max_wait_ms, 0)), kShareWaitMax);
  request->deadline = std::min(request->call.context.deadline, now + wait);
  request->error = Admit(request.get());
  // As in Kafka, a client that finds no room waits for its refusal, because it asks again at once.
  request->is_complete = request->error != wire::kShareSessionLimitReached;
  if (request->error == wire::kNone) {
    Session& session = *request->session;
    session.connection = request->call.connection;
    Prolong(&session, now);
    for (const RequestPtr& earlier : gathering_) earlier->is_complete |= earlier->session == request->session;
    const bool closes = asked.share_session_epoch == kClosingEpoch;
    request->is_complete = closes || !request->call.fetches;
    if (!request->is_complete) {
      UpdatePartitions(&session, asked);
      request->wanted = KeysAfter(session.partitions, session.last_served);
    }
    std::erase_if(request->wanted, [&](const PartitionId& id) {
      const wire::ErrorCode error = CheckAccess(*request, id);
      if (error != wire::kNone) request->parts[id].data.error_code = error;
      return error != wire::kNone;
    });
    Acknowledge(request.get());
    if (closes) CloseSessions([&](const Session& other) { return &other == &session; });
  }
  gathering_.push_back(request);
}

wire::ErrorCode ShareDelivery::Admit(Request* request) {
  const wire::ShareFetchRequest& asked = request->call.request;
  const int32_t epoch = asked.share_session_epoch;
  const SessionKey key(request->call.context.principal, *asked.member_id);
  const auto found = sessions_.find(key);
  std::shared_ptr<Session> session = found == sessions_.end() ? nullptr : found->second;
  if (epoch == kOpeningEpoch && HasAcknowledgements(asked)) return wire::kInvalidRequest;
  if (is_stopped_ || (epoch != kOpeningEpoch && session == nullptr)) return wire::kShareSessionNotFound;
  if (epoch != kOpeningEpoch && epoch != kClosingEpoch && epoch != session->next_epoch)
    return wire::kInvalidShareSessionEpoch;
  uint64_t bytes = session == nullptr ? kShareSessionBytes + group_.size() : 0;
  const auto is_unknown = [&](const PartitionId& id) {
    return !image_->FindPartition(id.topic, id.partition).has_value();
  };
  size_t unknown = 0;
  for (size_t t = 0; t < asked.topics.size() && request->call.fetches && epoch != kClosingEpoch; ++t) {
    for (const wire::SharedPartition& partition : asked.topics[t].partitions) {
      const PartitionId id{TopicId(asked.topics[t].topic_id), partition.partition_index};
      if (session != nullptr && session->partitions.contains(id)) continue;
      bytes += kSharePartitionBytes;
      if (is_unknown(id)) ++unknown;
    }
  }
  if (unknown > 0 && session != nullptr) {
    for (const auto& [id, error] : session->partitions) {
      if (is_unknown(id)) ++unknown;
    }
  }
  if (unknown > kUnknownSharePartitionsMax) return wire::kShareSessionLimitReached;
  if (bytes > 0 && !HasMemoryFor(bytes)) {
    broker_.NoteLimit("new share sessions", CoordinatorBudget::kKey, "stop some share consumers");
    return wire::kShareSessionLimitReached;
  }
  if (session == nullptr) {
    if (broker_.metrics->shares.sessions.fetch_add(1) >= broker_.options.share_sessions_max) {
      --broker_.metrics->shares.sessions;
      broker_.NoteLimit("new share sessions", "group.share.max.share.sessions", "stop some share consumers");
      return wire::kShareSessionLimitReached;
    }
    session = sessions_[key] = std::make_shared<Session>();
    session->holder = ++last_holder_;
  }
  if (epoch == kOpeningEpoch) {
    // A member that opens its session anew keeps its locks.
    for (const auto& [id, error] : std::exchange(session->partitions, {})) --slots_[id].sessions;
  }
  session->next_epoch = epoch == INT32_MAX ? 1 : epoch + 1;
  request->session = std::move(session);
  return wire::kNone;
}

void ShareDelivery::UpdatePartitions(Session* session, const wire::ShareFetchRequest& request) {
  for (const wire::SharedTopic& topic : request.topics) {
    for (const wire::SharedPartition& partition : topic.partitions) {
      const PartitionId id{TopicId(topic.topic_id), partition.partition_index};
      if (!session->partitions.try_emplace(id, wire::kNone).second) continue;
      Slot& slot = slots_[id];
      ++slot.sessions;
      CheckLeader(id, &slot);
      // An operator may have reset the group's offsets while it had no members. Only a write reveals that.
      if (slot.partition != nullptr) slot.partition->RequestWrite();
    }
  }
  for (const wire::ShareFetchRequest::ForgottenTopic& topic : request.forgotten_topics_data) {
    for (const int32_t index : topic.partitions) {
      const PartitionId id{TopicId(topic.topic_id), index};
      if (session->partitions.erase(id) > 0) --slots_[id].sessions;
    }
  }
}

void ShareDelivery::Prolong(Session* session, Instant now) const {
  session->ends_at = std::max(session->ends_at, now + settings_.lock_duration + kShareSessionIdleMax);
}

void ShareDelivery::CloseSessions(absl::FunctionRef<bool(const Session&)> selects) {
  std::erase_if(sessions_, [&](const auto& entry) {
    Session& session = *entry.second;
    if (!selects(session)) return false;
    session.is_closed = true;
    for (auto& [id, slot] : slots_) {
      slot.sessions -= session.partitions.count(id);
      if (slot.partition != nullptr && slot.partition->window() != nullptr)
        slot.partition->window()->ReleaseAll(session.holder);
    }
    --broker_.metrics->shares.sessions;
    return true;
  });
}

wire::ErrorCode ShareDelivery::CheckAccess(const Request& request, const PartitionId& id) const {
  const std::shared_ptr<const TopicFilter>& readable = request.call.context.topic_filter;
  if (readable == nullptr) return wire::kNone;
  const std::optional<TopicInfo> topic = image_->FindTopic(id.topic);
  if (!topic.has_value()) return wire::kUnknownTopicId;
  return readable->allows(topic->name) ? wire::kNone : wire::kTopicAuthorizationFailed;
}

void ShareDelivery::Acknowledge(Request* request) {
  const wire::ShareFetchRequest& asked = request->call.request;
  for (const wire::SharedTopic& topic : asked.topics) {
    for (const wire::SharedPartition& partition : topic.partitions) {
      if (partition.acknowledgement_batches.empty() && request->call.fetches) continue;
      const PartitionId id{TopicId(topic.topic_id), partition.partition_index};
      Part& part = request->parts[id];
      Slot unused;
      const auto found = slots_.find(id);
      Slot& slot = found == slots_.end() ? unused : found->second;
      CheckLeader(id, &slot);
      shares::Window* const window = slot.partition == nullptr ? nullptr : slot.partition->window();
      shares::Refusal refusal{CheckAccess(*request, id)};
      if (refusal.error == wire::kNone && slot.is_refused) refusal.error = slot.error;
      if (refusal.error == wire::kNone && !partition.acknowledgement_batches.empty()) {
        refusal = window == nullptr ? shares::Refusal{wire::kInvalidRecordState, "The member holds no records here."}
                                    : window->Acknowledge(request->session->holder, partition.acknowledgement_batches,
                                                          asked.is_renew_ack, broker_.clock->Now());
      }
      if (refusal.error != wire::kNone) {
        part.data.acknowledge_error_code = refusal.error;
        if (!refusal.message.empty()) part.data.acknowledge_error_message = std::string(refusal.message);
      } else if (window != nullptr) {
        part.acknowledged = slot.partition;
        part.acknowledged_ticket = slot.partition->RequestWrite();
      }
    }
  }
}

// ---- After each round ----

void ShareDelivery::Flush() {
  const Instant now = broker_.clock->Now();
  RefreshMetadata();
  CloseSessions([&](const Session& session) { return now >= session.ends_at; });
  // A response can cancel reservations, which other requests then gather.
  std::erase_if(storing_, [&](const RequestPtr& request) {
    if (!IsStored(*request) && now < request->deadline) return false;
    Respond(request.get(), now);
    return true;
  });
  TendSlots(now);
  std::erase_if(gathering_, [&](const RequestPtr& request) {
    if (!Gather(request, now)) return false;
    EndGathering(request.get(), now);
    IsStored(*request) ? Respond(request.get(), now) : storing_.push_back(request);
    return true;
  });
  Write(now);
  CountMemory();
  LogGivenUp(now);
  ArmTimer(now);
  broker_.StopIfBroken("share group");
  if (sessions_.empty() && slots_.empty() && gathering_.empty() && storing_.empty()) on_idle_(this, calls_);
}

void ShareDelivery::RefreshMetadata() {
  MetadataImagePtr image = context_->table->image();
  const bool is_short_of_memory = !HasMemoryFor(0);
  const bool memory_changed = std::exchange(is_short_of_memory_, is_short_of_memory) != is_short_of_memory;
  if (image == image_ && !memory_changed && !broker_.contact->redirects_clients()) return;
  image_ = std::move(image);
  settings_ = config::ResolveGroup(broker_.options.share_defaults, image_->GroupConfigs(group_));
  // A window then takes another batch only when it is empty.
  if (is_short_of_memory) settings_.record_locks_max = 1;
  for (auto& [id, slot] : slots_) {
    CheckLeader(id, &slot);
    if (slot.partition != nullptr) slot.partition->Configure(settings_);
  }
  if (writing_to_.has_value() && writing_to_ != ShareCoordinatorOf(*image_, group_)) {
    writing_to_.reset();
    write_at_ = Instant();
  }
}

void ShareDelivery::CheckLeader(const PartitionId& id, Slot* slot) {
  const std::optional<PartitionInfo> info = image_->FindPartition(id.topic, id.partition);
  wire::ErrorCode error = wire::kNone;
  if (!info.has_value()) {
    error = image_->FindTopic(id.topic).has_value() ? wire::kUnknownTopicOrPartition : wire::kUnknownTopicId;
  } else if (image_->KindOf(id.topic) != TopicKind::kRecords) {
    error = wire::kUnknownTopicOrPartition;
  } else if (is_stopped_ || info->leader != broker_.options.self ||
             (broker_.contact->redirects_clients() && info->isr.size() > 1)) {
    error = wire::kNotLeaderOrFollower;
  }
  if (slot->partition != nullptr && (error != wire::kNone || info->leader_epoch != slot->partition->leader_epoch())) {
    if (shares::Window* const window = slot->partition->window()) TakeTally(id, window);
    std::exchange(slot->partition, nullptr)->Fail(error != wire::kNone ? error : wire::kNotLeaderOrFollower);
  }
  if (std::exchange(slot->is_refused, error != wire::kNone) || error != wire::kNone) slot->error = error;
}

void ShareDelivery::TendSlots(Instant now) {
  for (auto at = slots_.begin(); at != slots_.end();) {
    Slot& slot = at->second;
    if (slot.partition != nullptr && slot.partition->failure() != wire::kNone) {
      slot.error = std::exchange(slot.partition, nullptr)->failure();
      slot.retry_at = now + (slot.error == wire::kNotLeaderOrFollower ? kShareLoadBackoff : absl::Seconds(1));
    }
    shares::Window* const window = slot.partition == nullptr ? nullptr : slot.partition->window();
    if (window != nullptr) {
      slot.error = wire::kNone;
      window->ExpireLocks(now);
      TakeTally(at->first, window);
    }
    // Changes that no request waits for are given up if they can't be stored. They can only cause a redelivery.
    const bool is_busy =
        window != nullptr &&
        (window->has_locks() || slot.partition->is_reading() ||
         (slot.partition->needs_write() && (write_failures_ == 0 || !storing_.empty() || !gathering_.empty())));
    if (slot.sessions > 0 || is_busy) {
      ++at;
      continue;
    }
    if (slot.partition != nullptr) slot.partition->Fail(wire::kNotLeaderOrFollower);
    at = slots_.erase(at);
  }
}

bool ShareDelivery::Gather(const RequestPtr& request, Instant now) {
  if (request->is_reading) return is_stopped_;
  if (request->session == nullptr) return request->is_complete || is_stopped_ || now >= request->deadline;
  const wire::ShareFetchRequest& asked = request->call.request;
  if (request->is_complete || request->session->is_closed) return true;
  bool has_news = false;
  for (const PartitionId& id : request->wanted) {
    Slot& slot = slots_[id];
    // A client hears at once that a leader has moved, but only once, because it may ask again without a pause.
    has_news |=
        slot.is_refused && slot.error == wire::kNotLeaderOrFollower && request->session->partitions[id] != slot.error;
    if (slot.partition == nullptr && !slot.is_refused && now >= slot.retry_at) {
      const auto enter = [weak = weak_from_this()](Task task) {
        if (const std::shared_ptr<ShareDelivery> self = weak.lock()) self->Enter(std::move(task));
      };
      slot.partition = std::make_shared<SharePartition>(context_->broker, context_->table, enter, id,
                                                        image_->FindPartition(id.topic, id.partition)->leader_epoch);
      slot.partition->Configure(settings_);
    }
    // As in Kafka, any positive limit of bytes admits the first batch.
    const bool has_room = asked.max_bytes > 0 && asked.max_records > request->records;
    if (slot.partition == nullptr || !has_room) continue;
    slot.partition->WatchLogStartIfFull();
    if (!slot.partition->CanRead()) continue;
    Reserve(request, id, slot.partition);
    return false;
  }
  return has_news || now >= request->deadline ||
         (request->records > 0 && request->bytes >= static_cast<uint64_t>(std::max(asked.min_bytes, 0)));
}

void ShareDelivery::Reserve(const RequestPtr& request, const PartitionId& id,
                            const std::shared_ptr<SharePartition>& partition) {
  const wire::ShareFetchRequest& asked = request->call.request;
  auto bytes_max = static_cast<uint64_t>(std::clamp(asked.max_bytes, 0, broker_.options.client_fetch_max_bytes));
  if (const auto& budget = request->charge.budget()) bytes_max = std::min(bytes_max, budget->Grant(request->bytes));
  const shares::Demand demand{asked.max_records - request->records, asked.share_acquire_mode == kRecordLimitMode,
                              asked.batch_size};
  request->is_reading = true;
  partition->Reserve(request->session->holder, demand,
                     {bytes_max - std::min(bytes_max, request->bytes), request->bytes == 0},
                     [request, id, weak = std::weak_ptr(partition)](SharePartition::Reserved reserved) {
                       request->is_reading = false;
                       if (reserved.ranges.empty()) {
                         request->is_complete |= reserved.is_full;  // the next batch doesn't fit
                         return;
                       }
                       for (const wire::AcquiredRecords& range : reserved.ranges)
                         request->records += range.last_offset - range.first_offset + 1;
                       request->bytes += SizeOf(reserved.records);
                       request->charge.Set(request->bytes);
                       // Waiting for MinBytes can't help if a limit has left records behind.
                       if (reserved.is_full) request->call.request.min_bytes = 0;
                       request->is_complete |= request->records >= request->call.request.max_records;
                       request->session->last_served = id;
                       std::erase(request->wanted, id);
                       Part& part = request->parts[id];
                       part.reserved = weak.lock();
                       part.data.records = std::move(reserved.records);
                       part.data.acquired_records = std::move(reserved.ranges);
                     });
}

void ShareDelivery::EndGathering(Request* request, Instant now) {
  request->deadline = now + broker_.options.share_write_timeout;
  for (auto& [id, part] : request->parts) {
    if (part.reserved != nullptr) part.reserved_ticket = part.reserved->RequestWrite();
  }
  for (const PartitionId& id : request->wanted) {
    const auto reported = request->session->partitions.find(id);
    if (reported == request->session->partitions.end() || !slots_.contains(id)) continue;
    const Slot& slot = slots_[id];
    const bool is_ready = slot.partition != nullptr && slot.partition->window() != nullptr;
    reported->second = is_ready ? slot.partition->read_error() : slot.error;
    if (reported->second != wire::kNone || request->call.request.share_session_epoch == kOpeningEpoch)
      request->parts[id].data.error_code = reported->second;
  }
}

bool ShareDelivery::IsStored(const Request& request) {
  const auto waits = [](const std::shared_ptr<SharePartition>& partition, uint64_t ticket) {
    return partition != nullptr && partition->failure() == wire::kNone && !partition->HasStored(ticket);
  };
  return std::ranges::none_of(request.parts, [&](const auto& entry) {
    const Part& part = entry.second;
    return waits(part.acknowledged, part.acknowledged_ticket) || waits(part.reserved, part.reserved_ticket);
  });
}

void ShareDelivery::Respond(Request* request, Instant now) {
  wire::ShareFetchResponse response;
  response.error_code = request->error;
  if (request->error == wire::kNone)
    response.acquisition_lock_timeout_ms = static_cast<int32_t>(absl::ToInt64Milliseconds(settings_.lock_duration));
  for (auto& [id, part] : request->parts) {
    wire::ShareFetchResponse::PartitionData& data = part.data;
    data.partition_index = id.partition;
    if (part.acknowledged != nullptr && !part.acknowledged->HasStored(part.acknowledged_ticket)) {
      const wire::ErrorCode failure = part.acknowledged->failure();
      data.acknowledge_error_code = failure != wire::kNone ? failure : wire::kCoordinatorNotAvailable;
    }
    if (part.reserved != nullptr) {
      shares::Window* const window = part.reserved->window();
      if (window != nullptr && part.reserved->HasStored(part.reserved_ticket) && !request->session->is_closed) {
        window->Deliver(data.acquired_records, now);
        Prolong(request->session.get(), now);
      } else {
        if (window != nullptr) window->Cancel(data.acquired_records);
        data.records.clear();
        data.acquired_records.clear();
      }
    }
    if (response.responses.empty() || response.responses.back().topic_id != id.topic.value())
      response.responses.push_back({id.topic.value(), {}});
    response.responses.back().partitions.push_back(std::move(data));
  }
  AddLeaderHints(*context_->table, request->call.context.listener, &response);
  request->charge.Set(0);
  std::move(request->call.respond)(std::move(response));
}

void ShareDelivery::Write(Instant now) {
  if (writing_to_.has_value() || now < write_at_) return;
  // A request that is reading will need a write in a moment, and its acknowledgements can share that one.
  if (storing_.empty() && std::ranges::any_of(gathering_, &Request::is_reading)) return;
  wire::ShareGroupStateRequest request;
  std::vector<std::shared_ptr<SharePartition>> partitions;
  size_t bytes = 0;
  for (const PartitionId& id : KeysAfter(slots_, last_written_)) {
    const std::shared_ptr<SharePartition>& partition = slots_[id].partition;
    if (partition == nullptr || !partition->needs_write()) continue;
    if (bytes >= shares::kWriteBytesMax) break;
    partitions.push_back(partition);
    request.partitions.push_back(partition->BeginWrite(context_->random));
    bytes += shares::StateBytes(request.partitions.back());
    last_written_ = id;
  }
  if (partitions.empty()) return;
  request.group_id = group_;
  writing_to_ = ShareCoordinatorOf(*image_, group_);
  context_->state.Send(
      std::move(request), [weak = weak_from_this(), number = ++write_number_,
                           partitions = std::move(partitions)](wire::ShareGroupStateResponse response) mutable {
        const std::shared_ptr<ShareDelivery> self = weak.lock();
        if (self == nullptr) return;
        self->Enter([&delivery = *self, number, partitions = std::move(partitions), response = std::move(response)] {
          if (delivery.write_number_ == number) delivery.OnWritten(partitions, response);
        });
      });
}

void ShareDelivery::OnWritten(const std::vector<std::shared_ptr<SharePartition>>& partitions,
                              const wire::ShareGroupStateResponse& response) {
  writing_to_.reset();
  const size_t results = std::min(partitions.size(), response.partitions.size());
  bool any_taken = false;
  for (size_t i = 0; i < results; ++i) {
    partitions[i]->OnWritten(response.partitions[i]);
    any_taken |= response.partitions[i].error_code == wire::kNone;
  }
  write_failures_ = any_taken ? 0 : std::min(write_failures_ + 1, 16);
  if (!any_taken)
    write_at_ =
        broker_.clock->Now() + ExponentialBackoff(absl::Milliseconds(2), absl::Milliseconds(250), write_failures_);
}

bool ShareDelivery::HasMemoryFor(uint64_t bytes) const {
  return bytes <= broker_.coordinators->Room(StateKind::kShares);
}

void ShareDelivery::CountMemory() {
  uint64_t bytes = sessions_.size() * (kShareSessionBytes + group_.size());
  for (const auto& [id, slot] : slots_) {
    bytes += std::max<uint64_t>(slot.sessions, 1) * kSharePartitionBytes;
    if (slot.partition != nullptr && slot.partition->window() != nullptr) bytes += slot.partition->window()->bytes();
  }
  broker_.coordinators->Count(StateKind::kShares, bytes, &counted_bytes_);
}

void ShareDelivery::TakeTally(const PartitionId& id, shares::Window* window) {
  const shares::Tally tally = window->TakeTally();
  CountTally(tally, broker_.metrics.get());
  if (tally.exhausted == 0) return;
  auto& [records, offsets] = given_up_[id];
  records += tally.exhausted;
  for (const auto& [first, last] : tally.exhausted_offsets) {
    if (offsets.size() >= kGivenUpOffsetsBytesMax) {
      if (!absl::EndsWith(offsets, "...")) offsets += ",...";
      return;
    }
    absl::StrAppend(&offsets, offsets.empty() ? "" : ",", first);
    if (last > first) absl::StrAppend(&offsets, "-", last);
  }
}

// There is no dead-letter queue, so only these lines lead an operator to the records.
void ShareDelivery::LogGivenUp(Instant now) {
  // A group without sessions may be gone before the interval ends.
  if (given_up_.empty() || (now < log_at_ && !sessions_.empty())) return;
  log_at_ = now + kGivenUpLogInterval;
  for (const auto& [id, lost] : std::exchange(given_up_, {})) {
    const std::optional<TopicInfo> topic = image_->FindTopic(id.topic);
    if (!topic.has_value()) continue;
    broker_.log_sink->Write(
        LogLevel::kWarning, "broker",
        absl::StrCat("event=share_records_given_up group=", QuotedText(group_), " partition=", topic->name, "-",
                     id.partition, " records=", lost.records, " offsets=", lost.offsets));
  }
}

void ShareDelivery::ArmTimer(Instant now) {
  Instant next = Instant::Infinite();
  const auto wake_at = [&](Instant time) {
    if (time > now) next = std::min(next, time);
  };
  wake_at(write_at_);
  if (!given_up_.empty()) wake_at(log_at_);
  for (const RequestPtr& request : gathering_) wake_at(request->deadline);
  for (const RequestPtr& request : storing_) wake_at(request->deadline);
  for (const auto& [key, session] : sessions_) wake_at(session->ends_at);
  for (const auto& [id, slot] : slots_) {
    wake_at(slot.partition == nullptr ? slot.retry_at : slot.partition->retry_at());
    if (slot.partition != nullptr && slot.partition->window() != nullptr)
      wake_at(slot.partition->window()->next_expiry());
  }
  if (is_stopped_ || next >= timer_at_) return;
  if (!timer_at_.is_infinite()) broker_.executor->Cancel(timer_);
  timer_at_ = next;
  timer_ = broker_.executor->PostAt(next, [weak = weak_from_this(), next] {
    const std::shared_ptr<ShareDelivery> self = weak.lock();
    if (self == nullptr) return;
    self->Enter([&delivery = *self, next] {
      if (delivery.timer_at_ == next) delivery.timer_at_ = Instant::Infinite();
    });
  });
}

}  // namespace quorate::broker
