// How the members and the client of each system start, and what the logs of Kafka 4.4 and etcd 3 say.
#ifndef QUORATE_BENCH_ELECTION_SYSTEMS_H_
#define QUORATE_BENCH_ELECTION_SYSTEMS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/string_view.h"
#include "cluster_options.h"

namespace quorate::bench {

const char* NameOf(System system);

struct MemberAddress {
  std::string host;
  RelayedPort peers;
  RelayedPort clients;  // only etcd has a second port
};

// The commands of one new quorum: first the client's, then each member's. A member runs in its own directory.
std::vector<std::vector<std::string>> CommandsOf(const ClusterOptions& options,
                                                 const std::vector<MemberAddress>& members);

// The program with the parts that need gRPC.
inline std::string GrpcProgramBeside(const std::string& program) { return program + "_grpc"; }

struct LoggedRole {
  std::string name = "unattached";  // as quorate calls it
  int32_t epoch = 0;
};
std::optional<LoggedRole> RoleInLog(System peer, absl::string_view line);
bool LogsReadiness(System peer, absl::string_view line);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_SYSTEMS_H_
