// Tests a broker with several data directories. Each directory holds its own partitions and fails independently.
#include "broker/journal/routing_journal.h"

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/fixtures.h"

namespace quorate::journal {
namespace {

struct TwoDirectories {
  TwoDirectories() {
    REQUIRE(machine.files.CreateDirectories("/more").ok());
    REQUIRE(machine.files.SyncDirectory("/").ok());
  }
  // Starts the journal on existing directories, with a placement file. That file records which directory holds each
  // partition. It is stored in the metadata directory, /data.
  absl::Status Restart() {
    machine.options.create = false;
    return Start({kPath, "/more"}, {.placement_path = kPath, .required = kDirectory});
  }
  void FailCalls(const std::string& prefix, int error, std::optional<testing::FileCall> only = std::nullopt) {
    machine.files.SetHook([=](const testing::FileCallInfo& call) {
      const bool fails = absl::StartsWith(call.path, prefix) && only.value_or(call.call) == call.call;
      return fails ? ErrnoError("call", call.path, error) : absl::OkStatus();
    });
  }
  absl::Status Start(const std::vector<std::string>& paths = {kPath, "/more"}, RoutingOptions routing = {}) {
    machine.Stop();
    std::vector<JournalOptions> all(paths.size(), machine.options);
    for (size_t i = 0; i < paths.size(); ++i) {
      all[i].path = paths[i];
      if (paths[i] != kPath) all[i].directory_id = DirectoryId(Uuid(5, 6));
    }
    absl::StatusOr<std::unique_ptr<Journal>> opened =
        routing.placement_path.empty() ? Journal::OpenAll(all) : RoutingJournal::Open(all, std::move(routing));
    if (!opened.ok()) return opened.status();
    machine.journal = *std::move(opened);
    return absl::OkStatus();
  }
  void Fill(int from, int to) {
    for (int p = from; p < to; ++p) {
      REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
      REQUIRE(machine.Append(Key(p), MakeBatch(0, 1, 1, 100 + p)) == absl::OkStatus());
    }
  }
  std::vector<int> In(absl::string_view path) const {
    std::vector<int> partitions;
    for (const DirectoryState& directory : machine.journal->Directories()) {
      if (directory.path != path) continue;
      for (const KnownPartition& known : directory.partitions) partitions.push_back(known.key.partition);
    }
    return partitions;
  }
  void Register(int64_t epoch) {
    REQUIRE(machine.Call([&](auto done) { machine.journal->SetBrokerEpoch(epoch, std::move(done)); }).ok());
  }

  Machine machine;
};

TEST_CASE("OnSegmentLimitsSet reaches the journal of every directory", "[journal]") {
  TwoDirectories two;
  two.machine.options.waits_for_segment_limits = true;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);
  two.machine.journal->OnSegmentLimitsSet();
  two.machine.RunFor(absl::Seconds(15));
  CHECK(two.machine.files.Exists("/data/orders-0").value());
  CHECK(two.machine.files.Exists("/more/orders-1").value());
}

TEST_CASE("New partitions go to the emptiest directory, and are found again if the directories are reordered",
          "[journal]") {
  TwoDirectories two;
  Machine& machine = two.machine;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 4);
  CHECK(two.In("/more") == std::vector<int>{1, 3});
  for (const int p : {1, 3}) {
    REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(p), std::move(done)); }).ok());
  }
  two.Fill(4, 6);
  CHECK(two.In("/more") == std::vector<int>{4, 5});
  REQUIRE(two.Start({"/more", kPath}) == absl::OkStatus());
  std::vector<int> found;
  for (const KnownPartition& known : machine.journal->Partitions()) {
    found.push_back(known.key.partition);
    CHECK(machine.ReadAll(known.key, 0).value() == MakeBatch(0, 1, 1, 100 + known.key.partition));
  }
  CHECK(found == std::vector<int>{0, 2, 4, 5});
}

TEST_CASE("A directory that fails takes only its own partitions offline", "[journal]") {
  TwoDirectories two;
  Machine& machine = two.machine;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);
  machine.files.SetHook([](const testing::FileCallInfo& call) {
    return absl::StartsWith(call.path, kPath) ? MakeError(Reason::kStorage, Outcome::kUnknown, "EIO")
                                              : absl::OkStatus();
  });
  CHECK(ReasonOf(machine.Append(Key(0), MakeBatch(1, 1, 1, 10))) == Reason::kStorage);
  CHECK(ReasonOf(machine.journal->CheckAppendTo(Key(0))) == Reason::kStorage);
  CHECK(machine.journal->HasQueueSpace());
  CHECK(machine.Append(Key(1), MakeBatch(1, 1, 1, 10)) == absl::OkStatus());
  CHECK(machine.journal->CheckAppendTo(Key(2)) == absl::OkStatus());
  two.Fill(2, 4);
  CHECK(two.In("/more") == std::vector<int>{1, 2, 3});
  // The failed directory's partition isn't re-created in the other directory.
  CHECK_FALSE(machine.Create(Key(0)).ok());
  CHECK_FALSE(machine.journal->Directories().front().status.ok());
}

