// A random life of a data directory: all operations on several partitions, one crash after the other, also during
// starts.
//
// Plain strings for results, and no Catch: the same run must find seeded bugs (mutants_test.cc).
#ifndef QUORATE_TESTS_JOURNAL_CRASH_RUN_H_
#define QUORATE_TESTS_JOURNAL_CRASH_RUN_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/xoshiro.h"
#include "journal/crash_model.h"
#include "journal/journal.h"
#include "journal/sendable_files.h"
#include "quorate/testing/manual_executor.h"
#include "testing/sim_file_system.h"

namespace quorate::journal {

class CrashRun {
 public:
  struct Options {
    int crashes = 12;
    FlushMode flush = FlushMode::kJournal;
    bool process_dies_only = false;  // the machine goes on: nothing that was written is lost
    bool corruption = false;         // at the end a bit flips somewhere
    bool direct = false;             // busy partitions are written straight to their segments
  };
  CrashRun(uint64_t seed, Options options);
  ~CrashRun();

  // Empty, or what went wrong.
  std::string Run();
  [[nodiscard]] uint64_t crashes() const { return crashes_; }
  [[nodiscard]] uint64_t answers() const { return answers_; }

 private:
  // Something that a reader was given, and what it held then.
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
  void Truncate(const PartitionKey& key);
  void Advance();
  void ReadSomething();
  // Versions that are on their way become certain when this is called with OK.
  [[nodiscard]] Journal::Done Answered(bool may_be_unflushed = false);
  ModelState& Next();  // one version more, to be changed

  // ---- What rots ----
  void SpoilNewestCatalog();  // if there is another one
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
  size_t answered_ = 0;  // the version that is certain
  std::vector<Held> held_;
  uint64_t crashes_ = 0;
  uint64_t answers_ = 0;
  int32_t epoch_ = 1;
  bool corrupt_ = false;  // a partition may say that it is damaged
  std::string error_;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_JOURNAL_CRASH_RUN_H_
