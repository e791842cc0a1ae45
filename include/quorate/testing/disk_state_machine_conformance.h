// File: quorate/testing/disk_state_machine_conformance.h
//
// The contract of quorate/disk_state_machine.h as tests for your implementation. They work with any test framework:
//
//   class MyFixture : public quorate::testing::DiskStateMachineFixture { … };
//
//   for (const auto& test : quorate::testing::DiskStateMachineConformance()) {
//     MyFixture fixture;                       // a new, empty directory for each case
//     INFO(test.name);
//     CHECK(test.run(fixture) == absl::OkStatus());
//   }
//
// Each case is a script of calls, with a crash after every call. A crash here is a copy of the database's files, taken
// while the state machine still runs. That is what `kill -9` leaves: no destructor has run, and the process's buffers
// are lost. The copy must open at a whole commit, no older than the last Sync or Install. It must then be able to apply
// the remaining records, and to install a checkpoint.
//
// The exception is the last case. It runs three real members, each on a state machine of the fixture, through
// elections, checkpoints and a restart, and compares their data.
//
// The suite doesn't crash inside a call, and doesn't cut the power. It therefore can't find a missing fsync, and may
// miss a Commit or Install that is atomic only if it runs to its end. It doesn't call CaptureSnapshot or LoadSnapshot.
#ifndef QUORATE_TESTING_DISK_STATE_MACHINE_CONFORMANCE_H_
#define QUORATE_TESTING_DISK_STATE_MACHINE_CONFORMANCE_H_

#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "quorate/disk_state_machine.h"
#include "quorate/testing/storage_conformance.h"

namespace quorate::testing {

class DiskStateMachineFixture {
 public:
  virtual ~DiskStateMachineFixture() = default;
  // An empty directory for the case's databases and checkpoints. The fixture removes it afterwards.
  [[nodiscard]] virtual std::string scratch_directory() const = 0;
  // A state machine that isn't open yet. It keeps all its files in `directory`, which exists, and must not store that
  // path in them. Several live at a time, each in its own directory.
  virtual std::unique_ptr<DiskStateMachine> Make(const std::string& directory) = 0;
  // The log's record number `index`, from 0 to 19. Each must change the state, and best changes it again if repeated.
  virtual std::string Record(int index) = 0;
  // All of the application's data, without the note. Equal states must give equal text. `machine` comes from Make, is
  // open, and has committed all that it has applied.
  virtual absl::StatusOr<std::string> Dump(DiskStateMachine& machine) = 0;
  [[nodiscard]] virtual absl::Duration checkpoint_timeout() const { return absl::Minutes(1); }
};

std::vector<ConformanceCase<DiskStateMachineFixture>> DiskStateMachineConformance();

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_DISK_STATE_MACHINE_CONFORMANCE_H_
