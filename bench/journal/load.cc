#include "load.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <ctime>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "broker/batches/batch_builder.h"
#include "broker/batches/record_batch.h"
#include "counting_files.h"
#include "quorate/status.h"
#include "quorate/system.h"

namespace quorate::bench {
namespace {

using journal::Journal;
using journal::PartitionKey;

const DirectoryId kDirectory{Uuid(1, 2)};

PartitionKey Key(int partition) { return PartitionKey{Uuid(3, 4), partition}; }

double CpuSeconds(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

// Builds a batch of distinct 1 KiB records.
std::string MakeBatch(size_t bytes) {
  wire::BatchBuilder builder({.leader_epoch = 1});
  uint64_t state = 88172645463325252;
  while (builder.size() + 100 < bytes) {
    std::string value(std::min<size_t>(1024, bytes - builder.size() - 90), '\0');
    for (char& c : value) {
      state ^= state << 13;
      state ^= state >> 7;
      state ^= state << 17;
      c = static_cast<char>(state);
    }
    builder.Add({.timestamp = 1'700'000'000'000, .value = absl::string_view(value)});
  }
  return builder.Build();
}

absl::StatusOr<std::unique_ptr<Journal>> OpenJournal(const std::string& directory, journal::FlushMode flush,
                                                     FileSystem* files) {
  journal::JournalOptions options;
  options.path = directory;
  options.directory_id = kDirectory;
  options.flush = flush;
  options.create = true;
  options.files = files;
  return Journal::Open(std::move(options));
}

// Keeps a fixed number of appends in flight.
class Appender {
 public:
  Appender(Journal* journal, int in_flight) : journal_(journal), in_flight_(in_flight) {}

  void Append(int partition, BufferSlice batch, Offset high_watermark) {
    {
      std::unique_lock<std::mutex> lock(mutex_);
      changed_.wait(lock, [&] { return waiting_ < in_flight_; });
      ++waiting_;
    }
    const Instant begun = SystemClock()->Now();
    journal_->Append({{Key(partition), {std::move(batch)}, high_watermark}},
                     [this, begun](const absl::Status& status) { Answered(begun, status); });
  }
  absl::Status Finish() {
    std::unique_lock<std::mutex> lock(mutex_);
    changed_.wait(lock, [&] { return waiting_ == 0; });
    return error_;
  }
  [[nodiscard]] const Histogram& latency() const { return latency_; }

 private:
  void Answered(Instant begun, const absl::Status& status) {
    const int64_t took = absl::ToInt64Nanoseconds(SystemClock()->Now() - begun);
    std::lock_guard<std::mutex> lock(mutex_);
    latency_.Record(took);
    if (!status.ok() && error_.ok()) error_ = status;
    --waiting_;
    changed_.notify_one();
  }

  Journal* const journal_;
  const int in_flight_;
  std::mutex mutex_;
  std::condition_variable changed_;
  int waiting_ = 0;     // guarded by mutex_
  Histogram latency_;   // guarded by mutex_
  absl::Status error_;  // guarded by mutex_
};

// Copies each batch into a new buffer before appending it, as if the batch had been read from a socket.
class Batches {
 public:
  Batches(size_t bytes, int partitions) : batch_(MakeBatch(bytes)), ends_(static_cast<size_t>(partitions)) {}

  absl::Status Create(Journal* journal) {
    std::atomic<size_t> created{0};
    for (size_t p = 0; p < ends_.size(); ++p) {
      journal->Create(Key(static_cast<int>(p)), "load", [&](const absl::Status&) { ++created; });
    }
    while (created < ends_.size()) usleep(100);
    for (const journal::KnownPartition& known : journal->Partitions()) {
      if (known.key.partition < std::ssize(ends_)) {
        ends_[static_cast<size_t>(known.key.partition)] = known.end.value();
      }
    }
    return absl::OkStatus();
  }
  void AppendNext(Appender* appender) {
    const size_t partition = next_++ % ends_.size();
    int64_t& end = ends_[partition];
    auto copy = std::make_shared<std::string>(batch_);
    wire::SetBaseOffset(end, copy->data());
    const Offset before(end);
    end = wire::ReadBatchHeader(copy->data()).next_offset();
    const absl::string_view memory = *copy;
    appender->Append(static_cast<int>(partition), BufferSlice{std::move(copy), memory}, before);
  }
  [[nodiscard]] size_t bytes() const { return batch_.size(); }

 private:
  const std::string batch_;
  std::vector<int64_t> ends_;
  size_t next_ = 0;
};

[[noreturn]] void AppendAndDie(const std::string& directory, uint64_t bytes) {
  absl::StatusOr<std::unique_ptr<Journal>> journal =
      OpenJournal(directory, journal::FlushMode::kJournal, PosixFileSystem());
  if (!journal.ok()) _exit(1);
  Batches batches(64u << 10, 100);
  if (!batches.Create(journal->get()).ok()) _exit(1);
  Appender appender(journal->get(), 64);
  for (uint64_t done = 0; done < bytes; done += batches.bytes()) {
    while (!(*journal)->HasQueueSpace()) usleep(1000);
    batches.AppendNext(&appender);
  }
  _exit(appender.Finish().ok() ? 0 : 1);  // skips the journal's destructor, as a crash would
}

absl::Status ForgetCached(const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = PosixFileSystem()->List(directory);
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    const int file = ::open(absl::StrCat(directory, "/", name).c_str(), O_RDONLY | O_CLOEXEC);
    if (file < 0) continue;
    ::fsync(file);
    ::posix_fadvise(file, 0, 0, POSIX_FADV_DONTNEED);
    ::close(file);
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<AppendFigures> RunAppends(const std::string& directory, const AppendCell& cell) {
  CountingFiles files(PosixFileSystem());
  absl::StatusOr<std::unique_ptr<Journal>> journal = OpenJournal(directory, cell.flush, &files);
  if (!journal.ok()) return journal.status();
  Batches batches(cell.batch_bytes, cell.partitions);
  if (absl::Status created = batches.Create(journal->get()); !created.ok()) return created;
  Appender appender(journal->get(), cell.in_flight);
  AppendFigures figures;
  const uint64_t syncs = files.syncs();
  const uint64_t common_syncs = files.common_syncs();
  const double cpu = CpuSeconds(CLOCK_PROCESS_CPUTIME_ID);
  const double load_cpu = CpuSeconds(CLOCK_THREAD_CPUTIME_ID);
  const Instant begun = SystemClock()->Now();
  while (SystemClock()->Now() - begun < cell.time) {
    while (!(*journal)->HasQueueSpace()) usleep(1000);
    batches.AppendNext(&appender);
    ++figures.appends;
  }
  if (absl::Status finished = appender.Finish(); !finished.ok()) return finished;
  figures.seconds = absl::ToDoubleSeconds(SystemClock()->Now() - begun);
  figures.cpu_seconds = CpuSeconds(CLOCK_PROCESS_CPUTIME_ID) - cpu;
  figures.load_cpu_seconds = CpuSeconds(CLOCK_THREAD_CPUTIME_ID) - load_cpu;
  figures.megabytes = static_cast<double>(figures.appends * batches.bytes()) / 1e6;
  figures.syncs = files.syncs() - syncs;
  figures.common_syncs = files.common_syncs() - common_syncs;
  figures.latency = appender.latency();
  return figures;
}

absl::StatusOr<absl::Duration> StartAfterKill(const std::string& directory, uint64_t bytes, bool cold) {
  const pid_t child = ::fork();
  if (child < 0) return absl::InternalError("fork failed");
  if (child == 0) AppendAndDie(directory, bytes);
  int status = 0;
  ::waitpid(child, &status, 0);
  if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
    return absl::InternalError("the child process failed to fill the journal");
  if (cold) {
    if (absl::Status forgotten = ForgetCached(directory); !forgotten.ok()) return forgotten;
  }
  const Instant begun = SystemClock()->Now();
  const absl::StatusOr<std::unique_ptr<Journal>> journal =
      OpenJournal(directory, journal::FlushMode::kJournal, PosixFileSystem());
  const absl::Duration took = SystemClock()->Now() - begun;
  if (!journal.ok()) return journal.status();
  return took;
}

}  // namespace quorate::bench
