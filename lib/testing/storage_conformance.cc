#include "quorate/testing/storage_conformance.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/xoshiro.h"
#include "quorate/status.h"
#include "testing/conformance_support.h"
#include "testing/trial/cases.h"

namespace quorate::testing {

// ---- Support --------------------------------------------------------------------------------------------------------
//
// What the cases of the log store's conformance suite have in common: batches to append, and each call as one that
// waits.

// The text of a batch's only record tells which batch it is.
inline Batch MakeBatch(const LogStoreFixture& fixture, Offset base, Epoch epoch, std::string text, int records = 1) {
  Batch::Header header;
  header.base_offset = base;
  header.epoch = epoch;
  header.cluster_hash = fixture.cluster_hash();
  const std::vector<absl::string_view> views(records, text);
  return Batch::Make(header, views).value();
}

inline bool SameBytes(const std::vector<Batch>& a, const std::vector<Batch>& b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](const Batch& x, const Batch& y) { return x.bytes().view() == y.bytes().view(); });
}

inline std::string Describe(const std::vector<Batch>& batches) {
  std::string out = absl::StrCat(batches.size(), " batches:");
  for (const Batch& batch : batches) {
    absl::StrAppend(&out, " [", batch.base_offset().value(), ",", batch.end_offset().value(), ")@",
                    batch.epoch().value());
  }
  return out;
}

inline absl::StatusOr<Offset> Append(LogStoreFixture& fixture, LogStore& log, std::vector<Batch> batches) {
  Waiter<absl::StatusOr<Offset>> waiter;
  log.Append(std::move(batches), waiter.Done());
  fixture.RunUntil([&] { return waiter.done(); });
  return waiter.result();
}

inline absl::Status Truncate(LogStoreFixture& fixture, LogStore& log, Offset end) {
  Waiter<absl::Status> waiter;
  log.TruncateSuffix(end, waiter.Done());
  fixture.RunUntil([&] { return waiter.done(); });
  return waiter.result();
}

inline absl::Status Trim(LogStoreFixture& fixture, LogStore& log, LogPosition start) {
  Waiter<absl::Status> waiter;
  log.TrimPrefix(start, waiter.Done());
  fixture.RunUntil([&] { return waiter.done(); });
  return waiter.result();
}

inline absl::Status Reset(LogStoreFixture& fixture, LogStore& log, LogPosition start) {
  Waiter<absl::Status> waiter;
  log.ResetTo(start, waiter.Done());
  fixture.RunUntil([&] { return waiter.done(); });
  return waiter.result();
}

inline absl::StatusOr<std::vector<Batch>> Read(LogStoreFixture& fixture, LogStore& log, Offset from, size_t max_bytes) {
  Waiter<absl::StatusOr<std::vector<Batch>>> waiter;
  log.Read(from, max_bytes, waiter.Done());
  fixture.RunUntil([&] { return waiter.done(); });
  return waiter.result();
}

// Opens the log and checks that it begins at `start` and holds exactly `expected`.
inline absl::Status OpenExpecting(LogStore& log, const std::vector<Batch>& expected, LogPosition start = {}) {
  std::vector<Batch> visited;
  absl::StatusOr<LogBounds> bounds = log.Open([&](const Batch& batch) {
    visited.push_back(batch);
    return absl::OkStatus();
  });
  QUORATE_EXPECT_OK(bounds.status());
  QUORATE_EXPECT(SameBytes(visited, expected), "Open visited ", Describe(visited), " instead of ", Describe(expected));
  QUORATE_EXPECT(bounds->start == start, "it begins at ", bounds->start.end.value(), " behind epoch ",
                 bounds->start.epoch.value());
  const LogPosition end = expected.empty() ? start : LogPosition{expected.back().epoch(), expected.back().end_offset()};
  QUORATE_EXPECT(bounds->end == end, "it ends at ", bounds->end.end.value(), " in epoch ", bounds->end.epoch.value());
  QUORATE_EXPECT(!log.lost_end().has_value(),
                 "nothing was lost, and a node that believes so never stands for election");
  return absl::OkStatus();
}

// The parts of the suite.
std::vector<ConformanceCase<LogStoreFixture>> LogTrimConformance();
std::vector<ConformanceCase<LogStoreFixture>> LogModelConformance();

// ---- Against a model ------------------------------------------------------------------------------------------------

namespace {

// Random calls against a vector, with restarts. The seed is fixed: the same calls for every adapter.
class ModelRun {
 public:
  explicit ModelRun(LogStoreFixture& fixture, uint64_t seed) : fixture_(fixture), random_(seed) {}

