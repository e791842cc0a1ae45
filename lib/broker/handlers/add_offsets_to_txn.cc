// AddOffsetsToTxn: lets a producer commit a group's offsets in its transaction. This file converts the request to an
// AddPartitionsToTxn, and broker/transactions/coordinator.cc does the work.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "broker/coordinator/coordinators.h"
#include "cluster/server/handlers/auto_create.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/coordinator_key.h"

namespace quorate::kafka {
namespace {

// Finds the partition of __consumer_offsets that stores the group's offsets, and adds that partition to the
// transaction. The coordinator handles this like a client's AddPartitionsToTxn request.
void AddOffsetsToTxn(const Backend& backend, const MetadataImage& image, int16_t version,
                     const wire::AddOffsetsToTxnRequest& request, Reply<wire::AddOffsetsToTxnResponse> reply) {
  const std::optional<TopicInfo> topic = image.FindTopic(broker::kGroupsTopic);
  if (!topic.has_value()) return std::move(reply)({.error_code = wire::kCoordinatorNotAvailable});
  const int32_t index = wire::CoordinatorPartition(request.group_id, topic->partition_count);
  transactions::AddRequest add{request.transactional_id,
                               request.producer_id,
                               request.producer_epoch,
                               false,
                               {{std::string(broker::kGroupsTopic), {index}}}};
  backend.transactions->Handle(
      {std::min<int16_t>(version, transactions::kAddVersionOfBrokers - 1)}, std::move(add),
      [reply = std::move(reply)](const transactions::Response& response) mutable {
        const wire::ErrorCode error = transactions::ErrorOf(response);
        std::move(reply)(
            {.error_code = error == wire::kUnknownTopicOrPartition ? wire::kCoordinatorLoadInProgress : error});
      });
}

void Authorize(Ruling<wire::AddOffsetsToTxnRequest>& r) {
  OnTransactionalId<kWrite>(r);
  OnGroup<kRead>(r);
}

}  // namespace

void ServeAddOffsetsToTxn(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  using wire::AddOffsetsToTxnRequest;
  using wire::AddOffsetsToTxnResponse;
  table->Serve<AddOffsetsToTxnRequest>({.needs = Authorize}, [backend](const Call& call, AddOffsetsToTxnRequest request,
                                                                       Reply<AddOffsetsToTxnResponse> reply) {
    const MetadataImagePtr image = backend.requests->Image();
    if (image->FindTopic(broker::kGroupsTopic).has_value()) {
      return AddOffsetsToTxn(backend, *image, call.version(), request, std::move(reply));
    }
    // __consumer_offsets doesn't exist yet, so create it here. Normally the first FindCoordinator for a group
    // creates the topic. However, a producer sends AddOffsetsToTxn before it looks up the group's coordinator.
    CreateTopicsAndThen(backend, call, GroupsTopic(PropertiesOf(backend), *image),
                        [backend, version = call.version(), request = std::move(request), reply = std::move(reply)](
                            const MetadataImage& now, const RefusedTopics& /*refused*/) mutable {
                          AddOffsetsToTxn(backend, now, version, request, std::move(reply));
                        });
  });
}

}  // namespace quorate::kafka
