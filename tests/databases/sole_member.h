// A quorum of one member around a database.
#ifndef QUORATE_TESTS_DATABASES_SOLE_MEMBER_H_
#define QUORATE_TESTS_DATABASES_SOLE_MEMBER_H_

#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/quorum_member.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::databases_test {

inline std::unique_ptr<QuorumMember> OpenSoleMember(DiskStateMachine* machine, const std::string& directory) {
  QuorumMemberOptions options;
  options.cluster_name = "databases";
  options.members = absl::StrCat("1@127.0.0.1:", testing::FreePort());
  options.id = NodeId(1);
  options.storage.path = directory;
  options.disk_state_machine = machine;
  std::unique_ptr<QuorumMember> member = QuorumMember::OpenTcp(std::move(options)).value();
  REQUIRE(member->WaitUntilReady(absl::Minutes(1)).ok());
  return member;
}

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_DATABASES_SOLE_MEMBER_H_