  absl::Status Run() {
    log_ = fixture_.Make();
    QUORATE_EXPECT_OK(OpenExpecting(*log_, {}));
    for (int step = 0; step < 200; ++step) {
      const uint64_t dice = random_.Below(100);
      absl::Status status = dice < 55   ? AppendSome()
                            : dice < 65 ? TruncateSome()
                            : dice < 70 ? TrimSome()
                            : dice < 71 ? ResetSome()
                            : dice < 95 ? ReadSome()
                                        : Restart();
      QUORATE_EXPECT(status.ok(), "step ", step, ": ", status.ToString());
    }
    return Restart();
  }

 private:
  LogPosition End() const {
    return model_.empty() ? start_ : LogPosition{model_.back().epoch(), model_.back().end_offset()};
  }

  absl::Status AppendSome() {
    std::vector<Batch> batches;
    for (uint64_t i = random_.Below(5); i > 0; --i) {
      const Epoch epoch = End().epoch + static_cast<int32_t>(random_.Below(10) == 0);
      const size_t size = random_.Below(random_.Below(4) == 0 ? 5000 : 50);
      std::string text(size, static_cast<char>('a' + random_.Below(26)));
      model_.push_back(MakeBatch(fixture_, End().end, epoch, std::move(text), 1 + static_cast<int>(random_.Below(3))));
      batches.push_back(model_.back());
    }
    absl::StatusOr<Offset> end = Append(fixture_, *log_, std::move(batches));
    QUORATE_EXPECT(end.ok() && *end == End().end, end.status().ToString());
    return absl::OkStatus();
  }

  absl::Status TruncateSome() {
    const size_t keep = model_.size() - std::min<size_t>(model_.size(), random_.Below(random_.Below(8) == 0 ? 100 : 6));
    model_.resize(keep);
    return Truncate(fixture_, *log_, End().end);
  }

  absl::Status TrimSome() {
    const size_t count = random_.Below(std::min<size_t>(model_.size(), 20) + 1);
    if (count > 0) start_ = LogPosition{model_[count - 1].epoch(), model_[count - 1].end_offset()};
    model_.erase(model_.begin(), model_.begin() + static_cast<ptrdiff_t>(count));
    return Trim(fixture_, *log_, start_);
  }

  // As a snapshot does it: ahead of the log, or into the middle of one that conflicts with it.
  absl::Status ResetSome() {
    const Offset end = End().end;
    start_.end = random_.Below(2) == 0 ? end + static_cast<int64_t>(random_.Below(100))
                                       : start_.end + static_cast<int64_t>(random_.Below(1 + (end - start_.end)));
    start_.epoch = End().epoch + 1;
    model_.clear();
    return Reset(fixture_, *log_, start_);
  }

  absl::Status ReadSome() {
    if (start_.end > Offset(0)) {
      const absl::Status below = Read(fixture_, *log_, start_.end - 1, 1000).status();
      QUORATE_EXPECT(absl::IsOutOfRange(below), "read below the start: ", below.ToString());
    }
    if (model_.empty()) return absl::OkStatus();
    const size_t from = random_.Below(model_.size());
    const size_t max_bytes = random_.Below(20'000);
    std::vector<Batch> expected;
    size_t bytes = 0;
    for (size_t i = from; i < model_.size(); ++i) {
      bytes += model_[i].size();
      if (!expected.empty() && bytes > max_bytes) break;
      expected.push_back(model_[i]);
    }
    absl::StatusOr<std::vector<Batch>> got = Read(fixture_, *log_, model_[from].base_offset(), max_bytes);
    QUORATE_EXPECT_OK(got.status());
    QUORATE_EXPECT(SameBytes(*got, expected), "read ", Describe(*got), " instead of ", Describe(expected));
    return absl::OkStatus();
  }

  absl::Status Restart() {
    if (!fixture_.survives_restart()) return absl::OkStatus();
    log_.reset();
    log_ = fixture_.Make();
    return OpenExpecting(*log_, model_, start_);
  }

  LogStoreFixture& fixture_;
  Xoshiro random_;
  std::unique_ptr<LogStore> log_;
  LogPosition start_;
  std::vector<Batch> model_;  // from start_ on
};

}  // namespace

std::vector<ConformanceCase<LogStoreFixture>> LogModelConformance() {
  std::vector<ConformanceCase<LogStoreFixture>> cases;
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    cases.push_back({absl::StrCat("random calls against a model, seed ", seed),
                     [seed](LogStoreFixture& fixture) { return ModelRun(fixture, seed).Run(); }});
  }
  return cases;
}

