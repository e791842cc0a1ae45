// The program's commands, and the RPC methods between them.
#ifndef QUORATE_EXAMPLES_REPLICATED_SQLITE_COMMANDS_H_
#define QUORATE_EXAMPLES_REPLICATED_SQLITE_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace sql {

inline constexpr char kClusterName[] = "replicated-sqlite";
inline constexpr char kLeader[] = "/sql/Leader";  // answers with the leader's id, once the member is ready
inline constexpr char kBackup[] = "/sql/Backup";  // takes a name, and answers with the backup's directory

absl::Status Serve(const std::string& members, int id, const std::string& directory, std::optional<uint64_t> log_bytes);
absl::Status Restore(const std::string& backup, const std::string& directory);
absl::Status RunClient(const std::string& members);

}  // namespace sql

#endif  // QUORATE_EXAMPLES_REPLICATED_SQLITE_COMMANDS_H_
