#include "quorum/state/database/disk_state_machine_cast.h"

#include <string>

#include "support/catch.h"

namespace quorate::quorum {
namespace {

TEST_CASE("Only a DiskStateMachine is cast to one, whatever a wrapper says", "[quorum]") {
  struct Wrapper final : StateMachine {
    absl::Status Apply(absl::Span<const CommittedRecord>) override { return absl::OkStatus(); }
    [[nodiscard]] bool keeps_state_on_disk() const override { return true; }
  } wrapper;
  struct OnDisk final : DiskStateMachine {
    absl::Status Apply(absl::Span<const CommittedRecord>) override { return absl::OkStatus(); }
    absl::StatusOr<OpenedDatabase> Open() override { return OpenedDatabase(); }
    absl::Status Commit(absl::string_view) override { return absl::OkStatus(); }
    absl::Status Sync() override { return absl::OkStatus(); }
    void Checkpoint(const std::string&, Done) override {}
    absl::Status Install(const std::string&) override { return absl::OkStatus(); }
  } on_disk;
  CHECK(DiskStateMachineCast::From(wrapper) == nullptr);
  CHECK(DiskStateMachineCast::From(on_disk) == &on_disk);
}

}  // namespace
}  // namespace quorate::quorum
