// Tests SQLite's trials and migrations in a group of three bare QuorumHosts.
#include <algorithm>
#include <map>
#include <memory>
#include <vector>

#include "absl/strings/match.h"
#include "base/awaited.h"
#include "quorate/blocking.h"
#include "quorate/quorum_host.h"
#include "service/databases/sql_replica.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::databases_test {
namespace {

struct SqliteHost {
  SqliteHost(const QuorumHostOptions& options, SqliteOptions program, bool founds)
      : replica(std::move(program)), host(QuorumHost::Open(options).value()) {
    const ClusterId group = ParseClusterId("shop").value();
    if (founds) REQUIRE(host->CreateGroups(std::vector{group}, ParseMembers(options.members).value()).ok());
    node = host->OpenGroup({.cluster_id = group}, GroupDependencies{.disk_state_machine = &replica}).value();
  }
  ~SqliteHost() { host->Shutdown(absl::ZeroDuration()).IgnoreError(); }

  absl::Status Write(const std::string& text) const {
    const Proposal proposal{.records = {text}, .timeout = absl::Minutes(1)};
    return Await<absl::StatusOr<Proposed>>([&](auto done) { node->Write(proposal, done); }).status();
  }
  bool SoonReads(const std::string& text, const std::string& rows) {
    const auto read = [&](auto done) { node->ReadStale([&, done](LogPosition) { done(replica.Read(text) == rows); }); };
    return testing::WaitUntil([&] { return Await<bool>(read); }, absl::Minutes(1));
  }

