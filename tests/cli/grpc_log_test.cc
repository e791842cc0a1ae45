// Tests the route of gRPC's messages, which differs before and after gRPC 1.65.
#include "cli/server/grpc_log.h"

#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <atomic>
#include <memory>

#include "absl/strings/match.h"
#include "support/catch.h"

namespace quorate::cli::grpc_log_test {
namespace {

struct BuilderWarnings final : LogSink {
  [[nodiscard]] bool Enabled(LogLevel /*level*/) const override { return true; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    if (level == LogLevel::kWarning && component == "grpc" &&
        absl::StartsWith(line, "event=grpc_message source=server_builder.cc:"))
      ++count;
  }
  std::atomic<int> count = 0;
};

TEST_CASE("An error of the gRPC library reaches the log as a warning", "[cli]") {
  const auto warnings = std::make_shared<BuilderWarnings>();
  RouteGrpcLog(warnings);
  // gRPC refuses a server without a service, and logs the reason on this thread.
  REQUIRE(grpc::ServerBuilder().BuildAndStart() == nullptr);
  CHECK(warnings->count == 1);
}

}  // namespace
}  // namespace quorate::cli::grpc_log_test
