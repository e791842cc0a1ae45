#include "broker/replication/peer_polls.h"

#include <algorithm>
#include <string>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "metadata/hosting.h"
#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

// A poll is a ListOffsets request with this timestamp. Its first topic has no name, and asks for the wall clock. The
// other topics are named by their ids, because a name may have passed to a new topic.
constexpr int64_t kPollTimestamp = -10'000;
constexpr size_t kPartitionsPerPoll = 1000;
constexpr absl::Duration kPollTimeout = absl::Seconds(5);
constexpr absl::Duration kPollIntervalMin = absl::Milliseconds(500);
constexpr absl::Duration kPollIntervalMax = absl::Seconds(15);
// The first broker of a starting cluster waits this long for a second clock.
constexpr absl::Duration kLonelyWait = absl::Minutes(1);
constexpr absl::Duration kClockWarningInterval = absl::Minutes(1);

// Returns an empty string if the clock agrees with the other nodes'.
std::string DescribeClockFault(const BrokerContext& context) {
  const ExpiryClock& others = *context.expiry_clock;
  if (others.awaits_others()) return "no other node confirms the clock, so nothing expires by age";
  const int64_t wall_ms = context.WallMs();
  const Instant now = context.clock->Now();
  if (const int64_t ahead_ms = others.AheadMs(wall_ms, now); ahead_ms > ExpiryClock::kAheadMaxMs)
    return absl::StrCat("the clock is ", ahead_ms / 1000, " s ahead of the other nodes', so nothing expires by age");
  const int64_t behind_ms = others.Stamp(wall_ms, now) - wall_ms;
  return behind_ms > 0 ? absl::StrCat("the clock is ", behind_ms / 1000, " s behind the other nodes'") : "";
}

void NoteClockFault(const std::shared_ptr<BrokerContext>& context) {
  std::string fault = DescribeClockFault(*context);
  if (fault.empty()) return;
  context->problems->Note(context->clock->Now(), MakeProblem("clock_wrong", std::move(fault)), "",
                          [weak = std::weak_ptr<BrokerContext>(context)] {
                            const std::shared_ptr<BrokerContext> alive = weak.lock();
                            return alive != nullptr && !DescribeClockFault(*alive).empty();
                          });
}

}  // namespace

void PeerPolls::StartIfUnfenced() {
  if (started_ || channel_ == nullptr || table_->ImageIfUnfenced() == nullptr || started_.exchange(true)) return;
  context_->executor->Post([self = shared_from_this()] { self->BeginRound(); });
}

void PeerPolls::BeginRound() {
  if (stopped_) return;
  const MetadataImagePtr image = table_->image();
  ListPartitions(*image);
  origins_.clear();
  all_answered_ = true;
  has_unfenced_peer_ = false;
  awaited_ = 1;  // the controller
  image->ForEachBroker([this](const BrokerInfo& broker) {
    if (broker.id == context_->options.self || !metadata::CanHost(broker, TopicKind::kRecords)) return true;
    has_unfenced_peer_ = has_unfenced_peer_ || !broker.fenced;
    ++awaited_;
    AskBroker(broker.id);
    return true;
  });
  if (controller_clock_ == nullptr) return OnNodeDone(true);
  controller_clock_(kPollTimeout, [self = shared_from_this()](absl::StatusOr<NodeTime> time) {
    self->context_->executor->Post([self, time = std::move(time)] {
      if (self->stopped_) return;
      if (time.ok()) self->OnClock(time->node, time->wall_ms);
      self->OnNodeDone(time.ok());
    });
  });
}

void PeerPolls::ListPartitions(const MetadataImage& image) {
  const ReplicasOptions& options = context_->options;
  const Instant now = context_->clock->Now();
  const std::vector<PartitionTable::Compacted> compacted = table_->CompactedPartitions();
  interval_ = std::min(options.retention_check_interval, options.compaction_check_interval);
  unasked_.clear();
  const MutexLock lock(mutex_);
  const Reports before = std::exchange(reports_, {});
  for (const PartitionTable::Compacted& one : compacted) {
    const PartitionId& id = one.partition->id();
    const std::optional<PartitionInfo> info = image.FindPartition(id.topic, id.partition);
    if (!info.has_value()) continue;
    interval_ = std::min(interval_, one.rules->settings.compaction_interval.value_or(interval_));
    for (const NodeId replica : info->replicas) {
      if (replica == options.self) continue;
      unasked_[replica].push_back(id);
      Report& report = reports_[{replica, id}];
      if (const auto found = before.find({replica, id}); found != before.end()) report = found->second;
      report.silent_since = report.silent_since.value_or(now);
    }
  }
}

void PeerPolls::AskBroker(NodeId id) {
  auto request = std::make_shared<wire::ListOffsetsRequest>();
  request->replica_id = context_->options.self.value();
  request->topics.emplace_back().partitions.push_back({0, -1, kPollTimestamp});
  std::vector<PartitionId>& unasked = unasked_[id];
  for (size_t i = 0; i < kPartitionsPerPoll && !unasked.empty(); ++i, unasked.pop_back()) {
    std::string name = unasked.back().topic.ToString();
    if (request->topics.back().name != name) request->topics.emplace_back().name = std::move(name);
    request->topics.back().partitions.push_back({unasked.back().partition, -1, kPollTimestamp});
  }
  channel_->ListOffsets(id, std::move(request), kPollTimeout, [self = shared_from_this(), id](auto reply) {
    self->context_->executor->Post([self, id, reply = std::move(reply)] {
      if (self->stopped_) return;
      if (reply.ok()) self->OnBroker(id, *reply->response);
      reply.ok() && !self->unasked_[id].empty() ? self->AskBroker(id) : self->OnNodeDone(self->origins_.contains(id));
    });
  });
}

