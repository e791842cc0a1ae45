#include "broker/share_delivery/share_offsets.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "broker/serve/offset_handlers.h"
#include "wire/messages/log_offsets.h"

namespace quorate::broker {
namespace {

using ShareContextPtr = std::shared_ptr<const ShareContext>;
using RespondForGroup = ResponseCallback<groups::Response>;
using DescribedOffsets = wire::DescribeShareGroupOffsetsResponse;

constexpr char kNotHosted[] = "This server does not host this topic-partition.";
constexpr absl::Duration kLogEndTimeout = absl::Seconds(2);
constexpr int16_t kLogEndVersion = 9;

// Carries out a whole operation, which may take several requests (shares::Operation), and merges their responses. A
// failure ends it with COORDINATOR_NOT_AVAILABLE, after which clients repeat their request.
void RunShareOperation(const ShareContextPtr& context, wire::ShareGroupStateRequest request,
                       wire::ShareGroupStateResponse merged, ShareStateClient::Done done) {
  constexpr size_t kPartitionsPerRequest = 2000;
  wire::ShareGroupStateRequest part{request.group_id, request.operation, {}, request.topics};
  const size_t first = std::min(merged.partitions.size(), request.partitions.size());
  std::copy_n(request.partitions.begin() + static_cast<ptrdiff_t>(first),
              std::min(kPartitionsPerRequest, request.partitions.size() - first), std::back_inserter(part.partitions));
  context->state.Send(std::move(part), [context, request = std::move(request), merged = std::move(merged),
                                        done = std::move(done)](wire::ShareGroupStateResponse response) mutable {
    if (response.error_code != wire::kNone)
      return std::move(done)(OfShares::Refuse({}, 0, wire::kCoordinatorNotAvailable));
    merged.summary = std::move(response.summary);
    merged.partitions.insert(merged.partitions.end(), response.partitions.begin(), response.partitions.end());
    const bool deletes = shares::Operation{request.operation} == shares::Operation::kDelete;
    if (response.partitions.empty() || (!deletes && merged.partitions.size() >= request.partitions.size()))
      return std::move(done)(std::move(merged));
    RunShareOperation(context, std::move(request), std::move(merged), std::move(done));
  });
}

void RunShareOperation(const ShareContextPtr& context, shares::Operation operation,
                       wire::ShareGroupStateRequest request, ShareStateClient::Done done) {
  request.operation = static_cast<int8_t>(operation);
  // Until a share group has fetched or been reset, there is no state to describe or delete.
  if (operation != shares::Operation::kWrite && !context->table->image()->FindTopic(kShareStateTopic).has_value())
    return std::move(done)({});
  RunShareOperation(context, std::move(request), {}, std::move(done));
}

void ResetOffsets(const ShareContextPtr& context, const wire::AlterShareGroupOffsetsRequest& request,
                  RespondForGroup respond) {
  const MetadataImagePtr image = context->table->image();
  wire::AlterShareGroupOffsetsResponse response;
  wire::ShareGroupStateRequest resets{request.group_id, 0, {}, {}};
  for (const auto& topic : request.topics) {
    const std::optional<TopicInfo> info = image->FindTopic(topic.topic_name);
    response.responses.push_back({topic.topic_name, info.has_value() ? info->id.value() : Uuid(), {}});
    for (const auto& [index, offset] : topic.partitions) {
      auto& results = response.responses.back().partitions;
      const auto partition = info.has_value() ? image->FindPartition(info->id, index) : std::nullopt;
      if (!partition.has_value()) {
        results.push_back({index, wire::kUnknownTopicOrPartition, kNotHosted});
        continue;
      }
      results.push_back({index, wire::kNone, std::nullopt});
      wire::ShareState& reset = resets.partitions.emplace_back();
      reset.action = static_cast<int8_t>(shares::Action::kReset);
      reset.topic_id = info->id.value();
      reset.partition = index;
      reset.owner = static_cast<int32_t>(context->random->Next() & INT32_MAX);
      reset.leader_epoch = partition->leader_epoch;  // a later leader finds by it what its log has lost since
      reset.start_offset = offset;
    }
  }
  if (resets.partitions.empty()) return std::move(respond)(std::move(response));
  RunShareOperation(context, shares::Operation::kWrite, std::move(resets),
                    [response = std::move(response),
                     respond = std::move(respond)](const wire::ShareGroupStateResponse& written) mutable {
                      response.error_code = written.error_code;
                      auto result = written.partitions.begin();
                      for (auto& topic : response.responses) {
                        for (auto& partition : topic.partitions) {
                          if (partition.error_code != wire::kNone) continue;
                          partition.error_code =
                              result == written.partitions.end() ? written.error_code : (result++)->error_code;
                        }
                      }
                      std::move(respond)(std::move(response));
                    });
}

void DeleteOffsets(const ShareContextPtr& context, const wire::DeleteShareGroupOffsetsRequest& request,
                   RespondForGroup respond) {
  const MetadataImagePtr image = context->table->image();
  wire::DeleteShareGroupOffsetsResponse response;
  wire::ShareGroupStateRequest deletion{request.group_id, 0, {}, {}};
  for (const auto& topic : request.topics) {
    const std::optional<TopicInfo> info = image->FindTopic(topic.topic_name);
    if (info.has_value()) {
      deletion.topics.push_back(info->id.value());
      response.responses.push_back({topic.topic_name, info->id.value(), wire::kNone, std::nullopt});
    } else {
      response.responses.push_back({topic.topic_name, Uuid(), wire::kUnknownTopicOrPartition, kNotHosted});
    }
  }
  if (deletion.topics.empty()) return std::move(respond)(std::move(response));
  RunShareOperation(context, shares::Operation::kDelete, std::move(deletion),
                    [response = std::move(response),
                     respond = std::move(respond)](const wire::ShareGroupStateResponse& deleted) mutable {
                      response.error_code = deleted.error_code;
                      if (deleted.error_code != wire::kNone) response.responses.clear();
                      std::set<Uuid> had_offsets;
                      for (const wire::ShareState& state : deleted.partitions) had_offsets.insert(state.topic_id);
                      for (auto& topic : response.responses) {
                        if (topic.error_code != wire::kNone || had_offsets.contains(topic.topic_id)) continue;
                        topic = {topic.topic_name, Uuid(), wire::kUnknownTopicOrPartition,
                                 "There is no offset information to delete."};
                      }
                      std::move(respond)(std::move(response));
                    });
}

// Lists the requested partitions with their start offsets. Each Lag holds the partition's count of finished records.
DescribedOffsets::Group ListStartOffsets(const MetadataImage& image, const groups::Caller& caller,
                                         const wire::DescribeShareGroupOffsetsRequest::Group& requested,
                                         const wire::ShareGroupStateResponse& state) {
  DescribedOffsets::Group group{requested.group_id, {}, state.error_code, std::nullopt};
  if (state.error_code != wire::kNone) return group;
  std::map<PartitionId, DescribedOffsets::Partition> known;
  for (const wire::ShareGroupStateResponse::Progress& each : state.summary) {
    // The stored state stays as it is until the group next fetches.
    const PartitionId id{TopicId(each.topic_id), each.partition};
    const int64_t start = image.OffsetAfterLosses(id, each.leader_epoch, each.start_offset);
    known[id] = {each.partition,
                 start,
                 std::max(each.leader_epoch, 0),
                 start == each.start_offset ? each.finished_count : 0,
                 wire::kNone,
                 std::nullopt};
  }
  const auto describe = [&](const PartitionId& id, wire::ErrorCode error) {
    const auto found = known.find(id);
    return found != known.end() ? found->second
                                : DescribedOffsets::Partition{id.partition, -1, 0, 0, error, std::nullopt};
  };
  if (!requested.topics.has_value()) {
    // The partitions that the group hasn't begun are listed too, so that a sum of the lags can't flatter.
    for (auto at = known.begin(); at != known.end(); at = known.upper_bound({at->first.topic, INT32_MAX})) {
      const std::optional<TopicInfo> topic = image.FindTopic(at->first.topic);
      if (!topic.has_value() || !Allows(caller.topic_filter, topic->name)) continue;
      group.topics.push_back({std::string(topic->name), topic->id.value(), {}});
      for (int32_t index = 0; index < topic->partition_count; ++index)
        group.topics.back().partitions.push_back(describe({topic->id, index}, wire::kNone));
    }
    return group;
  }
  for (const auto& topic : *requested.topics) {
    const bool is_allowed = Allows(caller.topic_filter, topic.topic_name);
    const std::optional<TopicInfo> info = is_allowed ? image.FindTopic(topic.topic_name) : std::nullopt;
    const TopicId id = info.has_value() ? info->id : TopicId();
    group.topics.push_back({topic.topic_name, id.value(), {}});
    const wire::ErrorCode error = is_allowed ? wire::kNone : wire::kTopicAuthorizationFailed;
    for (const int32_t index : topic.partitions) group.topics.back().partitions.push_back(describe({id, index}, error));
  }
  return group;
}

// Asks the partitions' leaders for their logs' starts and ends, and turns each count of finished records into the lag.
// It is -1 if the group hasn't begun, or if the leader doesn't respond.
void AddLags(const ShareContext& context, ReplicaChannel* channel, const MetadataImage& image,
             DescribedOffsets::Group group, RespondForGroup respond) {
  std::map<NodeId, std::map<std::string, std::set<int32_t>>> by_leader;
  for (const DescribedOffsets::Topic& topic : group.topics) {
    for (const DescribedOffsets::Partition& partition : topic.partitions) {
      const std::optional<PartitionInfo> info = image.FindPartition(TopicId(topic.topic_id), partition.partition_index);
      if (info.has_value() && info->leader != kNoNode && partition.start_offset >= 0)
        by_leader[info->leader][topic.topic_name].insert(partition.partition_index);
    }
  }
  using Responses = std::vector<wire::ListOffsetsResponse>;  // each leader's ends, and then its starts
  const auto pending = PendingResponse<Responses>::Make(
      [group = std::move(group), respond = std::move(respond)](const Responses& all) mutable {
        std::map<std::pair<absl::string_view, int32_t>, int64_t> ends, starts;
        for (size_t i = 0; i < all.size(); ++i) {
          for (const auto& topic : all[i].topics) {
            for (const auto& each : topic.partitions) {
              if (each.error_code == wire::kNone)
                (i % 2 == 0 ? ends : starts)[{topic.name, each.partition_index}] = each.offset;
            }
          }
        }
        for (DescribedOffsets::Topic& topic : group.topics) {
          for (DescribedOffsets::Partition& partition : topic.partitions) {
            const auto end = ends.find({topic.topic_name, partition.partition_index});
            if (end == ends.end() || end->second < partition.start_offset) {
              partition.lag = -1;
              continue;
            }
            // The finished records may be among the deleted ones, so only the greater number counts.
            const int64_t done = std::max(partition.start_offset + partition.lag, starts[end->first]);
            partition.lag = std::max<int64_t>(end->second - done, 0);
          }
        }
        std::move(respond)(DescribedOffsets{0, {std::move(group)}});
      });
  pending->response.resize(2 * by_leader.size());
  wire::ListOffsetsResponse* slot = pending->response.data();
  for (const auto& [leader, topics] : by_leader) {
    for (const int64_t timestamp : {wire::kLatestTimestamp, wire::kEarliestTimestamp}) {
      const auto request = std::make_shared<wire::ListOffsetsRequest>();
      request->replica_id = -1;
      for (const auto& [name, indexes] : topics) {
        request->topics.push_back({name, {}});
        for (const int32_t index : indexes) request->topics.back().partitions.push_back({index, -1, timestamp});
      }
      const auto finish = [pending, slot = slot++](wire::ListOffsetsResponse response) {
        *slot = std::move(response);
        pending->Done();
      };
      pending->Expect();
      if (leader == context.broker->options.self || channel == nullptr) {
        HandleListOffsets(*context.table, context.broker->journal, kLogEndVersion, *request, finish);
      } else {
        channel->ListOffsets(leader, request, kLogEndTimeout,
                             [finish](const absl::StatusOr<Received<wire::ListOffsetsResponse>>& received) {
                               finish(received.ok() ? *received->response : wire::ListOffsetsResponse());
                             });
      }
    }
  }
  pending->Done();
}

void DescribeOffsets(const ShareContextPtr& context, ReplicaChannel* channel, groups::Caller caller,
                     wire::DescribeShareGroupOffsetsRequest::Group requested, RespondForGroup respond) {
  wire::ShareGroupStateRequest request{requested.group_id, 0, {}, {}};
  auto describe = [context, channel, caller = std::move(caller), requested = std::move(requested),
                   respond = std::move(respond)](const wire::ShareGroupStateResponse& state) mutable {
    const MetadataImagePtr image = context->table->image();
    AddLags(*context, channel, *image, ListStartOffsets(*image, caller, requested, state), std::move(respond));
  };
  if (request.group_id.empty()) return describe({});
  RunShareOperation(context, shares::Operation::kDescribe, std::move(request), std::move(describe));
}

// A client that fetches without joining leaves a state without a group. The returned callback deletes that state if
// DeleteGroups has found no group.
RespondForGroup OrDeleteBareState(ShareContextPtr context, RespondForGroup respond) {
  return [context = std::move(context), respond = std::move(respond)](groups::Response verdict) mutable {
    const auto result = std::get<wire::DeleteGroupsResponse>(verdict).results.front();
    if (result.error_code != wire::kGroupIdNotFound || result.group_id.empty())
      return std::move(respond)(std::move(verdict));
    RunShareOperation(context, shares::Operation::kDelete, {result.group_id, 0, {}, {}},
                      [verdict = std::move(verdict),
                       respond = std::move(respond)](const wire::ShareGroupStateResponse& deleted) mutable {
                        if (deleted.error_code != wire::kNone || !deleted.partitions.empty()) {
                          auto& changed = std::get<wire::DeleteGroupsResponse>(verdict).results.front();
                          changed.error_code = deleted.error_code;
                          changed.error_message.reset();
                        }
                        std::move(respond)(std::move(verdict));
                      });
  };
}

}  // namespace

void ShareOffsets::Handle(int32_t partition, groups::Caller caller, groups::Request request, RespondForGroup respond) {
  if (std::holds_alternative<wire::DeleteGroupsRequest>(request) &&
      context_->table->image()->FindTopic(kShareStateTopic).has_value()) {
    return DeleteGroup(partition, std::move(caller), std::move(request),
                       OrDeleteBareState(context_, std::move(respond)));
  }
  if (!std::holds_alternative<wire::DescribeShareGroupOffsetsRequest>(request) &&
      !std::holds_alternative<wire::AlterShareGroupOffsetsRequest>(request) &&
      !std::holds_alternative<wire::DeleteShareGroupOffsetsRequest>(request)) {
    return groups_->Handle(partition, std::move(caller), std::move(request), std::move(respond));
  }
  auto carry_out = [context = context_, channel = channel_, caller, request,
                    respond = std::move(respond)](groups::Response verdict) mutable {
    if (auto* const reset = std::get_if<wire::AlterShareGroupOffsetsResponse>(&verdict)) {
      if (reset->error_code == wire::kNone)
        return ResetOffsets(context, std::get<wire::AlterShareGroupOffsetsRequest>(request), std::move(respond));
    } else if (auto* const deletion = std::get_if<wire::DeleteShareGroupOffsetsResponse>(&verdict)) {
      if (deletion->error_code == wire::kNone)
        return DeleteOffsets(context, std::get<wire::DeleteShareGroupOffsetsRequest>(request), std::move(respond));
    } else if (std::get<DescribedOffsets>(verdict).groups.front().error_code == wire::kNone) {
      auto& groups = std::get<wire::DescribeShareGroupOffsetsRequest>(request).groups;
      return DescribeOffsets(context, channel, std::move(caller), std::move(groups.front()), std::move(respond));
    }
    std::move(respond)(std::move(verdict));
  };
  groups_->Handle(partition, std::move(caller), std::move(request), std::move(carry_out));
}

void ShareOffsets::DeleteGroup(int32_t partition, groups::Caller caller, groups::Request request,
                               RespondForGroup respond) {
  const std::string id = groups::GroupOf(request);
  auto finish = [groups = groups_, partition, caller, request = std::move(request),
                 respond = std::move(respond)](wire::ErrorCode error) mutable {
    if (error != wire::kNone) return std::move(respond)(groups::Refuse(request, caller.version, error));
    groups->Handle(partition, std::move(caller), std::move(request), std::move(respond));
  };
  groups_->Handle(partition, std::move(caller), wire::DeleteShareGroupOffsetsRequest{id, {}},
                  [context = context_, id, finish = std::move(finish)](const groups::Response& verdict) mutable {
                    const wire::ErrorCode error = std::get<wire::DeleteShareGroupOffsetsResponse>(verdict).error_code;
                    const bool is_other_kind = error == wire::kGroupIdNotFound || error == wire::kInvalidGroupId;
                    if (error != wire::kNone) return finish(is_other_kind ? wire::kNone : error);
                    RunShareOperation(
                        context, shares::Operation::kDelete, {id, 0, {}, {}},
                        [finish = std::move(finish)](const wire::ShareGroupStateResponse& deleted) mutable {
                          finish(deleted.error_code);
                        });
                  });
}

}  // namespace quorate::broker
