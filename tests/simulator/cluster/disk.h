// Simulates one machine's disks and their faults.
#ifndef QUORATE_TESTS_SIMULATOR_CLUSTER_DISK_H_
#define QUORATE_TESTS_SIMULATOR_CLUSTER_DISK_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quorate/file_system.h"
#include "simulator/cluster/copies.h"
#include "testing/sim_file_system.h"

namespace quorate::cluster_simulator {

bool IsJournalFile(const std::string& path);
// Whether `path` names a file of a journal (write-ahead log) or a catalog (manifest of segments).
bool IsSharedFile(const std::string& path);

// Recognizes the records that contain no marker.
class BatchWatcher {
 public:
  virtual ~BatchWatcher() = default;
  // `bytes` are a part of the file `path`.
  virtual std::vector<RecordId> Identify(const std::string& path, absl::string_view bytes) = 0;
  virtual void OnStored(int broker, RecordId id) = 0;
};

class Disk final : public FileSystem {
 public:
  struct Copy {
    testing::SimDisk files;
    Copies copies;
  };

  // Springs at a file operation in a data directory.
  struct Trap {
    std::string first_file;  // operations count from the first one whose path contains this text
    uint64_t calls = 0;
    bool freezes = false;
  };

  explicit Disk(uint64_t seed);

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override { return files_.List(path); }
  absl::StatusOr<bool> Exists(const std::string& path) override { return files_.Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return files_.IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return files_.CreateDirectories(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override;
  absl::Status Remove(const std::string& path) override { return files_.Remove(path); }
  absl::Status SyncDirectory(const std::string& path) override { return files_.SyncDirectory(path); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override;
  absl::Status SyncAll(const std::string& path) override { return files_.SyncAll(path); }
  absl::StatusOr<std::unique_ptr<DirectIo>> NewDirectIo() override;
  bool IsOnlyName(const std::string& path) override { return files_.IsOnlyName(path); }

  // A full disk returns ENOSPC, and a failing disk returns EIO. Both faults affect one data directory, or all of them.
  void Fill(std::optional<size_t> directory) { full_ |= MaskOf(directory); }
  void Fail(std::optional<size_t> directory) { failing_ |= MaskOf(directory); }
  void Heal() { full_ = failing_ = 0; }
  // Another program takes all of the disk but that much, or gives it back.
  void LeaveFree(std::optional<uint64_t> bytes);

  void ArmTrap(Trap trap) { trap_ = std::move(trap); }
  void DisarmTrap() { trap_.reset(); }
  [[nodiscard]] bool has_trapped() const { return trap_.has_value() && trap_->calls == 0; }

  // Freeze simulates a crash: all file operations fail until Thaw. `survival` decides which unsynced writes are kept.
  void Freeze() { files_.Crash(); }
  void Thaw(testing::Survival survival);
  // The non-empty files below `path`.
  std::vector<std::string> FilesBelow(const std::string& path);
  std::vector<std::string> SegmentsIn(const std::string& directory);
  // The path of the partition's directory, or "" if it has none.
  std::string PathOf(const std::string& partition);
  // These three functions record their damage in copies(). `partition` is empty for a shared file.
  void FlipBit(const std::string& path, const std::string& partition, uint64_t choice);
  void RemoveFile(const std::string& path, const std::string& partition);
  void RemovePartition(const std::string& partition);
  // Whether the flipped byte is still there, or the removed file is still missing.
  bool Shows(const FileDamage& damage);
  void RemoveTree(const std::string& path);
  void FlipBitAt(const std::string& path, uint64_t bit) { files_.FlipBit(path, bit); }
  [[nodiscard]] std::string Contents(const std::string& path) const { return files_.Contents(path); }
  // A snapshot of the file system, which includes the unsynced writes.
  [[nodiscard]] Copy Save() const;
  void Load(const Copy& copy);
  // Like Load, but only for the journals and the partitions. The metadata log stays as it is.
  void RollBackRecords(const Copy& copy);

  // `watcher` may be null. `broker` is this disk's node.
  void Watch(BatchWatcher* watcher, int broker) {
    watcher_ = watcher;
    broker_ = broker;
  }

  Copies& copies() { return copies_; }
  [[nodiscard]] const Copies& copies() const { return copies_; }
  [[nodiscard]] uint64_t recycled_segments() const { return recycled_segments_; }
  [[nodiscard]] uint64_t writes() const { return writes_; }

 private:
  class WatchedFile;

  static unsigned MaskOf(std::optional<size_t> directory) { return directory.has_value() ? 1u << *directory : ~0u; }
  static bool IsIn(unsigned mask, const std::string& path);
  absl::Status MoveTree(const std::string& from, const std::string& to);
  void StepTrap(const std::string& path);
  void OnWrite(const std::string& path, absl::string_view bytes);
  std::vector<RecordId> RecordsIn(const std::string& path, absl::string_view bytes);
  FileDamage DamageTo(const std::string& path, const std::string& partition);
  FileDamage DamageToByte(const std::string& path, const std::string& partition, size_t position);

  testing::SimFileSystem files_;
  unsigned full_ = 0;  // one bit for each data directory
  unsigned failing_ = 0;
  bool has_quota_ = false;
  std::optional<Trap> trap_;
  uint64_t writes_ = 0;
  uint64_t recycled_segments_ = 0;
  Copies copies_;
  BatchWatcher* watcher_ = nullptr;
  int broker_ = 0;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_SIMULATOR_CLUSTER_DISK_H_
