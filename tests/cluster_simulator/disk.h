// Simulates one machine's disk and its faults, and tracks which records the disk holds. Every record's value contains a
// marker such as "<record 0000042>", and the disk scans all written bytes for such markers. The safety checker (Ledger)
// thus knows which disks hold a record, without trusting the nodes.
#ifndef QUORATE_TESTS_CLUSTER_SIMULATOR_DISK_H_
#define QUORATE_TESTS_CLUSTER_SIMULATOR_DISK_H_

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "quorate/file_system.h"
#include "testing/sim_file_system.h"

namespace quorate::cluster_simulator {

inline constexpr char kDataPath[] = "/data";

using RecordId = uint32_t;
std::string MarkerOf(RecordId id);
std::vector<RecordId> MarkersIn(absl::string_view bytes);

class Disk final : public FileSystem {
 public:
  struct Copy {
    testing::SimDisk files;
    std::set<RecordId> records;
  };

  explicit Disk(uint64_t seed);

  absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  absl::StatusOr<std::vector<std::string>> List(const std::string& path) override { return files_.List(path); }
  absl::StatusOr<bool> Exists(const std::string& path) override { return files_.Exists(path); }
  absl::StatusOr<bool> IsDirectory(const std::string& path) override { return files_.IsDirectory(path); }
  absl::Status CreateDirectories(const std::string& path) override { return files_.CreateDirectories(path); }
  absl::Status Rename(const std::string& from, const std::string& to) override { return files_.Rename(from, to); }
  absl::Status Remove(const std::string& path) override { return files_.Remove(path); }
  absl::Status SyncDirectory(const std::string& path) override { return files_.SyncDirectory(path); }
  absl::StatusOr<uint64_t> FreeBytes(const std::string& path) override;
  absl::Status SyncAll(const std::string& path) override { return files_.SyncAll(path); }
  absl::StatusOr<std::unique_ptr<DirectIo>> NewDirectIo() override;

  // A full disk returns ENOSPC, and a failing disk returns EIO. Both faults affect only the files below kDataPath.
  void set_full(bool full) { full_ = full; }
  void set_failing(bool failing) { failing_ = failing; }

  // Freeze simulates a crash: all file operations fail until Thaw. `survival` decides which unsynced writes are kept.
  void Freeze() { files_.Crash(); }
  void Thaw(testing::Survival survival);
  // The non-empty files below `path`.
  std::vector<std::string> FilesBelow(const std::string& path);
  void FlipBit(const std::string& path, uint64_t choice);
  void RemoveTree(const std::string& path);
  void FlipBitAt(const std::string& path, uint64_t bit) { files_.FlipBit(path, bit); }
  [[nodiscard]] std::string Contents(const std::string& path) const { return files_.Contents(path); }
  // A snapshot of the file system, which includes the unsynced writes.
  [[nodiscard]] Copy Save() const;
  void Load(const Copy& copy);

  [[nodiscard]] bool Holds(RecordId id) const { return records_.contains(id); }
  void Forget(RecordId id) { records_.erase(id); }
  void ForgetRecords() { records_.clear(); }
  [[nodiscard]] uint64_t writes() const { return writes_; }

 private:
  class WatchedFile;

  testing::SimFileSystem files_;
  bool full_ = false;
  bool failing_ = false;
  uint64_t writes_ = 0;
  std::set<RecordId> records_;
  std::vector<RecordId> unsynced_records_;
};

}  // namespace quorate::cluster_simulator

#endif  // QUORATE_TESTS_CLUSTER_SIMULATOR_DISK_H_