TEST_CASE("The partitions of a directory that fails at startup are offline until the directory works again",
          "[journal]") {
  TwoDirectories two;
  Machine& machine = two.machine;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);  // after Start(), the journal keeps no placement file, like an older release
  REQUIRE(two.Restart() == absl::OkStatus());
  two.Register(7);
  two.Fill(2, 6);
  REQUIRE(machine.Call([&](auto done) { machine.journal->Remove(Key(5), std::move(done)); }).ok());
  machine.Stop();
  two.FailCalls("/more", EIO);
  for (int start = 0; start < 2; ++start) {
    REQUIRE(two.Restart() == absl::OkStatus());
    CHECK(machine.journal->LastBrokerEpoch() == std::nullopt);
    two.Register(8 + start);
    CHECK(two.In("/more") == std::vector<int>{1, 3});
    CHECK(ReasonOf(machine.journal->Directories().back().status) == Reason::kStorage);
    CHECK((machine.journal->Has(Key(3)) && machine.journal->IsOffline(Key(3))));
    CHECK(ReasonOf(machine.Create(Key(3))) == Reason::kStorage);
    CHECK(ReasonOf(machine.Open(Key(3)).status()) == Reason::kStorage);
    CHECK(ReasonOf(machine.journal->CheckAppendTo(Key(3))) == Reason::kStorage);
    two.Fill(5 + start, 6 + start);
  }
  machine.files.SetHook(nullptr);
  REQUIRE(two.Restart() == absl::OkStatus());
  CHECK(machine.journal->LastBrokerEpoch() == 7);
  for (int p = 0; p < 7; ++p) CHECK(machine.ReadAll(Key(p), 0).value() == MakeBatch(0, 1, 1, 100 + p));
}

// The journal can start without a failed data directory only if the placement file says which partitions that directory
// holds. The metadata directory must always work.
TEST_CASE("A failed directory prevents startup if the placement file can't be trusted", "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start() == absl::OkStatus());
  REQUIRE(two.Restart() == absl::OkStatus());
  two.Register(7);
  two.Fill(0, 2);
  std::string dead = "/more";
  SECTION("an older release has run without updating the placement file") {
    REQUIRE(two.Start() == absl::OkStatus());
    two.Register(8);
  }
  SECTION("a write to the placement file has failed") {
    two.FailCalls("/data/quorate-placement", ENOSPC, testing::FileCall::kWrite);
    two.Fill(2, 4);
  }
  SECTION("the placement file is damaged") {
    const std::string path = "/data/quorate-placement";
    const uint64_t size = two.machine.files.Open(path, OpenMode::kRead).value()->Size().value();
    REQUIRE(two.machine.files.Open(path, OpenMode::kReadWrite).value()->WriteAt(size - 2, {"x"}).ok());
  }
  SECTION("the metadata directory's journal fails") { dead = "/data/quorate-catalog"; }
  two.machine.Stop();
  two.FailCalls(dead, EIO);
  CHECK(ErrnoOf(two.Restart()) == EIO);
  two.machine.files.SetHook(nullptr);
  CHECK(two.Restart() == absl::OkStatus());
}

TEST_CASE("A new partition opens only when the placement file lists it", "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start() == absl::OkStatus());
  REQUIRE(two.Restart() == absl::OkStatus());
  two.FailCalls("/data/quorate-placement", EIO);
  CHECK(ErrnoOf(two.machine.Create(Key(0))) == EIO);
  CHECK(ErrnoOf(two.machine.Open(Key(0)).status()) == EIO);
  two.machine.files.SetHook(nullptr);
  CHECK(two.machine.Open(Key(0)).ok());
  CHECK(ReadPlacement(&two.machine.files, kPath).value().partitions.contains(Key(0)));
}

TEST_CASE("If two directories hold the same partition, the empty copy is dropped", "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start({kPath}) == absl::OkStatus());
  REQUIRE(two.machine.Create(Key(0)) == absl::OkStatus());
  REQUIRE(two.Start({"/more"}) == absl::OkStatus());
  two.Fill(0, 1);
  REQUIRE(two.Start() == absl::OkStatus());
  CHECK(two.machine.ReadAll(Key(0), 0).value() == MakeBatch(0, 1, 1, 100));
  CHECK(two.In(kPath).empty());
}

TEST_CASE("The records of an unmounted directory aren't reported as damaged", "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);
  two.machine.Settle();
  REQUIRE(two.Start() == absl::OkStatus());
  two.FailCalls("/more", ENOENT);
  const absl::Status read = two.machine.Read(Key(1), 0, 1 << 20).status();
  CHECK((!read.ok() && ReasonOf(read) != Reason::kCorruption));
  two.machine.RunFor(absl::Minutes(2));
  CHECK(two.machine.journal->DamagedRanges(Key(1)).empty());
  CHECK(two.machine.journal->IsOffline(Key(1)));
}

