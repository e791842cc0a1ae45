// Tests that a ProposalClient keeps the first cluster and history that it meets, on real directories and ports.
#include <atomic>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "base/cluster_identity.h"
#include "quorate/blocking.h"
#include "quorate/persistent_map.h"
#include "quorate/proposal_client.h"
#include "quorate/quorum_member.h"
#include "quorate/quorum_recovery.h"
#include "support/catch.h"
#include "support/process.h"
#include "support/temp_dir.h"

namespace quorate::kept_history_test {
namespace {

using matchers::Contains;
constexpr absl::Duration kHistoryPatience = absl::Seconds(60);
constexpr absl::Duration kManyAttempts = absl::Seconds(2);

struct WriteTally final : StateMachine {
  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    count += static_cast<int>(records.size());
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<SnapshotSource>> CaptureSnapshot() override {
    return SnapshotOfParts(absl::StrCat(count.load()));
  }
  absl::Status LoadSnapshot(SnapshotRecords& records, LogPosition /*position*/) override {
    int loaded = 0;
    if (!absl::SimpleAtoi(records.Next().value().value(), &loaded)) return absl::DataLossError("no number");
    count = loaded;
    return absl::OkStatus();
  }
  std::atomic<int> count = 0;
};

// One member after another at one address, and a client that has written to the first.
struct OneAddress {
  OneAddress() {
    Start("first");
    const ProposalMode mode = GENERATE(ProposalMode::kStream, ProposalMode::kUnary);
    client = ProposalClient::CreateTcp({.servers = {address}, .mode = mode}).value();
    REQUIRE(client->Write("x", {.timeout = kHistoryPatience}).status() == absl::OkStatus());
  }
  void Start(const std::string& directory, const std::string& name = "orders") {
    member.reset();
    tally.count = 0;
    QuorumMemberOptions options{.storage = Files(directory), .state_machine = &tally, .cluster_name = name};
    options.members = "1@" + address.Address();
    options.id = NodeId(1);
    options.clients.emplace();
    member = QuorumMember::OpenTcp(std::move(options)).value();
    REQUIRE(member->WaitUntilReady(kHistoryPatience) == absl::OkStatus());
  }
  [[nodiscard]] FileStorageOptions Files(const std::string& directory) const {
    return {.path = root / directory, .segment_bytes = 1 << 20};
  }
  [[nodiscard]] absl::Status Read(absl::Duration timeout) const {
    return Await<absl::StatusOr<ReadAnswer>>([&](auto done) { client->Read("", timeout, std::move(done)); }).status();
  }

  const testing::TempDir root;
  const Endpoint address{"", "127.0.0.1", static_cast<uint16_t>(testing::FreePorts(1).front())};
  WriteTally tally;
  std::unique_ptr<QuorumMember> member;
  std::unique_ptr<ProposalClient> client;
};

TEST_CASE_METHOD(OneAddress, "A client calls no other cluster at its address, and returns to its own", "[history]") {
  const bool has_same_name = GENERATE(false, true);
  Start("second", has_same_name ? "orders" : "others");
  CHECK_THAT(Read(kManyAttempts).ToString(), Contains(has_same_name ? "another history" : "doesn't belong"));
  const absl::Status refused = client->Write("x", {.timeout = kManyAttempts}).status();
  CHECK(ReasonOf(refused) == Reason::kWrongCluster);
  CHECK(tally.count == 0);

  Start("first");
  CHECK(client->Write("x", {.timeout = kHistoryPatience}).status() == absl::OkStatus());
  CHECK(tally.count == 2);
}

TEST_CASE_METHOD(OneAddress, "A client follows its cluster's restore and recovery", "[history]") {
  if (GENERATE(false, true)) {
    REQUIRE(member->Backup(root / "backup").status() == absl::OkStatus());
    REQUIRE(Restore(root / "backup", {.path = root / "second"}).status() == absl::OkStatus());
    Start("second");
  } else {
    member.reset();
    REQUIRE(FormNewQuorum(Files("first")).status() == absl::OkStatus());
    Start("first");
  }
  REQUIRE(Read(kHistoryPatience) == absl::OkStatus());
  CHECK(client->Write("x", {.timeout = kHistoryPatience}).status() == absl::OkStatus());
  CHECK(tally.count == 2);
}

TEST_CASE("A pin follows no recovery of another founding, and never goes back", "[history]") {
  const ClusterId cluster(Uuid(1, 2));
  const ClusterIdentity first{cluster, 1, 0, 10, /*is_restored=*/true};
  const ClusterIdentity recovered{cluster, 2, 1, 10, /*is_restored=*/true};
  CHECK(DecodeIdentity(EncodeIdentity(recovered)) == recovered);
  ClusterPin pin;
  CHECK(pin.Admit({cluster}).ok());
  CHECK(pin.Admit(first).ok());
  CHECK(pin.Admit(DecodeIdentity("")).ok());
  CHECK(ReasonOf(pin.Admit({cluster})) == Reason::kNoLeader);
  CHECK(IsOtherCluster(pin.Admit({cluster, 8, 7, 70})));
  CHECK(IsOtherCluster(pin.Admit({ClusterId(Uuid(3, 4)), 9, 0, 90, /*is_restored=*/true})));
  CHECK(pin.Admit(recovered).ok());
  CHECK(IsOtherCluster(pin.Admit(first)));
  CHECK(pin.kept() == recovered);
}

}  // namespace
}  // namespace quorate::kept_history_test