// ---- Trimming -------------------------------------------------------------------------------------------------------
//
// The beginning of a log moves: TrimPrefix and ResetTo (rules R-03, M-22).

namespace {

// Batches of three records each, in epochs 1, 1, 2, 2, 3, 3 and so on.
std::vector<Batch> Threes(const LogStoreFixture& fixture, int64_t count, size_t bytes = 20) {
  std::vector<Batch> out;
  for (int64_t i = 0; i < count; ++i) {
    const Epoch epoch(static_cast<int32_t>(1 + i / 2));
    out.push_back(MakeBatch(fixture, Offset(3 * i), epoch, std::string(bytes, static_cast<char>('a' + i % 26)), 3));
  }
  return out;
}

LogPosition EndOf(const Batch& batch) { return LogPosition{batch.epoch(), batch.end_offset()}; }

std::vector<Batch> From(const std::vector<Batch>& batches, size_t first) {
  return std::vector<Batch>(batches.begin() + static_cast<ptrdiff_t>(first), batches.end());
}

absl::Status TrimForgets(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  // Large enough for many segments of small size, and small enough for few of large size.
  const std::vector<Batch> batches = Threes(fixture, 60, 2000);
  QUORATE_EXPECT_OK(Append(fixture, *log, batches).status());
  for (size_t kept : {1, 2, 7, 30, 31, 59}) {
    const LogPosition start = EndOf(batches[kept - 1]);
    QUORATE_EXPECT_OK(Trim(fixture, *log, start));
    QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, start.end - 3, 1).status()), "below ", start.end.value());
    absl::StatusOr<std::vector<Batch>> rest = Read(fixture, *log, start.end, 1u << 30);
    QUORATE_EXPECT(rest.ok() && SameBytes(*rest, From(batches, kept)), rest.status().ToString());
    if (!fixture.survives_restart()) continue;
    log.reset();
    log = fixture.Make();
    QUORATE_EXPECT_OK(OpenExpecting(*log, From(batches, kept), start));
  }
  const Batch more = MakeBatch(fixture, batches.back().end_offset(), batches.back().epoch(), "goes on");
  absl::StatusOr<Offset> end = Append(fixture, *log, {more});
  QUORATE_EXPECT(end.ok() && *end == more.end_offset(), end.status().ToString());
  return absl::OkStatus();
}

absl::Status TrimOfAll(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const std::vector<Batch> batches = Threes(fixture, 4);
  QUORATE_EXPECT_OK(Append(fixture, *log, batches).status());
  const LogPosition start = EndOf(batches.back());
  QUORATE_EXPECT_OK(Trim(fixture, *log, start));
  QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, start.end, 1).status()), "the log is empty");
  if (fixture.survives_restart()) {
    log.reset();
    log = fixture.Make();
    QUORATE_EXPECT_OK(OpenExpecting(*log, {}, start));
  }
  // It still knows where it is, and in which epoch.
  QUORATE_EXPECT_OK(Truncate(fixture, *log, start.end));
  QUORATE_EXPECT(!Append(fixture, *log, {MakeBatch(fixture, Offset(0), start.epoch, "from the start")}).ok(), "");
  QUORATE_EXPECT(!Append(fixture, *log, {MakeBatch(fixture, start.end, Epoch(1), "older epoch")}).ok(), "");
  const Batch next = MakeBatch(fixture, start.end, start.epoch, "next");
  QUORATE_EXPECT_OK(Append(fixture, *log, {next}).status());
  if (!fixture.survives_restart()) return absl::OkStatus();
  log.reset();
  log = fixture.Make();
  return OpenExpecting(*log, {next}, start);
}

absl::Status TrimRefusals(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const std::vector<Batch> batches = Threes(fixture, 6);
  QUORATE_EXPECT_OK(Append(fixture, *log, batches).status());
  const LogPosition start = EndOf(batches[2]);
  QUORATE_EXPECT_OK(Trim(fixture, *log, start));
  for (LogPosition wrong : {LogPosition{Epoch(2), Offset(11)},  // inside a batch
                            LogPosition{Epoch(3), Offset(21)},  // behind the end
                            LogPosition{Epoch(7), Offset(12)},  // another epoch than the record before it
                            LogPosition{Epoch(1), Offset(15)}}) {
    const absl::Status status = Trim(fixture, *log, wrong);
    QUORATE_EXPECT(ReasonOf(status) == Reason::kInvalidArgument, wrong.end.value(), ": ", status.ToString());
  }
  // At or below the start nothing changes, whatever it is.
  for (int64_t below : {0, 3, 5, 9}) QUORATE_EXPECT_OK(Trim(fixture, *log, LogPosition{Epoch(9), Offset(below)}));
  QUORATE_EXPECT(!Truncate(fixture, *log, Offset(6)).ok(), "6 is below the start");
  absl::StatusOr<std::vector<Batch>> rest = Read(fixture, *log, start.end, 1u << 20);
  QUORATE_EXPECT(rest.ok() && SameBytes(*rest, From(batches, 3)), rest.status().ToString());
  QUORATE_EXPECT_OK(Truncate(fixture, *log, start.end));
  if (!fixture.survives_restart()) return absl::OkStatus();
  log.reset();
  log = fixture.Make();
  return OpenExpecting(*log, {}, start);
}

