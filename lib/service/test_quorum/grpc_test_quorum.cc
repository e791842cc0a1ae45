// Defines TestQuorum::CreateWithGrpc. It has its own file, so that tests that call only Create don't link gRPC.
#include <utility>

#include "service/test_quorum/test_quorum_impl.h"

namespace quorate {

absl::StatusOr<std::unique_ptr<TestQuorum>> TestQuorum::CreateWithGrpc(int members, Configure configure,
                                                                       TestQuorumOptions options) {
  return service::CreateTestQuorum(members, std::move(configure), options, &service::OpenGrpcMember);
}

}  // namespace quorate
