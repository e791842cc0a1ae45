// A clock, executors, files and a log sink, written as an application of release 0.1 would write them. ("Host" means
// the application that links quorate.) Each class implements exactly the methods that were pure virtual in that
// release. Never adapt the host_*.h files to a later release. They prove that old application code still compiles and
// runs.
//
// Each class delegates to the library's own implementation.
#ifndef QUORATE_TESTS_RELEASE_HOST_ENVIRONMENT_H_
#define QUORATE_TESTS_RELEASE_HOST_ENVIRONMENT_H_

#include <atomic>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "quorate/environment.h"
#include "quorate/file_system.h"
#include "quorate/log_sink.h"

namespace quorate::release {

class HostClock : public Clock {
 public:
  explicit HostClock(Clock* inner) : inner_(inner) {}
  Instant Now() override { return inner_->Now(); }
  absl::Time WallNow() override { return inner_->WallNow(); }

 private:
  Clock* inner_;
};

class HostRandom : public Random {
 public:
  uint64_t Next() override { return state_ = state_ * 6364136223846793005u + 1442695040888963407u; }

 private:
  uint64_t state_ = 1;
};

class HostExecutor : public Executor {
 public:
  explicit HostExecutor(std::unique_ptr<Executor> inner) : inner_(std::move(inner)) {}
  void Post(Task task) override { inner_->Post(std::move(task)); }
  TimerId PostAt(Instant when, Task task) override { return inner_->PostAt(when, std::move(task)); }
  bool Cancel(TimerId id) override { return inner_->Cancel(id); }

 private:
  std::unique_ptr<Executor> inner_;
};

class HostExecutors : public ExecutorFactory {
 public:
  explicit HostExecutors(ExecutorFactory* inner) : inner_(inner) {}
  std::unique_ptr<Executor> MakeSerial(absl::string_view name) override {
    return std::make_unique<HostExecutor>(inner_->MakeSerial(name));
  }

 private:
  ExecutorFactory* inner_;
};

class HostFile : public File {
 public:
  explicit HostFile(std::unique_ptr<File> inner) : inner_(std::move(inner)) {}
  absl::Status WriteAt(uint64_t offset, absl::Span<const absl::string_view> pieces) override {
    return inner_->WriteAt(offset, pieces);
  }
  absl::Status ReadAt(uint64_t offset, size_t length, std::string* out) override {
    return inner_->ReadAt(offset, length, out);
  }
  absl::Status Sync() override { return inner_->Sync(); }
  absl::Status Truncate(uint64_t size) override { return inner_->Truncate(size); }
  absl::Status ZeroFill(uint64_t offset, uint64_t length) override { return inner_->ZeroFill(offset, length); }
  absl::StatusOr<uint64_t> Size() override { return inner_->Size(); }
  absl::Status TryLock() override { return inner_->TryLock(); }

 private:
  std::unique_ptr<File> inner_;
};

class HostFiles : public FileSystem {
 public:
  explicit HostFiles(FileSystem* inner) : inner_(inner) {}
  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
    absl::StatusOr<std::unique_ptr<File>> file = inner_->Open(path, mode);
    if (!file.ok()) return file.status();
    return std::make_unique<HostFile>(*std::move(file));
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string& directory) override {
    return inner_->List(directory);
  }
  absl::StatusOr<bool> Exists(const std::string& path) override { return inner_->Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return inner_->IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return inner_->CreateDirectories(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override { return inner_->Rename(from, to); }
  absl::Status Remove(const std::string& path) override { return inner_->Remove(path); }
  absl::Status SyncDirectory(const std::string& path) override { return inner_->SyncDirectory(path); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override { return inner_->FreeBytes(path); }

 private:
  FileSystem* inner_;
};

class HostLog : public LogSink {
 public:
  [[nodiscard]] bool Enabled(LogLevel level) const override { return level >= LogLevel::kInfo; }
  void Write(LogLevel level, absl::string_view component, absl::string_view line) override {
    (void)level;
    if (!component.empty() && !line.empty()) ++lines;
  }
  std::atomic<int> lines{0};
};

}  // namespace quorate::release

#endif  // QUORATE_TESTS_RELEASE_HOST_ENVIRONMENT_H_
