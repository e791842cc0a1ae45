// The parts of the program. replicated_kv.cc describes their command lines.
#ifndef QUORATE_TESTS_PROCESSES_REPLICATED_KV_COMMANDS_H_
#define QUORATE_TESTS_PROCESSES_REPLICATED_KV_COMMANDS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/types.h"

namespace kv {

// The RPC methods that a member serves beside proposals and reads.
inline constexpr char kStatusMethod[] = "/kv.Member/Status";
inline constexpr char kSnapshotMethod[] = "/kv.Member/Snapshot";

// Runs one member until SIGTERM or SIGINT, or until it halts.
absl::Status Serve(const std::string& members, quorate::NodeId id, const std::string& directory,
                   std::optional<absl::Duration> scrub_interval);
absl::Status Demonstrate();
absl::Status Simulate(uint64_t seeds);

}  // namespace kv

#endif  // QUORATE_TESTS_PROCESSES_REPLICATED_KV_COMMANDS_H_
