// OffsetFetch: returns the committed offsets of one or several groups. broker/groups/committed_offsets.cc does the
// work.
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/handlers/group_routing.h"
#include "cluster/server/handlers/repeats.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

constexpr int16_t kOffsetFetchVersionWithSeveralGroups = 8;

// Hides the offsets of topics that the client may not describe. If the client requested all topics (`is_listing`), the
// response omits each forbidden topic. If the client named a forbidden topic, that topic's partitions get an error.
template <typename Topic>
void HideOffsets(const Access& access, const MetadataImage& image, bool is_listing, std::vector<Topic>* topics) {
  const auto judge = [&](const Topic& topic) {
    absl::string_view name = topic.name;
    if constexpr (requires { topic.topic_id; }) {
      if (!topic.topic_id.is_zero()) {
        const std::optional<TopicInfo> found = image.FindTopic(TopicId(topic.topic_id));
        if (found.has_value()) name = found->name;
        if (name.empty()) return wire::kUnknownTopicId;
      }
    }
    const bool allows = (is_listing ? access.Quiet() : access).Demand(kDescribe, Resource::Topic(name));
    return allows ? wire::kNone : wire::kTopicAuthorizationFailed;
  };
  if (is_listing) std::erase_if(*topics, [&](const Topic& topic) { return judge(topic) != wire::kNone; });
  for (Topic& topic : *topics) {
    const wire::ErrorCode error = is_listing ? wire::kNone : judge(topic);
    if (error == wire::kNone) continue;
    for (auto& partition : topic.partitions) partition = {partition.partition_index, -1, -1, "", error};
  }
}

void Authorize(Ruling<wire::OffsetFetchRequest>& r) {
  if (r.call.version() < kOffsetFetchVersionWithSeveralGroups) {
    r.Need(kDescribe, Resource::Group(r.request.group_id));
  } else {
    r.Each(&wire::OffsetFetchRequest::groups, &wire::OffsetFetchResponse::groups,
           [&](const auto& group) { return r.Judge(kDescribe, Resource::Group(group.group_id)); });
  }
  // listings[i] is true if the client requested all topics for group i. Each() has removed the refused groups from the
  // request, and will add them at the end of the response. So the remaining groups have the same index in both.
  std::vector<bool> listings;
  for (const auto& group : r.request.groups) listings.push_back(!group.topics.has_value());
  r.Amend([access = r.access, image = r.parts.image, listings,
           is_listing = !r.request.topics.has_value()](wire::OffsetFetchResponse& response) {
    const MetadataImagePtr now = image();
    HideOffsets(access, *now, is_listing, &response.topics);
    for (size_t i = 0; i < response.groups.size(); ++i) {
      HideOffsets(access, *now, i >= listings.size() || listings[i], &response.groups[i].topics);
    }
  });
}

// A group may appear twice with different partitions.
void DropRepeatedItems(wire::OffsetFetchRequest* request) {
  std::map<std::string, NamedPartitions> named;
  if (request->topics.has_value()) KeepNewPartitions(&*request->topics, &named[request->group_id]);
  for (auto& group : request->groups) {
    if (group.topics.has_value()) KeepNewPartitions(&*group.topics, &named[group.group_id]);
  }
  std::set<std::string> listed;
  std::erase_if(request->groups,
                [&](const auto& group) { return !group.topics.has_value() && !listed.insert(group.group_id).second; });
}

}  // namespace

void ServeOffsetFetch(const Backend& backend, ApiTable* table) {
  if (backend.groups == nullptr) return;
  using wire::OffsetFetchRequest;
  using wire::OffsetFetchResponse;
  table->Serve<OffsetFetchRequest>(
      {.needs = Authorize, .drop_repeats = DropRepeatedItems},
      [backend](const Call& call, OffsetFetchRequest request, Reply<OffsetFetchResponse> reply) {
        if (call.version() < kOffsetFetchVersionWithSeveralGroups) {
          return RouteOne<OffsetFetchResponse>(backend, call, std::move(request), std::move(reply));
        }
        RouteEach(backend, call, std::move(request), &OffsetFetchRequest::groups, &OffsetFetchResponse::groups,
                  std::move(reply));
      });
}

}  // namespace quorate::kafka
