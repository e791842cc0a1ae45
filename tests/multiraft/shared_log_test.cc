// The shared log under virtual time, on a disk that can be damaged.
#include <cerrno>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/election_state.h"
#include "base/file_errors.h"
#include "base/xoshiro.h"
#include "multiraft/host.h"
#include "quorate/log_repair.h"
#include "quorate/status.h"
#include "quorate/testing/manual_executor.h"
#include "quorate/testing/storage_conformance.h"
#include "storage/layout.h"
#include "support/catch.h"
#include "testing/sim_file_system.h"

namespace quorate::multiraft {
namespace {

ClusterId GroupNumber(uint64_t number) { return ClusterId(Uuid(7, 1000 + number)); }

Batch BatchOf(uint64_t group, int64_t offset, size_t bytes = 300) {
  const std::string record(bytes, static_cast<char>('a' + offset % 26));
  return Batch::Make({Offset(offset), Epoch(1), BatchKind::kData, GroupNumber(group).value().low(), 0}, {record})
      .value();
}

// A host without peers, whose groups are used only through their stores.
class LoneHost {
 public:
  static constexpr uint64_t kSegmentBytes = 32u << 10;

  explicit LoneHost(uint64_t groups) {
    REQUIRE(Start() == absl::OkStatus());
    for (uint64_t group = 0; group < groups; ++group) {
      REQUIRE(Await([&](Done done) {
                host->CreateGroups({GroupNumber(group)}, {{{NodeId(1)}}}, 0, std::move(done));
              }).ok());
    }
  }

  absl::Status Start() {
    Host::Parts parts{.cluster = *ParseClusterId("lone"), .members = *ParseMembers("1@one:1"), .random = &random_};
    parts.options = {.cluster_name = "lone", .id = NodeId(1), .log_sink = NullLogSink()};
    parts.options.storage = {"/host", kSegmentBytes, 4096, &files, &executors_, &clock_, NullLogSink()};
    parts.transport = network_->MakeTransport(parts.members.front().endpoints.front());
    absl::StatusOr<std::shared_ptr<Host>> opened = Host::Open(std::move(parts));
    if (opened.ok()) host = *opened;
    return opened.status();
  }
  void Stop() {
    Await([&](Done done) { host->StopGroups(std::move(done)); }).IgnoreError();
    host.reset();
  }

  absl::Status Await(absl::FunctionRef<void(Done)> call) {
    std::optional<absl::Status> result;
    call([&](absl::Status status) { result = std::move(status); });
    REQUIRE(executor.RunUntilTrue([&] { return result.has_value(); }, absl::Seconds(10)));
    return *result;
  }
  GroupCatalog::Stores StoresOf(uint64_t group) {
    REQUIRE(Await([&](Done done) { host->catalog().Sync(std::move(done)); }).ok());
    return host->catalog().TakeStores(GroupNumber(group)).value();
  }
  // The stores of a group, with its log open.
  GroupCatalog::Stores Opened(uint64_t group) {
    GroupCatalog::Stores stores = StoresOf(group);
    REQUIRE(stores.log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
    return stores;
  }
  absl::Status Append(LogStore& log, const Batch& batch) {
    return Await([&](Done done) {
      log.Append({batch}, [done = std::move(done)](const absl::StatusOr<Offset>& end) mutable {
        std::move(done)(end.status());
      });
    });
  }
  std::vector<std::string> Segments() {
    std::vector<std::string> paths;
    const std::vector<std::string> names = files.List("/host/log").value();
    for (const std::string& name : names) {
      if (storage::ParseSegmentName(name).has_value()) paths.push_back("/host/log/" + name);
    }
    return paths;
  }

 private:
  testing::ManualClock clock_;
  Xoshiro random_{1};

 public:
  testing::SimFileSystem files;
  testing::ManualExecutor executor{&clock_};

 private:
  testing::ManualExecutorFactory executors_{&executor};
  std::unique_ptr<InProcessNetwork> network_ = InProcessNetwork::Create(&executor, &clock_);

 public:
  std::shared_ptr<Host> host;
};

// Every store after the first comes from a replay of the log.
template <typename Fixture>
class RestartingFixture : public Fixture {
 public:
  [[nodiscard]] bool survives_restart() const override { return true; }

