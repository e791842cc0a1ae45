#include "testing/simulator/real_database.h"

#include <algorithm>
#include <cstdlib>
#include <optional>

#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "quorate/system.h"
#include "quorum/state/database/disk_state_machine_cast.h"
#include "quorum/state/database_note.h"
#include "quorum/state/snapshots/checkpoint_stream.h"

namespace quorate::testing::simulator {
namespace {

constexpr char kCopyNumbersName[] = "/copies";
constexpr size_t kCopyNumberBytes = sizeof(uint64_t) + sizeof(uint32_t);
constexpr int kCheckpointsOwner = -1;  // any node may still install one, so none is forgotten
constexpr absl::Duration kRealCheckpointWaitMax = absl::Minutes(1);
// Virtual time stands still during a trial, and the real disk's room differs from run to run. So a trial's limits are
// drawn, from these to twice as much. SQLite checks the time every 1,000 steps.
constexpr uint64_t kTrialChecksMin = 500;
constexpr uint64_t kSimulatedTrialBytesMin = 4u << 20;

std::string EncodeCopyNumber(uint64_t number) {
  std::string bytes;
  AppendLittleEndian(number, &bytes);
  AppendLittleEndian(Crc32c(bytes), &bytes);
  return bytes;
}

// Returns 0 if a crash has left no intact number.
absl::StatusOr<uint64_t> LastCopyNumber(File& file, uint64_t file_bytes) {
  std::string bytes;
  if (absl::Status read = file.ReadAt(0, file_bytes, &bytes); !read.ok()) return read;
  uint64_t last = 0;
  for (size_t at = 0; at + kCopyNumberBytes <= bytes.size(); at += kCopyNumberBytes) {
    const auto number = ReadLittleEndian<uint64_t>(bytes.data() + at);
    if (bytes.compare(at, kCopyNumberBytes, EncodeCopyNumber(number)) == 0) last = number;
  }
  return last;
}

void RemoveRealDirectory(const std::string& path) {
  if (!path.empty()) quorum::RemoveTree(PosixFileSystem(), path).IgnoreError();
}

}  // namespace

RealFiles::~RealFiles() { RemoveRealDirectory(root_); }

std::string RealFiles::NewDirectory(const FileTree& contents) {
  if (root_.empty()) {
    const char* const given = std::getenv("TMPDIR");
    const std::string parent = given != nullptr && *given != '\0' ? given : "/tmp";
    root_ = absl::StrCat(PosixFileSystem()->AbsolutePath(parent).value_or(parent), "/quorate-simulation-",
                         absl::Hex(SystemRandom()->Next()));
  }
  std::string path = absl::StrCat(root_, "/", ++directories_);
  status_.Update(WriteTree(contents, path));
  return path;
}

std::function<std::string()> RealFiles::DirectoryOnDemand() {
  return [this, path = std::make_shared<std::string>()] {
    if (path->empty()) *path = NewDirectory();
    return *path;
  };
}

uint64_t RealFiles::NewCopy(int node) {
  copies_.emplace(++last_copy_, Copy{node});
  return last_copy_;
}

absl::Status RealFiles::Take(uint64_t number, const std::string& directory) {
  return ReadTree(directory, &copies_[number].files);
}

const FileTree* RealFiles::Find(uint64_t number) const {
  const auto found = copies_.find(number);
  return found == copies_.end() ? nullptr : &found->second.files;
}

void RealFiles::ForgetBelow(int node, uint64_t number) {
  std::erase_if(
      copies_, [&](const auto& copy) { return copy.second.node == node && copy.first > kept_ && copy.first < number; });
}

RealDatabase::~RealDatabase() { RemoveRealDirectory(directory_); }

absl::Status RealDatabase::Expect(absl::string_view call, absl::Status status) {
  if (!status.ok()) {
    referee_->Fail("I-30", absl::StrCat("the database of node ", node_, " fails in ", call, ": ", status.message()));
  }
  return status;
}

absl::StatusOr<std::string> RealDatabase::Recover() {
  absl::StatusOr<std::unique_ptr<File>> file = simulated_->Open(kCopyNumbersName, OpenMode::kOpenOrCreate);
  if (!file.ok()) return file.status();
  numbers_ = *std::move(file);
  if (absl::Status named = simulated_->SyncDirectory("/"); !named.ok()) return named;
  const absl::StatusOr<uint64_t> size = numbers_->Size();
  if (!size.ok()) return size.status();
  numbers_bytes_ = *size - *size % kCopyNumberBytes;
  const absl::StatusOr<uint64_t> number = LastCopyNumber(*numbers_, numbers_bytes_);
  if (!number.ok()) return number.status();
  const FileTree none;
  const FileTree* const files = *number == 0 ? &none : real_->Find(*number);
  if (files == nullptr) return Expect("its start", absl::InternalError("the simulator has forgotten its files"));
  directory_ = real_->NewDirectory(*files);
  if (!real_->status().ok()) return Expect("its start", real_->status());
  return directory_;
}

absl::Status RealDatabase::Attach(MachineWatch* watch) {
  watch_ = watch;
  machine_ = DiskStateMachineCast::From(*watch->machine());
  if (machine_ == nullptr) return absl::InvalidArgumentError("the factory makes a DiskStateMachine only at times");
  watch->set_database(machine_);
  return absl::OkStatus();
}

void RealDatabase::CopyCommits() {
  if (due_copy_ != 0) Expect("a copy", real_->Take(std::exchange(due_copy_, 0), directory_)).IgnoreError();
}

absl::Status RealDatabase::AppendNumber() {
  if (due_copy_ == 0) due_copy_ = real_->NewCopy(node_);
  const std::string bytes = EncodeCopyNumber(due_copy_);
  return numbers_->WriteAt(std::exchange(numbers_bytes_, numbers_bytes_ + bytes.size()), {absl::string_view(bytes)});
}

absl::Status RealDatabase::MakeDurable() {
  absl::Status status = AppendNumber();
  const uint64_t number = due_copy_;
  CopyCommits();
  if (status.ok()) status = numbers_->Sync();
  if (status.ok()) real_->ForgetBelow(node_, number);
  return status;
}

absl::StatusOr<OpenedDatabase> RealDatabase::Open() {
  absl::StatusOr<OpenedDatabase> opened = machine_->Open();
  if (!opened.ok()) return Expect("Open", opened.status());
  if (opened->note.empty()) return opened;
  quorum::SessionResults results;
  const absl::StatusOr<quorum::DatabaseNote> note = quorum::DecodeNote(opened->note, &results);
  if (!note.ok()) return Expect("Open", note.status());
  watch_->BeginAt(note->position.end);
  watch_->CheckState();
  return opened;
}

absl::Status RealDatabase::Apply(absl::Span<const CommittedRecord> records) {
  if (!tried_.empty()) referee_->Fail("I-23", absl::StrCat("node ", node_, " applies records on top of a trial"));
  return watch_->Apply(records);
}

absl::StatusOr<TrialResult> RealDatabase::TryRecords(absl::Span<const CommittedRecord> records,
                                                     const TrialLimits& limits) {
  uint64_t checks_left = kTrialChecksMin + random_->Below(kTrialChecksMin);
  const uint64_t bytes_max = kSimulatedTrialBytesMin + random_->Below(kSimulatedTrialBytesMin);
  const auto is_overdue = [&] { return checks_left == 0 || --checks_left == 0 || limits.is_overdue(); };
  absl::StatusOr<TrialResult> result =
      machine_->TryRecords(records, {is_overdue, std::min(limits.bytes_max, bytes_max)});
  if (!result.ok()) return Expect("TryRecords", result.status());
  if (!result->has_run) return result;
  for (const CommittedRecord& record : records) {
    tried_.push_back({{record.offset, record.epoch, {}, nullptr, record.time},
                      std::string(record.data),
                      *record.result,
                      *record.refusal});
  }
  return result;
}

absl::Status RealDatabase::UndoTrial() {
  tried_.clear();
  return Expect("UndoTrial", machine_->UndoTrial());
}

void RealDatabase::AdoptTrial() {
  std::vector<CommittedRecord> records;
  records.reserve(tried_.size());
  for (TriedRecord& each : tried_)
    records.push_back(
        {each.record.offset, each.record.epoch, each.data, &each.result, each.record.time, &each.refusal});
  watch_->AdoptTried(records);
  tried_.clear();
}

absl::Status RealDatabase::ApplyLoggedKey(Offset offset, absl::string_view key) {
  absl::Status refusal;
  return watch_->Migrate({.text = key, .offset = offset, .refusal = &refusal});
}

// The number goes first. A dead process's disk refuses it, so that process commits nothing more. Only the first commit
// of a copy needs one, or a power failure would nearly always leave one of many.
absl::Status RealDatabase::Commit(absl::string_view note) {
  AdoptTrial();
  absl::Status status = due_copy_ == 0 ? AppendNumber() : numbers_->Size().status();
  if (status.ok()) status = Expect("Commit", machine_->Commit(note));
  if (status.ok()) watch_->SampleState();
  return status;
}

absl::Status RealDatabase::Sync() {
  const absl::Status synced = Expect("Sync", machine_->Sync());
  return synced.ok() ? MakeDurable() : synced;
}

// Virtual time stands still meanwhile, so the application's threads can't change the order of events.
absl::Status RealDatabase::AwaitCheckpoint(const std::string& directory) {
  Awaited<absl::Status> ending;
  machine_->Checkpoint(directory, ending.Callback());
  if (ending.WaitFor(kRealCheckpointWaitMax)) return ending.Take();
  return absl::DeadlineExceededError("it hasn't called done within a minute");
}

void RealDatabase::Checkpoint(const std::string& directory, Done done) {
  const auto file = simulated_->Open(directory + kCopyNumbersName, OpenMode::kCreate);
  if (!file.ok()) return std::move(done)(file.status());
  const std::string made = real_->NewDirectory();
  const uint64_t number = real_->NewCopy(kCheckpointsOwner);
  absl::Status status = real_->status();
  if (status.ok()) status = AwaitCheckpoint(made);
  if (status.ok()) status = real_->Take(number, made);
  RemoveRealDirectory(made);
  const std::string bytes = EncodeCopyNumber(number);
  std::move(done)(status.ok() ? (*file)->WriteAt(0, {absl::string_view(bytes)}) : Expect("Checkpoint", status));
}

absl::Status RealDatabase::Install(const std::string& directory) {
  if (before_install) before_install();
  const auto file = simulated_->Open(directory + kCopyNumbersName, OpenMode::kRead);
  if (!file.ok()) return file.status();
  const absl::StatusOr<uint64_t> number = LastCopyNumber(**file, kCopyNumberBytes);
  if (!number.ok()) return number.status();
  const FileTree* const files = real_->Find(*number);
  if (files == nullptr) return Expect("Install", absl::DataLossError("the node has passed on a damaged checkpoint"));
  CopyCommits();  // a crash may still undo the install
  const std::string received = real_->NewDirectory(*files);
  const absl::Status installed =
      Expect("Install", real_->status().ok() ? machine_->Install(received) : real_->status());
  RemoveRealDirectory(received);
  return installed.ok() ? MakeDurable() : installed;
}

}  // namespace quorate::testing::simulator