absl::Status ResetReplaces(LogStoreFixture& fixture) {
  // Ahead of the log; at its end; into its middle, at a boundary and not at one; at its start.
  for (int64_t at : {1000, 120, 60, 61, 0}) {
    std::unique_ptr<LogStore> log = fixture.Make();
    QUORATE_EXPECT_OK(log->Open([](const Batch&) { return absl::OkStatus(); }).status());
    QUORATE_EXPECT_OK(Reset(fixture, *log, LogPosition{Epoch(0), Offset(0)}));
    QUORATE_EXPECT_OK(Append(fixture, *log, Threes(fixture, 40, 1000)).status());
    const LogPosition start{Epoch(50), Offset(at)};
    QUORATE_EXPECT_OK(Reset(fixture, *log, start));
    QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, start.end, 1).status()), "the log is empty");
    QUORATE_EXPECT(!Append(fixture, *log, {MakeBatch(fixture, start.end, Epoch(49), "older")}).ok(), "");
    const std::vector<Batch> next = {MakeBatch(fixture, start.end, Epoch(50), "a", 2),
                                     MakeBatch(fixture, start.end + 2, Epoch(51), "b")};
    if (fixture.survives_restart()) {
      log.reset();
      log = fixture.Make();
      QUORATE_EXPECT_OK(OpenExpecting(*log, {}, start));
    }
    QUORATE_EXPECT_OK(Append(fixture, *log, next).status());
    absl::StatusOr<std::vector<Batch>> all = Read(fixture, *log, start.end, 1u << 20);
    QUORATE_EXPECT(all.ok() && SameBytes(*all, next), all.status().ToString());
    QUORATE_EXPECT(at == 0 || absl::IsOutOfRange(Read(fixture, *log, Offset(0), 1).status()), "nothing of the old log");
    if (!fixture.survives_restart()) continue;
    log.reset();
    log = fixture.Make();
    QUORATE_EXPECT_OK(OpenExpecting(*log, next, start));
  }
  return absl::OkStatus();
}

absl::Status OrderedWithAppends(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  std::mutex mutex;
  std::vector<std::string> problems;
  std::atomic<int> count{0};
  const auto note = [&](const char* what, const absl::Status& status) {
    std::lock_guard<std::mutex> lock(mutex);
    if (!status.ok()) problems.push_back(absl::StrCat(what, ": ", status.ToString()));
    ++count;
  };
  // All at once: each finds the log as the calls before it have left it.
  const std::vector<Batch> batches = Threes(fixture, 6);
  log->Append(batches, [&](const absl::StatusOr<Offset>& end) { note("append", end.status()); });
  log->TrimPrefix(EndOf(batches[3]), [&](const absl::Status& status) { note("trim", status); });
  log->Read(Offset(12), 1, [&](const auto& read) { note("read", read.status()); });
  log->ResetTo(LogPosition{Epoch(4), Offset(100)}, [&](const absl::Status& status) { note("reset", status); });
  const Batch last = MakeBatch(fixture, Offset(100), Epoch(4), "last");
  log->Append({last}, [&](const absl::StatusOr<Offset>& end) { note("append behind", end.status()); });
  log->TrimPrefix(EndOf(last), [&](const absl::Status& status) { note("trim behind", status); });
  QUORATE_EXPECT(fixture.RunUntil([&] { return count == 6; }), count.load(), " callbacks of 6");
  std::lock_guard<std::mutex> lock(mutex);
  QUORATE_EXPECT(problems.empty(), problems.front());
  return absl::OkStatus();
}

absl::Status DestructionCompletesThem(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  std::atomic<int> count{0};
  const auto callback = [&](const absl::Status&) { ++count; };
  for (int i = 0; i < 10; ++i) {
    log->ResetTo(LogPosition{Epoch(1), Offset(i)}, callback);
    log->TrimPrefix(LogPosition{Epoch(1), Offset(i)}, callback);
  }
  log.reset();
  QUORATE_EXPECT(count == 20, count.load(), " callbacks of 20");
  return absl::OkStatus();
}

}  // namespace

