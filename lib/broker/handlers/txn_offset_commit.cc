// TxnOffsetCommit: commits a group's offsets as part of a transaction. The transaction is verified in
// broker/coordinator/node_transactions.cc. The offsets are stored in broker/groups/committed_offsets.cc.
#include <utility>

#include "broker/handlers/group_routing.h"
#include "cluster/server/ruling.h"

namespace quorate::kafka {
namespace {

void Authorize(Ruling<wire::TxnOffsetCommitRequest>& r) {
  OnTransactionalId<kWrite>(r);
  OnGroup<kRead>(r);
  OnEachTopic<kRead>(r);
}

}  // namespace

void ServeTxnOffsetCommit(const Backend& backend, ApiTable* table) {
  if (backend.transactions == nullptr) return;
  table->Serve<wire::TxnOffsetCommitRequest>(
      {.needs = Authorize},
      [backend](const Call& call, wire::TxnOffsetCommitRequest request, Reply<wire::TxnOffsetCommitResponse> reply) {
        backend.transactions->CommitOffsets(CallerOf(call), std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
