// Helpers for the tests with real Kafka clients.
#ifndef QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_CLIENTS_H_
#define QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_CLIENTS_H_

#include <string>
#include <vector>

#include "cluster/cluster.h"

namespace quorate::testing {

// The timeout for one run of a client.
inline constexpr absl::Duration kClientPatience = absl::Seconds(300);

// Returns the bootstrap.servers value for a cluster of three brokers.
std::string ServersOf(const Cluster& cluster);

// Runs the command `probe` to find out whether the client named `what` is installed. For a missing client, prints a
// notice and returns false, so that the test can skip itself. With QUORATE_NO_SKIPS set, as in CI, the test fails
// instead.
bool Have(const std::string& what, const std::vector<std::string>& probe);

// Returns the command line that runs a Java class or source file with Kafka's libraries on the class path.
std::vector<std::string> Java(const std::vector<std::string>& arguments, const std::string& log_level = "warn");

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_PROCESSES_KAFKA_CLIENTS_CLIENTS_H_