std::vector<ConformanceCase<LogStoreFixture>> LogTrimConformance() {
  return {
      {"a trimmed log forgets its beginning and nothing else (R-03)", TrimForgets},
      {"a log can be trimmed to nothing", TrimOfAll},
      {"a trim that doesn't fit the log is refused", TrimRefusals},
      {"a reset log is empty, and begins where it was told (M-22)", ResetReplaces},
      {"trims and resets are ordered with appends and reads", OrderedWithAppends},
      {"destruction completes trims and resets too", DestructionCompletesThem},
  };
}

// ---- The suite ------------------------------------------------------------------------------------------------------

namespace {

absl::Status EmptyLog(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, Offset(0), 1000).status()), "");
  QUORATE_EXPECT_OK(Truncate(fixture, *log, Offset(0)));
  absl::StatusOr<Offset> nothing = Append(fixture, *log, {});
  QUORATE_EXPECT(nothing.ok() && *nothing == Offset(0), nothing.status().ToString());
  return absl::OkStatus();
}

absl::Status AppendAndRead(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const std::vector<Batch> batches = {MakeBatch(fixture, Offset(0), Epoch(1), "a", 3),
                                      MakeBatch(fixture, Offset(3), Epoch(1), ""),
                                      MakeBatch(fixture, Offset(4), Epoch(4), std::string(10'000, 'c'), 2)};
  absl::StatusOr<Offset> end = Append(fixture, *log, {batches[0], batches[1]});
  QUORATE_EXPECT(end.ok() && *end == Offset(4), end.status().ToString());
  end = Append(fixture, *log, {batches[2]});
  QUORATE_EXPECT(end.ok() && *end == Offset(6), end.status().ToString());
  absl::StatusOr<std::vector<Batch>> all = Read(fixture, *log, Offset(0), 1u << 20);
  QUORATE_EXPECT_OK(all.status());
  QUORATE_EXPECT(SameBytes(*all, batches), Describe(*all));
  QUORATE_EXPECT((*all)[0].Records().size() == 3 && (*all)[0].Records()[2] == "a", "");
  return absl::OkStatus();
}

absl::Status ReadBounds(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  std::vector<Batch> batches;
  for (int64_t i = 0; i < 20; ++i)
    batches.push_back(MakeBatch(fixture, Offset(2 * i), Epoch(1), std::string(1000, 'x'), 2));
  QUORATE_EXPECT_OK(Append(fixture, *log, batches).status());
  const size_t size = batches[0].size();
  for (const auto& [max_bytes, count] : std::vector<std::pair<size_t, size_t>>{
           {0, 1}, {1, 1}, {size, 1}, {2 * size - 1, 1}, {2 * size, 2}, {5 * size + 1, 5}, {1000 * size, 17}}) {
    absl::StatusOr<std::vector<Batch>> some = Read(fixture, *log, Offset(6), max_bytes);
    QUORATE_EXPECT_OK(some.status());
    QUORATE_EXPECT(SameBytes(*some, std::vector<Batch>(batches.begin() + 3, batches.begin() + 3 + count)), "of ",
                   max_bytes, " bytes: ", Describe(*some));
  }
  QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, Offset(40), 10).status()), "");
  QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, Offset(-1), 10).status()), "");
  QUORATE_EXPECT(!Read(fixture, *log, Offset(7), 10).ok(), "offset 7 is inside a batch");
  return absl::OkStatus();
}

absl::Status RefusesWhatDoesNotContinue(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const Batch first = MakeBatch(fixture, Offset(0), Epoch(5), "first");
  QUORATE_EXPECT_OK(Append(fixture, *log, {first}).status());
  for (const Batch& wrong :
       {MakeBatch(fixture, Offset(2), Epoch(5), "gap"), MakeBatch(fixture, Offset(0), Epoch(5), "again"),
        MakeBatch(fixture, Offset(1), Epoch(4), "older epoch")}) {
    const absl::Status status = Append(fixture, *log, {wrong}).status();
    QUORATE_EXPECT(ReasonOf(status) == Reason::kInvalidArgument, status.ToString());
    QUORATE_EXPECT(OutcomeOf(status) == Outcome::kNotApplied, status.ToString());
  }
  const Batch second = MakeBatch(fixture, Offset(1), Epoch(5), "second");
  const Batch gap = MakeBatch(fixture, Offset(3), Epoch(5), "gap");
  QUORATE_EXPECT(!Append(fixture, *log, {second, gap}).ok(), "a call is taken as a whole or not at all");
  absl::StatusOr<Offset> end = Append(fixture, *log, {second});
  QUORATE_EXPECT(end.ok() && *end == Offset(2), end.status().ToString());
  absl::StatusOr<std::vector<Batch>> all = Read(fixture, *log, Offset(0), 1u << 20);
  QUORATE_EXPECT(all.ok() && SameBytes(*all, {first, second}), all.status().ToString());
  return absl::OkStatus();
}

