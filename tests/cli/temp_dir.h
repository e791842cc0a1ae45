// Files for a command line under test.
#ifndef QUORATE_TESTS_CLI_TEMP_DIR_H_
#define QUORATE_TESTS_CLI_TEMP_DIR_H_

#include <string>

#include "support/temp_dir.h"

namespace quorate::cli {

using testing::TempDir;

// The properties of node 1, in `dir`.
inline std::string Properties(const TempDir& dir, const std::string& roles, const std::string& more = "") {
  const bool controller = roles.find("controller") != std::string::npos;
  const bool broker = roles.find("broker") != std::string::npos;
  std::string listeners = broker ? "PLAINTEXT://localhost:9092" : "";
  if (controller) listeners += std::string(listeners.empty() ? "" : ",") + "CONTROLLER://localhost:9093";
  return dir.Write(
      "node.properties",
      "process.roles=" + roles + "\nnode.id=1\nlisteners=" + listeners +
          "\ncontroller.listener.names=CONTROLLER\n"
          "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\n"
          "log.dirs=" +
          (dir / "data") + "\n" +
          (more.find("voters") == std::string::npos ? "controller.quorum.bootstrap.servers=localhost:9093\n" : "") +
          more);
}

}  // namespace quorate::cli

#endif  // QUORATE_TESTS_CLI_TEMP_DIR_H_
