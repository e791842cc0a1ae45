// Tests the conformance suites: each adapter here has one flaw, and the case that is about it must fail.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/election_state.h"
#include "quorate/storage_adapters.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/testing/storage_conformance.h"
#include "quorate/testing/transport_conformance.h"
#include "quorate/transport_adapters.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::deficient {
namespace {

enum class Flaw {
  kNone,
  kDropsBusy,
  kDropsIntroductions,
  kDropsHostVersion,
  kIntroducesOnce,
  kIgnoresRefusal,
  kDropsStandingOfAnswers,
  kNarrowsIds,
  kLearnsOwnerLate,
  kClaimsLoss,
  kRebuildsBatches,
  kCallsBackInside,
  kSkipsSameEpoch,
  kCutsAtZero,
  kRemovesBeforeReplacing,
};

struct FlawedWorld {
  Flaw flaw = Flaw::kNone;
  testing::ManualClock clock;
  testing::ManualExecutor executor{&clock};
  bool Run(absl::FunctionRef<bool()> condition) { return executor.RunUntilTrue(condition, absl::Minutes(1)); }
};

class FlawedTransport final : public Transport, private PeerHandler {
 public:
  FlawedTransport(std::unique_ptr<Transport> inner, Flaw flaw) : flaw_(flaw), inner_(std::move(inner)) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    handler_ = handler;
    return inner_->Start(identity, this);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    if (flaw_ == Flaw::kDropsStandingOfAnswers && message.IsResponse()) message.standing.reset();
    if (flaw_ == Flaw::kNarrowsIds) message.request_id &= UINT32_MAX;
    if (auto* fetch = std::get_if<FetchRequest>(&message.body)) fetch->busy &= flaw_ != Flaw::kDropsBusy;
    inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  void OnMessage(Message message) override { handler_->OnMessage(std::move(message)); }
  void OnPeerDisconnected(NodeId peer) override { handler_->OnPeerDisconnected(peer); }
  void OnPeerConnected(NodeId peer) override { handler_->OnPeerConnected(peer); }
  absl::Status OnIntroduction(const PeerIntroduction& who) override {
    if (flaw_ == Flaw::kDropsIntroductions) return absl::OkStatus();
    if (flaw_ == Flaw::kIntroducesOnce && std::exchange(introduced_, true)) return absl::OkStatus();
    if (flaw_ == Flaw::kDropsHostVersion) return handler_->OnIntroduction({who.peer, {}, who.quorate_version});
    const absl::Status verdict = handler_->OnIntroduction(who);
    return flaw_ == Flaw::kIgnoresRefusal ? absl::OkStatus() : verdict;
  }

