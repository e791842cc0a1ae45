// Runs random journal operations on several partitions of one data directory. The machine crashes repeatedly, even
// during startup. After each restart, the run compares the directory with a model in memory.
//
// The run reports a failure as a string instead of a Catch assertion, because mutants_test.cc inserts bugs and expects
// the run to fail.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_CRASH_RUN_H_
#define QUORATE_TESTS_BROKER_JOURNAL_CRASH_RUN_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "broker/journal/crash_model.h"
#include "broker/journal/journal.h"
#include "broker/journal/sendable_files.h"
#include "quorate/testing/manual_executor.h"
#include "testing/sim_file_system.h"

namespace quorate::journal {

class CrashRun {
 public:
  struct Options {
    int crashes = 12;
    FlushMode flush = FlushMode::kJournal;
    bool process_dies_only = false;  // only the process crashes, so unsynced writes survive in the page cache
    bool corruption = false;         // the run ends by flipping a random bit on disk
    bool direct = false;             // busy partitions are written straight to their segments
    bool direct_io = false;          // with `direct`: these writes bypass the page cache
    bool recycles = false;           // with `direct_io`: segments expire often enough to be recycled
  };
  CrashRun(uint64_t seed, Options options);
  ~CrashRun();

  // Returns "" on success, or a description of the failure.
  std::string Run();
  [[nodiscard]] uint64_t crashes() const { return crashes_; }
  [[nodiscard]] uint64_t answers() const { return answers_; }
  [[nodiscard]] uint64_t recycled() const { return recycled_; }  // the number of expired segments that were reused

 private:
  // Buffer slices that a read returned, and their contents at that time.
  struct Held {
    std::vector<BufferSlice> pieces;
    std::string bytes;
  };

  void LiveAndDie();
  absl::Status Start();
  void Live();
  void Act();
  void Append();
  void CreateOrRemove(const PartitionKey& key);
  void Change(const PartitionKey& key);
  void ExpireHalf(const PartitionKey& key);
  void Truncate(const PartitionKey& key);
  void Advance();
  void ReadSomething();
  // Returns the completion callback for the next journal call. If the call succeeds, the callback records that the
  // model's current state must survive a crash.
  //
  // Set `may_be_unflushed` for a call that isn't synced under FlushMode::kNone, such as an append. In that mode, a
  // power failure is allowed to lose the call's change.
  [[nodiscard]] Journal::Done Answered(bool may_be_unflushed = false);
  ModelState& Next();  // adds a copy of the newest model version, for the caller to change

  // ---- Corruption ----
  void SpoilNewestCatalog();  // flips a bit in the newest catalog file, if an older catalog file exists too
  void LiveWithCorruption();
  std::vector<std::string> AllFiles();

  void Stop();
  void Check();
  std::string CompareWith(const ModelState& model);
  absl::StatusOr<std::string> ReadAll(const PartitionKey& key, int64_t from);
  void Fail(const std::string& error);
  [[nodiscard]] uint64_t Below(uint64_t bound) { return random_.Below(bound); }

  const Options options_;
  Xoshiro random_;
  testing::SimFileSystem disk_;
  SendableFiles files_;
  testing::ManualClock clock_;
  testing::ManualExecutor executor_;
  testing::ManualExecutorFactory executors_;
  std::unique_ptr<Journal> journal_;
  std::vector<ModelState> versions_;
  size_t answered_ = 0;  // the index in `versions_` of the last acknowledged version
  std::vector<Held> held_;
  uint64_t crashes_ = 0;
  uint64_t answers_ = 0;
  uint64_t recycled_ = 0;
  int32_t epoch_ = 1;
  bool corrupt_ = false;  // a bit has been flipped, so a partition may report damage
  std::string error_;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_CRASH_RUN_H_
