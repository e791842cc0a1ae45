// Implements the storage interfaces the way an application written for release 0.1 would. This file must keep compiling
// without changes, which proves that the API is still compatible (see host_environment.h).
#ifndef QUORATE_TESTS_RELEASE_HOST_STORAGE_H_
#define QUORATE_TESTS_RELEASE_HOST_STORAGE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "quorate/storage.h"
#include "quorate/storage_adapters.h"

namespace quorate::release {

class HostElectionState : public ElectionStateStore {
 public:
  explicit HostElectionState(std::unique_ptr<ElectionStateStore> inner) : inner_(std::move(inner)) {}
  absl::StatusOr<std::optional<ElectionState>> Load() override { return inner_->Load(); }
  void Store(const ElectionState& state, absl::AnyInvocable<void(absl::Status) &&> done) override {
    inner_->Store(state, std::move(done));
  }

 private:
  std::unique_ptr<ElectionStateStore> inner_;
};

class HostLogStore : public LogStore {
 public:
  explicit HostLogStore(std::unique_ptr<LogStore> inner) : inner_(std::move(inner)) {}
  absl::StatusOr<LogBounds> Open(absl::FunctionRef<absl::Status(const Batch&)> visit) override {
    return inner_->Open(visit);
  }
  void Append(std::vector<Batch> batches, AppendDone done) override {
    inner_->Append(std::move(batches), std::move(done));
  }
  void TruncateSuffix(Offset new_end, Done done) override { inner_->TruncateSuffix(new_end, std::move(done)); }
  void TrimPrefix(LogPosition start, Done done) override { inner_->TrimPrefix(start, std::move(done)); }
  void ResetTo(LogPosition start, Done done) override { inner_->ResetTo(start, std::move(done)); }
  void Read(Offset from, size_t max_bytes, ReadDone done) override { inner_->Read(from, max_bytes, std::move(done)); }

 private:
  std::unique_ptr<LogStore> inner_;
};

class HostSnapshotWriter : public SnapshotWriter {
 public:
  explicit HostSnapshotWriter(std::unique_ptr<SnapshotWriter> inner) : inner_(std::move(inner)) {}
  [[nodiscard]] uint64_t size() const override { return inner_->size(); }
  absl::Status Append(absl::string_view bytes) override { return inner_->Append(bytes); }
  absl::Status Finish() override { return inner_->Finish(); }

 private:
  std::unique_ptr<SnapshotWriter> inner_;
};

class HostSnapshotReader : public SnapshotReader {
 public:
  explicit HostSnapshotReader(std::unique_ptr<SnapshotReader> inner) : inner_(std::move(inner)) {}
  [[nodiscard]] uint64_t size() const override { return inner_->size(); }
  absl::Status ReadAt(uint64_t position, size_t length, std::string* out) override {
    return inner_->ReadAt(position, length, out);
  }

 private:
  std::unique_ptr<SnapshotReader> inner_;
};

class HostSnapshots : public SnapshotStore {
 public:
  explicit HostSnapshots(std::unique_ptr<SnapshotStore> inner) : inner_(std::move(inner)) {}
  absl::StatusOr<Contents> Open() override { return inner_->Open(); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Create(LogPosition id) override { return Wrap(inner_->Create(id)); }
  absl::StatusOr<std::unique_ptr<SnapshotWriter>> Receive(const SnapshotInfo& expected) override {
    return Wrap(inner_->Receive(expected));
  }
  absl::StatusOr<std::unique_ptr<SnapshotReader>> OpenReader(LogPosition id) override {
    absl::StatusOr<std::unique_ptr<SnapshotReader>> reader = inner_->OpenReader(id);
    if (!reader.ok()) return reader.status();
    return std::make_unique<HostSnapshotReader>(*std::move(reader));
  }
  absl::Status Remove(LogPosition id) override { return inner_->Remove(id); }
  absl::Status RemovePartial() override { return inner_->RemovePartial(); }

 private:
  static absl::StatusOr<std::unique_ptr<SnapshotWriter>> Wrap(absl::StatusOr<std::unique_ptr<SnapshotWriter>> writer) {
    if (!writer.ok()) return writer.status();
    return std::make_unique<HostSnapshotWriter>(*std::move(writer));
  }
  std::unique_ptr<SnapshotStore> inner_;
};

class HostDirectory : public DataDirectory {
 public:
  explicit HostDirectory(std::unique_ptr<DataDirectory> inner) : inner_(std::move(inner)) {}
  [[nodiscard]] const DirectoryIdentity& identity() const override { return inner_->identity(); }
  std::unique_ptr<LogStore> MakeLogStore() override { return std::make_unique<HostLogStore>(inner_->MakeLogStore()); }
  std::unique_ptr<ElectionStateStore> MakeElectionStateStore() override {
    return std::make_unique<HostElectionState>(inner_->MakeElectionStateStore());
  }
  std::unique_ptr<SnapshotStore> MakeSnapshotStore() override {
    return std::make_unique<HostSnapshots>(inner_->MakeSnapshotStore());
  }

 private:
  std::unique_ptr<DataDirectory> inner_;
};

}  // namespace quorate::release

#endif  // QUORATE_TESTS_RELEASE_HOST_STORAGE_H_
