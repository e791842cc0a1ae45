// File: service/test_quorum/test_quorum_impl.h
//
// The implementation behind TestQuorum::Create and CreateWithGrpc. The caller supplies the function that opens a
// member, so this code doesn't depend on gRPC.
#ifndef QUORATE_SERVICE_TEST_QUORUM_TEST_QUORUM_IMPL_H_
#define QUORATE_SERVICE_TEST_QUORUM_TEST_QUORUM_IMPL_H_

#include <memory>

#include "absl/status/statusor.h"
#include "quorate/test_quorum.h"
#include "service/member/member_impl.h"

namespace quorate::service {

using MemberOpener = absl::StatusOr<std::unique_ptr<QuorumMember>> (*)(QuorumMemberOptions, const NetworkWrapper&);

absl::StatusOr<std::unique_ptr<TestQuorum>> CreateTestQuorum(int members, TestQuorum::Configure configure,
                                                             TestQuorumOptions options, MemberOpener open);

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_TEST_QUORUM_TEST_QUORUM_IMPL_H_
