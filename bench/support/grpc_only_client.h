// A ProposalClient that speaks only gRPC, for the figures that stand beside other systems' gRPC.
#ifndef QUORATE_BENCH_SUPPORT_GRPC_ONLY_CLIENT_H_
#define QUORATE_BENCH_SUPPORT_GRPC_ONLY_CLIENT_H_

#include <memory>
#include <utility>

#include "quorate/proposal_client.h"
#include "quorate/system.h"
#include "service/client/client_links.h"

namespace quorate::bench {

inline std::unique_ptr<ProposalClient> NewGrpcOnlyClient(ProposalClientOptions options) {
  options.clock = SystemClock();
  options.executors = ThreadExecutorFactory();
  return service::NewQuorumClient(std::move(options),
                                  {[](Executor* executor) { return transport::NewGrpcByteStreamClient(executor); },
                                   [] { return NewGrpcRpcClient(); }});
}

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_SUPPORT_GRPC_ONLY_CLIENT_H_
