// File: base/file_modes.h
//
// The modes of stored data, also for the files that a database's library creates.
//
// Any thread may call the function.
#ifndef QUORATE_BASE_FILE_MODES_H_
#define QUORATE_BASE_FILE_MODES_H_

#include <sys/stat.h>

#include <string>

namespace quorate {

// Gives a path with SQLite's and RocksDB's default mode that of the log's files. Any other mode is the umask's or an
// operator's, and stays. So does that of a path which this process may not change.
inline void NarrowDefaultMode(const std::string& path) {
  constexpr mode_t kOthers = S_IRWXO;
  struct stat info {};
  if (::stat(path.c_str(), &info) != 0) return;
  const mode_t mode = info.st_mode & 0777;
  if (mode == (S_ISDIR(info.st_mode) ? 0755 : 0644)) ::chmod(path.c_str(), info.st_mode & 07777 & ~kOthers);
}

}  // namespace quorate

#endif  // QUORATE_BASE_FILE_MODES_H_
