#include "cluster/reports/disk_probe.h"

#include <cerrno>
#include <cstdint>
#include <optional>

#include "base/descriptor_wait.h"
#include "base/file_errors.h"
#include "config/options_check.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"

namespace quorate::node {

http::DiskFacts ProbeDisk(NodeId self, FileSystem* files, const std::string& path, bool has_journal) {
  const auto known = [](const absl::StatusOr<uint64_t>& bytes) {
    return bytes.ok() ? static_cast<int64_t>(*bytes) : -1;
  };
  http::DiskFacts disk{.node = self,
                       .path = path,
                       .free_bytes = known(files->FreeBytes(path)),
                       .total_bytes = known(files->TotalBytes(path))};
  if (!has_journal) disk.reserve_bytes = config::kMetadataReserveBytes;
  const NoDescriptorWait fails_at_once;  // the metrics and the health check must go on in a shortage
  // Probe the disk by reading the directory's identity file. The journal notices a failure only when it uses the disk.
  const absl::StatusOr<std::optional<DirectoryIdentity>> read = ReadDirectoryIdentity(files, path);
  if (ErrnoOf(read.status()) == EIO) disk.status = read.status();
  // A missing directory is an error only if it is one of log.dirs. The metadata directory needn't exist, because an
  // application may keep the metadata log in memory.
  if (has_journal && read.ok() && !read->has_value()) {
    disk.status =
        MakeError(Reason::kStorage, Outcome::kNotApplied, "the directory is missing, or its disk isn't mounted");
  }
  // Report no sizes for a failed disk. If the disk is unmounted, the sizes would describe the parent file system.
  if (!disk.status.ok()) disk.free_bytes = disk.total_bytes = -1;
  return disk;
}

}  // namespace quorate::node
