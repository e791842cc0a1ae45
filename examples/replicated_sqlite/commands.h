// The program's two commands, and the RPC methods between them.
#ifndef QUORATE_EXAMPLES_REPLICATED_SQLITE_COMMANDS_H_
#define QUORATE_EXAMPLES_REPLICATED_SQLITE_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"

namespace sql {

inline constexpr char kOpenSession[] = "/sql/OpenSession";  // answers "EPOCH OFFSET", which names the session
inline constexpr char kWrite[] = "/sql/Write";              // takes "EPOCH OFFSET SEQUENCE SQL"
inline constexpr char kRead[] = "/sql/Read";                // takes SQL
inline constexpr char kLeader[] = "/sql/Leader";            // answers with the leader's id, once the member is ready

absl::Status Serve(const std::string& members, int id, const std::string& directory, std::optional<uint64_t> log_bytes);
absl::Status RunClient(const std::string& members);

}  // namespace sql

#endif  // QUORATE_EXAMPLES_REPLICATED_SQLITE_COMMANDS_H_
