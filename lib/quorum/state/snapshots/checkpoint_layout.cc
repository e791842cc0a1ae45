#include "quorum/state/snapshots/checkpoint_layout.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/file_errors.h"
#include "base/little_endian.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

// In a batch's header (quorate/batch.h).
constexpr size_t kBatchKindAt = 13;
constexpr size_t kBatchRecordCountAt = 28;

absl::Status BrokenLayout(absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kNotApplied, absl::StrCat("the checkpoint is damaged: ", what));
}

}  // namespace

class CheckpointLayout::Reader final : public SnapshotReader {
 public:
  explicit Reader(std::shared_ptr<const CheckpointLayout> layout) : layout_(std::move(layout)) {}

  [[nodiscard]] uint64_t size() const override { return layout_->size(); }

  absl::Status ReadAt(uint64_t position, size_t length, std::string* out) override {
    out->clear();
    if (position >= size()) return absl::OkStatus();
    const uint64_t end = position + std::min<uint64_t>(length, size() - position);
    out->reserve(end - position);
    const std::vector<Run>& runs = layout_->runs_;
    for (auto next = std::ranges::upper_bound(runs, position, {}, &Run::position);; ++next) {
      const Run& run = *std::prev(next);
      const uint64_t offset = run.offset + (position - run.position);
      const uint64_t bytes = (next == runs.end() ? end : std::min(end, next->position)) - position;
      if (run.entry == kFraming) {
        out->append(layout_->framing_, offset, bytes);
      } else if (absl::Status read = AppendFile(run.entry, offset, bytes, out); !read.ok()) {
        return read;
      }
      position += bytes;
      if (position == end) return absl::OkStatus();
    }
  }

 private:
  absl::Status AppendFile(size_t entry, uint64_t offset, size_t bytes, std::string* out) {
    const std::string& path = layout_->entries_[entry].path;
    if (entry != open_entry_) {
      absl::StatusOr<std::unique_ptr<File>> file = layout_->folder().files()->Open(path, OpenMode::kRead);
      if (!file.ok()) return IsMissingFile(file.status()) ? BrokenLayout(path + " is missing") : file.status();
      file_ = *std::move(file);
      open_entry_ = entry;
    }
    if (absl::Status read = file_->ReadAt(offset, bytes, &piece_); !read.ok()) return read;
    if (piece_.size() != bytes) return BrokenLayout(path + " has shrunk");
    out->append(piece_);
    return absl::OkStatus();
  }

  const std::shared_ptr<const CheckpointLayout> layout_;
  size_t open_entry_ = kFraming;
  std::unique_ptr<File> file_;
  std::string piece_;
};

CheckpointLayout::CheckpointLayout(std::shared_ptr<OwnedFolder> folder, std::string directory, uint64_t session_records)
    : folder_(std::move(folder)), directory_(std::move(directory)), session_records_(session_records) {}

std::unique_ptr<SnapshotReader> CheckpointLayout::NewReader(std::shared_ptr<const CheckpointLayout> layout) {
  return std::make_unique<Reader>(std::move(layout));
}

absl::StatusOr<absl::string_view> CheckpointLayout::Take(absl::string_view* bytes) {
  const absl::string_view taken = bytes->substr(0, field_left_);
  bytes->remove_prefix(taken.size());
  const bool is_framing = field_ != Field::kFileBytes;
  if (is_framing) framing_.append(taken.data(), taken.size());
  if (absl::Status advanced = Advance(taken.size()); !advanced.ok()) return advanced;
  return is_framing ? absl::string_view() : taken;
}

absl::Status CheckpointLayout::Replay(absl::string_view framing, uint64_t size) {
  while (size_ < size && (field_ == Field::kFileBytes || !framing.empty())) {
    absl::Status status =
        field_ == Field::kFileBytes ? Advance(std::min(field_left_, size - size_)) : Take(&framing).status();
    if (!status.ok()) return status;
  }
  return size_ == size && framing.empty() ? absl::OkStatus() : BrokenLayout("its framing doesn't fit its size");
}

absl::Status CheckpointLayout::Advance(uint64_t bytes) {
  const size_t entry = field_ == Field::kFileBytes ? entries_.size() - 1 : kFraming;
  if (runs_.empty() || runs_.back().entry != entry) {
    runs_.push_back({size_, entry, entry == kFraming ? framing_.size() - bytes : entries_.back().bytes});
  }
  if (entry != kFraming) entries_.back().bytes += bytes;
  size_ += bytes;
  field_left_ -= bytes;
  absl::Status status;
  while (status.ok() && field_left_ == 0) status = EndField();
  return status;
}

absl::Status CheckpointLayout::Expect(Field field, uint64_t bytes) {
  if (bytes > limits::kBatchBytesMax) return BrokenLayout(absl::StrCat("a record announces ", bytes, " bytes"));
  field_ = field;
  field_left_ = bytes;
  return absl::OkStatus();
}

absl::Status CheckpointLayout::EndField() {
  switch (field_) {
    case Field::kBatchHeader: {
      const absl::string_view header = LastFraming(Batch::kHeaderBytes);
      if (ReadLittleEndian<uint32_t>(header.data()) != Batch::kMagic) return BrokenLayout("a batch has no header");
      is_data_batch_ = static_cast<BatchKind>(header[kBatchKindAt]) == BatchKind::kData;
      records_left_ = ReadLittleEndian<uint32_t>(header.data() + kBatchRecordCountAt);
      break;
    }
    case Field::kRecordLength:
      --records_left_;
      record_bytes_ = ReadLittleEndian<uint32_t>(LastFraming(sizeof(uint32_t)).data());
      if (!is_data_batch_ || data_records_++ < session_records_) return Expect(Field::kOtherRecord, record_bytes_);
      return record_bytes_ == 0 ? BrokenLayout("a record is empty") : Expect(Field::kType, 1);
    case Field::kType: {
      const bool continues_file = framing_.back() == kBytesRecord && !entries_.empty() && !entries_.back().is_directory;
      return Expect(continues_file ? Field::kFileBytes : Field::kName, record_bytes_ - 1);
    }
    case Field::kName: {
      const absl::string_view record = LastFraming(record_bytes_);
      if (absl::Status valid = CheckNameRecord(record); !valid.ok()) return valid;
      entries_.push_back({storage::JoinPath(directory_, record.substr(1)), record.front() == kDirectoryRecord, 0});
      break;
    }
    case Field::kOtherRecord:
    case Field::kFileBytes:
      break;
  }
  return records_left_ > 0 ? Expect(Field::kRecordLength, sizeof(uint32_t))
                           : Expect(Field::kBatchHeader, Batch::kHeaderBytes);
}

}  // namespace quorate::quorum
