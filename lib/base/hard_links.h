// File: base/hard_links.h
//
// A backup made with `cp -al` shares every file with its original, so a write through one name would change both. A
// file that is written in place is therefore opened with OpenUnshared. Partitions' segments and the journal's free
// files are too large to copy; their writers ask IsLinked, and begin a new file instead.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_BASE_HARD_LINKS_H_
#define QUORATE_BASE_HARD_LINKS_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/string_view.h"
#include "quorate/file_system.h"

namespace quorate {

// Follows a file's name while File::CopyOnWrite makes its copy. A crash can leave such a file behind.
inline constexpr absl::string_view kUnsharedSuffix = ".copy.tmp";

inline absl::StatusOr<std::unique_ptr<File>> OpenUnshared(FileSystem* files, const std::string& path, OpenMode mode) {
  absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, mode);
  if (file.ok()) (*file)->CopyOnWrite(path);
  return file;
}

// Whether the file at `path` has another name. Returns false after an error, which the next use of the file reports.
inline bool IsLinked(FileSystem* files, const std::string& path) {
  const absl::StatusOr<PathInfo> info = files->Describe(path);
  return info.ok() && (info->hard_links > 1 || info->is_symbolic_link);
}

}  // namespace quorate

#endif  // QUORATE_BASE_HARD_LINKS_H_