absl::Status CallbacksInOrder(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  std::mutex mutex;
  std::vector<int> order;
  std::vector<std::string> problems;
  std::atomic<int> count{0};
  const auto note = [&](int number, const absl::Status& status) {
    std::lock_guard<std::mutex> lock(mutex);
    order.push_back(number);
    if (!status.ok()) problems.push_back(absl::StrCat(number, ": ", status.ToString()));
    ++count;
  };
  constexpr int kRounds = 50;
  Offset end(0);
  for (int round = 0; round < kRounds; ++round) {
    const Batch keep = MakeBatch(fixture, end, Epoch(1), absl::StrCat("keep ", round), 2);
    const Batch drop = MakeBatch(fixture, end + 2, Epoch(1), absl::StrCat("drop ", round));
    const Offset kept_end = end + 2;
    log->Append({keep}, [&note, round, kept_end](absl::StatusOr<Offset> result) {
      note(4 * round, result.ok() && *result < kept_end ? absl::InternalError("not covered") : result.status());
    });
    // Not yet durable, perhaps, but to be read.
    log->Read(end, 1, [&note, round, keep](absl::StatusOr<std::vector<Batch>> result) {
      const bool same = result.ok() && SameBytes(*result, {keep});
      note(4 * round + 1, same ? absl::OkStatus() : absl::InternalError(result.status().ToString()));
    });
    log->Append({drop}, [&note, round](absl::StatusOr<Offset> result) { note(4 * round + 2, result.status()); });
    log->TruncateSuffix(kept_end, [&note, round](absl::Status status) { note(4 * round + 3, status); });
    end = kept_end;
  }
  QUORATE_EXPECT(fixture.RunUntil([&] { return count == 4 * kRounds; }), count.load(), " callbacks of ", 4 * kRounds);
  std::lock_guard<std::mutex> lock(mutex);
  QUORATE_EXPECT(problems.empty(), problems.front());
  QUORATE_EXPECT(std::is_sorted(order.begin(), order.end()), "callbacks run in the order of the calls (F-D13)");
  return absl::OkStatus();
}

absl::Status NeverInsideTheCall(LogStoreFixture& fixture) {
  // The caller's lock holds back every callback but one that runs inside the call.
  std::recursive_mutex callers;
  std::atomic<int> count{0};
  const auto callback = [&](const auto&) {
    std::lock_guard<std::recursive_mutex> lock(callers);
    ++count;
  };
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  {
    std::lock_guard<std::recursive_mutex> lock(callers);
    log->Append({MakeBatch(fixture, Offset(0), Epoch(0), "a")}, callback);
    log->Append({MakeBatch(fixture, Offset(9), Epoch(0), "refused")}, callback);
    log->Read(Offset(0), 1, callback);
    log->Read(Offset(100), 1, callback);
    log->TruncateSuffix(Offset(1), callback);
    log->TruncateSuffix(Offset(100), callback);
    log->TrimPrefix(LogPosition(), callback);
    log->ResetTo(LogPosition(), callback);
    QUORATE_EXPECT(count == 0, "a callback ran inside the call");
  }
  QUORATE_EXPECT(fixture.RunUntil([&] { return count == 8; }), count.load(), " callbacks of 8");
  return absl::OkStatus();
}

