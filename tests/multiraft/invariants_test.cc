// Each invariant of a host's log and catalog is broken once. The log then ends, and the disk keeps what it had.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/xoshiro.h"
#include "multiraft/groups/group_catalog.h"
#include "quorate/testing/manual_executor.h"
#include "support/broken_invariant.h"
#include "testing/sim_file_system.h"

namespace quorate::multiraft {
namespace {

// A log with one founded group.
struct BareCatalog {
  using Origin = Definition::Origin;

  BareCatalog() {
    REQUIRE(FormatDirectory(&files, "/log", {group, NodeId(1), replica}).ok());
    Open();
    REQUIRE(Create({Origin::kFounder, 0, replica, voters}).ok());
    REQUIRE(files.CreateDirectories(catalog->FolderOf(group, replica)).ok());
  }

  void Open() {
    catalog.reset();
    log.reset();
    directory.reset();
    const FileStorageOptions storage{"/log", 32u << 10, 4096, &files, &executors, &clock, NullLogSink()};
    directory = DataDirectory::Open(storage).value();
    std::unique_ptr<storage::FileLogStore> store(
        static_cast<storage::FileLogStore*>(directory->MakeLogStore().release()));
    timer.emplace(&executors, "timer");
    log.emplace(SharedLog::Parts{std::move(store), group.value().low(), &clock, &*timer, NullLogSink(),
                                 [this](const absl::Status& cause) { fault = cause; }});
    REQUIRE(log->Open().ok());
    GroupCatalog::Parts parts{&*log, NodeId(1), storage, &random, &*timer, &*timer};
    parts.storage.path = "/";
    catalog.emplace(std::move(parts));
    REQUIRE(catalog->Open().ok());
  }
  absl::Status Await(absl::FunctionRef<void(Done)> call) {
    std::optional<absl::Status> result;
    call([&](absl::Status status) { result = std::move(status); });
    REQUIRE(executor.RunUntilTrue([&] { return result.has_value(); }, absl::Seconds(10)));
    return *result;
  }
  absl::Status Create(const Definition& definition) {
    return Await([&](Done done) { catalog->Create({group}, definition, std::move(done)); });
  }
  absl::Status Delete() {
    return Await([&](Done done) { catalog->Delete(group, std::move(done)); });
  }
  bool Halts() {
    return executor.RunUntilTrue([this] { return ReasonOf(fault) == Reason::kHalted; }, absl::Seconds(10));
  }

  const ClusterId group{Uuid(7, 1000)};
  const DirectoryId replica{Uuid(8, 1000)};
  const std::vector<Voter> voters = *ParseMembers("1@one:1");
  testing::ManualClock clock;
  Xoshiro random{1};
  testing::SimFileSystem files;
  testing::ManualExecutor executor{&clock};
  testing::ManualExecutorFactory executors{&executor};
  absl::Status fault;
  std::unique_ptr<DataDirectory> directory;
  std::optional<StoppableExecutor> timer;
  std::optional<SharedLog> log;
  std::optional<GroupCatalog> catalog;
};

TEST_CASE_METHOD(BareCatalog, "A deleted replica's id gets no second life", "[multiraft]") {
  REQUIRE(Delete().ok());
  CHECK(Breaks("directory != old->directory", [&] { CHECK_FALSE(Create({Origin::kObserver, 0, replica}).ok()); }));
  REQUIRE(Halts());
  Open();
  CHECK(catalog->Groups().empty());
}

TEST_CASE_METHOD(BareCatalog, "A living replica's folder isn't removed", "[multiraft]") {
  CHECK(Breaks("is_deleted", [&] {
    catalog->Delete(group, [](const absl::Status&) {});
    SharedLog::Change(*log).groups().at(group).index.Apply(
        {EntryType::kDefinition, group, EncodeDefinition({Origin::kFounder, 0, replica, voters})}, {});
    CHECK(Halts());
  }));
  CHECK(files.Exists(catalog->FolderOf(group, replica)).value());
}

TEST_CASE_METHOD(BareCatalog, "The shared log frees no block that a group needs", "[multiraft]") {
  const Offset end = SharedLog::Change(*log).blocks().end();
  CHECK(
      Breaks("NeedsBlockBelow", [&] { CHECK_FALSE(Await([&](Done done) { log->Trim(end, std::move(done)); }).ok()); }));
  REQUIRE(Halts());
  Open();
  CHECK(catalog->Groups().size() == 1);
}

}  // namespace
}  // namespace quorate::multiraft
