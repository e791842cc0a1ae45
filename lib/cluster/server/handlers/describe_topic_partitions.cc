// DescribeTopicPartitions, for kafka-topics --describe. It is paginated, so that a large cluster doesn't need one huge
// response (KIP-966).
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/handlers/listener_view.h"
#include "cluster/server/ruling.h"
#include "controller/topics.h"
#include "wire/errors.h"
#include "wire/messages/cluster.h"

namespace quorate::kafka {
namespace {

using Request = wire::DescribeTopicPartitionsRequest;
using Response = wire::DescribeTopicPartitionsResponse;

constexpr int32_t kPartitionsPerPageMax = 2000;  // Kafka's max.request.partition.size.limit

// Builds one page of the response. The caller adds topics in name order until the page is full.
class Page {
 public:
  Page(const MetadataImage& image, const Call& call, const Request& request)
      : image_(image), context_(call.context), view_(image, call), cursor_(request.cursor) {
    // A page holds at least one partition, even if the client's limit is zero or negative. Otherwise every page would
    // be empty, and the client would request the next page for ever (K-M10).
    left_ = std::clamp(request.response_partition_limit, 1, kPartitionsPerPageMax);
  }

  // Adds a topic to the page. Returns false once the page is full. `listed` is true if the request names the topic
  // explicitly. A nonexistent topic gets an error if `listed` is true, and is skipped otherwise.
  bool Add(absl::string_view name, bool listed) {
    if (!Allows(context_.topic_filter, name)) return !listed || Hide(name);
    if (left_ == 0) return Continue(name, 0);
    const std::optional<TopicInfo> topic = image_.FindTopic(name);
    Response::Topic shown;
    shown.name = std::string(name);
    shown.is_internal = IsInternalTopic(name);
    shown.topic_authorized_operations = kAllTopicOperations;
    if (!topic.has_value()) {
      if (!listed) return true;
      shown.error_code =
          controller::CheckTopicName(name).ok() ? wire::kUnknownTopicOrPartition : wire::kInvalidTopicException;
      response_.topics.push_back(std::move(shown));
      return true;
    }
    shown.topic_id = topic->id.value();
    int32_t index = cursor_.has_value() && cursor_->topic_name == name ? cursor_->partition_index : 0;
    for (; index < topic->partition_count && left_ > 0; ++index, --left_) {
      if (const auto partition = image_.FindPartition(topic->id, index)) AddPartition(index, *partition, &shown);
    }
    response_.topics.push_back(std::move(shown));
    return index >= topic->partition_count || Continue(name, index);
  }

  Response Take() { return std::move(response_); }

 private:
  bool Hide(absl::string_view name) {
    response_.topics.emplace_back().name = std::string(name);
    response_.topics.back().error_code = wire::kTopicAuthorizationFailed;
    return true;
  }

  bool Continue(absl::string_view name, int32_t partition) {
    response_.next_cursor = Response::Cursor{std::string(name), partition};
    return false;
  }

  void AddPartition(int32_t index, const PartitionInfo& info, Response::Topic* topic) const {
    ListenerView::Partition partition = view_.Show(info);
    Response::Partition& shown = topic->partitions.emplace_back();
    // Unlike Metadata, this API reports a leaderless partition with leader -1 and no error.
    shown.partition_index = index;
    shown.leader_id = partition.leader_id;
    shown.leader_epoch = info.leader_epoch;
    shown.replica_nodes = std::move(partition.replicas);
    shown.isr_nodes = std::move(partition.isr);
    shown.offline_replicas = std::move(partition.offline);
    // Send empty lists rather than null, because version 3.9 of the Java client fails on null.
    shown.eligible_leader_replicas.emplace();
    for (const NodeId replica : info.elr) shown.eligible_leader_replicas->push_back(replica.value());
    shown.last_known_elr.emplace();
  }

  const MetadataImage& image_;
  const CallContext& context_;
  const ListenerView view_;
  const std::optional<Request::Cursor>& cursor_;
  int32_t left_ = 0;
  Response response_;
};

// Returns true if the paging cursor is invalid: it has a negative partition index, or it names a topic that wasn't
// requested. In that case every requested topic gets INVALID_REQUEST, as in Kafka.
bool IsBadCursor(const Request& request, const std::vector<std::string>& names) {
  if (!request.cursor.has_value()) return false;
  return request.cursor->partition_index < 0 ||
         (!names.empty() && !std::binary_search(names.begin(), names.end(), request.cursor->topic_name));
}

Response Refuse(const std::vector<std::string>& names) {
  Response response;
  for (const std::string& name : names) {
    Response::Topic& topic = response.topics.emplace_back();
    topic.name = name;
    topic.error_code = wire::kInvalidRequest;
  }
  return response;
}

Response MakeResponse(const MetadataImage& image, const Call& call, const Request& request) {
  std::vector<std::string> names;
  for (const Request::TopicRequest& topic : request.topics) names.push_back(topic.name);
  std::sort(names.begin(), names.end());
  names.erase(std::unique(names.begin(), names.end()), names.end());
  if (IsBadCursor(request, names)) return Refuse(names);

  Page page(image, call, request);
  const std::string first = request.cursor.has_value() ? request.cursor->topic_name : "";
  if (names.empty()) {
    image.ForEachTopicFrom(first, [&](const TopicInfo& topic) { return page.Add(topic.name, false); });
  } else {
    for (auto name = std::lower_bound(names.begin(), names.end(), first); name != names.end(); ++name) {
      if (!page.Add(*name, true)) break;
    }
  }
  return page.Take();
}

void Authorize(Ruling<wire::DescribeTopicPartitionsRequest>& r) {
  r.call.context.topic_filter = (r.request.topics.empty() ? r.access.Quiet() : r.access).FilterFor(kDescribe);
  r.Amend([access = r.access](auto& response) { NarrowForTopics(access, &response.topics); });
}

}  // namespace

void ServeDescribeTopicPartitions(const Backend& backend, ApiTable* table) {
  table->Serve<Request>({.needs = Authorize},
                        [backend](const Call& call, const Request& request, Reply<Response> reply) {
                          std::move(reply)(MakeResponse(*backend.requests->Image(), call, request));
                        });
}

}  // namespace quorate::kafka
