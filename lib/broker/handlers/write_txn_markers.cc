// WriteTxnMarkers: appends a transaction's commit or abort marker to partitions that this broker leads. MarkerWriter in
// broker/coordinator/marker_writer.cc does the work.
#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/strip.h"
#include "base/mutex.h"
#include "broker/coordinator/coordinators.h"
#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

// A coordinator of release 0.3 sends no log positions, so MarkerWriter can't recognize its late markers. But a broker
// sends markers over one connection at a time. Once it uses a newer connection, it has abandoned the older ones.
class MarkerConnections {
 public:
  bool IsAbandoned(const Call& call, const MetadataImage& image) {
    absl::string_view client = call.context.client_id;
    int32_t broker = 0;
    if (!absl::ConsumePrefix(&client, kBrokerClientId) || !absl::SimpleAtoi(client, &broker)) return false;
    if (image.FindBroker(NodeId(broker)) == nullptr) return false;
    const MutexLock lock(mutex_);
    uint64_t& newest = newest_[broker];
    newest = std::max(newest, call.connection);
    return call.connection < newest;
  }

 private:
  Mutex mutex_;
  std::map<int32_t, uint64_t> newest_ QUORATE_GUARDED_BY(mutex_);
};

bool HasPositions(const wire::WriteTxnMarkersRequest& request) {
  return std::ranges::any_of(request.markers, [](const auto& marker) {
    return !marker.topics.empty() && !marker.topics.front().positions.empty();
  });
}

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
      [backend, connections = std::make_shared<MarkerConnections>()](
          const Call& call, const wire::WriteTxnMarkersRequest& request, Reply<wire::WriteTxnMarkersResponse> reply) {
        if (connections->IsAbandoned(call, *backend.requests->Image()) && !HasPositions(request)) {
          return std::move(reply).Close("the broker has sent later markers over a newer connection");
        }
        backend.transactions->WriteMarkers(request, std::move(reply));
      });
}

}  // namespace quorate::kafka
