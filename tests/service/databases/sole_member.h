// A quorum of one member around a database.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_SOLE_MEMBER_H_
#define QUORATE_TESTS_SERVICE_DATABASES_SOLE_MEMBER_H_

#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/quorum_member.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"
#include "support/wait.h"

namespace quorate::databases_test {

inline std::unique_ptr<QuorumMember> OpenSoleMember(DiskStateMachine* machine, const std::string& directory,
                                                    bool keeps_log = false, int32_t migrations_max = INT32_MAX) {
  QuorumMemberOptions options;
  options.cluster_name = "databases";
  options.members = absl::StrCat("1@127.0.0.1:", testing::FreePorts(1)[0]);
  options.id = NodeId(1);
  options.storage.path = directory;
  if (keeps_log) options.quorum.snapshots.log_bytes = 0;
  options.quorum.migrations_max = migrations_max;
  options.disk_state_machine = machine;
  std::unique_ptr<QuorumMember> member = QuorumMember::OpenTcp(std::move(options)).value();
  REQUIRE(member->WaitUntilReady(absl::Minutes(1)).ok());
  return member;
}

// Removes `name` from the directory of a running database, and follows the remedy.
template <typename Machine>
void CheckRemovalIsReported(const std::string& name) {
  const testing::TempDir root;
  std::string written;
  {
    Machine machine(root / "state");
    const auto member = OpenSoleMember(&machine, root / "quorum");
    REQUIRE(member->Write("a").ok());
    written = member->Read([&] { return machine.Dump(); }).value();
    std::filesystem::remove_all(root / ("state/" + name));
    REQUIRE(testing::WaitUntil(
        [&] { return member->node()->Describe().not_ready.find("was removed") != std::string::npos; },
        absl::Minutes(1)));
    // A sync would let the log go.
    CHECK_FALSE(member->Read([&] { return machine.Sync(); }).ok());
  }
  std::filesystem::remove_all(root / "state");
  Machine machine(root / "state");
  CHECK(OpenSoleMember(&machine, root / "quorum")->Read([&] { return machine.Dump(); }).value() == written);
}

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_SOLE_MEMBER_H_
