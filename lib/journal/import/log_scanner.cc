#include "journal/import/log_scanner.h"

#include <algorithm>

#include "journal/errors.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kWindowBytes = 1u << 20;

}  // namespace

absl::Status LogScanner::Fill(uint64_t wanted) {
  window_position_ = position_;
  return file_->ReadAt(position_, std::min(std::max(wanted, kWindowBytes), bytes_ - position_), &window_);
}

absl::StatusOr<std::optional<wire::Batch>> LogScanner::Next() {
  if (position_ >= bytes_) return std::nullopt;
  uint64_t wanted = wire::kBatchHeaderBytes;
  // The window may end in a header, and after a refill in the records that follow it.
  for (int attempt = 0; attempt < 3; ++attempt) {
    absl::string_view rest = absl::string_view(window_).substr(position_ - window_position_);
    if (const std::optional<wire::Batch> batch = wire::TakeBatch(&rest)) {
      if (!wire::HasRightCrc(batch->bytes)) return CorruptionError(path_, position_, "a batch's checksum is wrong");
      if (batch->header.base_offset < begin_.value()) {
        return CorruptionError(path_, position_, "a batch's offset is wrong");
      }
      begin_ = Offset(batch->header.next_offset());
      position_ += batch->bytes.size();
      return batch;
    }
    if (rest.size() >= wire::kBatchHeaderBytes) wanted = std::max(wanted, wire::ReadBatchHeader(rest.data()).size());
    if (rest.size() >= wanted || wanted > bytes_ - position_) break;
    if (absl::Status status = Fill(wanted); !status.ok()) return status;
  }
  return CorruptionError(path_, position_, "there should be a batch and is none");
}

}  // namespace quorate::journal