  SqlReplica replica;
  std::unique_ptr<QuorumNode> node;
  std::unique_ptr<QuorumHost> host;
};

TEST_CASE("A host's group tries its records, and names a replica whose rows differ") {
  const testing::TempDir root;
  const std::vector<int> ports = testing::FreePorts(3);
  std::map<int, std::unique_ptr<SqliteHost>> hosts;
  for (const int id : {1, 2, 3}) {
    QuorumHostOptions options;
    options.cluster_name = "hosts";
    options.members = absl::StrCat("1@127.0.0.1:", ports[0], " 2@127.0.0.1:", ports[1], " 3@127.0.0.1:", ports[2]);
    options.id = NodeId(id);
    options.storage = {.path = root / absl::StrCat(id), .segment_bytes = 1u << 20};
    const SqliteOptions program{.directory = options.storage.path + "-state",
                                .migrations = {"CREATE TABLE t (a); INSERT INTO t VALUES ('A')"},
                                .set_up = SetUpWith(id == 3 ? "PRAGMA case_sensitive_like = ON" : "")};
    hosts[id] = std::make_unique<SqliteHost>(options, program, /*founds=*/true);
  }
  REQUIRE(hosts[3]->SoonReads("SELECT count(*) FROM quorate_note WHERE id = 3", "1"));  // the key
  for (const int id : {1, 2, 3})
    CHECK_THAT(hosts[id]->Write("SELECT misspelt FROM t").ToString(), matchers::Contains("no such column"));
  REQUIRE(hosts[1]->Write("DELETE FROM t WHERE a LIKE 'a'") == absl::OkStatus());
  const auto is_named = [&] {
    return std::ranges::count(hosts[3]->node->Describe().problems, "replica_unsound", &HealthProblem::kind) > 0;
  };
  CHECK(testing::WaitUntil(is_named, absl::Minutes(1)));
}

TEST_CASE("The trials of a host's groups share the room of its disk") {
  struct Cramped final : SqlReplica {
    using SqlReplica::SqlReplica;
    uint64_t MeasureDatabaseRoom() override { return 36'000'000; }
  };
  const testing::TempDir root;
  const std::vector<int> ports = testing::FreePorts(3);
  const std::string members =
      absl::StrCat("1@127.0.0.1:", ports[0], " 2@127.0.0.1:", ports[1], " 3@127.0.0.1:", ports[2]);
  std::vector<std::unique_ptr<Cramped>> replicas;
  std::vector<std::unique_ptr<QuorumHost>> hosts;
  std::vector<std::unique_ptr<QuorumNode>> nodes;
  constexpr size_t kGroups = 4;
  for (const int id : {1, 2, 3}) {
    QuorumHostOptions options;
    options.cluster_name = "hosts";
    options.members = members;
    options.id = NodeId(id);
    options.storage = {.path = root / absl::StrCat(id), .segment_bytes = 1u << 20};
    QuorumHost& host = *hosts.emplace_back(QuorumHost::Open(options).value());
    for (size_t number = 0; number < kGroups; ++number) {
      const ClusterId group = ParseClusterId(absl::StrCat("shop-", number)).value();
      REQUIRE(host.CreateGroup(group, ParseMembers(members).value()).ok());
      replicas.push_back(std::make_unique<Cramped>(
          SqliteOptions{.directory = root / absl::StrCat(id, "-", number), .migrations = {"CREATE TABLE t (a)"}}));
      nodes.push_back(
          host.OpenGroup({.cluster_id = group}, GroupDependencies{.disk_state_machine = replicas.back().get()})
              .value());
    }
  }
  const auto write_to_all = [&](int bytes) {
    std::vector<Awaited<absl::StatusOr<std::string>>> writes(kGroups);
    for (size_t group = 0; group < kGroups; ++group) {
      nodes[group]->Write(absl::StrCat("INSERT INTO t VALUES (zeroblob(", bytes, "))"), {.timeout = absl::Minutes(1)},
                          writes[group].Callback());
    }
    return std::ranges::count_if(writes, [](auto& write) { return write.Take().ok(); });
  };
  CHECK(write_to_all(3'000'000) == int64_t{kGroups});
  // One such write would fit, but not one from each host.
  CHECK(write_to_all(10'000'000) == 0);
}

TEST_CASE("A host's group adds a column at once, and rebuilds a table when all voters have the room") {
  const testing::TempDir root;
  const std::vector<int> ports = testing::FreePorts(3);
  SqlTexts migrations = {"CREATE TABLE t (a)"};
  std::map<int, std::unique_ptr<SqliteHost>> hosts;
  const auto start = [&](int id, double room_factor) {
    const bool founds = hosts.erase(id) == 0;
    QuorumHostOptions options;
    options.cluster_name = "hosts";
    options.members = absl::StrCat("1@127.0.0.1:", ports[0], " 2@127.0.0.1:", ports[1], " 3@127.0.0.1:", ports[2]);
    options.id = NodeId(id);
    options.storage = {.path = root / absl::StrCat(id), .segment_bytes = 1u << 20};
    const SqliteOptions program{
        .directory = options.storage.path + "-state", .migrations = migrations, .migration_room_factor = room_factor};
    hosts[id] = std::make_unique<SqliteHost>(options, program, founds);
  };
  for (const int id : {1, 2, 3}) start(id, 2);
  REQUIRE(hosts[1]->Write("INSERT INTO t VALUES (zeroblob(50000))") == absl::OkStatus());
  REQUIRE(hosts[3]->SoonReads("SELECT count(*) FROM t", "1"));

  migrations.emplace_back("ALTER TABLE t ADD b DEFAULT 7");
  migrations.emplace_back("CREATE TABLE n AS SELECT a, b AS c FROM t; DROP TABLE t; ALTER TABLE n RENAME TO t");
  for (const int id : {1, 2, 3}) start(id, id == 3 ? 1e12 : 2);
  // These hosts share a process and a disk, so their needs add up, and any of them may be named.
  const auto says_why = [](const auto& each) {
    return std::ranges::any_of(each.second->host->Health().problems, [](const HealthProblem& problem) {
      return problem.kind == "migration_blocked" && absl::StrContains(problem.message, "migration 3 waits") &&
             absl::StrContains(problem.message, "lacks the room");
    });
  };
  REQUIRE(testing::WaitUntil([&] { return std::ranges::any_of(hosts, says_why); }, absl::Minutes(1)));
  CHECK(hosts[3]->Write("INSERT INTO t (b) VALUES (8)") == absl::OkStatus());

  start(3, 0);
  for (const int id : {1, 2, 3}) CHECK(hosts[id]->SoonReads("SELECT c FROM t", "7 8"));
  CHECK(testing::WaitUntil([&] { return std::ranges::none_of(hosts, says_why); }, absl::Minutes(1)));
}

}  // namespace
}  // namespace quorate::databases_test
