// The suite for state on disk accepts correct state machines, and names the fault of each faulty one.
#include "quorate/testing/disk_state_machine_conformance.h"

#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/testing/simulator.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate::testing {
namespace {

enum class DiskFlaw {
  kNone,
  kNoneButBuffers,  // commits reach the file only in Sync, which the contract allows
  kStoresInApply,
  kStoresNoteOnlyInSync,
  kSyncDoesNothing,
  kCommitsInDestructor,
  kSkipsEmptyCommit,
  kNoteEndsAtZero,
  kNoteIsCut,
  kAlwaysHasData,
  kDependsOnResult,
  kForgetsCounter,
  kCheckpointIsLate,
  kCheckpointLacksNote,
  kCheckpointIsLink,
  kCheckpointNeverEnds,
  kCheckpointEndsTwice,
  kInstallKeepsNewer,
  kInstallOnlyInMemory,
  kInstallIsLink,
  kInstallWorksOnce,
};

// Keeps the concatenated records and the note in one file. A record's result is its number.
class OneFileMachine : public DiskStateMachine {
 public:
  OneFileMachine(const std::string& directory, DiskFlaw flaw) : path_(directory + "/state"), flaw_(flaw) {}
  ~OneFileMachine() override {
    if (copier_.joinable()) copier_.join();
    if (flaw_ == DiskFlaw::kCommitsInDestructor) Store(path_, {data_, committed_.note});
  }

  absl::StatusOr<OpenedDatabase> Open() override {
    if (!std::exchange(installed_in_memory_, false)) committed_ = Load(path_);
    data_ = committed_.data;
    count_ = flaw_ == DiskFlaw::kForgetsCounter ? 0 : data_.size();
    return OpenedDatabase{committed_.note, flaw_ == DiskFlaw::kAlwaysHasData || !data_.empty()};
  }

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) {
      if (record.result != nullptr) *record.result = std::to_string(count_);
      ++count_;
      if (record.result != nullptr || flaw_ != DiskFlaw::kDependsOnResult) absl::StrAppend(&data_, record.data);
    }
    if (flaw_ == DiskFlaw::kStoresInApply) Store(path_, {data_, committed_.note});
    return absl::OkStatus();
  }

  absl::Status Commit(absl::string_view note) override {
    if (flaw_ == DiskFlaw::kSkipsEmptyCommit && data_ == committed_.data) return absl::OkStatus();
    if (flaw_ == DiskFlaw::kNoteEndsAtZero) note = note.substr(0, note.find('\0'));
    if (flaw_ == DiskFlaw::kNoteIsCut) note = note.substr(0, 65'535);
    committed_ = {data_, std::string(note)};
    if (flaw_ == DiskFlaw::kStoresNoteOnlyInSync) {
      Store(path_, {data_, Load(path_).note});
    } else if (flaw_ != DiskFlaw::kNoneButBuffers && flaw_ != DiskFlaw::kSyncDoesNothing) {
      Store(path_, committed_);
    }
    if (late_done_ != nullptr) {
      Store(late_copy_, committed_);
      std::exchange(late_done_, nullptr)(absl::OkStatus());
    }
    return absl::OkStatus();
  }

  absl::Status Sync() override {
    if (flaw_ != DiskFlaw::kSyncDoesNothing) Store(path_, committed_);
    return absl::OkStatus();
  }

  void Checkpoint(const std::string& directory, Done done) override {
    std::filesystem::create_directory(directory + "/folder");
    const std::string copy = directory + "/folder/copy";
    if (flaw_ == DiskFlaw::kCheckpointNeverEnds) return;
    // The suite applies nothing beside the checkpoints that it makes at an odd number of records.
    if (flaw_ == DiskFlaw::kCheckpointIsLate && data_.size() % 2 == 0) {
      late_copy_ = copy;
      late_done_ = std::move(done);
    } else if (flaw_ == DiskFlaw::kCheckpointIsLink) {
      std::filesystem::create_hard_link(path_, copy);
      std::move(done)(absl::OkStatus());
    } else {
      if (copier_.joinable()) copier_.join();
      copier_ = std::thread([this, copy, state = committed_, done = std::move(done)]() mutable {
        if (flaw_ == DiskFlaw::kCheckpointLacksNote) state.note.clear();
        Store(copy, state);
        for (int calls = flaw_ == DiskFlaw::kCheckpointEndsTwice ? 2 : 1; calls > 0; --calls) {
          static_cast<Done&&>(done)(absl::OkStatus());
        }
      });
    }
  }

  absl::Status Install(const std::string& directory) override {
    const std::string copy = directory + "/folder/copy";
    const Stored received = Load(copy);
    if (flaw_ == DiskFlaw::kInstallKeepsNewer && received.data.size() < data_.size()) {
      Store(path_, {data_, received.note});
    } else if (flaw_ == DiskFlaw::kInstallOnlyInMemory) {
      committed_ = received;
      installed_in_memory_ = true;
    } else if (flaw_ == DiskFlaw::kInstallIsLink) {
      std::filesystem::remove(path_);
      std::filesystem::create_symlink(copy, path_);
    } else if (flaw_ == DiskFlaw::kInstallWorksOnce && !std::filesystem::create_directory(path_ + ".old")) {
      return absl::AlreadyExistsError("state.old exists");
    } else {
      std::filesystem::rename(copy, path_);
    }
    return absl::OkStatus();
  }

  [[nodiscard]] const std::string& data() const { return data_; }

 private:
  struct Stored {
    std::string data;
    std::string note;
  };
  static void Store(const std::string& path, const Stored& state) {
    // Truncating the file first would make ext4 flush it.
    const std::string bytes = state.data + "\n" + state.note;
    std::ofstream(path, std::ios::app).close();
    std::fstream(path) << bytes;
    std::filesystem::resize_file(path, bytes.size());
  }
  static Stored Load(const std::string& path) {
    std::ifstream file(path);
    Stored state;
    std::getline(file, state.data);
    std::ostringstream rest;
    rest << file.rdbuf();
    state.note = rest.str();
    return state;
  }

  const std::string path_;
  const DiskFlaw flaw_;
  Stored committed_;
  std::string data_;
  size_t count_ = 0;
  bool installed_in_memory_ = false;
  std::string late_copy_;
  Done late_done_;
  std::thread copier_;
};

