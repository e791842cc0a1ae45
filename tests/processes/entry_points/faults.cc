#include "faults.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <filesystem>
#include <limits>
#include <map>
#include <mutex>
#include <stdexcept>
#include <utility>
#include <vector>

#include "absl/time/clock.h"
#include "quorate/log_sinks.h"
#include "quorate/system.h"

namespace quorate::entry_points {
namespace {

struct Fault {
  int64_t value = 0;
  int64_t strikes = 0;
};
std::mutex faults_mutex;
std::map<std::string, Fault> faults;
std::atomic<int64_t> growth = 0;  // of all files, since "room" was set

int64_t Room() {
  const int64_t room = Strike("room");
  return room == 0 ? std::numeric_limits<int64_t>::max() : std::max<int64_t>(room - growth, 0);
}

class FaultyFile final : public File {
 public:
  explicit FaultyFile(std::unique_ptr<File> real) : real_(std::move(real)) {}

  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    uint64_t end = offset;
    for (const absl::string_view piece : pieces) end += piece.size();
    return GrowTo(end) ? real_->WriteAt(offset, pieces) : NoSpace();
  }
  absl::Status ZeroFill(uint64_t offset, uint64_t length) override {
    return GrowTo(offset + length) ? real_->ZeroFill(offset, length) : NoSpace();
  }
  absl::Status Truncate(uint64_t size) override {
    growth += Beyond(size);
    return real_->Truncate(size);
  }
  absl::Status Sync() override {
    Pass("sync");
    return real_->Sync();
  }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    return real_->ReadAt(offset, length, out);
  }
  absl::StatusOr<uint64_t> Size() override { return real_->Size(); }
  absl::Status TryLock() override { return real_->TryLock(); }
  void CopyOnWrite(const std::string& path) override { real_->CopyOnWrite(path); }

 private:
  int64_t Beyond(uint64_t end) { return static_cast<int64_t>(end - real_->Size().value_or(end)); }
  bool GrowTo(uint64_t end) {
    const int64_t more = std::max<int64_t>(Beyond(end), 0);
    if (more > Room()) return false;
    growth += more;
    return true;
  }
  // The kernel makes the error, so that it is the one of a real disk.
  static absl::Status NoSpace() {
    const auto full = PosixFileSystem()->Open("/dev/full", OpenMode::kReadWrite);
    return full.ok() ? (*full)->WriteAt(0, {"x"}) : full.status();
  }

  const std::unique_ptr<File> real_;
};

class FaultyFileSystem final : public FileSystem {
 public:
  using Path = const std::string&;

  absl::StatusOr<std::unique_ptr<File>> Open(Path path, OpenMode mode) override {
    auto file = real_.Open(path, mode);
    if (!file.ok()) return file;
    return std::make_unique<FaultyFile>(*std::move(file));
  }
  absl::Status Remove(Path path) override {
    Release(path);
    return real_.Remove(path);
  }
  absl::Status Rename(Path from, Path to) override {
    Release(to);
    return real_.Rename(from, to);
  }
  absl::Status SyncDirectory(Path path) override {
    Pass("sync");
    return real_.SyncDirectory(path);
  }
  absl::StatusOr<uint64_t> FreeBytes(Path path) override {
    const absl::StatusOr<uint64_t> bytes = real_.FreeBytes(path);
    return bytes.ok() ? std::min(*bytes, static_cast<uint64_t>(Room())) : bytes;
  }
  absl::StatusOr<uint64_t> TotalBytes(Path) override { return uint64_t{2} << 30; }
  absl::StatusOr<std::string> AbsolutePath(Path path) override { return real_.AbsolutePath(path); }
  absl::StatusOr<std::vector<std::string>> List(Path path) override { return real_.List(path); }
  absl::StatusOr<bool> Exists(Path path) override { return real_.Exists(path); }
  absl::StatusOr<bool> IsDirectory(Path path) override { return real_.IsDirectory(path); }
  absl::Status CreateDirectories(Path path) override { return real_.CreateDirectories(path); }
  absl::StatusOr<PathInfo> Describe(Path path) override { return real_.Describe(path); }
  bool IsOnlyName(Path path) override { return real_.IsOnlyName(path); }

 private:
  static void Release(Path path) {
    std::error_code error;
    const uintmax_t size = std::filesystem::file_size(path, error);
    if (!error) growth -= static_cast<int64_t>(size);
  }

  FileSystem& real_ = *PosixFileSystem();
};

class FaultySink final : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel level) const override { return real_->Enabled(level); }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    real_->Write(level, component, line);
    Pass("log");
  }

 private:
  const std::shared_ptr<LogSink> real_ = StderrLogSink();
};

}  // namespace

void SetFault(const std::string& name, int64_t value) {
  const std::lock_guard lock(faults_mutex);
  if (name == "room") growth = 0;
  faults[name].value = value;
}

int64_t Strike(const std::string& name) {
  const std::lock_guard lock(faults_mutex);
  Fault& fault = faults[name];
  if (fault.value != 0) ++fault.strikes;
  return fault.value;
}

int64_t Strikes(const std::string& name) {
  const std::lock_guard lock(faults_mutex);
  return faults[name].strikes;
}

void Pass(const std::string& place) {
  while (Strike(place + "_hangs") != 0) absl::SleepFor(absl::Milliseconds(50));
  if (Strike(place + "_throws") != 0) throw std::runtime_error(place + " has thrown");
  const int64_t micros = Strike(place + "_sleeps");
  if (micros == 0) return;
  // A host replaces a thread that sleeps, so only these turns bound the capacity, as cores would.
  static std::array<std::mutex, 4> cores;
  static std::atomic<size_t> turn = 0;
  const std::lock_guard lock(cores[turn++ % cores.size()]);
  absl::SleepFor(absl::Microseconds(micros));
}

FileSystem* FaultyFiles() {
  static auto* const files = new FaultyFileSystem;  // it outlasts the exit handlers
  return files;
}

std::shared_ptr<LogSink> FaultyLog() { return std::make_shared<FaultySink>(); }

}  // namespace quorate::entry_points