  const Flaw flaw_;
  PeerHandler* handler_ = nullptr;
  bool introduced_ = false;
  const std::unique_ptr<Transport> inner_;
};

struct FlawedHarness final : testing::TransportHarness, FlawedWorld {
  struct Host final : testing::TransportHost {
    explicit Host(FlawedHarness* of) : harness(of), port(++of->hosts) { BringUp(); }
    [[nodiscard]] Endpoint endpoint() const override { return {"CONTROLLER", "host", port}; }
    Transport* transport() override { return running.get(); }
    void TakeDown() override { running.reset(); }
    void BringUp() override {
      running = std::make_unique<FlawedTransport>(harness->network->MakeTransport(endpoint()), harness->flaw);
    }
    FlawedHarness* const harness;
    const uint16_t port;
    std::unique_ptr<Transport> running;
  };
  std::unique_ptr<testing::TransportHost> MakeHost() override { return std::make_unique<Host>(this); }
  // One check sends from a second thread, so an idle executor isn't the end.
  bool WaitFor(absl::FunctionRef<bool()> condition) override {
    return testing::WaitUntil([&] { return Run(condition); }, absl::Seconds(60));
  }
  std::unique_ptr<InProcessNetwork> network = InProcessNetwork::Create(&executor, &clock);
  uint16_t hosts = 0;
};

struct FlawedLogFixture final : testing::LogStoreFixture, FlawedWorld {
  struct Store final : LogStore {
    explicit Store(FlawedWorld* world) : flaw(world->flaw), inner(NewMemoryLogStore(&world->executor)) {}
    [[nodiscard]] std::optional<StoreOwner> owner() const override {
      return flaw == Flaw::kLearnsOwnerLate && !is_open ? std::nullopt : std::optional(StoreOwner());
    }
    [[nodiscard]] std::optional<LogPosition> lost_end() const override {
      return flaw == Flaw::kClaimsLoss ? std::optional(LogPosition{Epoch(1), Offset(1)}) : std::nullopt;
    }
    absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
      is_open = true;
      return inner->Open(visit);
    }
    void Append(std::vector<Batch> batches, AppendDone done) override {
      for (Batch& batch : batches) {
        Batch::Header header = batch.header();
        if (flaw == Flaw::kRebuildsBatches) header.kind = BatchKind::kData;
        batch = Batch::Make(header, batch.Records()).value();
      }
      inner->Append(std::move(batches), std::move(done));
    }
    void TruncateSuffix(Offset end, Done done) override { inner->TruncateSuffix(end, std::move(done)); }
    void TrimPrefix(LogPosition start, Done done) override {
      if (flaw == Flaw::kCallsBackInside && start.end == Offset(0)) return std::move(done)(absl::OkStatus());
      inner->TrimPrefix(start, std::move(done));
    }
    void ResetTo(LogPosition start, Done done) override { inner->ResetTo(start, std::move(done)); }
    void Read(Offset from, size_t bytes, ReadDone done) override { inner->Read(from, bytes, std::move(done)); }
    const Flaw flaw;
    bool is_open = false;
    const std::unique_ptr<LogStore> inner;
  };
  std::unique_ptr<LogStore> Make() override { return std::make_unique<Store>(this); }
  [[nodiscard]] uint64_t cluster_hash() const override { return 77; }
  [[nodiscard]] bool survives_restart() const override { return false; }
  bool RunUntil(absl::FunctionRef<bool()> condition) override { return Run(condition); }
};

struct FlawedElectionFixture final : testing::ElectionStateFixture, FlawedWorld {
  struct Adapter final : ElectionStateStore {
    explicit Adapter(FlawedElectionFixture* of) : fixture(of), inner(NewMemoryElectionStateStore(&of->executor)) {}
    absl::StatusOr<std::optional<std::string>> Load() override { return fixture->disk; }
    void Store(const std::string& bytes, absl::AnyInvocable<void(absl::Status) &&> done) override {
      const auto epoch_of = [](const std::string& of) { return ElectionStateFromBytes(of).value().epoch; };
      const bool skips = fixture->flaw == Flaw::kSkipsSameEpoch && fixture->disk.has_value() &&
                         epoch_of(*fixture->disk) == epoch_of(bytes);
      if (!skips) fixture->disk = fixture->flaw == Flaw::kCutsAtZero ? bytes.substr(0, bytes.find('\0')) : bytes;
      inner->Store(bytes, std::move(done));
    }
    FlawedElectionFixture* const fixture;
    const std::unique_ptr<ElectionStateStore> inner;
  };
  std::unique_ptr<ElectionStateStore> Make() override { return std::make_unique<Adapter>(this); }
  [[nodiscard]] bool survives_restart() const override { return true; }
  bool RunUntil(absl::FunctionRef<bool()> condition) override { return Run(condition); }
  std::optional<std::string> disk;
};

struct FlawedSnapshotFixture final : testing::SnapshotStoreFixture, FlawedWorld {
  struct Store final : SnapshotStore {
    explicit Store(Flaw its) : flaw(its) {}
    absl::StatusOr<Contents> Open() override { return inner->Open(); }
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override {
      if (flaw == Flaw::kRemovesBeforeReplacing) inner->Remove(id).IgnoreError();
      return inner->Create(id);
    }
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& info) override {
      return inner->Receive(info);
    }
    absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override {
      return inner->OpenReader(id);
    }
    absl::Status Remove(LogPosition id) override { return inner->Remove(id); }
    absl::Status RemovePartial() override { return inner->RemovePartial(); }
    const Flaw flaw;
    const std::unique_ptr<SnapshotStore> inner = NewMemorySnapshotStore();
  };
  std::unique_ptr<SnapshotStore> Make() override { return std::make_unique<Store>(flaw); }
  [[nodiscard]] bool survives_restart() const override { return false; }
};

