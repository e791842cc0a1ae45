// File: quorate/member_admin.h
//
// What `quorate health`, `member list`, `member set` and `backup create` do to running members and hosts. These must
// have the option `admin = AdminCommands()`.
//
//   auto admin = quorate::MemberAdminClient::Create({.servers = {{.host = "host-1", .port = 9093}}});
//   (*admin)->BackUp("/backups/tuesday");   // a directory of the caller's machine
//
// `group` names one of a host's groups, and stays zero for members.
//
// Link quorate::requests. The methods block, and are thread-safe.
#ifndef QUORATE_MEMBER_ADMIN_H_
#define QUORATE_MEMBER_ADMIN_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/backup.h"
#include "quorate/health.h"
#include "quorate/tls.h"
#include "quorate/types.h"
#include "quorate/voter_change.h"

namespace quorate {

struct MemberAdminOptions {
  std::vector<Endpoint> servers = {};          // the ports of members, or of hosts
  absl::Duration timeout = absl::Seconds(15);  // for each request; positive and finite
  std::optional<TlsOptions> tls = {};
  FileSystem* files = nullptr;  // null: PosixFileSystem()
};

// A quorum or a group, as one of its replicas knows it.
struct MemberList {
  ClusterId group = {};     // zero for a member
  uint32_t generation = 0;  // of a group (QuorumHost::CreateGroup)
  NodeId source = kNoNode;  // who has answered
  NodeId leader = kNoNode;
  std::vector<Voter> voters = {};
  std::vector<ReplicaKey> observers = {};  // only the leader knows them
};

class MemberAdminClient {
 public:
  // Sends nothing.
  static absl::StatusOr<std::unique_ptr<MemberAdminClient>> Create(MemberAdminOptions options);
  virtual ~MemberAdminClient() = default;

  // Asks the first server that can be reached whether it is a host. Fails with absl::StatusCode::kUnimplemented if it
  // doesn't serve these commands.
  virtual absl::StatusOr<bool> IsHost() = 0;
  // The problems of all servers, most severe first. One that doesn't answer is an error of the kind "unreachable".
  virtual std::vector<HealthProblem> CheckHealth() = 0;
  // Asks all servers, and prefers the leader's answer. Without `group`, it lists all groups that hosts have open.
  virtual absl::StatusOr<std::vector<MemberList>> List(ClusterId group = {}) = 0;
  // QuorumNode::SetVoters, or for a group the calls of QuorumHost::MoveGroup that lead there. After an error the change
  // may be half done: repeat the call. A member that was removed only observes if it starts again, even on an empty
  // disk, until a later call names it.
  virtual absl::Status SetMembers(const std::vector<Voter>& voters, VoterChangeOptions options = {},
                                  ClusterId group = {}) = 0;
  // Lets the first server that knows a leader take a backup, and fetches it into `directory`, which must be missing or
  // empty. That server needs room for it meanwhile. The result is durable and verified.
  virtual absl::StatusOr<BackupInfo> BackUp(const std::string& directory, ClusterId group = {},
                                            absl::Duration timeout = absl::Hours(1)) = 0;
};

}  // namespace quorate

#endif  // QUORATE_MEMBER_ADMIN_H_
