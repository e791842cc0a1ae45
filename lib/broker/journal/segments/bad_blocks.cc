#include "broker/journal/segments/bad_blocks.h"

#include <algorithm>
#include <cerrno>
#include <memory>

#include "absl/status/statusor.h"
#include "base/file_errors.h"
#include "broker/journal/file_names.h"

namespace quorate::journal {
namespace {

constexpr uint64_t kUnreadableBlockBytes = 64u << 10;
constexpr size_t kSuspectsMax = 4096;
constexpr absl::string_view kProbeName = "quorate-probe.tmp";

}  // namespace

absl::Status BadBlocks::Read(File* file, const std::string& path, uint64_t position, uint64_t needed, uint64_t length,
                             std::string* out) {
  if (absl::Status status = TryRead(file, path, position, length, out); ErrnoOf(status) != EIO) return status;
  out->clear();
  std::string block;
  while (out->size() < length) {
    const uint64_t at = position + out->size();
    const uint64_t wanted = std::min(kUnreadableBlockBytes - at % kUnreadableBlockBytes, length - out->size());
    if (absl::Status status = TryRead(file, path, at, wanted, &block); !status.ok()) {
      if (out->size() >= needed) break;
      if (ErrnoOf(status) != EIO || !IsLost(file, path, at, wanted)) return status;
      block.assign(wanted, '\0');
    }
    out->append(block);
    if (block.size() < wanted) break;
  }
  return absl::OkStatus();
}

absl::Status BadBlocks::TryRead(File* file, const std::string& path, uint64_t position, uint64_t length,
                                std::string* out) {
  if (absl::Status status = file->ReadAt(position, length, out); !status.ok()) return status;
  const MutexLock lock(mutex_);
  const auto found = suspects_.find(path);
  if (found != suspects_.end() && position <= found->second.position &&
      found->second.position + found->second.length <= position + length) {
    suspects_.erase(found);
  }
  return absl::OkStatus();
}

bool BadBlocks::IsLost(File* file, const std::string& path, uint64_t position, uint64_t length) {
  const Instant now = options_.clock->Now();
  const std::optional<Suspect> suspect = FindSuspect(path);
  if (suspect.has_value() && now - suspect->since < kLostAfter) return false;
  const auto fails = [file](uint64_t at, uint64_t bytes) {
    std::string ignored;
    return ErrnoOf(file->ReadAt(at, bytes, &ignored)) == EIO;
  };
  // `suspect` records an earlier failed read of this file. Even two failed reads don't prove that a block is bad,
  // because the whole disk may have been failing. So first check that the disk works, and then repeat both reads.
  if (suspect.has_value() && DiskWorks() && fails(suspect->position, suspect->length)) return fails(position, length);
  SetSuspect(path, {position, length, now});
  return false;
}

std::optional<BadBlocks::Suspect> BadBlocks::FindSuspect(const std::string& path) const {
  const MutexLock lock(mutex_);
  const auto found = suspects_.find(path);
  return found == suspects_.end() ? std::nullopt : std::optional(found->second);
}

void BadBlocks::SetSuspect(const std::string& path, Suspect suspect) {
  const MutexLock lock(mutex_);
  suspects_[path] = suspect;
  if (suspects_.size() <= kSuspectsMax) return;
  // The map is full. Evict the oldest entry, which most likely belongs to a deleted file.
  suspects_.erase(std::min_element(suspects_.begin(), suspects_.end(),
                                   [](const auto& a, const auto& b) { return a.second.since < b.second.since; }));
}

// Probes the disk with a synced write. A read would prove nothing, because the page cache may serve it.
bool BadBlocks::DiskWorks() const {
  const std::string path = JoinPath(options_.path, kProbeName);
  const absl::StatusOr<std::unique_ptr<File>> file = options_.files->Open(path, OpenMode::kOpenOrCreate);
  absl::Status status = file.status();
  if (status.ok()) status = (*file)->WriteAt(0, {kProbeName});
  if (status.ok()) status = (*file)->Sync();
  options_.files->Remove(path).IgnoreError();
  return status.ok() || IsOutOfSpace(status);  // a full disk still counts as a working disk
}

}  // namespace quorate::journal
