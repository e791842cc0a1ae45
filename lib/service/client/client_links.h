// File: service/client/client_links.h
//
// Makes the ProposalClient of one quorum on any kind of connections, so that the simulator runs the shipped client.
#ifndef QUORATE_SERVICE_CLIENT_CLIENT_LINKS_H_
#define QUORATE_SERVICE_CLIENT_CLIENT_LINKS_H_

#include <functional>
#include <memory>

#include "quorate/proposal_client.h"
#include "transport/byte_stream.h"

namespace quorate::service {

struct ClientLinks {
  std::function<std::unique_ptr<transport::ByteStreamClient>(Executor* executor)> make_streams = {};
  std::function<std::unique_ptr<RpcClient>()> make_rpc = {};
  std::function<std::unique_ptr<RpcClient>()> make_poll_rpc = make_rpc;  // for leader_poll.h
};

// The options have been checked, and have their defaults filled in.
std::unique_ptr<ProposalClient> NewQuorumClient(ProposalClientOptions options, const ClientLinks& links);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_CLIENT_CLIENT_LINKS_H_
