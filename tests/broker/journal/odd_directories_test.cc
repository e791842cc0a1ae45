// Tests partition directories that hold foreign files or can't be renamed, and the scrubber across restarts.
// tests/processes/operations/file_systems.py has the cases that need real links and mounts.
#include <cerrno>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "base/file_errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"

namespace quorate::journal {
namespace {

struct SettledPartition : Machine {
  explicit SettledPartition(int batches = 1) {
    options.on_offline = [](const absl::Status& status) { FAIL_CHECK(status.message()); };
    REQUIRE(Start().ok());
    REQUIRE(Create(Key(0)).ok());
    for (int i = 0; i < batches; ++i) REQUIRE(Append(Key(0), MakeBatch(i, 1, 1, 10'000)).ok());
    Settle();
    Restart();
  }
  void Restart() {
    Stop();
    REQUIRE(Start().ok());
  }
  void RefuseRenames(int error) {
    files.SetHook([this, error](const testing::FileCallInfo& call) {
      const bool is_refused = call.call == testing::FileCall::kRename && call.path == directory;
      return is_refused ? ErrnoError("rename", call.path, error) : absl::OkStatus();
    });
  }
  void Remove() {
    REQUIRE(Call([&](auto done) { journal->Remove(Key(0), std::move(done)); }).ok());
    RunFor(absl::Seconds(5));
  }
  ~SettledPartition() { files.SetHook(nullptr); }

  const std::string directory = "/data/orders-0";
  const std::string segment = OffsetFileName(Offset(0), kLogSuffix);
};

TEST_CASE("Foreign files and folders outlive sweeps and their partition", "[journal]") {
  SettledPartition one;
  const std::vector<std::string> foreign = {one.segment + ".gz", "lost+found", "notes.tmp", "old"};
  for (const char* name : {"lost+found", "old/more"})
    REQUIRE(one.files.CreateDirectories(JoinPath(one.directory, name)).ok());
  for (const std::string& name : {foreign[0], foreign[2], one.segment + ".7.cleaned", one.segment + ".copy.tmp"}) {
    REQUIRE(one.files.Open(JoinPath(one.directory, name), OpenMode::kCreate).ok());
  }
  REQUIRE(one.Append(Key(0), MakeBatch(1, 1, 1, 10)).ok());
  one.Settle();
  one.Remove();
  CHECK(one.files.List(one.directory).value() == foreign);

  REQUIRE(one.Create(Key(0, 2000)).ok());
  REQUIRE(one.Append(Key(0, 2000), MakeBatch(0, 1, 1, 20)).ok());
  one.Settle();
  CHECK(one.files.Contents(JoinPath(one.directory, one.segment)) == MakeBatch(0, 1, 1, 20));
}

TEST_CASE("A directory that can't be renamed is removed in place", "[journal]") {
  SettledPartition one;
  one.RefuseRenames(GENERATE(EXDEV, EBUSY));
  one.Remove();
  CHECK_FALSE(one.files.Exists(one.directory).value());
}

TEST_CASE("The scrubber gets through a log although no process lives for a whole pass", "[journal]") {
  SettledPartition one(60);
  const bool is_killed = GENERATE(false, true);
  one.options.on_offline = [](const absl::Status& /*status*/) {};
  one.options.scrub_bytes_per_second = 5000;  // a pass takes over two minutes
  const std::string path = JoinPath(one.directory, one.segment);
  size_t ranges = 0;
  for (const uint64_t byte : {595'000, 500}) {  // only a second pass finds the second damage
    one.files.FlipBit(path, 8 * byte);
    ++ranges;
    for (int life = 0; life < 12 && one.journal->DamagedRanges(Key(0)).size() < ranges; ++life) {
      if (is_killed) {
        one.files.Crash();
        one.Stop();
        one.files.Restart(testing::Survival::kAll);
      }
      one.Restart();
      one.RunFor(absl::Seconds(is_killed ? 60 : 38));
    }
    CHECK(one.journal->DamagedRanges(Key(0)).size() == ranges);
  }
}

}  // namespace
}  // namespace quorate::journal
