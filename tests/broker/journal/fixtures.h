// Test fixtures for the journal, the write-ahead log that all partitions of a data directory share. The journal runs on
// a simulated disk in virtual time, and makes progress only when the test runs its executor.
#ifndef QUORATE_TESTS_BROKER_JOURNAL_FIXTURES_H_
#define QUORATE_TESTS_BROKER_JOURNAL_FIXTURES_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/journal.h"
#include "broker/journal/sendable_files.h"
#include "quorate/status.h"
#include "quorate/testing/manual_executor.h"
#include "support/catch.h"
#include "testing/sim_file_system.h"

namespace quorate::journal {

inline constexpr DirectoryId kDirectory{Uuid(0x1111222233334444, 0x5555666677778888)};
inline constexpr char kPath[] = "/data";

inline PartitionKey Key(int32_t partition, uint64_t topic = 1000) { return PartitionKey{Uuid(1, topic), partition}; }

// Builds a batch that starts at offset `base`. `records` is the record count, and `bytes` is the size of each value.
inline std::string MakeBatch(int64_t base, int32_t epoch, int records, size_t bytes,
                             int64_t timestamp = 1'600'000'000'000) {
  wire::BatchBuilder::Options options;
  options.base_offset = base;
  options.leader_epoch = epoch;
  wire::BatchBuilder builder(options);
  for (int i = 0; i < records; ++i) {
    const std::string value(bytes, static_cast<char>('a' + (base + i) % 26));
    builder.Add({.timestamp = timestamp, .value = absl::string_view(value)});
  }
  return builder.Build();
}

inline BufferSlice ToPiece(std::string bytes) {
  const auto owner = std::make_shared<const std::string>(std::move(bytes));
  return BufferSlice{owner, *owner};
}

inline std::string Join(const std::vector<BufferSlice>& pieces) {
  std::string out;
  for (const BufferSlice& piece : pieces) {
    if (piece.file == nullptr) {
      absl::StrAppend(&out, piece.memory);
    } else {
      std::string part;
      REQUIRE(piece.file->ReadAt(piece.position, piece.length, &part).ok());
      REQUIRE(part.size() == piece.length);
      out += part;
    }
  }
  return out;
}

// One simulated machine with one data directory. Start() and Stop() open and close the journal, as the start and exit
// of a broker process would.
class Machine {
 public:
  explicit Machine(uint64_t seed = 1) : files(seed), executor(&clock), executors(&executor) {
    options.path = kPath;
    options.directory_id = kDirectory;
    options.segment_bytes = 64u << 10;
    options.journal_bytes = 1u << 20;
    options.tail_bytes = 64u << 10;
    options.reserve_bytes = 0;
    options.files = &files;
    options.executors = &executors;
    options.clock = &clock;
    options.create = true;
    REQUIRE(files.CreateDirectories(kPath).ok());
    REQUIRE(files.SyncDirectory("/").ok());
  }
  ~Machine() { Stop(); }

  absl::Status Start() {
    absl::StatusOr<std::unique_ptr<Journal>> opened = Journal::Open(options);
    if (!opened.ok()) return opened.status();
    journal = *std::move(opened);
    return absl::OkStatus();
  }
  void Stop() { journal.reset(); }

  // Passes a completion callback to `call`, runs the executors, and returns the status that the callback got.
  template <typename F>
  absl::Status Call(F call) {
    std::optional<absl::Status> result;
    call([&](absl::Status status) { result = std::move(status); });
    Run();
    return result.value();
  }
  template <typename T, typename F>
  absl::StatusOr<T> Ask(F call) {
    std::optional<absl::StatusOr<T>> result;
    call([&](absl::StatusOr<T> answer) { result = std::move(answer); });
    Run();
    return *std::move(result);
  }
  // Writes as many batches as possible from the journal into the partitions' segments.
  void Settle() {
    std::optional<absl::Status> settled;
    journal->Settle(absl::Minutes(1), [&](absl::Status status) { settled = std::move(status); });
    RunFor(absl::Seconds(5));
    REQUIRE(settled == absl::OkStatus());
  }
  void Run() { executor.RunUntilIdle(); }
  void RunFor(absl::Duration time) { executor.RunFor(time); }

  absl::Status Create(PartitionKey key, const std::string& topic = "orders") {
    return Call([&](auto done) { journal->Create(key, topic, std::move(done)); });
  }
  absl::Status Append(PartitionKey key, std::string batch, int64_t high_watermark = 0) {
    std::vector<PartitionAppend> appends(1);
    appends[0] = PartitionAppend{key, {ToPiece(std::move(batch))}, Offset(high_watermark)};
    return Call([&](auto done) { journal->Append(std::move(appends), std::move(done)); });
  }
  absl::StatusOr<Offset> Truncate(PartitionKey key, int64_t offset) {
    return Ask<Offset>([&](auto done) { journal->Truncate(key, Offset(offset), std::move(done)); });
  }
  absl::StatusOr<PartitionState> Open(PartitionKey key) {
    return Ask<PartitionState>([&](auto done) { journal->Open(key, std::move(done)); });
  }
  absl::StatusOr<std::vector<BufferSlice>> Read(PartitionKey key, int64_t from, size_t max_bytes) {
    return Ask<std::vector<BufferSlice>>(
        [&](auto done) { journal->Read(key, Offset(from), max_bytes, std::move(done)); });
  }
  // Returns all batches from offset `from` to the log's end. Each read asks for `step` bytes.
  absl::StatusOr<std::string> ReadAll(PartitionKey key, int64_t from, size_t step = 3000) {
    std::string all;
    while (true) {
      absl::StatusOr<std::vector<BufferSlice>> pieces = Read(key, from, step);
      if (!pieces.ok()) return pieces.status();
      const std::string part = Join(*pieces);
      if (part.empty()) return all;
      all += part;
      for (absl::string_view rest = part; const auto batch = wire::TakeBatch(&rest);)
        from = batch->header.next_offset();
    }
  }

  testing::SimFileSystem files;
  testing::ManualClock clock;
  testing::ManualExecutor executor;
  testing::ManualExecutorFactory executors;
  JournalOptions options;
  std::unique_ptr<Journal> journal;
};

}  // namespace quorate::journal

#endif  // QUORATE_TESTS_BROKER_JOURNAL_FIXTURES_H_
