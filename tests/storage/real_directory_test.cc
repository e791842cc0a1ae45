// Tests data directories on a real file system. A data directory must keep working when the application changes its
// working directory. The application may also destroy the log, election and snapshot stores in any order.
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "quorate/log_repair.h"
#include "quorate/system.h"
#include "storage/fixtures.h"
#include "storage/segment_mask.h"
#include "support/catch.h"
#include "support/page_cache.h"
#include "support/temp_dir.h"

namespace quorate::storage {
namespace {

// Switches to a temporary working directory. The destructor restores the previous working directory.
class Place {
 public:
  Place() : before_(std::filesystem::current_path()) { Go("first"); }
  ~Place() { std::filesystem::current_path(before_); }
  void Go(const std::string& name) const {
    std::filesystem::create_directories(root_ / name);
    std::filesystem::current_path(root_ / name);
  }
  [[nodiscard]] std::string At(const std::string& name) const { return root_ / name; }

 private:
  const std::filesystem::path before_;
  const testing::TempDir root_;
};

DirectoryIdentity Member(int id) {
  DirectoryIdentity identity = TestIdentity();
  identity.node_id = NodeId(id);
  identity.directory_id = DirectoryId(Uuid(7, 1000 + id));
  return identity;
}

std::unique_ptr<DataDirectory> Open(const std::string& path) {
  auto directory = DataDirectory::Open({.path = path, .segment_bytes = kSmallSegment});
  INFO(directory.status());
  REQUIRE(directory.ok());
  return *std::move(directory);
}

absl::Status Append(LogStore& log, int first, int count) {
  absl::Status result;
  for (int i = first; i < first + count && result.ok(); ++i) {
    std::promise<absl::Status> done;
    log.Append({TestBatch(Offset(i), Epoch(1), std::string(1000, 'x'))},
               [&done](const absl::StatusOr<Offset>& end) { done.set_value(end.status()); });
    result = done.get_future().get();
  }
  return result;
}

int CountBatches(DataDirectory& directory) {
  int found = 0;
  auto log = directory.MakeLogStore();
  CHECK(log->Open([&found](const Batch&) {
             ++found;
             return absl::OkStatus();
           })
            .ok());
  return found;
}

std::string Listing(const std::string& path) {
  std::string text;
  const std::vector<std::string> names = *PosixFileSystem()->List(path);
  for (const std::string& name : names) {
    absl::StrAppend(&text, name, " ", std::filesystem::file_size(std::filesystem::path(path) / name), "\n");
  }
  return text;
}

TEST_CASE("a backup of hard links keeps its records while the log reuses its segments (R-12)", "[process]") {
  const Place place;
  REQUIRE(FormatDirectory(PosixFileSystem(), "data", TestIdentity()).ok());
  constexpr int kRound = 30;
  const auto live = [](int first, int rounds, bool trims) {
    const std::unique_ptr<LogStore> log = Open("data")->MakeLogStore();
    REQUIRE(log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
    log->AdoptQuorumLevel(kMaskedSegmentsLevel, SystemRandom());
    for (; rounds > 0; --rounds, first += kRound) {
      REQUIRE(Append(*log, first, kRound).ok());
      if (trims) log->TrimPrefix({Epoch(1), Offset(first + kRound - 1)}, [](const absl::Status&) {});
    }
    REQUIRE(Append(*log, first, 1).ok());
  };
  live(0, 2, /*trims=*/false);
  using std::filesystem::copy_options;
  std::filesystem::copy("data", "backup", copy_options::recursive | copy_options::create_hard_links);
  live(2 * kRound + 1, 6, /*trims=*/true);
  CHECK(CountBatches(*Open("backup")) == 2 * kRound + 1);
  CHECK(CountBatches(*Open("data")) == 2);
}

TEST_CASE("a relative path keeps its meaning when the working directory changes", "[process]") {
  const Place place;
  const bool linked = GENERATE(false, true);
  INFO((linked ? "through a symbolic link whose target changes" : "below the working directory"));
  std::string path = "data";
  if (linked) {
    std::filesystem::create_directory("target");
    std::filesystem::create_directory_symlink("target", "link");
    path = "link/data";
  }
  REQUIRE(FormatDirectory(PosixFileSystem(), path, Member(1)).ok());
  auto directory = Open(path);
  auto log = directory->MakeLogStore();
  auto snapshots = directory->MakeSnapshotStore();
  REQUIRE(log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
  REQUIRE(snapshots->Open().ok());
  REQUIRE(Append(*log, 0, 10).ok());

  const std::string others = linked ? place.At("first/other/data") : place.At("second/data");
  REQUIRE(FormatDirectory(PosixFileSystem(), others, Member(2)).ok());
  const std::string before = Listing(others);
  if (linked) {
    std::filesystem::remove("link");
    std::filesystem::create_directory_symlink("other", "link");
  } else {
    place.Go("second");
  }
  CHECK(Append(*log, 10, 90) == absl::OkStatus());  // enough batches to create new segment files
  auto writer = snapshots->Create({Epoch(1), Offset(50)});
  REQUIRE(writer.ok());
  CHECK((*writer)->Append("state").ok());
  CHECK((*writer)->Finish().ok());
  writer->reset();
  log.reset();
  directory.reset();
  snapshots.reset();
  CHECK(Listing(others) == before);

  auto again = Open(linked ? place.At("first/target/data") : place.At("first/data"));
  CHECK(CountBatches(*again) == 100);
}

TEST_CASE("the directory stays locked until its last store is destroyed (F-P10)", "[process]") {
  const Place place;
  REQUIRE(FormatDirectory(PosixFileSystem(), "data", Member(1)).ok());
  const auto is_locked = [] { return ReasonOf(DataDirectory::Open({.path = "data"}).status()) == Reason::kInUse; };
  auto directory = Open("data");
  auto log = directory->MakeLogStore();
  auto votes = directory->MakeElectionStateStore();
  auto snapshots = directory->MakeSnapshotStore();
  REQUIRE(log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
  directory.reset();
  CHECK(is_locked());
  CHECK(Append(*log, 0, 20).ok());
  log.reset();
  CHECK(is_locked());
  votes.reset();
  CHECK(is_locked());
  snapshots.reset();
  auto next = Open("data");
  CHECK(CountBatches(*next) == 20);
  CHECK(next->unclean_starts() == 0);  // closing the last store counts as a clean shutdown
}

TEST_CASE("a data directory's files aren't accessible to other users", "[process]") {
  const Place place;
  const mode_t mask = ::umask(0);
  REQUIRE(FormatDirectory(PosixFileSystem(), "data", Member(1)).ok());
  auto directory = Open("data");
  auto log = directory->MakeLogStore();
  auto snapshots = directory->MakeSnapshotStore();
  REQUIRE(log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
  REQUIRE(Append(*log, 0, 40).ok());
  REQUIRE(snapshots->Open().ok());
  CHECK((*snapshots->Create({Epoch(1), Offset(5)}))->Finish().ok());
  ::umask(mask);
  std::vector<std::string> names = *PosixFileSystem()->List("data");
  CHECK(names.size() > 6);
  names.push_back(".");
  for (const std::string& name : names) {
    INFO(name);
    struct stat info;
    REQUIRE(::stat(("data/" + name).c_str(), &info) == 0);
    CHECK((info.st_mode & S_IRWXO) == 0);
  }
}

TEST_CASE("each store reports the cluster and the replica that own its directory", "[process]") {
  const Place place;
  REQUIRE(FormatDirectory(PosixFileSystem(), "data", Member(3)).ok());
  auto directory = Open("data");
  const StoreOwner owner{kCluster, {NodeId(3), Member(3).directory_id}};
  CHECK(directory->MakeLogStore()->owner() == owner);
  CHECK(directory->MakeElectionStateStore()->owner() == owner);
  CHECK(directory->MakeSnapshotStore()->owner() == owner);
}

TEST_CASE("The scrubber reads a segment from the device", "[storage]") {
  constexpr off_t kBeyondReadAhead = 3 << 20;
  const testing::TempDir root;
  REQUIRE(FormatDirectory(PosixFileSystem(), root.path(), Member(1)).ok());
  const auto directory = DataDirectory::Open({.path = root.path(), .segment_bytes = 32u << 20}).value();
  const std::unique_ptr<LogStore> log = directory->MakeLogStore();
  REQUIRE(log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
  std::vector<Batch> batches;
  for (int i = 0; i < 350; ++i) batches.push_back(TestBatch(Offset(i), Epoch(1), std::string(10'000, 'x')));
  std::promise<absl::Status> appended, scrubbed;
  log->Append(std::move(batches), [&](const absl::StatusOr<Offset>& end) { appended.set_value(end.status()); });
  REQUIRE(appended.get_future().get().ok());
  const std::string path = root / SegmentName(Offset(0));
  if (testing::IsPageCached(path, kBeyondReadAhead, /*drops=*/true)) return;  // this file system lives in memory
  REQUIRE(ReadFile(PosixFileSystem(), path, 64u << 20).ok());
  REQUIRE(testing::IsPageCached(path, kBeyondReadAhead, /*drops=*/false));
  log->repair()->Scrub(Offset(0), 1, [&](const absl::StatusOr<ScrubStep>& step) { scrubbed.set_value(step.status()); });
  REQUIRE(scrubbed.get_future().get().ok());
  CHECK_FALSE(testing::IsPageCached(path, kBeyondReadAhead, /*drops=*/false));
}

}  // namespace
}  // namespace quorate::storage
