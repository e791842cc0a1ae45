// TxnOffsetCommit: commits a group's offsets as part of a transaction. The transaction is verified in
// broker/coordinator/node_transactions.cc. The offsets are stored in groups/committed_offsets.cc.
#include <utility>

#include "kafka/handlers/group_routing.h"

namespace quorate::kafka {

void ServeTxnOffsetCommit(const Backend& backend, ApiTable* table) {
  table->Serve<wire::TxnOffsetCommitRequest, wire::TxnOffsetCommitResponse>(
      {},
      [backend](const Call& call, wire::TxnOffsetCommitRequest request, Reply<wire::TxnOffsetCommitResponse> reply) {
        backend.transactions->CommitOffsets(CallerOf(call), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
