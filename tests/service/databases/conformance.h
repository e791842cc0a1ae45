// Runs the conformance suite on a `Machine` that takes its directory, and has a method Dump.
#ifndef QUORATE_TESTS_SERVICE_DATABASES_CONFORMANCE_H_
#define QUORATE_TESTS_SERVICE_DATABASES_CONFORMANCE_H_

#include <memory>
#include <string>

#include "quorate/blocking.h"
#include "quorate/testing/disk_state_machine_conformance.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate::databases_test {

inline CommittedRecord RecordOf(absl::string_view data) { return {Offset(7), Epoch(1), data}; }

inline absl::Status AwaitCheckpoint(DiskStateMachine& machine, const std::string& directory) {
  return Await<absl::Status>([&](auto done) { machine.Checkpoint(directory, done); });
}

template <typename Machine>
void CheckConformance() {
  struct Fixture final : testing::DiskStateMachineFixture {
    [[nodiscard]] std::string scratch_directory() const override { return scratch.path(); }
    std::unique_ptr<DiskStateMachine> Make(const std::string& directory) override {
      return std::make_unique<Machine>(directory);
    }
    std::string Record(int index) override { return std::to_string(index % 3); }
    absl::StatusOr<std::string> Dump(DiskStateMachine& machine) override {
      return static_cast<Machine&>(machine).Dump();
    }
    testing::TempDir scratch;
  };
  for (const auto& test : testing::DiskStateMachineConformance()) {
    Fixture fixture;
    INFO(test.name);
    CHECK(test.run(fixture) == absl::OkStatus());
  }
}

}  // namespace quorate::databases_test

#endif  // QUORATE_TESTS_SERVICE_DATABASES_CONFORMANCE_H_
