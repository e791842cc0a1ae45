#include "simulator/cluster/group_member.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "wire/errors.h"
#include "wire/messages/find_coordinator.h"
#include "wire/messages/group_offsets.h"
#include "wire/messages/groups.h"

namespace quorate::cluster_simulator {

namespace {
constexpr char kGroup[] = "group";
constexpr absl::Duration kGroupTimeout = absl::Seconds(1);
constexpr int32_t kRebalanceMillis = 1000;
}  // namespace

template <typename Response, typename Request, typename Done>
void GroupMember::Send(int broker, const Request& request, int16_t version, absl::Duration timeout, Done done) {
  in_flight_ = true;
  cluster_->Send<Response>(broker, request, version, timeout, [this, done = std::move(done)](const Response* response) {
    in_flight_ = false;
    last_error_ = wire::kNetworkException;
    if (response != nullptr) done(*response);
  });
}

bool GroupMember::Succeeded(int16_t error) {
  last_error_ = error;
  if (error == wire::kUnknownMemberId) member_id_.clear();
  if (error == wire::kUnknownMemberId || error == wire::kIllegalGeneration || error == wire::kRebalanceInProgress) {
    generation_ = -1;
  }
  return error == wire::kNone;
}

void GroupMember::Poll() {
  if (in_flight_) return;
  for (PartitionHistory* log : ledger_->LivePartitions()) {
    if (log->topic != kOffsetsTopic) continue;
    const NodeId coordinator = cluster_->Find(log->id).value().leader;
    if (coordinator == kNoNode) return;
    return generation_ < 0 ? Join(coordinator.value()) : CheckCommitted(coordinator.value(), log);
  }
  wire::FindCoordinatorRequest request;  // the offsets topic doesn't exist yet, and this request creates it
  request.key = kGroup;
  Send<wire::FindCoordinatorResponse>(cluster_->AnyBroker(), request, 3, kGroupTimeout, [](const auto&) {});
}

void GroupMember::Join(int coordinator) {
  wire::JoinGroupRequest request;
  request.group_id = kGroup;
  request.session_timeout_ms = 6000;
  request.rebalance_timeout_ms = kRebalanceMillis;
  request.member_id = member_id_;
  request.protocol_type = "simulator";
  request.protocols = {{"fixed", ""}};
  Send<wire::JoinGroupResponse>(coordinator, request, 5, kGroupTimeout + absl::Milliseconds(kRebalanceMillis),
                                [this, coordinator](const wire::JoinGroupResponse& response) {
                                  if (response.error_code == wire::kMemberIdRequired) member_id_ = response.member_id;
                                  if (!Succeeded(response.error_code)) return;
                                  member_id_ = response.member_id;
                                  generation_ = response.generation_id;
                                  Sync(coordinator);
                                });
}

void GroupMember::Sync(int coordinator) {
  wire::SyncGroupRequest request;
  request.group_id = kGroup;
  request.generation_id = generation_;
  request.member_id = member_id_;
  Send<wire::SyncGroupResponse>(coordinator, request, 3, kGroupTimeout,
                                [this](const wire::SyncGroupResponse& response) { Succeeded(response.error_code); });
}

// The offsets are ids that lie beyond the log, so a lossy election takes them back to its winner's end. The commit's
// metadata still names the id.
int64_t GroupMember::StoredOffset(const wire::OffsetFetchResponse::Partition& found) const {
  const MetadataImage& image = cluster_->image();
  const std::optional<TopicInfo> topic = image.FindTopic(kPermanentTopic);
  const bool was_cut = topic.has_value() && image.LastLossyEpoch({topic->id, partition_}) >= 0;
  const std::vector<RecordId> named = MarkersIn(found.metadata.value_or(""));
  return was_cut && !named.empty() ? named.front() : found.committed_offset;
}

void GroupMember::CheckCommitted(int coordinator, PartitionHistory* log) {
  wire::OffsetFetchRequest request;
  request.group_id = kGroup;
  request.topics = std::vector<wire::OffsetFetchRequest::Topic>{{kPermanentTopic, {partition_}}};
  Send<wire::OffsetFetchResponse>(
      coordinator, request, 5, kGroupTimeout, [this, coordinator, log](const wire::OffsetFetchResponse& response) {
        if (!Succeeded(response.error_code)) return;
        const wire::OffsetFetchResponse::Partition& found = response.topics.at(0).partitions.at(0);
        if (!Succeeded(found.error_code)) return;
        const auto last = std::find_if(acknowledged_.rbegin(), acknowledged_.rend(),
                                       [this](RecordId id) { return !ledger_->IsExcused(id); });
        if (last != acknowledged_.rend() && StoredOffset(found) < int64_t{*last}) {
          cluster_->report().Violate(
              "commit-stands",
              absl::StrCat("the group committed offset ", *last, ", but OffsetFetch returns ", found.committed_offset));
        }
        Commit(coordinator, log);
      });
}

void GroupMember::Commit(int coordinator, PartitionHistory* log) {
  const RecordId id = ledger_->NewRecord(log);
  wire::OffsetCommitRequest request;
  request.group_id = kGroup;
  request.generation_id_or_member_epoch = generation_;
  request.member_id = member_id_;
  request.topics = {{kPermanentTopic, Uuid(), {{partition_, id, -1, MarkerOf(id)}}}};
  Send<wire::OffsetCommitResponse>(coordinator, request, 7, kGroupTimeout,
                                   [this, id](const wire::OffsetCommitResponse& response) {
                                     const int16_t error = response.topics.at(0).partitions.at(0).error_code;
                                     cluster_->report().Trace(absl::StrCat("commit ", id, " error=", error));
                                     if (!Succeeded(error)) return;
                                     acknowledged_.push_back(id);
                                     ledger_->OnGroupCommit(id);
                                     cluster_->report().Count("commits acknowledged");
                                   });
}

}  // namespace quorate::cluster_simulator
