// What the tests with real Kafka clients share.
#ifndef QUORATE_TESTS_CLIENTS_CLIENTS_H_
#define QUORATE_TESTS_CLIENTS_CLIENTS_H_

#include <string>
#include <vector>

#include "cluster/cluster.h"

namespace quorate::testing {

// For one run of a client. type_page.py gives up before.
inline constexpr absl::Duration kClientPatience = absl::Seconds(300);

// The brokers of a cluster of three, as clients want to be told.
std::string ServersOf(const Cluster& cluster);

// Whether a client can be run, by a command that finds out. If not, the test says so, and is to return; with
// QUORATE_NO_SKIPS set, as CI has it, it fails.
bool Have(const std::string& what, const std::vector<std::string>& probe);

// The command that runs a class or a source file with Kafka's Java libraries.
std::vector<std::string> Java(const std::vector<std::string>& arguments, const std::string& log_level = "warn");

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_CLIENTS_CLIENTS_H_
