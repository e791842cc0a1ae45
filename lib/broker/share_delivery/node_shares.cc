#include "broker/share_delivery/node_shares.h"

#include <utility>

namespace quorate::broker {
namespace {

wire::ErrorCode CheckShareRequest(const wire::ShareFetchRequest& request) {
  const size_t group_bytes = request.group_id.value_or("").size();
  const size_t member_bytes = request.member_id.value_or("").size();
  if (group_bytes == 0 || group_bytes > INT16_MAX || member_bytes == 0 || member_bytes > groups::kShareMemberIdBytesMax)
    return wire::kInvalidRequest;
  // A ShareFetch that renews locks must not ask for records (KIP-1222).
  const bool asks =
      request.max_bytes != 0 || request.min_bytes != 0 || request.max_records != 0 || request.max_wait_ms != 0;
  return request.is_renew_ack && asks ? wire::kInvalidRequest : wire::kNone;
}

wire::ShareAcknowledgeResponse AcknowledgementsOf(wire::ShareFetchResponse fetched) {
  wire::ShareAcknowledgeResponse response;
  response.error_code = fetched.error_code;
  response.acquisition_lock_timeout_ms = fetched.acquisition_lock_timeout_ms;
  response.node_endpoints = std::move(fetched.node_endpoints);
  for (wire::ShareFetchResponse::Topic& topic : fetched.responses) {
    response.responses.push_back({topic.topic_id, {}});
    for (wire::ShareFetchResponse::PartitionData& data : topic.partitions) {
      response.responses.back().partitions.push_back({data.partition_index, data.acknowledge_error_code,
                                                      std::move(data.acknowledge_error_message), data.current_leader});
    }
  }
  return response;
}

}  // namespace

NodeShares::NodeShares(const std::shared_ptr<BrokerContext>& context, const std::shared_ptr<PartitionTable>& table,
                       Random* random, ReplicaChannel* channel)
    : shards_(std::make_shared<CoordinatorShards<OfShares>>(
          ShardContext<OfShares>{context, table, [] { return std::make_unique<shares::Coordinator>(); }})),
      context_(std::make_shared<const ShareContext>(
          ShareContext{context, table, ShareStateClient(context, table, shards_, channel), random})) {}

void NodeShares::Fetch(const CallContext& context, uint64_t connection, wire::ShareFetchRequest request,
                       ResponseCallback<wire::ShareFetchResponse> respond) {
  const bool fetches = !request.is_renew_ack;
  Handle({context, connection, fetches, std::move(request), std::move(respond)});
}

void NodeShares::Acknowledge(const CallContext& context, uint64_t connection, wire::ShareAcknowledgeRequest request,
                             ResponseCallback<wire::ShareAcknowledgeResponse> respond) {
  ShareDelivery::Call call{
      context, connection, false, {}, [respond = std::move(respond)](wire::ShareFetchResponse response) mutable {
        std::move(respond)(AcknowledgementsOf(std::move(response)));
      }};
  call.request.group_id = std::move(request.group_id);
  call.request.member_id = std::move(request.member_id);
  call.request.share_session_epoch = request.share_session_epoch;
  call.request.max_bytes = 0;
  call.request.is_renew_ack = request.is_renew_ack;
  call.request.topics = std::move(request.topics);
  Handle(std::move(call));
}

void NodeShares::Handle(ShareDelivery::Call call) {
  wire::ShareFetchResponse refusal;
  refusal.error_code = CheckShareRequest(call.request);
  if (refusal.error_code == wire::kNone && !call.fetches && call.request.share_session_epoch == 0)
    refusal.error_code = wire::kInvalidShareSessionEpoch;
  std::shared_ptr<ShareDelivery> delivery;
  if (refusal.error_code == wire::kNone) {
    const std::string& group = *call.request.group_id;
    const MutexLock lock(mutex_);
    if (stopped_) {
      refusal.error_code = wire::kShareSessionNotFound;
    } else {
      Entry& entry = groups_[group];
      if (entry.delivery == nullptr) {
        entry.delivery = std::make_shared<ShareDelivery>(
            context_, group, [weak = weak_from_this(), group](const ShareDelivery* idle, uint64_t calls) {
              if (const std::shared_ptr<NodeShares> self = weak.lock()) self->OnIdle(group, idle, calls);
            });
      }
      ++entry.calls;
      delivery = entry.delivery;
    }
  }
  if (delivery == nullptr) return std::move(call.respond)(std::move(refusal));
  delivery->Handle(std::move(call));
}

void NodeShares::OnIdle(const std::string& group, const ShareDelivery* delivery, uint64_t calls) {
  const MutexLock lock(mutex_);
  const auto entry = groups_.find(group);
  if (entry != groups_.end() && entry->second.delivery.get() == delivery && entry->second.calls == calls)
    groups_.erase(entry);
}

std::vector<std::shared_ptr<ShareDelivery>> NodeShares::Deliveries() const {
  const MutexLock lock(mutex_);
  std::vector<std::shared_ptr<ShareDelivery>> deliveries;
  for (const auto& [group, entry] : groups_) deliveries.push_back(entry.delivery);
  return deliveries;
}

std::function<void()> NodeShares::OnDisconnect(uint64_t connection) {
  return [weak = weak_from_this(), connection] {
    const std::shared_ptr<NodeShares> self = weak.lock();
    if (self == nullptr) return;
    for (const std::shared_ptr<ShareDelivery>& delivery : self->Deliveries()) delivery->OnDisconnect(connection);
  };
}

void NodeShares::OnMetadata(const MetadataDelta& delta) {
  shards_->OnMetadata(delta);
  if (delta.empty()) return;
  for (const std::shared_ptr<ShareDelivery>& delivery : Deliveries()) delivery->OnMetadata();
}

void NodeShares::Stop() {
  {
    const MutexLock lock(mutex_);
    stopped_ = true;
  }
  for (const std::shared_ptr<ShareDelivery>& delivery : Deliveries()) delivery->Stop();
  shards_->Stop();
}

}  // namespace quorate::broker
