// WriteTxnMarkers: appends a transaction's commit or abort marker to partitions that this broker leads. MarkerWriter in
// broker/coordinator/node_transactions.cc does the work.
#include <utility>

#include "broker/coordinator/coordinators.h"
#include "kafka/handlers/backend.h"

namespace quorate::kafka {

void ServeWriteTxnMarkers(const Backend& backend, ApiTable* table) {
  // WriteTxnMarkers is pipelined between brokers. A broker sends these requests for all its producers over one
  // connection. Without pipelining, one slow request would delay every producer.
  table->Serve<wire::WriteTxnMarkersRequest, wire::WriteTxnMarkersResponse>(
      {.pipelined_for_brokers = true},
      [backend](const Call&, const wire::WriteTxnMarkersRequest& request, Reply<wire::WriteTxnMarkersResponse> reply) {
        backend.transactions->WriteMarkers(request, std::move(reply));
      });
}

}  // namespace quorate::kafka
