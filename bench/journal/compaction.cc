#include "compaction.h"

#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <future>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/record_batch.h"
#include "broker/batches/records.h"
#include "broker/journal/journal.h"
#include "quorate/system.h"

namespace quorate::bench {
namespace {

using journal::Journal;

const journal::PartitionKey kKey{Uuid(3, 4), 0};
constexpr int kRecordsPerBatch = 16;
constexpr uint64_t kFileBytes = 16u << 20;
constexpr absl::Duration kCheckInterval = absl::Seconds(1);

template <typename T, typename Call>
T Wait(Call call) {
  const auto answer = std::make_shared<std::promise<T>>();
  call([answer](T result) { answer->set_value(std::move(result)); });
  return answer->get_future().get();
}

class Load {
 public:
  Load(Journal* journal, const CompactedCell& cell)
      : journal_(journal), cell_(cell), newest_(static_cast<size_t>(cell.keys), -1) {}

  void Append() {
    wire::BatchBuilder builder({.base_offset = end_, .leader_epoch = 1});
    const int64_t now_ms = absl::ToUnixMillis(SystemClock()->WallNow());
    for (int i = 0; i < kRecordsPerBatch; ++i) {
      state_ = state_ * 6364136223846793005 + 1442695040888963407;
      const size_t key = (state_ >> 33) % newest_.size();
      newest_[key] = end_ + i;
      std::string value = absl::StrCat(end_ + i, " ");
      value.resize(std::max(value.size(), cell_.value_bytes), 'v');
      const std::string name = absl::StrCat(key);
      builder.Add({.timestamp = now_ms, .key = absl::string_view(name), .value = absl::string_view(value)});
    }
    const auto batch = std::make_shared<const std::string>(builder.Build());
    end_ += kRecordsPerBatch;
    bytes_ += batch->size();
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      ++waiting_;
    }
    journal_->Append({{kKey, {BufferSlice{batch, *batch}}, Offset(end_)}},
                     [this, begun = SystemClock()->Now()](const absl::Status& status) { Answered(begun, status); });
  }
  absl::Status Finish() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [&] { return waiting_ == 0; });
    return error_;
  }
  absl::Status Compact() {
    journal::CompactionLimits limits;
    limits.last_stable = Offset(end_);
    return Wait<absl::Status>([&](auto done) { journal_->Compact(kKey, limits, std::move(done)); });
  }
  // Reads the whole log back, and checks that the log still holds the latest write of each key.
  absl::Status Check();

  [[nodiscard]] double megabytes() const { return static_cast<double>(bytes_) / 1e6; }
  [[nodiscard]] int64_t end() const { return end_; }
  [[nodiscard]] const Histogram& latency() const { return latency_; }

 private:
  void Answered(Instant begun, const absl::Status& status) {
    const int64_t took = absl::ToInt64Nanoseconds(SystemClock()->Now() - begun);
    const std::lock_guard<std::mutex> lock(mutex_);
    latency_.Record(took);
    if (!status.ok() && error_.ok()) error_ = status;
    --waiting_;
    changed_.notify_one();
  }

  Journal* const journal_;
  const CompactedCell cell_;
  std::vector<int64_t> newest_;  // offset of each key's last record
  int64_t end_ = 0;
  uint64_t bytes_ = 0;
  uint64_t state_ = 1;
  std::mutex mutex_;
  std::condition_variable changed_;
  int waiting_ = 0;     // guarded by mutex_
  Histogram latency_;   // guarded by mutex_
  absl::Status error_;  // guarded by mutex_
};

absl::Status Load::Check() {
  std::vector<int64_t> found(newest_.size(), -1);
  for (int64_t next = 0; next < end_;) {
    const auto pieces = Wait<absl::StatusOr<std::vector<BufferSlice>>>(
        [&](auto done) { journal_->Read(kKey, Offset(next), 4u << 20, std::move(done)); });
    if (!pieces.ok()) return pieces.status();
    const int64_t before = next;
    for (const BufferSlice& piece : *pieces) {
      absl::string_view rest = piece.memory;
      while (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
        next = batch->header.next_offset();
        wire::RecordReader reader(batch->records());
        while (const std::optional<wire::RecordView> record = reader.Next()) {
          size_t key = 0;
          if (!absl::SimpleAtoi(record->key.value_or(""), &key) || key >= found.size()) continue;
          found[key] = batch->header.base_offset + record->offset_delta;
        }
      }
    }
    if (next == before) return absl::InternalError(absl::StrCat("the log ends at ", next, ", not at ", end_));
  }
  if (found == newest_) return absl::OkStatus();
  return absl::InternalError("a key's newest value isn't the one that was written last");
}

double MegabytesOnDisk(const Journal& journal) {
  double bytes = 0;
  for (const journal::KnownPartition& known : journal.Partitions()) bytes += static_cast<double>(known.bytes);
  return bytes / 1e6;
}

}  // namespace

absl::StatusOr<CompactedFigures> RunCompacted(const std::string& directory, const CompactedCell& cell) {
  journal::JournalOptions options;
  options.path = directory;
  options.directory_id = DirectoryId(Uuid(1, 2));
  options.create = true;
  options.settle_age = absl::Seconds(1);
  const absl::StatusOr<std::unique_ptr<Journal>> opened = Journal::Open(std::move(options));
  if (!opened.ok()) return opened.status();
  Journal* const journal = opened->get();
  absl::Status status = Wait<absl::Status>([&](auto done) { journal->Create(kKey, "table", std::move(done)); });
  if (!status.ok()) return status;
  journal->SetSegmentLimits(kKey, {.segment_bytes = kFileBytes});

  Load load(journal, cell);
  CompactedFigures figures;
  const Instant begun = SystemClock()->Now();
  Instant next_check = begun + kCheckInterval;
  std::future<absl::Status> compaction;
  for (Instant now = begun; now - begun < cell.time; now = SystemClock()->Now()) {
    if (now >= next_check) {
      next_check = now + kCheckInterval;
      figures.largest_mb = std::max(figures.largest_mb, MegabytesOnDisk(*journal));
      const bool is_free =
          !compaction.valid() || compaction.wait_for(std::chrono::seconds(0)) == std::future_status::ready;
      if (cell.compacts && is_free) {
        if (compaction.valid()) status = compaction.get();
        if (!status.ok()) break;
        auto done = std::make_shared<std::promise<absl::Status>>();
        compaction = done->get_future();
        journal::CompactionLimits limits;
        limits.last_stable = Offset(load.end());
        journal->Compact(kKey, limits, [done](absl::Status result) { done->set_value(std::move(result)); });
      }
    }
    if (load.megabytes() > absl::ToDoubleSeconds(now - begun) * cell.megabytes_per_second) {
      usleep(200);
    } else {
      load.Append();
    }
  }
  status.Update(load.Finish());
  if (status.ok() && cell.compacts) status = load.Compact();
  if (!status.ok()) return status;
  figures.written_mb = load.megabytes();
  figures.final_mb = MegabytesOnDisk(*journal);
  figures.latency = load.latency();
  if (absl::Status checked = load.Check(); !checked.ok()) return checked;
  return figures;
}

}  // namespace quorate::bench
