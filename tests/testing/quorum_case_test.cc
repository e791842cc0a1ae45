// The suites' case with a real quorum accepts what the contracts allow, and names the fault of each faulty adapter.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "quorate/storage_adapters.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/testing/storage_conformance.h"
#include "quorate/testing/transport_conformance.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"

namespace quorate::testing::quorum_case {
namespace {

enum class Quirk {
  kNone,
  kLosesOneMessage,
  kRepeatsMessages,
  kComparesKeysExactly,
  kLosesSnapshots,
  kAltersSnapshots,
  kStartsOnce,
  kForgetsInRestart,
  kMakesNothing,
  kNeverTruncates,
  kCallsBackTwice,
  kCannotReset,
  kCannotCreate,
  kCannotReceive,
};

struct QuirkyWorld {
  bool Run(absl::FunctionRef<bool()> condition) { return executor.RunUntilTrue(condition, absl::Minutes(1)); }
  Quirk quirk = Quirk::kNone;
  ManualClock clock;
  ManualExecutor executor{&clock};
};

struct QuirkyHarness final : TransportHarness, QuirkyWorld {
  struct Adapter final : Transport {
    Adapter(QuirkyHarness* of, const Endpoint& at) : harness(*of), inner(of->network->MakeTransport(at)) {}
    absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
      if (harness.quirk == Quirk::kStartsOnce && ++harness.starts > harness.hosts)
        return absl::UnavailableError("the address is in use");
      return inner->Start(identity, handler);
    }
    void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner->SetPeer(peer, endpoint); }
    void ForgetPeer(NodeId peer) override { inner->ForgetPeer(peer); }
    void Send(Message message) override {
      const Quirk quirk = harness.quirk;
      if (++harness.sent == harness.lost && quirk == Quirk::kLosesOneMessage) return;
      if (quirk == Quirk::kComparesKeysExactly && message.IsResponse() && message.to.directory.is_zero()) return;
      if (auto* piece = std::get_if<SnapshotResponse>(&message.body)) {
        if (quirk == Quirk::kLosesSnapshots) return;
        if (quirk == Quirk::kAltersSnapshots) piece->data = Bytes::FromString(std::string(piece->data.size(), 'x'));
      }
      if (quirk == Quirk::kRepeatsMessages) inner->Send(message);
      inner->Send(std::move(message));
    }
    void Stop() override { inner->Stop(); }
    QuirkyHarness& harness;
    const std::unique_ptr<Transport> inner;
  };
  struct Host final : TransportHost {
    explicit Host(QuirkyHarness* of) : harness(of), number(++of->hosts) { BringUp(); }
    // A harness may use addresses that no voter could have.
    [[nodiscard]] Endpoint endpoint() const override { return {"", absl::StrCat("/run/socket ", number), 0}; }
    Transport* transport() override { return running.get(); }
    void TakeDown() override { running.reset(); }
    void BringUp() override { running = std::make_unique<Adapter>(harness, endpoint()); }
    QuirkyHarness* const harness;
    const int number;
    std::unique_ptr<Transport> running;
  };
  std::unique_ptr<TransportHost> MakeHost() override { return std::make_unique<Host>(this); }
  bool WaitFor(absl::FunctionRef<bool()> condition) override { return Run(condition); }
  absl::Status RunCase(absl::string_view part) {
    for (const TransportCheck& check : TransportConformanceChecks()) {
      if (absl::StrContains(check.name, part)) return check.run(this);
    }
    return absl::NotFoundError("no such case");
  }

  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(&executor, &clock);
  int hosts = 0, starts = 0, sent = 0, lost = 0;
};

template <typename Fixture, std::vector<ConformanceCase<Fixture>> (*Suite)()>
struct QuirkyStores : Fixture, QuirkyWorld {
  [[nodiscard]] bool survives_restart() const override { return quirk == Quirk::kForgetsInRestart; }
  absl::Status RunCase(absl::string_view part) {
    for (const auto& test : Suite()) {
      if (absl::StrContains(test.name, part)) return test.run(*this);
    }
    return absl::NotFoundError("no such case");
  }
};

struct QuirkyLogs final : QuirkyStores<LogStoreFixture, LogStoreConformance> {
  struct Adapter final : LogStore {
    explicit Adapter(QuirkyWorld* world) : quirk(world->quirk), inner(NewMemoryLogStore(&world->executor)) {}
    // No node could run as this owner, and a fixture doesn't promise that one can.
    [[nodiscard]] std::optional<StoreOwner> owner() const override { return StoreOwner(); }
    absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
      return inner->Open(visit);
    }
    void Append(std::vector<Batch> batches, AppendDone done) override {
      inner->Append(std::move(batches), std::move(done));
    }
    void TruncateSuffix(Offset end, Done done) override {
      if (quirk != Quirk::kNeverTruncates) inner->TruncateSuffix(end, std::move(done));
    }
    void TrimPrefix(LogPosition start, Done done) override {
      if (quirk == Quirk::kCallsBackTwice) static_cast<Done&&>(done)(absl::OkStatus());
      inner->TrimPrefix(start, std::move(done));
    }
    void ResetTo(LogPosition start, Done done) override {
      if (quirk == Quirk::kCannotReset) return std::move(done)(absl::InternalError("the table is locked"));
      inner->ResetTo(start, std::move(done));
    }
    void Read(Offset from, size_t bytes, ReadDone done) override { inner->Read(from, bytes, std::move(done)); }
    const Quirk quirk;
    const std::unique_ptr<LogStore> inner;
  };
  std::unique_ptr<LogStore> Make() override {
    return quirk == Quirk::kMakesNothing ? nullptr : std::make_unique<Adapter>(this);
  }
  [[nodiscard]] uint64_t cluster_hash() const override { return 0; }
  bool RunUntil(absl::FunctionRef<bool()> condition) override { return Run(condition); }
};

