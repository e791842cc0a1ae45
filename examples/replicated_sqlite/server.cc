// One member: the database, its quorum member, and two methods for operators on the member's port.
#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "commands.h"
#include "database.h"
#include "quorate/backup.h"
#include "quorate/log_sinks.h"
#include "quorate/quorum_member.h"

namespace sql {
namespace {

namespace q = quorate;

constexpr char kQuorumFolder[] = "/quorum";

absl::StatusOr<std::string> Leader(const q::QuorumNode& node) {
  const q::QuorumDescription description = node.Describe();
  if (!description.not_ready.empty()) return absl::UnavailableError(description.not_ready);
  return absl::StrCat(description.leader.value(), "\nok");
}

// The caller chooses only a name, so that it can't write elsewhere on this machine.
void Backup(q::QuorumNode& node, const std::string& directory, const q::RpcRequest& call, q::RpcReply reply) {
  if (call.payload.empty() || !std::all_of(call.payload.begin(), call.payload.end(), absl::ascii_isalnum)) {
    return std::move(reply)("error: a backup's name consists of letters and digits");
  }
  const std::string path = directory + "/backups/" + call.payload;
  node.Backup(path, call.timeout, [path, reply = std::move(reply)](const absl::StatusOr<q::BackupInfo>& made) mutable {
    std::move(reply)(made.ok() ? path + "\nok" : absl::StrCat("error: ", made.status().message()));
  });
}

}  // namespace

absl::Status Serve(const std::string& members, int id, const std::string& directory,
                   std::optional<uint64_t> log_bytes) {
  // The options are the same for the first start, for a restart, for a start on a new disk, and after a restore.
  Database database(directory);
  q::QuorumMemberOptions options;
  options.cluster_name = kClusterName;
  options.members = members;
  options.id = q::NodeId(id);
  options.storage.path = directory + kQuorumFolder;
  options.disk_state_machine = &database;
  if (log_bytes.has_value()) options.quorum.snapshots.log_bytes = *log_bytes;
  options.log_sink = q::StderrLogSink();
  options.clients = {.deferrable_query = [&database](absl::string_view text) { return database.Query(text); }};
  options.attach_rpc = [&directory](q::QuorumNode* node, q::RpcServer* server) {
    server->Handle(kLeader, [node](const q::RpcRequest&, q::RpcReply reply) { std::move(reply)(Leader(*node)); });
    server->Handle(kBackup, [node, &directory](const q::RpcRequest& call, q::RpcReply reply) {
      Backup(*node, directory, call, std::move(reply));
    });
    return absl::OkStatus();
  };
  const auto member = q::QuorumMember::Open(std::move(options));
  return member.ok() ? (*member)->RunUntilSignalled() : member.status();
}

absl::Status Restore(const std::string& backup, const std::string& directory) {
  return q::Restore(backup, {.path = directory + kQuorumFolder, .cluster_name = kClusterName}).status();
}

}  // namespace sql