 protected:
  GroupCatalog::Stores Restart() {
    lone_.Stop();
    REQUIRE(lone_.Start().ok());
    return lone_.StoresOf(0);
  }
  LoneHost lone_{1};
};

class GroupLogFixture final : public RestartingFixture<testing::LogStoreFixture> {
 public:
  std::unique_ptr<LogStore> Make() override { return Restart().log; }
  [[nodiscard]] uint64_t cluster_hash() const override { return GroupNumber(0).value().low(); }
  bool RunUntil(absl::FunctionRef<bool()> holds) override {
    return lone_.executor.RunUntilTrue(holds, absl::Seconds(10));
  }
};

class GroupVotesFixture final : public RestartingFixture<testing::ElectionStateFixture> {
 public:
  std::unique_ptr<ElectionStateStore> Make() override { return Restart().votes; }
  bool RunUntil(absl::FunctionRef<bool()> holds) override {
    return lone_.executor.RunUntilTrue(holds, absl::Seconds(10));
  }
};

class GroupSnapshotsFixture final : public RestartingFixture<testing::SnapshotStoreFixture> {
 public:
  std::unique_ptr<SnapshotStore> Make() override { return lone_.StoresOf(0).snapshots; }
};

template <typename Fixture, typename Cases>
void CheckConformance(const Cases& cases) {
  for (const auto& test : cases) {
    Fixture fixture;
    INFO(test.name);
    CHECK(test.run(fixture) == absl::OkStatus());
  }
}

TEST_CASE("A group's stores keep the contract of any store", "[multiraft][slow]") {
  CheckConformance<GroupLogFixture>(testing::LogStoreConformance({.require_all_features = true}));
  CheckConformance<GroupVotesFixture>(testing::ElectionStateConformance({.require_all_features = true}));
  CheckConformance<GroupSnapshotsFixture>(testing::SnapshotStoreConformance({.require_all_features = true}));
}

TEST_CASE("The writes of many groups share their syncs", "[multiraft]") {
  LoneHost lone(100);
  std::vector<GroupCatalog::Stores> groups;
  for (uint64_t group = 0; group < 100; ++group) groups.push_back(lone.Opened(group));
  const uint64_t before = lone.host->Describe().log_syncs;
  int done = 0;
  for (uint64_t group = 0; group < 100; ++group) {
    StoreElectionState(*groups[group].votes, {.epoch = Epoch(1)},
                       [&](const absl::Status& stored) { done += stored.ok() ? 1 : 0; });
    groups[group].log->Append({BatchOf(group, 0, 10)},
                              [&](const absl::StatusOr<Offset>& end) { done += end.ok() ? 1 : 0; });
  }
  REQUIRE(lone.executor.RunUntilTrue([&] { return done == 200; }, absl::Seconds(10)));
  CHECK(lone.host->Describe().log_syncs - before == 2);
}

TEST_CASE("An idle group keeps its records, and doesn't keep the disk from being freed", "[multiraft]") {
  LoneHost lone(2);
  {
    const GroupCatalog::Stores idle = lone.Opened(0);
    const GroupCatalog::Stores busy = lone.Opened(1);
    REQUIRE(lone.Append(*idle.log, BatchOf(0, 0)).ok());
    REQUIRE(lone.Await([&](Done done) { StoreElectionState(*idle.votes, {.epoch = Epoch(5)}, std::move(done)); }).ok());
    for (int64_t offset = 0; offset < 300; ++offset) {
      REQUIRE(lone.Append(*busy.log, BatchOf(1, offset, 10'000)).ok());
      REQUIRE(lone.Await([&](Done done) {
                    busy.log->TrimPrefix({Epoch(1), Offset(offset + 1)}, std::move(done));
                  })
                  .ok());
      lone.executor.RunFor(absl::Milliseconds(100));
      REQUIRE(lone.Segments().size() <= 10);
    }
  }
  lone.Stop();
  REQUIRE(lone.Start().ok());
  const GroupCatalog::Stores idle = lone.Opened(0);
  CHECK(LoadElectionState(*idle.votes).value().value().epoch == Epoch(5));
  CHECK(idle.log->repair()->ReadIntact(Offset(0), 1).value().at(0).crc() == BatchOf(0, 0).crc());
}

TEST_CASE("A long shared log keeps few files open, and a shortage of descriptors costs no batch", "[multiraft]") {
  constexpr int64_t kBatches = 40;
  const auto skip = [](const Batch&) { return absl::OkStatus(); };
  LoneHost lone(2);
  const GroupCatalog::Stores idle = lone.Opened(0);
  const GroupCatalog::Stores busy = lone.Opened(1);
  const size_t open_before = lone.files.open_files();
  for (int64_t offset = 0; offset < kBatches; ++offset) {
    REQUIRE(lone.Append(*idle.log, BatchOf(0, offset)).ok());
    REQUIRE(lone.Append(*busy.log, BatchOf(1, offset, 20'000)).ok());
  }
  REQUIRE(std::ssize(lone.Segments()) >= kBatches);
  CHECK(lone.files.open_files() <= open_before + storage::OpenSegments::kMax + 1);

  lone.files.SetHook([](const testing::FileCallInfo& info) {
    return info.call == testing::FileCall::kOpen ? ErrnoError("open", info.path, EMFILE) : absl::OkStatus();
  });
  CHECK(IsOutOfDescriptors(idle.log->repair()->Survey(skip).status()));
  // The cleaner now wants to copy the idle group's batches.
  REQUIRE(lone.Await([&](Done done) { busy.log->TrimPrefix({Epoch(1), Offset(kBatches)}, std::move(done)); }).ok());
  lone.executor.RunFor(absl::Seconds(5));
  CHECK(std::ssize(lone.Segments()) >= kBatches);
  lone.files.SetHook(nullptr);
  CHECK(lone.executor.RunUntilTrue([&] { return lone.Segments().size() < 10; }, absl::Seconds(30)));
  const LogSurvey survey = idle.log->repair()->Survey(skip).value();
  CHECK(survey.end == Offset(kBatches));
  CHECK(survey.gaps.empty());
}

TEST_CASE("Damage anywhere in the shared log costs only batches, which copies restore", "[multiraft][slow]") {
  constexpr int64_t kBatches = 40;
  LoneHost lone(3);
  {
    std::vector<GroupCatalog::Stores> groups;
    for (uint64_t group = 0; group < 3; ++group) groups.push_back(lone.Opened(group));
    for (int64_t offset = 0; offset < kBatches; ++offset) {
      for (uint64_t group = 0; group < 3; ++group) {
        StoreElectionState(*groups[group].votes, {.epoch = Epoch(static_cast<int32_t>(offset))},
                           [](const absl::Status&) {});
        REQUIRE(lone.Append(*groups[group].log, BatchOf(group, offset)).ok());
      }
    }
  }
  lone.Stop();
  const testing::SimDisk intact = lone.files.SaveDisk();
  const size_t length = GENERATE(size_t{1}, storage::kBlockBytes);
  int restored = 0;
  for (const std::string& path : lone.Segments()) {
    const size_t written = lone.files.Contents(path).find_last_not_of('\0');
    for (size_t at = storage::kBlockBytes; at <= written; at += length == 1 ? 997 : length) {
      INFO(length << " bytes at " << at << " of " << path);
      lone.files.LoadDisk(intact);
      std::string bytes = lone.files.Contents(path);
      for (size_t i = at; i < std::min(at + length, bytes.size()); ++i) bytes[i] ^= 0x55;
      lone.files.SetContents(path, bytes);
      REQUIRE(lone.Start() == absl::OkStatus());
      for (uint64_t group = 0; group < 3; ++group) {
        const GroupCatalog::Stores stores = lone.StoresOf(group);
        CHECK(LoadElectionState(*stores.votes).value().value().epoch == Epoch(kBatches - 1));
        const LogSurvey survey = stores.log->repair()->Survey([](const Batch&) { return absl::OkStatus(); }).value();
        CHECK(survey.end == Offset(kBatches));
        CHECK((length > 1 || survey.gaps.empty()));
        for (const LogGap& gap : survey.gaps) {
          CHECK(!stores.log->repair()->Fill({BatchOf(group, gap.begin.value(), 299)}).value());
          for (Offset offset = gap.begin; offset < gap.end; ++offset, ++restored) {
            CHECK(stores.log->repair()->Fill({BatchOf(group, offset.value())}).value());
          }
        }
        CHECK(stores.log->Open([](const Batch&) { return absl::OkStatus(); }).ok());
      }
      lone.Stop();
      lone.files.LoadDisk(intact);
    }
  }
  CHECK((length == 1 || restored >= 3 * kBatches));
}

TEST_CASE("A destroyed block keeps the batches that are intact", "[multiraft]") {
  LoneHost lone(1);
  {
    const GroupCatalog::Stores stores = lone.Opened(0);
    REQUIRE(lone.Append(*stores.log, BatchOf(0, 0)).ok());
  }
  lone.Stop();
  const std::string path = lone.Segments().back();
  std::string bytes = lone.files.Contents(path);
  const size_t batch_at = bytes.find(std::string(BatchOf(0, 0).bytes().view()));
  REQUIRE(batch_at != std::string::npos);
  bytes.replace(batch_at - kEntryHeaderBytes, kEntryHeaderBytes, kEntryHeaderBytes, 'x');
  lone.files.SetContents(path, bytes);

  REQUIRE(lone.Start() == absl::OkStatus());
  const GroupCatalog::Stores stores = lone.StoresOf(0);
  const LogSurvey survey = stores.log->repair()->Survey([](const Batch&) { return absl::OkStatus(); }).value();
  CHECK(survey.end == Offset(1));
  CHECK(survey.gaps.empty());
}

TEST_CASE("A host doesn't start if it can't tell what a lost segment held", "[multiraft]") {
  LoneHost lone(1);
  {
    const GroupCatalog::Stores stores = lone.Opened(0);
    for (int64_t offset = 0; offset < 60; ++offset) {
      REQUIRE(lone.Append(*stores.log, BatchOf(0, offset, 1000)).ok());
      lone.executor.RunFor(absl::Milliseconds(100));
    }
  }
  lone.Stop();
  REQUIRE(lone.files.Remove(lone.Segments().at(1)).ok());
  const absl::Status refusal = lone.Start();
  CHECK(ReasonOf(refusal) == Reason::kCorruption);
  CHECK(absl::StrContains(refusal.message(), "move the host's directory away"));
}

TEST_CASE("A file without a descriptor outlasts its removal and its replacement", "[multiraft]") {
  testing::SimFileSystem disk;
  SparingFiles files(&disk, 0);
  for (const char* name : {"/removed", "/replaced", "/new"}) {
    REQUIRE(files.Open(name, OpenMode::kCreate).value()->WriteAt(0, {name}).ok());
  }
  const auto removed = files.Open("/removed", OpenMode::kRead).value();
  const auto replaced = files.Open("/replaced", OpenMode::kRead).value();
  REQUIRE(files.Remove("/removed").ok());
  REQUIRE(files.Rename("/new", "/replaced").ok());
  std::string bytes;
  CHECK((removed->ReadAt(0, 100, &bytes).ok() && bytes == "/removed"));
  CHECK((replaced->ReadAt(0, 100, &bytes).ok() && bytes == "/replaced"));
}

TEST_CASE("A small message passes other groups' large ones, and the groups take turns", "[multiraft]") {
  SendQueue queue;
  const auto add = [&](uint64_t group, size_t bytes) {
    Parcel parcel{{.sender = {GroupNumber(group)}}};
    parcel.contents.head.resize(bytes);
    queue.Add(std::move(parcel));
  };
  uint64_t sequence = 0;
  std::string order;
  const auto send = [&] {
    while (queue.has_bundle()) {
      const std::string bundle = queue.Take(++sequence);
      absl::string_view contents;
      for (ByteReader in(absl::string_view(bundle).substr(BundleHeader::kBytes)); !in.AtEnd();) {
        absl::StrAppend(&order, TakeEnvelope(&in, NodeId(1), &contents).value().sender.cluster_id.value().low() - 1000);
      }
    }
    order += ' ';
    queue.Acknowledge(sequence);
  };
  for (int i = 0; i < 3; ++i) add(1, SendQueue::kWindowBytes);
  add(1, 10);
  add(2, SendQueue::kWindowBytes);
  add(3, 10);
  for (int i = 0; i < 5; ++i) send();
  CHECK(order == "13 1 2 1 1 ");
  CHECK(queue.waiting_bytes() == 0);
}

}  // namespace
}  // namespace quorate::multiraft
