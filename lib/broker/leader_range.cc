#include "broker/leader_range.h"

#include <map>

#include "wire/messages/list_offsets.h"

namespace quorate::broker {
namespace {

using partition::Effects;
using partition::Replica;

}  // namespace

void LeaderRangeLookup::Begin(Hooks hooks) {
  hooks_ = std::move(hooks);
  Ask(wire::kLatestTimestamp);
}

void LeaderRangeLookup::Ask(int64_t timestamp) {
  auto request = std::make_shared<wire::ListOffsetsRequest>();
  request->replica_id = context_->options.self.value();
  for (const Entry& entry : entries_) {
    if (request->topics.empty() || request->topics.back().name != entry.host->topic()) {
      request->topics.emplace_back().name = entry.host->topic();
    }
    request->topics.back().partitions.push_back({entry.host->id().partition, entry.requested.leader_epoch, timestamp});
  }
  channel_->ListOffsets(
      leader_, std::move(request), context_->options.request_timeout,
      [self = shared_from_this(), timestamp](const auto& response) { self->OnAnswer(timestamp, response); });
}

void LeaderRangeLookup::OnAnswer(int64_t timestamp,
                                 const absl::StatusOr<Received<wire::ListOffsetsResponse>>& response) {
  if (hooks_.is_stopped()) return;
  if (response.ok()) {
    std::map<std::pair<absl::string_view, int32_t>, Offset> offsets;
    for (const auto& topic : response->response->topics) {
      for (const auto& partition : topic.partitions) {
        if (partition.error_code == wire::kNone)
          offsets[{topic.name, partition.partition_index}] = Offset(partition.offset);
      }
    }
    for (Entry& entry : entries_) {
      const auto found = offsets.find({entry.host->topic(), entry.host->id().partition});
      if (found != offsets.end()) (timestamp == wire::kLatestTimestamp ? entry.end : entry.start) = found->second;
    }
    if (timestamp == wire::kLatestTimestamp) return Ask(wire::kEarliestTimestamp);
  }
  for (const Entry& entry : entries_) {
    entry.host->Tell([context = context_, entry](Replica& replica, Effects* out) {
      const Instant now = context->clock->Now();
      const bool known = entry.start != kNoOffset && entry.end != kNoOffset;
      if (known) replica.OnLeaderOffsets(now, entry.requested, entry.start, entry.end, out);
      const bool is_still_lost = replica.NextFetch(now) == entry.requested;
      if (is_still_lost || replica.paused_until() > now) replica.Pause(now + entry.backoff);
      out->fetch = true;
    });
  }
  std::move(hooks_.done)();
}

}  // namespace quorate::broker
