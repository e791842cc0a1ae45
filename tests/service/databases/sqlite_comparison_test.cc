// Tests that SQLite's replicas are compared unasked, on members and on hosts.
#include <algorithm>
#include <atomic>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "quorate/blocking.h"
#include "quorate/quorum_host.h"
#include "quorate/test_quorum.h"
#include "service/databases/sql_replica.h"
#include "support/process.h"
#include "support/wait.h"

namespace quorate::databases_test {
namespace {

constexpr char kAccountsTable[] = "CREATE TABLE accounts (iban TEXT)";

void ChangeStoredIban(const std::string& directory) {
  std::fstream file(directory + "/database.sqlite", std::ios::in | std::ios::out | std::ios::binary);
  const std::string pages((std::istreambuf_iterator<char>(file)), std::istreambuf_iterator<char>());
  const size_t at = pages.find("DE-1111");
  REQUIRE(at != std::string::npos);
  file.seekp(static_cast<std::streamoff>(at)) << "DE-1119";
}

bool IsOutvoted(const QuorumNode& node) {
  return std::ranges::count(node.Describe().problems, "replica_unsound", &HealthProblem::kind) > 0;
}

TEST_CASE("A changed byte in a member's SQLite file is found at its start, or before its backup", "[routine]") {
  const testing::TempDir root;
  const auto configure = [&](int id, QuorumMemberOptions& options) {
    auto replica = std::make_shared<SqlReplica>(
        SqliteOptions{.directory = root / absl::StrCat(id), .migrations = {kAccountsTable}});
    options.disk_state_machine = replica.get();
    return replica;
  };
  const auto quorum = TestQuorum::Create(3, configure, {absl::Minutes(1)}).value();
  REQUIRE(quorum->member(3)->Write("INSERT INTO accounts VALUES ('DE-1111')", absl::Minutes(1)).ok());
  REQUIRE(quorum->Stop(3).ok());
  if (GENERATE(true, false)) {
    ChangeStoredIban(root / "3");
    quorum->Start(3).IgnoreError();  // it may be found before it is seen ready
    CHECK(testing::WaitUntil([&] { return IsOutvoted(*quorum->member(3)->node()); }, absl::Minutes(1)));
  } else {
    REQUIRE(quorum->Start(3).ok());
    REQUIRE(quorum->member(3)->Backup(root / "before").value().is_confirmed);
    ChangeStoredIban(root / "3");
  }
  CHECK_THAT(quorum->member(3)->Backup(root / "changed").status().ToString(), matchers::Contains("gives no copy"));
  CHECK(quorum->member(1)->Backup(root / "intact").value().is_confirmed);
}

TEST_CASE("SQLite compares from a view, unless the application has a digest of its own", "[routine]") {
  struct Digested final : SqlReplica {
    using SqlReplica::SqlReplica;
    absl::StatusOr<std::string> DigestForComparison() override {
      return extends ? SqlReplica::DigestForComparison().value() + "+" : "own";
    }
    bool extends = false;
  };
  const testing::TempDir root;
  SqlReplica plain(root / "plain", kAccountsTable);
  const std::string digest = plain.Digest();
  DeferredAnswer viewed = plain.CaptureDigestForComparison().value();
  REQUIRE(plain.Write("INSERT INTO accounts VALUES ('DE-1111')") == "");
  const std::string viewed_digest = std::move(viewed)().value();
  CHECK(viewed_digest == digest);

  Digested own(root / "own", kAccountsTable);
  CHECK(own.CaptureDigestForComparison().value()().value() == "own");
  CHECK(own.CaptureDatabaseDigest().value()().value() == digest);
  own.extends = true;
  CHECK(own.CaptureDigestForComparison().value() == nullptr);
  CHECK(own.Digest() == digest + "+");
}

// A host of many groups. It counts their views of a digest, from the capture until the digest is ready.
class ComparingHost {
 public:
  static constexpr int kGroups = 8;

  ComparingHost(const QuorumHostOptions& options, bool founds) : host_(QuorumHost::Open(options).value()) {
    std::vector<ClusterId> groups;
    groups.reserve(kGroups);
    for (int i = 0; i < kGroups; ++i) groups.push_back(ParseClusterId(absl::StrCat("shop", i)).value());
    if (founds) REQUIRE(host_->CreateGroups(groups, ParseMembers(options.members).value()).ok());
    for (const ClusterId& group : groups) {
      const std::string directory = absl::StrCat(options.storage.path, "-", nodes.size());
      replicas_.push_back(std::make_unique<Replica>(this, directory));
      nodes.push_back(
          host_->OpenGroup({.cluster_id = group}, GroupDependencies{.disk_state_machine = replicas_.back().get()})
              .value());
    }
  }
  ~ComparingHost() {
    host_->Shutdown(absl::ZeroDuration()).IgnoreError();
    nodes.clear();
  }

  std::vector<std::unique_ptr<QuorumNode>> nodes;
  std::atomic<int> most_views = 0;

 private:
  struct Replica final : SqlReplica {
    Replica(ComparingHost* owner, const std::string& directory)
        : SqlReplica({.directory = directory, .migrations = {kAccountsTable}}), host(owner) {}
    absl::StatusOr<DeferredAnswer> CaptureDatabaseDigest() override {
      absl::StatusOr<DeferredAnswer> captured = SqlReplica::CaptureDatabaseDigest();
      if (!captured.ok() || !*captured) return captured;
      host->most_views = std::max(host->most_views.load(), ++host->views_);
      return DeferredAnswer([owner = host, digest = *std::move(captured)]() mutable {
        absl::StatusOr<std::string> bytes = std::move(digest)();
        --owner->views_;
        return bytes;
      });
    }
    ComparingHost* host;
  };

  std::atomic<int> views_ = 0;
  std::vector<std::unique_ptr<Replica>> replicas_;
  std::unique_ptr<QuorumHost> host_;
};

TEST_CASE("A host that starts compares all its groups, a few at a time", "[routine]") {
  const testing::TempDir root;
  const std::vector<int> ports = testing::FreePorts(3);
  std::map<int, std::unique_ptr<ComparingHost>> hosts;
  const auto start = [&](int id, bool founds) {
    QuorumHostOptions options;
    options.cluster_name = "hosts";
    options.members = absl::StrCat("1@127.0.0.1:", ports[0], " 2@127.0.0.1:", ports[1], " 3@127.0.0.1:", ports[2]);
    options.id = NodeId(id);
    options.storage = {.path = root / absl::StrCat(id), .segment_bytes = 1u << 20};
    hosts[id] = std::make_unique<ComparingHost>(options, founds);
  };
  for (const int id : {1, 2, 3}) start(id, /*founds=*/true);
  for (const auto& node : hosts[3]->nodes) {
    const Proposal proposal{.records = {"INSERT INTO accounts VALUES ('DE-1111')"}, .timeout = absl::Minutes(1)};
    REQUIRE(Await<absl::StatusOr<Proposed>>([&](auto done) { node->Write(proposal, done); }).ok());
  }
  hosts.erase(3);
  for (int i = 0; i < ComparingHost::kGroups; ++i) ChangeStoredIban(root / absl::StrCat("3-", i));
  start(3, /*founds=*/false);
  for (const auto& node : hosts[3]->nodes)
    CHECK(testing::WaitUntil([&] { return IsOutvoted(*node); }, absl::Minutes(1)));
  // Each host begins one at a time.
  for (const auto& [id, host] : hosts) CHECK(host->most_views <= std::ssize(hosts));
}

}  // namespace
}  // namespace quorate::databases_test
