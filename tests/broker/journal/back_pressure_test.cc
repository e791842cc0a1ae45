// Tests back pressure on producers. Batches go first to the journal, a shared write-ahead log. A background task, the
// settler, later copies them into the partitions' segments; this is called write-back. If producers are faster than the
// settler, the journal must slow them down smoothly, without long stalls. All times are virtual.
#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"

namespace quorate::journal {
namespace {

// Gives the settler its own executor. After each segment write, that executor stays busy for the time that the write
// would take at `bytes_per_second`.
class SlowSettler final : public ExecutorFactory {
 public:
  SlowSettler(Machine* machine, double bytes_per_second)
      : machine_(machine), executor_(&machine->clock), executors_(&executor_) {
    machine->options.executors = this;
    machine->files.SetHook([this, bytes_per_second](const testing::FileCallInfo& call) {
      if (call.call == testing::FileCall::kWrite && absl::EndsWith(call.path, ".log")) {
        busy_until_ = busy_until_ + absl::Seconds(static_cast<double>(call.length) / bytes_per_second);
      }
      return absl::OkStatus();
    });
  }
  ~SlowSettler() override { machine_->Stop(); }

  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return (name == "quorate-settle" ? executors_ : machine_->executors).MakeSerial(name);
  }
  void Run() {
    while (busy_until_ <= machine_->clock.Now()) {
      busy_until_ = machine_->clock.Now();
      if (!executor_.RunOne()) break;
    }
  }
  void RunOne() { executor_.RunOne(); }

 private:
  Machine* const machine_;
  testing::ManualExecutor executor_;
  testing::ManualExecutorFactory executors_;
  Instant busy_until_;
};

TEST_CASE("Producers that outpace the write-back to segments are slowed to its rate, without a stall", "[journal]") {
  constexpr int kBusyPartitions = 8;
  constexpr size_t kValueBytes = 64u << 10;
  constexpr double kSettlerRate = 64e6;
  constexpr int kMilliseconds = 1500;
  Machine machine;
  machine.options.journal_bytes = 32u << 20;
  machine.options.segment_bytes = 2u << 20;
  machine.options.scrub_bytes_per_second = 0;
  SlowSettler settler(&machine, kSettlerRate);
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < kBusyPartitions; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());

  int batches = 0;
  int last_append = 0;
  int longest_wait = 0;
  bool is_waiting = false;
  std::string batch = MakeBatch(0, 1, 1, kValueBytes);
  for (int now = 0; now < kMilliseconds; ++now) {
    // The producers offer twice the settler's rate.
    for (int i = 0; i < 2 && !is_waiting; ++i) {
      if (!machine.journal->HasQueueSpace()) {
        is_waiting = true;
        machine.journal->WhenQueueSpace([&] { is_waiting = false; });
        break;
      }
      wire::SetBaseOffset(batches / kBusyPartitions, batch.data());
      REQUIRE(machine.Append(Key(batches++ % kBusyPartitions), batch) == absl::OkStatus());
      last_append = now;
    }
    longest_wait = std::max(longest_wait, now - last_append);
    settler.Run();
    machine.RunFor(absl::Milliseconds(1));
  }
  CHECK(longest_wait <= 20);
  CHECK(static_cast<double>(batches * kValueBytes) >= kSettlerRate * kMilliseconds / 1000);
  machine.Stop();
}

TEST_CASE("A full journal frees space without waiting for another append", "[journal]") {
  Machine machine;
  SlowSettler settler(&machine, 1e9);
  REQUIRE(machine.Start() == absl::OkStatus());
  REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  for (int round = 0; round < 3; ++round) {
    int64_t end = machine.Open(Key(0)).value().end.value();
    while (machine.journal->HasQueueSpace()) {
      REQUIRE(end < 1000);
      // Each append is committed alone, and so takes a whole block of the journal.
      REQUIRE(machine.Append(Key(0), MakeBatch(end, 1, 1, 10), end) == absl::OkStatus());
      ++end;
    }
    bool has_free_space = false;
    machine.journal->WhenQueueSpace([&] { has_free_space = true; });
    for (int i = 0; i < 500; ++i) {
      settler.Run();
      machine.RunFor(absl::Milliseconds(10));
    }
    CHECK(has_free_space);
    CHECK(machine.journal->HasQueueSpace());
  }
}