absl::Status TruncateAndContinue(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  std::vector<Batch> batches;
  for (int64_t i = 0; i < 10; ++i)
    batches.push_back(MakeBatch(fixture, Offset(3 * i), Epoch(1), absl::StrCat("old ", i), 3));
  QUORATE_EXPECT_OK(Append(fixture, *log, batches).status());
  QUORATE_EXPECT(!Truncate(fixture, *log, Offset(13)).ok(), "13 is inside a batch");
  QUORATE_EXPECT(!Truncate(fixture, *log, Offset(31)).ok(), "31 is behind the end");
  QUORATE_EXPECT_OK(Truncate(fixture, *log, Offset(30)));
  QUORATE_EXPECT_OK(Truncate(fixture, *log, Offset(12)));
  QUORATE_EXPECT(absl::IsOutOfRange(Read(fixture, *log, Offset(12), 1).status()), "");
  batches.resize(4);
  batches.push_back(MakeBatch(fixture, Offset(12), Epoch(2), "new"));
  absl::StatusOr<Offset> end = Append(fixture, *log, {batches.back()});
  QUORATE_EXPECT(end.ok() && *end == Offset(13), end.status().ToString());
  absl::StatusOr<std::vector<Batch>> all = Read(fixture, *log, Offset(0), 1u << 20);
  QUORATE_EXPECT(all.ok() && SameBytes(*all, batches), all.ok() ? Describe(*all) : all.status().ToString());
  if (fixture.survives_restart()) {
    log.reset();
    log = fixture.Make();
    QUORATE_EXPECT_OK(OpenExpecting(*log, batches));
  }
  QUORATE_EXPECT_OK(Truncate(fixture, *log, Offset(0)));
  const Batch again = MakeBatch(fixture, Offset(0), Epoch(1), "from the start, in an epoch as low as it likes");
  QUORATE_EXPECT_OK(Append(fixture, *log, {again}).status());
  if (!fixture.survives_restart()) return absl::OkStatus();
  log.reset();
  log = fixture.Make();
  return OpenExpecting(*log, {again});
}

absl::Status LargestBatch(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const std::vector<Batch> batches = {MakeBatch(fixture, Offset(0), Epoch(1), "small"),
                                      MakeBatch(fixture, Offset(1), Epoch(1), std::string(8'000'000, 'L')),
                                      MakeBatch(fixture, Offset(2), Epoch(1), "small")};
  QUORATE_EXPECT_OK(Append(fixture, *log, batches).status());
  absl::StatusOr<std::vector<Batch>> one = Read(fixture, *log, Offset(1), 1);
  QUORATE_EXPECT(one.ok() && SameBytes(*one, {batches[1]}), one.status().ToString());
  if (!fixture.survives_restart()) return absl::OkStatus();
  log.reset();
  log = fixture.Make();
  return OpenExpecting(*log, batches);
}

absl::Status VisitErrorEndsOpen(LogStoreFixture& fixture) {
  if (!fixture.survives_restart()) return absl::OkStatus();
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const Batch batch = MakeBatch(fixture, Offset(0), Epoch(1), "a");
  QUORATE_EXPECT_OK(Append(fixture, *log, {batch}).status());
  log.reset();
  log = fixture.Make();
  const absl::Status no = absl::ResourceExhaustedError("no more");
  QUORATE_EXPECT(log->Open([&](const Batch&) { return no; }).status() == no, "");
  log.reset();
  log = fixture.Make();
  return OpenExpecting(*log, {batch});
}

absl::Status DestructionCompletesEverything(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  constexpr int kCalls = 30;
  std::mutex mutex;
  std::vector<int> order;
  std::string problem;
  int acknowledged = 0;
  const auto note = [&](int number, const absl::Status& status) {
    std::lock_guard<std::mutex> lock(mutex);
    order.push_back(number);
    if (status.ok() && number % 3 == 0) acknowledged = number / 3 + 1;
    if (!status.ok() && ReasonOf(status) != Reason::kShuttingDown) problem = status.ToString();
  };
  std::vector<Batch> batches;
  for (int i = 0; i < kCalls; ++i) {
    batches.push_back(MakeBatch(fixture, Offset(i), Epoch(1), absl::StrCat(i)));
    log->Append({batches.back()}, [&note, i](absl::StatusOr<Offset> end) { note(3 * i, end.status()); });
    log->Read(Offset(i), 1, [&note, i](const auto& result) { note(3 * i + 1, result.status()); });
    log->TruncateSuffix(Offset(i + 1), [&note, i](const absl::Status& status) { note(3 * i + 2, status); });
  }
  log.reset();
  {
    std::lock_guard<std::mutex> lock(mutex);
    QUORATE_EXPECT(order.size() == 3 * kCalls, order.size(), " callbacks of ", 3 * kCalls, " had run");
    QUORATE_EXPECT(std::is_sorted(order.begin(), order.end()), "callbacks run in the order of the calls (F-D13)");
    QUORATE_EXPECT(problem.empty(), problem);
  }
  if (!fixture.survives_restart()) return absl::OkStatus();
  // What was acknowledged is there; what was not may be.
  log = fixture.Make();
  std::vector<Batch> visited;
  QUORATE_EXPECT_OK(log->Open([&](const Batch& batch) {
                         visited.push_back(batch);
                         return absl::OkStatus();
                       })
                        .status());
  QUORATE_EXPECT(visited.size() >= static_cast<size_t>(acknowledged), visited.size(), " of ", acknowledged);
  batches.resize(visited.size());
  QUORATE_EXPECT(SameBytes(visited, batches), Describe(visited));
  return absl::OkStatus();
}

