#include "processes/kafka_clients/clients.h"

#include <cstdlib>

#include "absl/strings/str_cat.h"
#include "support/catch.h"
#include "support/extent.h"
#include "support/process.h"

namespace quorate::testing {

std::string ServersOf(const Cluster& cluster) {
  return absl::StrCat("localhost:", cluster.broker_port(1), ",localhost:", cluster.broker_port(2),
                      ",localhost:", cluster.broker_port(3));
}

bool Have(const std::string& what, const std::vector<std::string>& probe) {
  if (RunCommand(probe).exit_code == 0) return true;
  const std::string skipped = absl::StrCat("the cases with ", what, ", which isn't installed");
  if (std::getenv("QUORATE_NO_SKIPS") != nullptr) FAIL(skipped);
  ReportSkipped(skipped);
  return false;
}

std::vector<std::string> Java(const std::vector<std::string>& arguments, const std::string& log_level) {
  // These programs run for only seconds, so the optimizing JIT compiler would cost more time than it saves.
  std::vector<std::string> command = {"/usr/bin/env", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"};
  command.insert(command.end(), {"-Dorg.slf4j.simpleLogger.defaultLogLevel=" + log_level, "-cp", JAVA_LIBRARIES "/*"});
  command.insert(command.end(), arguments.begin(), arguments.end());
  return command;
}

}  // namespace quorate::testing
