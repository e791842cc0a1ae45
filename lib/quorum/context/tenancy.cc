#include "quorum/context/tenancy.h"

#include <utility>

#include "quorate/quorum_level.h"

namespace quorate::quorum {
namespace {

class UnlimitedResources final : public HostResources {
 public:
  bool MayLog() override { return true; }
  uint64_t RoomForPush(uint64_t bytes) override { return bytes; }
  absl::Status AdmitToDisk(size_t /*bytes*/, bool /*frees_space*/) override { return absl::OkStatus(); }
  absl::Status AdmitToVoters(absl::Span<const Voter> /*voters*/) override { return absl::OkStatus(); }
  absl::Status TakeDisk(uint64_t /*bytes*/) override { return absl::OkStatus(); }
  void NoteCopy(Work /*work*/, uint64_t /*bytes*/) override {}
  [[nodiscard]] bool IsAwaited(Work /*work*/) override { return false; }
  [[nodiscard]] size_t ReplayBytesMax() const override { return 1u << 20; }
  raft::SnapshotTurn BookPiece(uint32_t bytes_max) override { return {Instant(), bytes_max}; }
};

class SoleTenant final : public Tenancy {
 public:
  SoleTenant() : Tenancy(Sharing()) {}

  void Attach(Engine* /*engine*/) override {}
  void Configure(raft::EngineConfig* /*config*/) override {}
  void Update(const Report& /*report*/) override {}
  void Publish(const raft::SessionNews& /*news*/) override {}
  void NoteWork(Instant /*now*/, absl::Duration /*work*/) override {}
  absl::Status AdmitProposal(size_t /*bytes*/, size_t /*pending*/) override { return absl::OkStatus(); }
  [[nodiscard]] bool is_short_of_memory() const override { return false; }
  [[nodiscard]] Instant Stretch(Instant /*now*/, Instant deadline) const override { return deadline; }
  [[nodiscard]] bool is_crowded() const override { return false; }
  [[nodiscard]] bool is_catching_up() const override { return false; }
  [[nodiscard]] uint64_t CountGroups() const override { return 1; }
  [[nodiscard]] uint64_t CountHosts() const override { return 1; }
  [[nodiscard]] int16_t LevelOfHosts() const override { return kQuorumLevelMax; }
  void AwaitTurn(NodeId /*peer*/, absl::AnyInvocable<void(Turn) &&> go) override { std::move(go)(nullptr); }
  [[nodiscard]] bool IsUp(NodeId /*peer*/, bool is_connected) const override { return is_connected; }
  void AwaitShare(Work /*work*/, ShareTaker take) override { std::move(take)(nullptr); }
  [[nodiscard]] QuorumOwner owner() const override { return QuorumOwner::kMember; }
  [[nodiscard]] absl::Duration IdlePeriod(absl::Duration alone) const override { return alone; }
  void Measure(absl::FunctionRef<void(QuorumMetrics&)> /*note*/) override {}
  [[nodiscard]] HostResources& resources() override { return resources_; }
  [[nodiscard]] SharedWindow* shared_window() override { return nullptr; }
  [[nodiscard]] ReaderPool* shared_readers() override { return nullptr; }
  [[nodiscard]] const Roll* shared_roll() const override { return nullptr; }

 private:
  UnlimitedResources resources_;
};

}  // namespace

Tenancy& LoneTenancy() {
  static auto* const tenancy = new SoleTenant();  // never destroyed: a member may still run when the process exits
  return *tenancy;
}

}  // namespace quorate::quorum
