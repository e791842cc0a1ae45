#include "base/memory_budget.h"

#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <string>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/string_view.h"
#include "absl/strings/strip.h"

namespace quorate {
namespace {

// Returns no lines if the file can't be read. FileSystem doesn't serve here, because the kernel's files report no size.
std::vector<std::string> LinesOfKernelFile(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return {};
  std::string text;
  char buffer[4096];
  for (ssize_t count = 1; count > 0 || (count < 0 && errno == EINTR);) {
    count = ::read(file, buffer, sizeof(buffer));
    if (count > 0) text.append(buffer, static_cast<size_t>(count));
  }
  ::close(file);
  return absl::StrSplit(text, '\n', absl::SkipEmpty());
}

// Returns the number after `label`. Any other text, such as "max", means that there is no limit.
uint64_t LimitInFile(const std::string& path, absl::string_view label = "") {
  for (absl::string_view line : LinesOfKernelFile(path)) {
    uint64_t bytes = 0;
    if (absl::ConsumePrefix(&line, label) && absl::SimpleAtoi(line, &bytes)) return bytes;
  }
  return UINT64_MAX;
}

uint64_t LimitOfCgroup(const std::string& directory) {
  return std::min({LimitInFile(directory + "/memory.max"), LimitInFile(directory + "/memory.high"),
                   LimitInFile(directory + "/memory.limit_in_bytes"),
                   // Version 1 also tells the limit of the ancestors that a container can't see.
                   LimitInFile(directory + "/memory.stat", "hierarchical_memory_limit ")});
}

bool ListsMemory(absl::string_view controllers) {
  return absl::StrContains(absl::StrCat(",", controllers, ","), ",memory,");
}

// `mount` is a line of mountinfo: "40 36 0:36 ROOT MOUNT_POINT rw [shared:1] - cgroup cgroup rw,memory".
uint64_t LimitUnderMount(absl::string_view mount, bool is_version_2, absl::string_view cgroup) {
  const std::vector<absl::string_view> words = absl::StrSplit(mount, ' ');
  if (words.size() < 10) return UINT64_MAX;
  const absl::string_view type = words[words.size() - 3];
  if (is_version_2 ? type != "cgroup2" : type != "cgroup" || !ListsMemory(words.back())) return UINT64_MAX;
  std::string root;
  std::string directory;
  if (!absl::CUnescape(words[3], &root) || !absl::CUnescape(words[4], &directory)) return UINT64_MAX;
  // A container mounts only its own part of the hierarchy. The limits of any other part don't apply.
  if (!absl::ConsumePrefix(&cgroup, absl::StripSuffix(root, "/"))) return UINT64_MAX;
  if ((!cgroup.empty() && cgroup.front() != '/') || absl::StartsWith(cgroup, "/..")) return UINT64_MAX;
  uint64_t limit = LimitOfCgroup(directory);
  for (const absl::string_view name : absl::StrSplit(cgroup, '/', absl::SkipEmpty())) {
    absl::StrAppend(&directory, "/", name);
    limit = std::min(limit, LimitOfCgroup(directory));
  }
  return limit;
}

uint64_t MemoryOfProcess() {
  uint64_t bytes = CgroupMemoryLimit("/proc/self");
  if (const int64_t pages = ::sysconf(_SC_PHYS_PAGES); pages > 0) {
    bytes = std::min(bytes, static_cast<uint64_t>(pages) * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)));
  }
  for (const auto resource : {RLIMIT_DATA, RLIMIT_AS}) {
    // Linux ignores an RLIMIT_DATA of 0.
    rlimit limit{};
    if (::getrlimit(resource, &limit) == 0 && limit.rlim_cur > 0) bytes = std::min<uint64_t>(bytes, limit.rlim_cur);
  }
  return bytes;
}

}  // namespace

uint64_t CgroupMemoryLimit(const std::string& process) {
  const std::vector<std::string> mounts = LinesOfKernelFile(process + "/mountinfo");
  uint64_t limit = UINT64_MAX;
  // A line is "4:memory:/a/b" under version 1, and "0::/a/b" under version 2. A machine may use both.
  for (const std::string& line : LinesOfKernelFile(process + "/cgroup")) {
    const std::vector<absl::string_view> parts = absl::StrSplit(line, absl::MaxSplits(':', 2));
    if (parts.size() < 3 || !(parts[1].empty() || ListsMemory(parts[1]))) continue;
    for (const std::string& mount : mounts) limit = std::min(limit, LimitUnderMount(mount, parts[1].empty(), parts[2]));
  }
  return limit;
}

MemoryBudget MemoryBudget::OfProcess() {
  static const uint64_t limit = MemoryOfProcess();
  return MemoryBudget(limit);
}

}  // namespace quorate
