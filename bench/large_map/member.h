// The benchmark's child process: a member whose state is a PersistentMap, and which times its own writes.
#ifndef QUORATE_BENCH_LARGE_MAP_MEMBER_H_
#define QUORATE_BENCH_LARGE_MAP_MEMBER_H_

#include <cstdint>
#include <string>

#include "absl/status/status.h"

namespace quorate::bench::large_map {

inline constexpr int kKeyBytes = 12;
inline constexpr int kValueBytes = 20;
inline constexpr int kKeysPerWrite = 10;

// The member's one method takes a Job, and answers at once with a Report. Both ends are one program, so both travel as
// their bytes.
inline constexpr char kControlMethod[] = "/large_map/Control";

enum class Job : char { kNone, kStartWriting, kFill, kSnapshot, kScan, kAwaitInSync, kStopWriting };

struct Report {
  bool is_busy = false;  // with a job
  bool leads = false;
  int64_t epoch = 0;
  int64_t captures = 0, loads = 0;  // of snapshots
  int64_t peak_rss_bytes = 0;
  // Of the last scan.
  int64_t scanned_keys = 0;
  uint64_t checksum = 0;
  // Since the last report.
  int64_t writes = 0;
  double longest_write_ms = 0;
};

struct MemberSettings {
  std::string directory;
  std::string members;
  int id = 0;
  int keys = 10'000'000;
};

// Runs until the process is killed, or a job or a write fails.
absl::Status RunMember(const MemberSettings& settings);

}  // namespace quorate::bench::large_map

#endif  // QUORATE_BENCH_LARGE_MAP_MEMBER_H_
