// The benchmark's child processes: a quorum member that makes its own load, and an unreplicated SQLite database.
#ifndef QUORATE_BENCH_DISK_MEMBER_H_
#define QUORATE_BENCH_DISK_MEMBER_H_

#include <cstdint>
#include <cstring>
#include <string>

#include "absl/status/status.h"

namespace quorate::bench {

inline constexpr int kRocksRecordBytes = 4096;
inline constexpr int kCallers = 256;

// Whichever member leads proposes records of its own.
struct WriteLoad {
  int callers = 0;
  int per_second = 0;  // 0: each caller proposes again at once
  bool exactly_once = false;
};

// Counts are since the start of the process.
struct MemberReport {
  bool ready = false;  // WaitUntilReady has succeeded
  bool leads = false;
  int64_t acknowledged = 0, failed = 0;
  int64_t records = 0, commits = 0, checkpoints = 0, installed_bytes = 0;
  double first_open_ms = 0;
  int64_t heap_bytes = 0, database_memory_bytes = 0, peak_rss_bytes = 0;
};

// The member's one method takes a WriteLoad or nothing, and answers with a MemberReport. Both ends are one program.
inline constexpr char kControlMethod[] = "/disk/Control";
template <typename Struct>
std::string ToBytes(const Struct& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}
template <typename Struct>
Struct FromBytes(const std::string& bytes) {
  Struct value;
  if (bytes.size() == sizeof value) std::memcpy(&value, bytes.data(), sizeof value);
  return value;
}

struct ChildOptions {
  std::string directory;
  bool sqlite = false;
  std::string voters;
  int id = 0;
  int observer_port = 0;  // if it isn't among the voters
  int send_mib = 0;
};

// Runs until the process is killed.
absl::Status RunDiskMember(const ChildOptions& options);
// Commits `batch` records at a time, on average, and prints the records per second.
absl::Status RunUnreplicated(const std::string& directory, double batch, bool sync, double seconds);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_DISK_MEMBER_H_