void PeerPolls::OnBroker(NodeId id, const wire::ListOffsetsResponse& response) {
  const MutexLock lock(mutex_);
  for (const auto& topic : response.topics) {
    const TopicId topic_id = TopicId::Parse(topic.name).value_or(TopicId());
    for (const auto& answer : topic.partitions) {
      if (answer.error_code != wire::kNone) continue;
      if (topic.name.empty()) OnClock(id, answer.timestamp);
      const auto found = reports_.find({id, PartitionId{topic_id, answer.partition_index}});
      if (found != reports_.end()) found->second = {Offset(answer.offset)};
    }
  }
}

void PeerPolls::OnClock(NodeId id, int64_t wall_ms) {
  // A late answer makes the other clock look slow, which only delays deletions.
  if (id != context_->options.self && wall_ms >= 0)
    origins_[id] = ExpiryClock::OriginOf(wall_ms, context_->clock->Now());
}

void PeerPolls::OnNodeDone(bool has_answered) {
  all_answered_ = all_answered_ && has_answered;
  if (--awaited_ > 0) return;
  SetClock();
  if (context_->expiry_clock->awaits_others()) interval_ = kPollIntervalMin;
  const Instant next = context_->clock->Now() + std::clamp(interval_, kPollIntervalMin, kPollIntervalMax);
  context_->executor->PostAt(next, [weak = weak_from_this()] {
    if (const std::shared_ptr<PeerPolls> self = weak.lock()) self->BeginRound();
  });
}

void PeerPolls::SetClock() {
  const Instant now = context_->clock->Now();
  const bool is_lonely = origins_.empty() && !all_answered_;
  lonely_since_ = is_lonely ? std::optional(lonely_since_.value_or(now)) : std::nullopt;
  const bool has_waited = is_lonely && now - *lonely_since_ >= kLonelyWait;
  if (!is_lonely || (has_waited && !has_unfenced_peer_)) {
    std::vector<int64_t> origins;
    for (const auto& [id, origin] : origins_) origins.push_back(origin);
    context_->expiry_clock->SetOthers(std::move(origins));
  }
  if (!is_lonely || has_waited) NoteClockFault(context_);
  const int64_t ahead_ms = context_->expiry_clock->AheadMs(context_->WallMs(), now);
  const bool is_ahead = ahead_ms > ExpiryClock::kAheadMaxMs;
  if (now < warn_at_ || !(is_ahead || (has_waited && context_->expiry_clock->awaits_others()))) return;
  warn_at_ = now + kClockWarningInterval;
  context_->log_sink->Write(
      LogLevel::kWarning, "broker",
      absl::StrCat(is_ahead ? absl::StrCat("event=clock_ahead seconds=", ahead_ms / 1000) : "event=clock_unconfirmed",
                   " effect=\"nothing expires by age on this broker\" remedy=\"",
                   is_ahead ? "synchronize the nodes' clocks" : "let this broker reach the other brokers", "\""));
}

Offset PeerPolls::CompactedElsewhere(const PartitionId& id, const PartitionInfo& info,
                                     absl::Duration absence_max) const {
  const Instant now = context_->clock->Now();
  Offset compacted(INT64_MAX);
  const MutexLock lock(mutex_);
  for (const NodeId replica : info.replicas) {
    if (replica == context_->options.self) continue;
    const auto found = reports_.find({replica, id});
    const Report report = found == reports_.end() ? Report() : found->second;
    const bool may_lead = info.InIsr(replica) || partition::Contains(info.elr, replica);
    if (may_lead || now - report.silent_since.value_or(now) <= absence_max)
      compacted = std::min(compacted, report.compacted);
  }
  return compacted;
}

bool PeerPolls::IsPoll(const wire::ListOffsetsRequest& request) {
  if (request.replica_id < 0 || request.topics.empty()) return false;
  const wire::ListOffsetsRequest::ListOffsetsTopic& first = request.topics.front();
  return first.name.empty() && !first.partitions.empty() && first.partitions.front().timestamp == kPollTimestamp;
}

wire::ListOffsetsResponse PeerPolls::Answer(const wire::ListOffsetsRequest& request) const {
  wire::ListOffsetsResponse response;
  for (const auto& topic : request.topics) {
    response.topics.emplace_back().name = topic.name;
    const Uuid topic_id = Uuid::Parse(topic.name).value_or(Uuid());
    for (const auto& asked : topic.partitions) {
      auto& answer = response.topics.back().partitions.emplace_back();
      answer.partition_index = asked.partition_index;
      const journal::PartitionKey key{topic_id, asked.partition_index};
      if (topic.name.empty()) {
        answer.timestamp = context_->WallMs();
      } else if (context_->journal->IsOffline(key)) {
        answer.error_code = wire::kKafkaStorageError;
      } else {
        // Compaction skips the segments up to a damaged range, and a repair may bring old values back.
        const journal::CompactionState state = context_->journal->CompactionOf(key);
        answer.offset = state.is_damaged ? 0 : state.compacted_to.value();
      }
    }
  }
  return response;
}

}  // namespace quorate::broker
