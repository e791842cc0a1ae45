// A test fixture for direct writes: a partition whose batches are large enough to bypass the journal.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_BUSY_LOG_H_
#define QUORATE_TESTS_BROKER_JOURNAL_BUSY_LOG_H_

#include <algorithm>
#include <string>
#include <vector>

#include "absl/strings/match.h"
#include "base/file_errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/fixtures.h"

namespace quorate::journal {

inline constexpr size_t kBusyBytes = 2000;

// One partition whose batches have one record each, so `batches` is indexed by offset.
struct BusyLog {
  explicit BusyLog(FlushMode flush = FlushMode::kJournal) {
    machine.options.flush = flush;
    machine.options.direct_bytes = 1000;
    machine.options.tail_bytes = 0;
  }

  void Start() {
    REQUIRE(machine.Start() == absl::OkStatus());
    REQUIRE(machine.Create(Key(0)) == absl::OkStatus());
  }
  // Appends a batch, and returns whether it bypassed the journal.
  bool Append(size_t bytes = kBusyBytes) {
    batches.push_back(MakeBatch(end(), 1, 1, bytes));
    REQUIRE(machine.Append(Key(0), batches.back(), end()) == absl::OkStatus());
    const std::vector<std::string> names = machine.files.List(kPath).value();
    return std::none_of(names.begin(), names.end(), [&](const std::string& name) {
      return ParseSegmentName(name).has_value() &&
             absl::StrContains(machine.files.Contents(JoinPath(kPath, name)), batches.back());
    });
  }
  void BecomeBusy() {
    for (int i = 0; !Append(); ++i) REQUIRE(i < 20);
  }
  void Crash(testing::Survival survival) {
    machine.files.Crash();
    machine.Stop();
    machine.files.Restart(survival);
  }
  void FailSegments(testing::FileCall call, int error) {
    machine.files.SetHook([=](const testing::FileCallInfo& info) {
      const bool fails = info.call == call && absl::EndsWith(info.path, kLogSuffix);
      return fails ? ErrnoError(ToString(call), info.path, error) : absl::OkStatus();
    });
  }
  [[nodiscard]] int64_t end() const { return std::ssize(batches); }
  [[nodiscard]] std::string From(int64_t offset) const {
    std::string all;
    for (auto batch = batches.begin() + offset; batch != batches.end(); ++batch) all += *batch;
    return all;
  }
  bool HasAllFrom(int64_t offset) { return machine.ReadAll(Key(0), offset, 100'000).value() == From(offset); }
  static std::string PathOf(int64_t base, absl::string_view suffix = kLogSuffix) {
    return absl::StrCat(kPath, "/orders-0/", OffsetFileName(Offset(base), suffix));
  }

  Machine machine;
  std::vector<std::string> batches;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_BUSY_LOG_H_