class OneFileFixture : public DiskStateMachineFixture {
 public:
  explicit OneFileFixture(DiskFlaw flaw) : flaw_(flaw) {}
  std::string scratch_directory() const override { return directory_.path(); }
  std::unique_ptr<DiskStateMachine> Make(const std::string& directory) override {
    return std::make_unique<OneFileMachine>(directory, flaw_);
  }
  std::string Record(int index) override { return std::string(1, static_cast<char>('a' + index)); }
  absl::StatusOr<std::string> Dump(DiskStateMachine& machine) override {
    return static_cast<OneFileMachine&>(machine).data();
  }
  absl::Duration checkpoint_timeout() const override {
    return flaw_ == DiskFlaw::kCheckpointNeverEnds ? absl::Milliseconds(10) : absl::Minutes(1);
  }

 private:
  const DiskFlaw flaw_;
  TempDir directory_;
};

std::string FirstDiskComplaint(DiskFlaw flaw) {
  for (const auto& test : DiskStateMachineConformance()) {
    OneFileFixture fixture(flaw);
    if (const absl::Status status = test.run(fixture); !status.ok()) return std::string(status.message());
  }
  return "";
}

TEST_CASE("Correct state machines pass the suite for state on disk", "[testing][disk_conformance]") {
  CHECK(FirstDiskComplaint(DiskFlaw::kNone) == "");
  CHECK(FirstDiskComplaint(DiskFlaw::kNoneButBuffers) == "");
}

TEST_CASE("The suite for state on disk says where and how a state machine fails", "[testing][disk_conformance]") {
  using enum DiskFlaw;
  const struct {
    DiskFlaw flaw;
    const char* where;
    const char* how;
  } expectations[] = {
      {kStoresInApply, "after Open, Apply and a crash", "must have no data"},
      {kStoresNoteOnlyInSync, "Apply, Commit and a crash", "must have no data"},
      {kSyncDoesNothing, "Sync and a crash", "must return the whole note"},
      {kCommitsInDestructor, "the destructor and a crash", "must have no data"},
      {kSkipsEmptyCommit, "Sync, Commit, Sync and a crash", "must return the whole note"},
      {kNoteEndsAtZero, "after Install", "must return the whole note"},
      {kNoteIsCut, "and a crash", "returns 65535 bytes"},
      {kAlwaysHasData, "in the last of Open:", "must have no data"},
      {kDependsOnResult, "after the replay", "the data must be those of 20 records"},
      {kForgetsCounter, "and a crash", "gives the result '1', but another member got '14'"},
      {kCheckpointIsLate, "on a new member", "must return the whole note"},
      {kCheckpointLacksNote, "after Install", "returns 0 bytes"},
      {kCheckpointIsLink, "Sync:", "must not change after done"},
      {kCheckpointNeverEnds, "without a crash", "must call done"},
      {kCheckpointEndsTwice, "", "must call done once"},
      {kInstallKeepsNewer, "Install and a crash", "the data must be those of 3 records"},
      {kInstallOnlyInMemory, "Install and a crash", "must return the whole note"},
      {kInstallIsLink, "after Install", "returns 0 bytes"},
      {kInstallWorksOnce, "Install and a crash", "Install: state.old exists"},
  };
  for (const auto& [flaw, where, how] : expectations) {
    const std::string complaint = FirstDiskComplaint(flaw);
    INFO("flaw " << static_cast<int>(flaw) << ": " << complaint);
    CHECK(complaint.find(where) != std::string::npos);
    CHECK(complaint.find(how) != std::string::npos);
  }
}

