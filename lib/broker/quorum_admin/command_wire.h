// File: broker/quorum_admin/command_wire.h
//
// The requests of MemberAdminClient, and their responses (docs/internals/formats/member-commands.md). A server cuts
// each call to a minute, so a long command takes several.
//
// Pure functions. A later release may append fields, so the decoders ignore trailing bytes.
#ifndef QUORATE_BROKER_QUORUM_ADMIN_COMMAND_WIRE_H_
#define QUORATE_BROKER_QUORUM_ADMIN_COMMAND_WIRE_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/member_admin.h"
#include "quorum/state/snapshots/backup_files.h"

namespace quorate::commands {

inline constexpr char kIdentify[] = "/quorate.v1.Member/Identify";
inline constexpr char kListProblems[] = "/quorate.v1.Member/ListProblems";
inline constexpr char kListMembers[] = "/quorate.v1.Member/ListMembers";
inline constexpr char kSetMembers[] = "/quorate.v1.Member/SetMembers";
inline constexpr char kBeginBackup[] = "/quorate.v1.Member/BeginBackup";
inline constexpr char kReadBackup[] = "/quorate.v1.Member/ReadBackup";

// All methods share the two types, and leave the fields that they don't need at their defaults.
struct Request {
  ClusterId group = {};
  uint32_t generation = 0;
  bool lists_following = false;  // ListMembers: the groups after `group`, instead of that one
  bool dry_run = false;
  uint64_t backup = 0;    // ReadBackup: as BeginBackup has returned it
  uint64_t position = 0;  // likewise, in its state
  std::vector<Voter> voters = {};
};

struct Response {
  NodeId id = kNoNode;
  bool is_host = false;
  bool has_more = false;  // the request has to be repeated, or continued
  uint64_t backup = 0;
  std::vector<HealthProblem> problems = {};
  std::vector<MemberList> lists = {};
  quorum::BackupPart part = {};
};

std::string Encode(const Request& request);
std::string Encode(const Response& response);
absl::StatusOr<Request> DecodeRequest(absl::string_view bytes);
absl::StatusOr<Response> DecodeResponse(absl::string_view bytes);

}  // namespace quorate::commands

#endif  // QUORATE_BROKER_QUORUM_ADMIN_COMMAND_WIRE_H_
