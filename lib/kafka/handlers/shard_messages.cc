// ShardMessages: quorate's own API, between nodes with an application's data plane. shards/messenger.h explains it.
#include <utility>

#include "kafka/handlers/backend.h"
#include "kafka/ruling.h"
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