TEST_CASE("A stray partition is set aside while another partition gets an append during every sync", "[journal]") {
  Machine machine;
  SlowSettler settler(&machine, 1e9);
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < 2; ++p) REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
  const std::string stray = MakeBatch(0, 1, 1, 100);
  REQUIRE(machine.Append(Key(0), stray) == absl::OkStatus());
  std::string busy;
  int64_t end = 0;
  const auto append = [&] {
    const std::string batch = MakeBatch(end++, 1, 1, 100);
    busy += batch;
    REQUIRE(machine.Append(Key(1), batch) == absl::OkStatus());
  };
  append();
  const Instant began = machine.clock.Now();
  const Instant appends_until = began + absl::Seconds(20);
  std::optional<absl::Status> set_aside;
  machine.files.SetHook([&](const testing::FileCallInfo& call) {
    const bool writes_segment = call.call == testing::FileCall::kWrite && call.path.ends_with(".log");
    const bool syncs = call.call == testing::FileCall::kSyncAll;
    if (syncs) machine.clock.Advance(absl::Milliseconds(250));
    if ((writes_segment || syncs) && machine.clock.Now() < appends_until) append();
    return absl::OkStatus();
  });
  machine.journal->SetAside({Key(0)}, [&](absl::Status status) { set_aside = std::move(status); });
  while (!set_aside.has_value() && machine.clock.Now() < appends_until) {
    settler.RunOne();
    machine.RunFor(absl::Milliseconds(1));
  }
  machine.files.SetHook(nullptr);
  CHECK(machine.clock.Now() - began < absl::Seconds(6));
  REQUIRE(set_aside == absl::OkStatus());
  const std::string directory = JoinPath(kPath, StrayDirectoryName("orders", Key(0), 0));
  CHECK(machine.files.Contents(JoinPath(directory, "00000000000000000000.log")) == stray);
  CHECK(machine.ReadAll(Key(1), 0).value() == busy);
}

TEST_CASE("Write-back of a backlog stops at its time limit, and the next call continues it", "[journal]") {
  constexpr int kPartitions = 12;
  Machine machine;
  REQUIRE(machine.Start() == absl::OkStatus());
  const std::string batch = MakeBatch(0, 1, 1, 100);
  for (int p = 0; p < kPartitions; ++p) {
    REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
    REQUIRE(machine.Append(Key(p), batch) == absl::OkStatus());
  }
  machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kWrite && call.path.ends_with(".log")) machine.clock.Advance(absl::Seconds(1));
    return absl::OkStatus();
  });
  const auto within_limit = [&](auto call) {
    const Instant began = machine.clock.Now();
    std::optional<absl::Status> result;
    call([&](absl::Status status) { result = std::move(status); });
    REQUIRE(machine.executor.RunUntilTrue([&] { return result.has_value(); }, absl::Minutes(1)));
    CHECK(machine.clock.Now() - began < absl::Seconds(6));
    return *result;
  };
  SECTION("at shutdown") {
    CHECK(within_limit([&](auto done) { machine.journal->Settle(absl::Seconds(5), std::move(done)); }).ok());
    machine.Stop();
    REQUIRE(machine.Start() == absl::OkStatus());
    for (int p = 0; p < kPartitions; ++p) CHECK(machine.ReadAll(Key(p), 0).value() == batch);
  }
  SECTION("for a stray partition at the end of the backlog") {
    const auto set_aside = [&](auto done) { machine.journal->SetAside({Key(kPartitions - 1)}, std::move(done)); };
    for (int i = 0; i < 2; ++i) CHECK(ReasonOf(within_limit(set_aside)) == Reason::kOverloaded);
    CHECK(within_limit(set_aside) == absl::OkStatus());
  }
  machine.files.SetHook(nullptr);
}

// 600 partitions with one batch each. The write-back starts once the batches are old enough, and the constructor
// returns a few seconds later. The write-back creates each partition's directory, so `directories` shows its progress.
// Creating a directory takes 1 ms.
struct QuietPartitions {
  static constexpr size_t kCount = 600;