TEST_CASE("A quorum says where and how a state machine on disk fails", "[testing][disk_conformance][quorum_case]") {
  const auto complaint = [](DiskFlaw flaw) {
    OneFileFixture fixture(flaw);
    return std::string(DiskStateMachineConformance().back().run(fixture).message());
  };
  CHECK_THAT(complaint(DiskFlaw::kDependsOnResult), matchers::Contains("after 2 records, the state of member"));
  CHECK_THAT(complaint(DiskFlaw::kCheckpointNeverEnds), matchers::Contains("Checkpoint never ran its callback"));
  CHECK_THAT(complaint(DiskFlaw::kCheckpointLacksNote), matchers::Contains("from a snapshot: member 1 halted"));
  CHECK_THAT(complaint(DiskFlaw::kNoteEndsAtZero), matchers::Contains("member 1 doesn't start"));
}

// Ends each run of letters with a scheduled "!", 300 ms after its last record.
class TimedFileMachine final : public OneFileMachine {
 public:
  struct Calls {
    int ticks = 0;
    int revocations = 0;
    std::string added_by_view = {};
  };
  TimedFileMachine(const std::string& directory, Calls* calls)
      : OneFileMachine(directory, DiskFlaw::kNone), calls_(calls) {}

  absl::Status Apply(absl::Span<const CommittedRecord> records) override {
    for (const CommittedRecord& record : records) calls_->ticks += record.data == "!" ? 1 : 0;
    due_ = records.back().time + absl::Milliseconds(300);
    return OneFileMachine::Apply(records);
  }
  absl::StatusOr<std::optional<ScheduledRecord>> NextScheduledRecord() override {
    if (data().empty() || data().back() == '!') return std::nullopt;
    return ScheduledRecord{.time = due_, .data = "!"};
  }
  absl::StatusOr<std::string> DigestForComparison() override { return data(); }
  absl::StatusOr<DeferredAnswer> CaptureDigestForComparison() override {
    return DeferredAnswer([view = data() + calls_->added_by_view] { return view; });
  }
  void RevokeDatabaseViews(const absl::Status& /*cause*/) override { ++calls_->revocations; }

 private:
  Calls* const calls_;
  absl::Time due_ = absl::InfinitePast();
};

TEST_CASE("A quorum runs a database's timers, and revokes its views", "[testing][disk_conformance][quorum_case]") {
  struct TimedFixture final : OneFileFixture {
    TimedFixture() : OneFileFixture(DiskFlaw::kNone) {}
    std::unique_ptr<DiskStateMachine> Make(const std::string& directory) override {
      return std::make_unique<TimedFileMachine>(directory, &calls);
    }
    TimedFileMachine::Calls calls;
  } fixture;
  CHECK(DiskStateMachineConformance().back().run(fixture).message() == "");
  CHECK(fixture.calls.ticks > 0);
  CHECK(fixture.calls.revocations > 0);
}

TEST_CASE("The simulator runs a database's timers, and checks its captured digest", "[testing][simulator]") {
  struct Letters final : Workload {
    WorkloadCall Next(int /*client*/, uint64_t /*serial*/, Random* /*random*/) override { return {.record = "a"}; }
  };
  TimedFileMachine::Calls calls;
  const auto replay = [&] {
    const SimulationResult result = ReplaySimulation(
        {}, "clients=1\nthink=400\nat 2000 stop node=leader a=100 b=0\n",
        [&](const SimulatedProcess& process) {
          return std::make_unique<TimedFileMachine>(process.directory(), &calls);
        },
        [] { return std::make_unique<Letters>(); });
    return result.failure.value_or(SimulationFailure{}).what;
  };
  CHECK(replay() == "");
  CHECK(calls.ticks > 0);
  CHECK(calls.revocations > 0);
  calls.added_by_view = "?";
  CHECK_THAT(replay(), matchers::Contains("other bytes than DigestForComparison"));
}

}  // namespace
}  // namespace quorate::testing