struct QuirkyVotes final : QuirkyStores<ElectionStateFixture, ElectionStateConformance> {
  std::unique_ptr<ElectionStateStore> Make() override { return NewMemoryElectionStateStore(&executor); }
  bool RunUntil(absl::FunctionRef<bool()> condition) override { return Run(condition); }
};

struct QuirkySnapshots final : QuirkyStores<SnapshotStoreFixture, SnapshotStoreConformance> {
  struct Adapter final : SnapshotStore {
    explicit Adapter(Quirk its) : quirk(its) {}
    absl::StatusOr<Contents> Open() override { return inner->Open(); }
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override {
      if (quirk == Quirk::kCannotCreate) return absl::InternalError("the bucket is missing");
      return inner->Create(id);
    }
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& info) override {
      if (quirk == Quirk::kCannotReceive) return absl::InternalError("the bucket is missing");
      return inner->Receive(info);
    }
    absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override {
      return inner->OpenReader(id);
    }
    absl::Status Remove(LogPosition id) override { return inner->Remove(id); }
    absl::Status RemovePartial() override { return inner->RemovePartial(); }
    const Quirk quirk;
    const std::unique_ptr<SnapshotStore> inner = NewMemorySnapshotStore();
  };
  std::unique_ptr<SnapshotStore> Make() override { return std::make_unique<Adapter>(quirk); }
};

template <typename Fixture>
std::string ComplaintAbout(Quirk quirk, absl::string_view part = "a real quorum") {
  Fixture fixture;
  fixture.quirk = quirk;
  return std::string(fixture.RunCase(part).message());
}

template <typename Fixture>
void CheckComplaint(Quirk quirk, const std::string& stage, const std::string& cause) {
  CHECK_THAT(ComplaintAbout<Fixture>(quirk), matchers::Contains(stage) && matchers::Contains(cause));
}

TEST_CASE("A quorum runs on whatever the contracts allow", "[testing][quorum_case]") {
  CHECK(ComplaintAbout<QuirkyHarness>(Quirk::kNone) == "");
  CHECK(ComplaintAbout<QuirkyHarness>(Quirk::kRepeatsMessages) == "");
  CHECK(ComplaintAbout<QuirkyLogs>(Quirk::kNone) == "");
  CHECK(ComplaintAbout<QuirkyVotes>(Quirk::kNone) == "");
  CHECK(ComplaintAbout<QuirkySnapshots>(Quirk::kNone) == "");
}

TEST_CASE("A lost message doesn't fail a transport", "[testing][quorum_case]") {
  for (int lost = 1;; lost += 61) {
    QuirkyHarness harness;
    harness.quirk = Quirk::kLosesOneMessage;
    harness.lost = lost;
    CAPTURE(lost);
    CHECK(harness.RunCase("a real quorum") == absl::OkStatus());
    if (harness.sent < lost) break;
  }
}

TEST_CASE("A transport that compares replica keys with == fails its suite", "[testing][quorum_case]") {
  CheckComplaint<QuirkyHarness>(Quirk::kComparesKeysExactly, "in the first election", "ReplicaKey::Matches");
  CHECK_THAT(ComplaintAbout<QuirkyHarness>(Quirk::kComparesKeysExactly, "without a directory"),
             matchers::Contains("ReplicaKey::Matches"));
}

TEST_CASE("A quorum says where and how a transport fails", "[testing][quorum_case]") {
  CheckComplaint<QuirkyHarness>(Quirk::kLosesSnapshots, "catches up", "SnapshotResponse");
  CheckComplaint<QuirkyHarness>(Quirk::kAltersSnapshots, "catches up", "installed no snapshot");
  CheckComplaint<QuirkyHarness>(Quirk::kStartsOnce, "member 1 doesn't start", "the address is in use");
}

TEST_CASE("A quorum says where and how a store fails", "[testing][quorum_case]") {
  CheckComplaint<QuirkyLogs>(Quirk::kMakesNothing, "in the first election", "Make must return a store");
  CheckComplaint<QuirkyLogs>(Quirk::kNeverTruncates, "is replaced", "TruncateSuffix never ran its callback");
  CheckComplaint<QuirkyLogs>(Quirk::kCannotReset, "catches up", "the table is locked");
  CheckComplaint<QuirkyLogs>(Quirk::kCallsBackTwice, "takes snapshots", "TrimPrefix ran its callback twice");
  CheckComplaint<QuirkyLogs>(Quirk::kForgetsInRestart, "catches up", "a restart took member 1's log end back");
  CheckComplaint<QuirkyVotes>(Quirk::kForgetsInRestart, "catches up", "election state");
  CheckComplaint<QuirkySnapshots>(Quirk::kCannotReceive, "catches up", "the bucket is missing");
  CheckComplaint<QuirkySnapshots>(Quirk::kCannotCreate, "takes snapshots", "the bucket is missing");
  CheckComplaint<QuirkySnapshots>(Quirk::kForgetsInRestart, "in the restart", "member 1 finds damage");
}

}  // namespace
}  // namespace quorate::testing::quorum_case