  explicit QuietPartitions(absl::Duration journal_retention = absl::InfiniteDuration()) {
    machine.options.segment_bytes = 2u << 20;
    machine.options.journal_bytes = 16u << 20;
    machine.options.journal_retention = journal_retention;
    machine.options.open_files = 40;
    machine.options.scrub_bytes_per_second = 0;
    REQUIRE(machine.Start() == absl::OkStatus());
    machine.files.SetHook([this](const testing::FileCallInfo& call) {
      if (call.call == testing::FileCall::kCreateDirectories && directories.emplace(call.path).second) {
        machine.clock.Advance(absl::Milliseconds(1));
      }
      return absl::OkStatus();
    });
    for (int p = 0; p < static_cast<int>(kCount); ++p) {
      machine.journal->Create(Key(p), "orders", [](const absl::Status&) {});
      machine.journal->Append({{Key(p), {ToPiece(MakeBatch(0, 1, 1, 100))}, Offset(1)}}, [](const absl::Status&) {});
    }
    machine.RunFor(absl::Seconds(14));
  }

  std::set<std::string> directories;
  Machine machine;
};

TEST_CASE("Write-back to segments takes pauses while it isn't urgent", "[journal]") {
  QuietPartitions quiet;
  Machine& machine = quiet.machine;
  CHECK(!quiet.directories.empty());
  CHECK(quiet.directories.size() < QuietPartitions::kCount / 4);
  SECTION("every partition is written back eventually") { machine.RunFor(absl::Seconds(30)); }
  SECTION("a shutdown skips the pauses") { machine.Settle(); }
  SECTION("the pauses are skipped when the journal fills up") {
    for (int offset = 1; offset <= 9; ++offset) {
      REQUIRE(machine.Append(Key(0), MakeBatch(offset, 1, 1, 512u << 10)) == absl::OkStatus());
    }
    machine.RunFor(absl::Seconds(2));
  }
  CHECK(quiet.directories.size() == QuietPartitions::kCount);
}

TEST_CASE("Write-back to segments skips its pauses when batches reach the journal's retention time", "[journal]") {
  QuietPartitions quiet(/*journal_retention=*/absl::Seconds(15));
  CHECK(quiet.directories.size() < QuietPartitions::kCount / 4);
  quiet.machine.RunFor(absl::Seconds(4));
  CHECK(quiet.directories.size() == QuietPartitions::kCount);
}

// The pauses let syncs run between the deletions.
TEST_CASE("The journal pauses between slow segment deletions only while it has enough disk space", "[journal]") {
  constexpr int kPartitions = 4;
  static constexpr absl::Duration kDeletion = absl::Milliseconds(50);
  Machine machine;
  machine.options.reserve_bytes = 1u << 20;
  REQUIRE(machine.Start() == absl::OkStatus());
  for (int p = 0; p < kPartitions; ++p) {
    REQUIRE(machine.Create(Key(p)) == absl::OkStatus());
    machine.journal->SetSegmentLimits(Key(p), {.segment_bytes = 1500});
    for (int i = 0; i < 2; ++i) REQUIRE(machine.Append(Key(p), MakeBatch(i, 1, 1, 1000), i + 1) == absl::OkStatus());
  }
  machine.Settle();
  const bool is_short = GENERATE(false, true);
  if (is_short) machine.files.SetQuotaBytes(machine.files.TotalBytes() + (800u << 10));
  std::vector<Instant> deletions;
  machine.files.SetHook([&](const testing::FileCallInfo& call) {
    if (call.call == testing::FileCall::kRemove && call.path.ends_with("00000000000000000000.log")) {
      deletions.push_back(machine.clock.Now());
      machine.clock.Advance(kDeletion);
    }
    return absl::OkStatus();
  });
  for (int p = 0; p < kPartitions; ++p) {
    machine.journal->AdvanceLogStart(Key(p), Offset(1), [](const absl::Status& status) { CHECK(status.ok()); });
  }
  machine.RunFor(absl::Seconds(20));
  machine.files.SetHook(nullptr);
  REQUIRE(deletions.size() == kPartitions);
  for (size_t i = 1; i < deletions.size(); ++i)
    CHECK(deletions[i] - deletions[i - 1] == (is_short ? 1 : 4) * kDeletion);
}

}  // namespace
}  // namespace quorate::journal
