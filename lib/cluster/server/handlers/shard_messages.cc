// ShardMessages: quorate's own API, between nodes with an application's data plane. cluster/data_plane/messenger.h
// explains it.
#include <utility>

#include "cluster/server/handlers/backend.h"
#include "cluster/server/ruling.h"
#include "wire/messages/quorate.h"

namespace quorate::kafka {

void ServeShardMessages(const Backend& backend, ApiTable* table) {
  if (backend.shard_messages == nullptr) return;
  table->Serve<wire::ShardMessagesRequest>(
      {.needs = OnCluster<kClusterAction>},
      [receive = backend.shard_messages](const Call& /*call*/, wire::ShardMessagesRequest request,
                                         Reply<wire::ShardMessagesResponse> reply) {
        receive(std::move(request), std::move(reply));
      });
}

}  // namespace quorate::kafka
