// Runs CLI commands inside the test's process. The commands reach real nodes through the real admin client.
#ifndef QUORATE_TESTS_CLI_REAL_CLUSTER_H_
#define QUORATE_TESTS_CLI_REAL_CLUSTER_H_

#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_split.h"
#include "cli/common/connection.h"
#include "cli/harness.h"
#include "quorate/test_cluster.h"
#include "support/catch.h"

namespace quorate::cli {

class RealCluster {
 public:
  explicit RealCluster(TestClusterOptions options) {
    options.start_timeout = absl::Seconds(120);
    auto made = TestCluster::Create(std::move(options));
    REQUIRE(made.status() == absl::OkStatus());
    cluster_ = *std::move(made);
  }

  TestCluster* operator->() const { return cluster_.get(); }

  // Splits `line` at spaces, and runs it as a quorate command with the login `user`.
  CommandResult RunAs(const ClientSecurity& user, const std::string& line) const {
    std::vector<std::string> args = absl::StrSplit("quorate " + line, ' ');
    args.insert(args.end(), {"--bootstrap-server", cluster_->bootstrap_servers(), "--timeout-ms", "120000"});
    std::ostringstream out, err;
    const auto make_admin = [&user](AdminClientOptions options) {
      options.security = user;
      return AdminClient::Create(std::move(options));
    };
    Context context{&out, &err, PosixFileSystem(), SystemRandom(), SystemClock(), make_admin, nullptr};
    const int exit_code = RunProgram(args, &context);
    return {exit_code, out.str(), err.str()};
  }

  // Runs a command as the super user, and returns its output. The command must succeed.
  std::string Output(const std::string& line) const {
    const CommandResult result = RunAs(cluster_->client_security(), line);
    CAPTURE(line.substr(0, 200), result.err.substr(0, 2000));
    REQUIRE(result.exit_code == 0);
    REQUIRE(cluster_->WaitUntilInSync() == absl::OkStatus());
    return result.out;
  }

  // Returns an admin client that logs in as the super user.
  [[nodiscard]] std::unique_ptr<AdminClient> Admin() const {
    auto admin = AdminClient::Create({.servers = *ParseEndpointList(cluster_->bootstrap_servers(), "servers"),
                                      .timeout = absl::Seconds(120),
                                      .security = cluster_->client_security()});
    REQUIRE(admin.status() == absl::OkStatus());
    return *std::move(admin);
  }

 private:
  std::unique_ptr<TestCluster> cluster_;
};

}  // namespace quorate::cli

#endif  // QUORATE_TESTS_CLI_REAL_CLUSTER_H_
