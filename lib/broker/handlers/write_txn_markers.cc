// WriteTxnMarkers: appends a transaction's commit or abort marker to partitions that this broker leads. MarkerWriter in
// broker/coordinator/marker_writer.cc does the work.
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/coordinator/coordinators.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::WriteTxnMarkersRequest>& r) {
  if (!r.HasOnCluster(kAlter)) r.Need(kClusterAction);
}

absl::Status CheckBatches(const wire::WriteTxnMarkersRequest& request) {
  uint64_t batches = 0;
  for (const auto& marker : request.markers) {
    for (const auto& topic : marker.topics) batches += topic.partition_indexes.size();
  }
  return CheckBatchCount(batches, [&request] {
    std::vector<BatchTarget> targets;
    for (const auto& marker : request.markers) {
      for (const auto& topic : marker.topics) {
        for (const int32_t index : topic.partition_indexes) {
          targets.emplace_back(Uuid(), topic.name, index, marker.producer_id);
        }
      }
    }
    return targets;
  });
}

}  // namespace

void ServeWriteTxnMarkers(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  // WriteTxnMarkers is pipelined between brokers. A broker sends these requests for all its producers over one
  // connection. Without pipelining, one slow request would delay every producer.
  table->Serve<wire::WriteTxnMarkersRequest>(
      {.needs = Authorize, .pipelined_for_brokers = true, .check = CheckBatches},
      [backend](const Call&, const wire::WriteTxnMarkersRequest& request, Reply<wire::WriteTxnMarkersResponse> reply) {
        backend.transactions->WriteMarkers(request, std::move(reply));
      });
}

}  // namespace quorate::kafka