// Replicas compare their batches' checksums, so a store can't rebuild a batch from its records.
absl::Status WholeHeadersAreKept(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  const LogPosition start{Epoch(INT32_MAX - 1), Offset((int64_t{1} << 60) + 1)};
  QUORATE_EXPECT_OK(Reset(fixture, *log, start));
  const absl::string_view records[] = {absl::string_view("\0\xff\n'", 4)};
  const uint64_t cluster = fixture.cluster_hash();
  const std::vector<Batch> batches = {
      Batch::Make({start.end, start.epoch, BatchKind::kControl, cluster, 1'700'000'000'001}, records).value(),
      Batch::Make({start.end + 1, start.epoch + 1, BatchKind::kData, cluster, 1'700'000'000'002}, records).value()};
  absl::StatusOr<Offset> end = Append(fixture, *log, batches);
  QUORATE_EXPECT(end.ok() && *end == start.end + 2, end.status().ToString());
  absl::StatusOr<std::vector<Batch>> all = Read(fixture, *log, start.end, 1u << 20);
  QUORATE_EXPECT_OK(all.status());
  QUORATE_EXPECT(SameBytes(*all, batches), "a batch's kind, time, epoch or offset changed");
  if (!fixture.survives_restart()) return absl::OkStatus();
  log.reset();
  log = fixture.Make();
  return OpenExpecting(*log, batches, start);
}

// A node keeps batches in its cache and in send queues for as long as it likes.
absl::Status ReadBatchesStay(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  std::vector<Batch> written, read;
  for (const char letter : {'a', 'b', 'c'}) {
    written.push_back(MakeBatch(fixture, Offset(0), Epoch(1), std::string(1000, letter)));
    QUORATE_EXPECT_OK(Append(fixture, *log, {written.back()}).status());
    absl::StatusOr<std::vector<Batch>> one = Read(fixture, *log, Offset(0), 1);
    QUORATE_EXPECT(one.ok() && one->size() == 1, one.status().ToString());
    read.push_back(one->front());
    QUORATE_EXPECT_OK(Truncate(fixture, *log, Offset(0)));
  }
  log.reset();
  QUORATE_EXPECT(SameBytes(read, written), "a batch that was read shares memory that the store reuses");
  return absl::OkStatus();
}

absl::Status LogCallbacksMayCall(LogStoreFixture& fixture) {
  std::unique_ptr<LogStore> log = fixture.Make();
  QUORATE_EXPECT_OK(OpenExpecting(*log, {}));
  return CheckCallbacksMayCall(fixture, std::move(log), [&fixture, next = 0](LogStore& to, auto done) mutable {
    to.Append({MakeBatch(fixture, Offset(next++), Epoch(1), "a")},
              [done = std::move(done)](const absl::StatusOr<Offset>& end) mutable { done(end.status()); });
  });
}

absl::Status LogOwnerStays(LogStoreFixture& fixture) {
  return CheckOwnerStays(fixture, [](LogStore& log) { return OpenExpecting(log, {}); });
}

}  // namespace

std::vector<ConformanceCase<LogStoreFixture>> LogStoreConformance() { return LogStoreConformance({}); }

std::vector<ConformanceCase<LogStoreFixture>> LogStoreConformance(const ConformanceOptions& options) {
  std::vector<ConformanceCase<LogStoreFixture>> cases = {
      {"an empty log", EmptyLog},
      {"what is appended is read back, byte for byte", AppendAndRead},
      {"reads return at least one batch and no more than fit", ReadBounds},
      {"an append that doesn't continue the log is refused as a whole", RefusesWhatDoesNotContinue},
      {"callbacks run in the order of the calls (F-D13)", CallbacksInOrder},
      {"callbacks never run inside the call", NeverInsideTheCall},
      {"a truncated log is continued from there", TruncateAndContinue},
      {"a batch near the size limit", LargestBatch},
      {"an error of the visitor ends Open", VisitErrorEndsOpen},
      {"destruction completes every call exactly once", DestructionCompletesEverything},
      {"control batches, append times and large offsets are kept", WholeHeadersAreKept},
      {"batches that were read outlast later calls and the store", ReadBatchesStay},
      {"a callback may make the next call", LogCallbacksMayCall},
      {"the owner is known before Open, and stays", LogOwnerStays},
  };
  for (auto* part : {&LogTrimConformance, &LogModelConformance}) {
    for (auto& test : part()) cases.push_back(std::move(test));
  }
  cases.push_back({kQuorumCaseName, RunQuorumOnLogStore});
  return WithOptions(options, std::move(cases));
}

}  // namespace quorate::testing
