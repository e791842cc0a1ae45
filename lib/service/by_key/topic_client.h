// File: service/by_key/topic_client.h
//
// The ProposalClient for ProposalClientOptions::topic, which is a face on a KeyRouter.
//
// Thread-safe.
#ifndef QUORATE_SERVICE_BY_KEY_TOPIC_CLIENT_H_
#define QUORATE_SERVICE_BY_KEY_TOPIC_CLIENT_H_

#include <memory>

#include "absl/status/statusor.h"
#include "quorate/proposal_client.h"
#include "quorate/transport.h"

namespace quorate::service {

// The options have been checked, and have their defaults filled in. A zero `cluster` means any.
absl::StatusOr<std::unique_ptr<ProposalClient>> NewTopicClient(const ProposalClientOptions& options, ClusterId cluster,
                                                               std::unique_ptr<RpcClient> rpc);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_BY_KEY_TOPIC_CLIENT_H_
