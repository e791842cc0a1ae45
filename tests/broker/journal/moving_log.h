// The fixture of the tests that move a partition's log between data directories.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_MOVING_LOG_H_
#define QUORATE_TESTS_BROKER_JOURNAL_MOVING_LOG_H_

#include <algorithm>
#include <cerrno>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"
#include "broker/journal/routing_journal.h"

namespace quorate::journal {

inline constexpr char kOtherPath[] = "/more";
inline const PartitionKey kMoved = Key(0);

// Keeps the tasks of the thread `quorate-copy` from running, as a hung disk would.
class StallingCopier final : public ExecutorFactory {
 public:
  explicit StallingCopier(ExecutorFactory* executors) : executors_(executors) {}

  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    std::unique_ptr<Executor> executor = executors_->MakeSerial(name);
    if (name != "quorate-copy") return executor;
    copier_ = executor.get();
    return std::make_unique<Stalling>(this, std::move(executor));
  }
  void Stall() { is_stalled_ = true; }
  void Resume() {
    is_stalled_ = false;
    for (Task& task : std::exchange(stalled_, {})) copier_->Post(std::move(task));
  }

 private:
  struct Stalling final : Executor {
    Stalling(StallingCopier* factory, std::unique_ptr<Executor> real) : owner(factory), executor(std::move(real)) {}
    void Post(Task task) override {
      owner->is_stalled_ ? owner->stalled_.push_back(std::move(task)) : executor->Post(std::move(task));
    }
    TimerId PostAt(Instant when, Task task) override { return executor->PostAt(when, std::move(task)); }
    bool Cancel(TimerId id) override { return executor->Cancel(id); }

    StallingCopier* owner;
    std::unique_ptr<Executor> executor;
  };

  ExecutorFactory* const executors_;
  Executor* copier_ = nullptr;
  bool is_stalled_ = false;
  std::vector<Task> stalled_;
};

// Two data directories, and one partition that begins in /data. The placement file has a directory of its own.
class MovingLog {
 public:
  explicit MovingLog(FlushMode flush = FlushMode::kJournal, uint64_t seed = 1) : machine(seed) {
    machine.options.flush = flush;
    machine.options.executors = &copier;
    for (const char* path : {kOtherPath, "/meta"}) REQUIRE(machine.files.CreateDirectories(path).ok());
    REQUIRE(machine.files.SyncDirectory("/").ok());
    REQUIRE(Start() == absl::OkStatus());
    REQUIRE(machine.Call([&](auto done) { journal().SetBrokerEpoch(7, std::move(done)); }).ok());
    REQUIRE(machine.Create(kMoved).ok());
  }
  ~MovingLog() { machine.Stop(); }

  // Starts as if the directory `unavailable` weren't mounted.
  absl::Status Start(const std::string& unavailable = "") {
    machine.Stop();
    std::vector<JournalOptions> all;
    RoutingOptions routing{.placement_path = "/meta", .required = DirectoryId(Uuid(9, 9))};
    for (const std::string path : {kPath, kOtherPath}) {
      if (path == unavailable) {
        routing.unavailable.push_back({path, ErrnoError("open", path, EIO)});
        continue;
      }
      all.push_back(machine.options);
      all.back().path = path;
      if (path != kPath) all.back().directory_id = DirectoryId(Uuid(5, 6));
    }
    absl::StatusOr<std::unique_ptr<RoutingJournal>> opened = RoutingJournal::Open(all, std::move(routing));
    if (!opened.ok()) return opened.status();
    machine.journal = *std::move(opened);
    machine.options.create = false;
    journal().SetSegmentLimits(kMoved, {.segment_bytes = 2000});
    return absl::OkStatus();
  }
  void Crash(testing::Survival survival) {
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(survival);
  }

  // Doesn't wait. The batch joins `acknowledged` once it and all earlier ones have succeeded.
  void Append(int32_t epoch = 1) {
    const std::string batch = MakeBatch(end, epoch, 2, 200);
    const size_t before = sent.size();
    sent += batch;
    journal().Append({{kMoved, {ToPiece(batch)}, Offset(end), Offset(end)}},
                     [this, batch, before](const absl::Status& status) {
                       if (!status.ok()) return;
                       CHECK(acknowledged.size() == before);
                       acknowledged += batch;
                     });
    end += 2;
  }
  // Leaves some batches in segments, and some in the journal.
  void Fill() {
    for (int i = 0; i < 12; ++i) {
      Append();
      machine.RunFor(absl::Seconds(i == 8 ? 12 : 0));
    }
  }
  // Appends a batch every few tasks for a while, and then lets the journal finish its work.
  void RunWithAppends() {
    for (int task = 0; task < 150 && !machine.files.crashed(); ++task) {
      if (task % 7 == 0) Append();
      machine.executor.RunOne();
    }
    machine.RunFor(absl::Seconds(1));
  }
  // Checks that the log has all that was acknowledged and nothing that wasn't sent, and continues from there.
  void CheckAndContinue() {
    const std::string stored = machine.ReadAll(kMoved, 0).value();
    REQUIRE(absl::StartsWith(stored, acknowledged));
    REQUIRE(absl::StartsWith(sent, stored));
    sent = acknowledged = stored;
    end = machine.Open(kMoved).value().end.value();
  }

  std::string Home() {
    std::string home;
    for (const DirectoryState& directory : journal().Directories()) {
      if (std::ranges::count(directory.partitions, kMoved, &KnownPartition::key) > 0) home += directory.path;
    }
    return home;
  }
  std::vector<Arrival> ArrivalsIn(const std::string& path) {
    for (DirectoryState& directory : journal().Directories()) {
      if (directory.path == path) return std::move(directory.arrivals);
    }
    return {};
  }
  // The directories of the partition, and the files of moves.
  std::vector<std::string> Traces() {
    std::vector<std::string> paths;
    for (const char* path : {kPath, kOtherPath}) {
      const std::vector<std::string> names = machine.files.List(path).value();
      for (const std::string& name : names) {
        if (absl::StartsWith(name, "orders") || absl::StartsWith(name, kMovePrefix))
          paths.push_back(JoinPath(path, name));
      }
    }
    return paths;
  }
  bool HasMark(const std::string& path, absl::string_view word) {
    return std::ranges::any_of(
        Traces(), [&](const std::string& one) { return absl::StartsWith(one, path) && absl::EndsWith(one, word); });
  }
  Journal& journal() const { return *machine.journal; }

  Machine machine;
  StallingCopier copier{&machine.executors};
  int64_t end = 0;
  std::string sent;
  std::string acknowledged;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_MOVING_LOG_H_
