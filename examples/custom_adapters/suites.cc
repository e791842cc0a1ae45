#include "suites.h"

#include <cstdio>
#include <thread>
#include <utility>

#include "quorate/system.h"
#include "quorate/testing/storage_conformance.h"
#include "quorate/testing/transport_conformance.h"
#include "sqlite_log.h"
#include "unix_transport.h"

namespace custom {
namespace {

namespace q = quorate;

constexpr q::StoreOwner kOwner{q::ClusterId(q::Uuid(1, 1000)), {q::NodeId(1), q::DirectoryId(q::Uuid(2, 2000))}};

struct SqliteFixture final : q::testing::LogStoreFixture {
  std::unique_ptr<q::LogStore> Make() override { return NewSqliteLog(path); }
  [[nodiscard]] uint64_t cluster_hash() const override { return kOwner.cluster_id.value().low(); }
  [[nodiscard]] bool survives_restart() const override { return true; }
  bool RunUntil(absl::FunctionRef<bool()> condition) override { return Eventually(condition); }
  std::string path;
};

struct UnixHost final : q::testing::TransportHost {
  [[nodiscard]] q::Endpoint endpoint() const override { return {"CONTROLLER", "host", port}; }
  q::Transport* transport() override { return running.get(); }
  void TakeDown() override { running.reset(); }
  void BringUp() override { running = NewUnixTransport(directory, endpoint()); }
  std::string directory;
  uint16_t port = 0;
  std::unique_ptr<q::Transport> running;
};

struct UnixHarness final : q::testing::TransportHarness {
  std::unique_ptr<q::testing::TransportHost> MakeHost() override {
    auto host = std::make_unique<UnixHost>();
    host->directory = directory;
    host->port = ++hosts;
    host->BringUp();
    return host;
  }
  bool WaitFor(absl::FunctionRef<bool()> condition) override { return Eventually(condition); }
  std::string directory;
  uint16_t hosts = 0;
};

}  // namespace

bool Eventually(absl::FunctionRef<bool()> condition) {
  const q::Instant deadline = q::SystemClock()->Now() + absl::Seconds(30);
  while (!condition()) {
    if (q::SystemClock()->Now() > deadline) return false;
    std::this_thread::yield();
  }
  return true;
}

absl::Status RunSuites(const std::string& directory) {
  int cases = 0, failures = 0;
  const auto report = [&](const std::string& name, const absl::Status& status) {
    ++cases;
    failures += status.ok() ? 0 : 1;
    if (!status.ok()) std::printf("%s: %s\n", name.c_str(), status.ToString().c_str());
  };
  for (const auto& test : q::testing::LogStoreConformance({.require_all_features = true})) {
    SqliteFixture fixture;
    fixture.path = directory + "/case-" + std::to_string(cases) + ".db";
    const absl::Status formatted = FormatSqliteLog(fixture.path, kOwner);
    report(test.name, formatted.ok() ? test.run(fixture) : formatted);
  }
  for (const auto& check : q::testing::TransportConformanceChecks({.require_all_features = true})) {
    UnixHarness harness;
    harness.directory = directory;
    report(check.name, check.run(&harness));
  }
  std::printf("suites: %d of %d cases pass\n", cases - failures, cases);
  return failures == 0 ? absl::OkStatus() : absl::InternalError("an adapter breaks the contract");
}

}  // namespace custom
