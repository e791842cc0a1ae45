// Where a leader's log begins and ends, for replicas whose own end lies outside of it (K-R32).
#include <map>
#include <utility>

#include "broker/fetchers.h"
#include "wire/messages/list_offsets.h"

namespace quorate::broker {
namespace {

using partition::Effects;
using partition::Replica;

}  // namespace

// All partitions of a leader that are lost at the same moment: first their ends are asked for, then their starts.
struct Fetchers::OffsetQuestion {
  struct Entry {
    std::shared_ptr<PartitionHost> host;
    Position asked;
    absl::Duration pause;
    Offset start = kNoOffset;
    Offset end = kNoOffset;
  };
  NodeId leader;
  std::vector<Entry> entries;  // those of a topic together
};

void Fetchers::AskOffsets(NodeId id) {
  auto question = std::make_shared<OffsetQuestion>();
  question->leader = id;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    Leader& leader = LeaderOf(id);
    if (stopped_ || leader.asking_offsets || leader.lost.empty()) return;
    leader.asking_offsets = true;
    for (const auto& [partition, position] : leader.lost) {
      const auto follower = followers_.find(partition);
      if (!QUORATE_INVARIANT(follower != followers_.end(), "partition=", partition.partition)) continue;
      question->entries.push_back({follower->second.host, position, context_->BackoffAfter(follower->second.errors)});
    }
    leader.lost.clear();
  }
  AskOffsetsAt(std::move(question), wire::kLatestTimestamp);
}

void Fetchers::AskOffsetsAt(std::shared_ptr<OffsetQuestion> question, int64_t timestamp) {
  auto request = std::make_shared<wire::ListOffsetsRequest>();
  request->replica_id = context_->options.self.value();
  for (const OffsetQuestion::Entry& entry : question->entries) {
    if (request->topics.empty() || request->topics.back().name != entry.host->topic()) {
      request->topics.emplace_back().name = entry.host->topic();
    }
    request->topics.back().partitions.push_back({entry.host->id().partition, entry.asked.leader_epoch, timestamp});
  }
  const NodeId leader = question->leader;
  channel_->ListOffsets(leader, std::move(request), context_->options.request_timeout,
                        [self = shared_from_this(), question = std::move(question), timestamp](auto answer) mutable {
                          self->OnOffsets(std::move(question), timestamp, std::move(answer));
                        });
}

void Fetchers::OnOffsets(std::shared_ptr<OffsetQuestion> question, int64_t timestamp,
                         absl::StatusOr<Received<wire::ListOffsetsResponse>> answer) {
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (stopped_) return;
  }
  if (answer.ok()) {
    std::map<std::pair<absl::string_view, int32_t>, Offset> offsets;
    for (const auto& topic : answer->response->topics) {
      for (const auto& partition : topic.partitions) {
        if (partition.error_code == 0) offsets[{topic.name, partition.partition_index}] = Offset(partition.offset);
      }
    }
    for (OffsetQuestion::Entry& entry : question->entries) {
      const auto found = offsets.find({entry.host->topic(), entry.host->id().partition});
      if (found != offsets.end()) (timestamp == wire::kLatestTimestamp ? entry.end : entry.start) = found->second;
    }
    if (timestamp == wire::kLatestTimestamp) return AskOffsetsAt(std::move(question), wire::kEarliestTimestamp);
  }
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    LeaderOf(question->leader).asking_offsets = false;
  }
  for (const OffsetQuestion::Entry& entry : question->entries) {
    entry.host->Tell([context = context_, entry](Replica& replica, Effects* out) {
      const Instant now = context->clock->Now();
      const bool known = entry.start != kNoOffset && entry.end != kNoOffset;
      if (known) replica.OnLeaderOffsets(now, entry.asked, entry.start, entry.end, out);
      const bool is_still_lost = replica.NextFetch(now) == entry.asked;
      if (is_still_lost || replica.paused_until() > now) replica.Pause(now + entry.pause);
      out->fetch = true;
    });
  }
  AskOffsets(question->leader);
}

}  // namespace quorate::broker
