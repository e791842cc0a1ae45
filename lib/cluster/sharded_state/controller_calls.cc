#include "cluster/sharded_state/controller_calls.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "raft/epoch_gaps.h"
#include "wire/messages/quorate.h"

namespace quorate::requests {
template <>
struct ResponseTypeOf<wire::ReportGroupsRequest> : Is<wire::ReportGroupsResponse> {};
}  // namespace quorate::requests

namespace quorate::raft_topics {

CallContext CallAsNode(Clock& clock) {
  CallContext call;
  call.as_node = true;
  call.deadline = clock.Now() + absl::Seconds(5);
  return call;
}

void SendReports(const Context& context, const MetadataImage& image, const std::vector<metadata::GroupReport>& reports,
                 std::function<void(bool ok)> done) {
  wire::ReportGroupsRequest request;
  request.broker_id = context.self.value();
  request.broker_epoch = context.epoch.value();
  for (const metadata::GroupReport& report : reports) {
    wire::ReportGroupsRequest::Group& group = request.groups.emplace_back();
    group.topic_id = report.id.topic.value();
    group.partition = report.id.partition;
    group.partition_epoch = image.FindPartition(report.id.topic, report.id.partition)->partition_epoch;
    group.epoch = report.epoch.value();
    for (const NodeId voter : report.voters) group.voters.push_back(voter.value());
    for (const NodeId voter : report.in_sync) group.in_sync.push_back(voter.value());
  }
  context.requests->Call(
      std::move(request), CallAsNode(*context.clock),
      [done = std::move(done), lane = context.lane](const absl::StatusOr<wire::ReportGroupsResponse>& answer) {
        lane->Post([done, ok = answer.ok()] { done(ok); });
      });
}

void ClaimRecovery(const Context& context, const PartitionId& id,
                   const std::function<void(const absl::StatusOr<Epoch>&)>& done, int attempt) {
  if (context.is_stopped) return;
  const auto claim = [&context, id, done, attempt](const MetadataImage* image) {
    constexpr int kAttempts = 3;
    if (context.is_stopped) return;
    const auto refuse = [&done](absl::string_view why) {
      done(MakeError(Reason::kRefused, Outcome::kNotApplied, why));
    };
    const metadata::RaftGroupRecord* const record = image == nullptr ? nullptr : metadata::FindRaftGroup(*image, id);
    if (record == nullptr) return refuse("the controllers don't answer, or don't know the partition");
    const NodeId leader = image->FindPartition(id.topic, id.partition)->leader;
    const ReplicaList self = {context.self};
    if (leader == context.self && record->voters == self) return done(record->epoch);
    if (leader != context.self && leader != kNoNode)
      return refuse(absl::StrCat("instance ", leader.value(), " leads the partition, or is recovering it: look again"));
    if (attempt == kAttempts) return refuse("the controller hasn't recorded the recovery: look again");
    // The sole voter may be an earlier claimant that was fenced before it reported its new epoch. It must find itself
    // left behind (M-203).
    const int64_t skipped = record->voters.size() == 1 && record->voters != self ? 2 * raft::kRecoveryEpochGap : 0;
    const Epoch epoch(static_cast<int32_t>(std::min(record->epoch.value() + skipped, raft::kJoinableEpochMax)));
    SendReports(context, *image, {{id, epoch, self, self}},
                [&context, id, done, attempt](bool /*ok*/) { ClaimRecovery(context, id, done, attempt + 1); });
  };
  context.requests->FreshImage(
      CallAsNode(*context.clock), [claim, lane = context.lane](const absl::StatusOr<requests::FreshImage>& fresh) {
        lane->Post([claim, image = fresh.ok() && !fresh->stale ? fresh->image : nullptr] { claim(image.get()); });
      });
}

}  // namespace quorate::raft_topics