TEST_CASE("A directory with a hanging write reports the hang, and gets no new partition", "[journal]") {
  TwoDirectories two;
  Machine& machine = two.machine;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);
  absl::Status while_hung;
  machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call != testing::FileCall::kSync || !while_hung.ok()) return absl::OkStatus();
    machine.clock.Advance(absl::Seconds(6));
    while_hung = machine.journal->Directories().front().status;
    machine.journal->Create(Key(2), "orders", [](const absl::Status& /*status*/) {});
    return absl::OkStatus();
  });
  REQUIRE(machine.Append(Key(0), MakeBatch(1, 1, 1, 10)) == absl::OkStatus());
  machine.files.SetHook(nullptr);
  REQUIRE(machine.Append(Key(2), MakeBatch(0, 1, 1, 10)) == absl::OkStatus());
  CHECK(while_hung.message() == "a write hangs");
  CHECK(two.In("/more") == std::vector<int>{1, 2});
  CHECK(machine.journal->Directories().front().status == absl::OkStatus());
}

TEST_CASE("The oldest broker epoch of all directories is reported, and a duplicate partition prevents startup",
          "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start({kPath}) == absl::OkStatus());
  two.Register(7);
  REQUIRE(two.Start() == absl::OkStatus());
  CHECK(two.machine.journal->LastBrokerEpoch() == std::nullopt);
  two.Register(8);
  two.Fill(0, 2);
  REQUIRE(two.Start({kPath}) == absl::OkStatus());
  two.Register(9);
  REQUIRE(two.Start() == absl::OkStatus());
  CHECK(two.machine.journal->LastBrokerEpoch() == 8);
  REQUIRE(two.Start({kPath}) == absl::OkStatus());
  two.Fill(1, 2);
  CHECK(absl::StrContains(two.Start().message(), "orders-1 is both in /data and in /more"));
}

TEST_CASE("Stray partitions are set aside and later deleted in each directory", "[journal]") {
  TwoDirectories two;
  Machine& machine = two.machine;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 3);
  std::optional<absl::Status> set_aside;
  machine.journal->SetAside({Key(0), Key(1)}, [&](absl::Status status) { set_aside = std::move(status); });
  machine.RunFor(absl::Seconds(5));
  REQUIRE(set_aside == absl::OkStatus());
  CHECK(machine.journal->Partitions().size() == 1);
  std::vector<std::string> paths;
  const auto is_due = [&](const PartitionKey& /*key*/, const std::string& path) {
    paths.push_back(path.substr(0, path.find('.')));
    return true;
  };
  REQUIRE(machine.Call([&](auto done) { machine.journal->SweepStrays(is_due, std::move(done)); }).ok());
  CHECK(paths == std::vector<std::string>{"/data/orders-0", "/more/orders-1"});
}

TEST_CASE("While several directories close, one directory's callback may call into another directory", "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);
  Journal* journal = two.machine.journal.get();
  std::optional<absl::Status> last;
  journal->StartEpoch(Key(1), Epoch(2), [&](const absl::Status& /*status*/) {
    journal->StartEpoch(Key(0), Epoch(2), [&](absl::Status status) { last = std::move(status); });
  });
  two.machine.Stop();
  CHECK(ReasonOf(last.value()) == Reason::kShuttingDown);
}

TEST_CASE("a quiet directory doesn't keep the frames that it shares with a busy directory in memory", "[journal]") {
  TwoDirectories two;
  REQUIRE(two.Start() == absl::OkStatus());
  two.Fill(0, 2);
  int64_t offset = 1;
  // Appends one batch to each directory. Both batches are in the same frame, which the function returns.
  const auto append = [&](int first_size, int second_size) {
    const std::string first = MakeBatch(offset, 1, 1, first_size);
    const BufferSlice frame = ToPiece(first + MakeBatch(offset, 1, 1, second_size));
    ++offset;
    for (const int p : {0, 1}) {
      const absl::string_view batch = p == 0 ? frame.memory.substr(0, first.size()) : frame.memory.substr(first.size());
      const std::vector<PartitionAppend> appends = {{Key(p), {{frame.owner, batch}}, Offset(0)}};
      REQUIRE(two.machine.Call([&](auto done) { two.machine.journal->Append(appends, std::move(done)); }).ok());
    }
    return std::weak_ptr<const void>(frame.owner);
  };
  const int quiet = GENERATE(0, 1);
  std::vector<std::weak_ptr<const void>> frames(50);
  for (auto& frame : frames) frame = quiet == 0 ? append(100, 10'000) : append(10'000, 100);
  CHECK(std::ranges::count_if(frames, [](const auto& frame) { return !frame.expired(); }) <= 16);
  CHECK(two.machine.journal->ReadTail(Key(quiet), Offset(1), 1 << 20).value().size() == 50);

  // Equally busy directories copy nothing.
  for (int i = 0; i < 5; ++i) append(10'000, 10'000);
  const std::shared_ptr<const void> frame = append(10'000, 10'000).lock();
  for (const int p : {0, 1}) {
    CHECK(two.machine.journal->ReadTail(Key(p), Offset(offset - 1), 1 << 20).value().at(0).owner == frame);
  }
}

}  // namespace
}  // namespace quorate::journal
