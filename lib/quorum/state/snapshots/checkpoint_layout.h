// File: quorum/state/snapshots/checkpoint_layout.h
//
// Maps the bytes of a checkpoint's snapshot to the database's files, so that the snapshot needn't exist as a file.
//
// The *framing* is all that isn't the contents of a file: headers, checksums, sessions and names. It stays in memory.
// With the map, that takes about 100 bytes for each 512 KiB.
//
// One thread builds a layout. Any thread may read a complete one.
#ifndef QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_LAYOUT_H_
#define QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_LAYOUT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/batch.h"
#include "quorate/storage.h"
#include "quorum/state/snapshots/checkpoint_stream.h"

namespace quorate::quorum {

class CheckpointLayout {
 public:
  struct Entry {
    std::string path;
    bool is_directory = false;
    uint64_t bytes = 0;
  };

  // `directory` holds the files, and is `folder` or lies in it.
  CheckpointLayout(std::shared_ptr<OwnedFolder> folder, std::string directory, uint64_t session_records);

  // The reader keeps the folder. A missing or short file is kCorruption.
  static std::unique_ptr<SnapshotReader> NewReader(std::shared_ptr<const CheckpointLayout> layout);

  // Takes the snapshot's next bytes from the front of `bytes`, up to the end of one field. So it adds at most one
  // entry. Returns them if they continue the last entry's file, and nothing if they are framing.
  absl::StatusOr<absl::string_view> Take(absl::string_view* bytes);
  // Grows to `size` from the framing alone.
  absl::Status Replay(absl::string_view framing, uint64_t size);

  [[nodiscard]] uint64_t size() const { return size_; }
  [[nodiscard]] absl::string_view framing() const { return framing_; }
  [[nodiscard]] const std::vector<Entry>& entries() const { return entries_; }
  [[nodiscard]] const std::string& directory() const { return directory_; }
  [[nodiscard]] OwnedFolder& folder() const { return *folder_; }
  [[nodiscard]] uint64_t session_records() const { return session_records_; }

 private:
  class Reader;
  enum class Field : uint8_t { kBatchHeader, kRecordLength, kOtherRecord, kType, kName, kFileBytes };
  static constexpr size_t kFraming = SIZE_MAX;
  // The snapshot's bytes from `position` up to the next run lie at `offset` of an entry, or of the framing.
  struct Run {
    uint64_t position = 0;
    size_t entry = kFraming;
    uint64_t offset = 0;
  };

  absl::Status Advance(uint64_t bytes);
  absl::Status EndField();
  absl::Status Expect(Field field, uint64_t bytes);
  [[nodiscard]] absl::string_view LastFraming(size_t bytes) const { return framing().substr(framing_.size() - bytes); }

  const std::shared_ptr<OwnedFolder> folder_;
  const std::string directory_;
  const uint64_t session_records_;
  std::string framing_;
  std::vector<Entry> entries_;
  std::vector<Run> runs_;
  uint64_t size_ = 0;

  Field field_ = Field::kBatchHeader;
  uint64_t field_left_ = Batch::kHeaderBytes;
  bool is_data_batch_ = false;
  uint32_t records_left_ = 0;  // in this batch
  uint32_t record_bytes_ = 0;
  uint64_t data_records_ = 0;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_STATE_SNAPSHOTS_CHECKPOINT_LAYOUT_H_
