// File: testing/sim_direct_io.h
//
// Direct I/O for simulated file systems. SimDirectIo calls the ordinary methods of File, so injected faults and crashes
// affect direct writes too. Like a real device, the class refuses invalid writes, such as unaligned ones.
#ifndef QUORATE_TESTING_SIM_DIRECT_IO_H_
#define QUORATE_TESTING_SIM_DIRECT_IO_H_

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/container/flat_hash_set.h"
#include "base/file_errors.h"
#include "quorate/file_system.h"

namespace quorate::testing {

class SimDirectIo final : public DirectIo {
 public:
  explicit SimDirectIo(size_t blocks)
      : size_(blocks * kBlockBytes), buffer_(std::make_unique_for_overwrite<char[]>(size_)) {}

  absl::Span<char> buffer() override { return {buffer_.get(), size_}; }
  absl::Status Attach(File* file) override {
    attached_.insert(file);
    return absl::OkStatus();
  }
  absl::Status Detach(File* file) override { return attached_.erase(file) == 1 ? absl::OkStatus() : Misuse(); }
  absl::Status Allocate(File* file, uint64_t offset, uint64_t length) override {
    return file->ZeroFill(offset, length);
  }

  // Performs all writes first, and only then syncs the files. A simulated power loss can therefore tear any of the
  // writes.
  absl::Status WriteAndSync(absl::Span<const Write> writes) override {
    for (const Write& write : writes) {
      if (absl::Status status = WriteChangedBytes(write); !status.ok()) return status;
    }
    for (const Write& write : writes) {
      if (absl::Status status = write.file->Sync(); !status.ok()) return status;
    }
    return absl::OkStatus();
  }

 private:
  static absl::Status Misuse() { return ErrnoError("direct I/O", "on a simulated disk", EINVAL); }

  // Performs one write, but skips its leading bytes if the file already holds them. An append rewrites the file's last
  // block, so the write begins with old data. A real device is assumed to keep this old data intact even if the write
  // is torn. The simulated disk, however, may damage any byte of a torn write. So the old data is safe only if it isn't
  // rewritten.
  absl::Status WriteChangedBytes(const Write& write) const {
    const auto position = static_cast<uint64_t>(write.bytes.data() - buffer_.get());
    const bool is_aligned = (position | write.offset | write.bytes.size()) % kBlockBytes == 0;
    if (!is_aligned || position + write.bytes.size() > size_ || !attached_.contains(write.file)) return Misuse();
    std::string old;
    if (absl::Status status = write.file->ReadAt(write.offset, kBlockBytes, &old); !status.ok()) return status;
    const auto same =
        static_cast<size_t>(std::mismatch(old.begin(), old.end(), write.bytes.begin()).first - old.begin());
    return write.file->WriteAt(write.offset + same, {write.bytes.substr(same)});
  }

  const size_t size_;
  const std::unique_ptr<char[]> buffer_;
  absl::flat_hash_set<const File*> attached_;
};

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_SIM_DIRECT_IO_H_