template <typename Fixture, typename Case>
absl::Status RunWith(const Case& test, Flaw flaw) {
  Fixture fixture;
  fixture.flaw = flaw;
  if constexpr (std::is_same_v<Case, testing::TransportCheck>) {
    return test.run(&fixture);
  } else {
    return test.run(fixture);
  }
}

// The adapter passes `suite`, which reports `features` in this order. If they are required, exactly those cases fail.
template <typename Fixture, typename Case>
void CheckLacks(std::vector<Case> (*suite)(const testing::ConformanceOptions&), Flaw flaw,
                const std::vector<std::string>& features) {
  std::vector<std::string> reported, failed;
  for (const Case& test : suite({.on_missing_feature = [&](const std::string& text) { reported.push_back(text); }})) {
    INFO(test.name);
    CHECK(RunWith<Fixture>(test, flaw) == absl::OkStatus());
  }
  for (const Case& test : suite({.require_all_features = true})) {
    if (const absl::Status status = RunWith<Fixture>(test, flaw); !status.ok()) failed.emplace_back(status.message());
  }
  CHECK(failed == reported);
  CAPTURE(reported);
  REQUIRE(reported.size() == features.size());
  for (size_t i = 0; i < features.size(); ++i) CHECK(absl::StrContains(reported[i], features[i]));
}

// The case whose name contains `part` must pass without the flaw, and fail with it.
template <typename Fixture, typename Case>
void CheckCaught(const std::vector<Case>& suite, Flaw flaw, absl::string_view part) {
  int failures = 0;
  for (const Case& test : suite) {
    if (!absl::StrContains(test.name, part)) continue;
    CHECK(RunWith<Fixture>(test, Flaw::kNone) == absl::OkStatus());
    failures += RunWith<Fixture>(test, flaw).ok() ? 0 : 1;
  }
  INFO("flaw " << static_cast<int>(flaw));
  CHECK(failures > 0);
}

TEST_CASE("the transport suite catches deficient transports", "[transport][deficient]") {
  const auto suite = testing::TransportConformanceChecks();
  CheckCaught<FlawedHarness>(suite, Flaw::kDropsIntroductions, "are introduced");
  CheckCaught<FlawedHarness>(suite, Flaw::kDropsHostVersion, "are introduced");
  CheckCaught<FlawedHarness>(suite, Flaw::kDropsBusy, "it is busy");
  CheckCaught<FlawedHarness>(suite, Flaw::kIntroducesOnce, "are introduced");
  CheckCaught<FlawedHarness>(suite, Flaw::kIgnoresRefusal, "the handler refuses");
  CheckCaught<FlawedHarness>(suite, Flaw::kDropsStandingOfAnswers, "a standing");
  CheckCaught<FlawedHarness>(suite, Flaw::kNarrowsIds, "largest numbers");
}

TEST_CASE("the storage suites catch deficient stores", "[transport][deficient]") {
  const auto log = testing::LogStoreConformance();
  CheckCaught<FlawedLogFixture>(log, Flaw::kLearnsOwnerLate, "the owner");
  CheckCaught<FlawedLogFixture>(log, Flaw::kClaimsLoss, "an empty log");
  CheckCaught<FlawedLogFixture>(log, Flaw::kRebuildsBatches, "control batches");
  CheckCaught<FlawedLogFixture>(log, Flaw::kCallsBackInside, "inside the call");
  CheckCaught<FlawedElectionFixture>(testing::ElectionStateConformance(), Flaw::kSkipsSameEpoch, "within an epoch");
  CheckCaught<FlawedElectionFixture>(testing::ElectionStateConformance(), Flaw::kCutsAtZero, "the latest state");
  CheckCaught<FlawedSnapshotFixture>(testing::SnapshotStoreConformance(), Flaw::kRemovesBeforeReplacing, "in place");
}

TEST_CASE("a store without an owner fails only if all features are required", "[transport][deficient][slow]") {
  CheckLacks<FlawedElectionFixture>(testing::ElectionStateConformance, Flaw::kNone, {"owner"});
}

}  // namespace
}  // namespace quorate::deficient
