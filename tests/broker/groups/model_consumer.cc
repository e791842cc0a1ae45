#include "broker/groups/model_consumer.h"

#include <map>
#include <variant>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "broker/groups/classic/classic_protocol.h"
#include "wire/errors.h"
#include "wire/writer.h"

namespace quorate::groups {
namespace {

constexpr absl::Duration kSession = absl::Seconds(45);
constexpr absl::Duration kBeat = absl::Seconds(5);

void PutText(wire::Writer* out, absl::string_view text) {
  out->Int(static_cast<int16_t>(text.size()));
  out->Bytes(text);
}

}  // namespace

void ModelConsumer::Subscribe(std::vector<std::string> topics, std::string regex) {
  topics_ = std::move(topics);
  expression_ = std::move(regex);
  says_all_ = true;
  next_ = Next::kJoin;
  beats_at_ = stage_->now.time;
}

std::optional<Request> ModelConsumer::Poll() {
  if (told_.has_value() && stage_->now.time >= obeys_at_) Obey();
  if (epoch_ != 0 && stage_->now.time - heard_ >= kSession) GiveUp();
  if (stage_->now.time < beats_at_) return std::nullopt;
  return settings_.classic ? BeatClassic() : Beat();
}

Request ModelConsumer::Leave(bool for_good) const {
  if (settings_.classic) return wire::LeaveGroupRequest{.group_id = "g", .members = {{.member_id = settings_.id}}};
  wire::ConsumerGroupHeartbeatRequest request;
  request.group_id = "g";
  request.member_id = settings_.id;
  request.member_epoch = for_good ? -1 : -2;
  request.instance_id = settings_.instance;
  return request;
}

void ModelConsumer::OnAnswer(Instant sent, const Response& response) {
  // Ignore responses to requests that the consumer has abandoned.
  if (sent < heard_ || stage_->now.time - sent >= kSession) return;
  if (!settings_.classic) return OnHeartbeat(sent, std::get<wire::ConsumerGroupHeartbeatResponse>(response));
  // A classic consumer has one request in flight at a time, so only the response to its latest request counts.
  if (sent != asked_) return;
  heard_ = sent;
  if (const auto* joined = std::get_if<wire::JoinGroupResponse>(&response)) return OnJoined(*joined);
  if (const auto* synced = std::get_if<wire::SyncGroupResponse>(&response)) return OnSynced(*synced);
  OnBeaten(std::get<wire::HeartbeatResponse>(response).error_code);
}

void ModelConsumer::Tell(std::set<PartitionId> partitions) {
  told_ = std::move(partitions);
  obeys_at_ = stage_->now.time + absl::Milliseconds(stage_->random.Below(4) == 0 ? stage_->random.Below(8000) : 0);
}

void ModelConsumer::Obey() {
  for (const PartitionId& id : *told_) stage_->totals.moves += reads_.contains(id) ? 0 : 1;
  const int64_t before = stage_->totals.revocations;
  for (const PartitionId& id : reads_) stage_->totals.revocations += told_->contains(id) ? 0 : 1;
  // A classic consumer can report revoked partitions only by rejoining the group.
  next_ = stage_->totals.revocations > before ? Next::kJoin : Next::kBeat;
  reads_ = *std::move(told_);
  told_.reset();
  says_reads_ = true;
  beats_at_ = stage_->now.time;
}

void ModelConsumer::GiveUp() {
  epoch_ = 0;
  next_ = Next::kJoin;
  reads_.clear();
  told_.reset();
  beats_at_ = stage_->now.time;
}

// ---- The protocol of KIP-848 ----

Request ModelConsumer::Beat() {
  wire::ConsumerGroupHeartbeatRequest request;
  request.group_id = "g";
  request.member_id = settings_.id;
  request.member_epoch = epoch_;
  request.instance_id = settings_.instance;
  const bool all = says_all_ || epoch_ == 0;
  if (all) {
    request.rebalance_timeout_ms = 60'000;
    request.subscribed_topic_names = topics_;
    request.subscribed_topic_regex = expression_;
    request.server_assignor = settings_.assignor;
  }
  if (all || says_reads_) {
    // This request reports the partitions that the consumer owns. Drop any assignment that isn't applied yet, because
    // applying it later would make that report wrong. The response will contain the full assignment again.
    told_.reset();
    std::map<TopicId, std::vector<int32_t>> reads;
    for (const PartitionId& id : reads_) reads[id.topic].push_back(id.partition);
    request.topic_partitions.emplace();
    for (const auto& [topic, partitions] : reads) request.topic_partitions->push_back({topic.value(), partitions});
  }
  says_all_ = true;  // heartbeats repeat all fields until a response arrives
  beats_at_ = stage_->now.time + kBeat;
  return request;
}

void ModelConsumer::OnHeartbeat(Instant sent, const wire::ConsumerGroupHeartbeatResponse& response) {
  const std::string& id = settings_.id;
  if (response.error_code == wire::kFencedMemberEpoch || response.error_code == wire::kUnknownMemberId) {
    ++stage_->totals.fenced;
    GiveUp();
  } else if (response.error_code == wire::kFencedInstanceId) {
    stage_->violations.push_back(absl::StrCat(id, " was fenced, although no other consumer has its instance id"));
  } else if (response.error_code == wire::kUnreleasedInstanceId) {
    beats_at_ = stage_->now.time + absl::Seconds(1);
  } else if (response.error_code != 0) {
    stage_->violations.push_back(
        absl::StrCat(id, " got the unexpected error ", response.error_code, ": ", *response.error_message));
  } else {
    if (response.member_epoch < epoch_) stage_->violations.push_back(absl::StrCat(id, "'s member epoch decreased"));
    heard_ = sent;
    epoch_ = response.member_epoch;
    says_all_ = says_reads_ = false;
    if (!response.assignment.has_value()) return;
    std::set<PartitionId> partitions;
    for (const auto& topic : response.assignment->topic_partitions) {
      for (const int32_t partition : topic.partitions) partitions.insert({TopicId(topic.topic_id), partition});
    }
    Tell(std::move(partitions));
  }
}

// ---- The classic protocol ----

Request ModelConsumer::JoinClassic() {
  if (settings_.eager) reads_.clear();
  std::map<std::string, std::vector<int32_t>> reads;
  for (const PartitionId& id : reads_) {
    const std::optional<TopicInfo> topic = stage_->topics.image()->FindTopic(id.topic);
    if (topic.has_value()) reads[std::string(topic->name)].push_back(id.partition);
  }
  wire::Writer subscription;
  subscription.Int(int16_t{1});
  subscription.Int(static_cast<int32_t>(topics_.size()));
  for (const std::string& topic : topics_) PutText(&subscription, topic);
  subscription.Int(int32_t{-1});
  subscription.Int(static_cast<int32_t>(reads.size()));
  for (const auto& [topic, partitions] : reads) {
    PutText(&subscription, topic);
    subscription.Int(static_cast<int32_t>(partitions.size()));
    for (const int32_t partition : partitions) subscription.Int(partition);
  }
  wire::JoinGroupRequest request;
  request.group_id = "g";
  request.session_timeout_ms = 45'000;
  request.rebalance_timeout_ms = 60'000;
  request.member_id = settings_.id;
  request.protocol_type = "consumer";
  request.protocols = {{.name = "range", .metadata = std::string(subscription.own())}};
  return request;
}

Request ModelConsumer::BeatClassic() {
  beats_at_ = stage_->now.time + absl::Seconds(3);
  asked_ = stage_->now.time;
  if (next_ == Next::kJoin) {
    told_.reset();
    return JoinClassic();
  }
  if (next_ == Next::kSync) {
    wire::SyncGroupRequest request;
    request.group_id = "g";
    request.generation_id = epoch_;
    request.member_id = settings_.id;
    request.protocol_type = "consumer";
    request.protocol_name = "range";
    return request;
  }
  wire::HeartbeatRequest request;
  request.group_id = "g";
  request.generation_id = epoch_;
  request.member_id = settings_.id;
  return request;
}

void ModelConsumer::OnJoined(const wire::JoinGroupResponse& response) {
  if (response.error_code != 0) {
    stage_->violations.push_back(absl::StrCat(settings_.id, " failed to join with error ", response.error_code));
    return;
  }
  epoch_ = response.generation_id;
  next_ = Next::kSync;
  beats_at_ = stage_->now.time + absl::Milliseconds(1);
}

void ModelConsumer::OnSynced(const wire::SyncGroupResponse& response) {
  if (response.error_code != 0) return OnBeaten(response.error_code);
  std::set<PartitionId> partitions;
  for (const NamedPartitions& named : ReadAssignment(response.assignment)) {
    const std::optional<TopicInfo> topic = stage_->topics.image()->FindTopic(named.topic);
    for (const int32_t partition : named.partitions) {
      if (topic.has_value()) partitions.insert({topic->id, partition});
    }
  }
  next_ = Next::kBeat;
  Tell(std::move(partitions));
}

void ModelConsumer::OnBeaten(int16_t error) {
  if (error == wire::kNone) return;
  if (error == wire::kRebalanceInProgress) {
    // Rejoining drops any assignment that the consumer hasn't applied yet.
    next_ = Next::kJoin;
    beats_at_ = stage_->now.time + absl::Milliseconds(1);
  } else if (error == wire::kIllegalGeneration || error == wire::kUnknownMemberId) {
    ++stage_->totals.fenced;
    GiveUp();
  } else {
    stage_->violations.push_back(absl::StrCat(settings_.id, " got the unexpected error ", error));
  }
}

}  // namespace quorate::groups
