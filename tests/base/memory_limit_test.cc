// Finds a cgroup's memory limit in copies of the kernel's files, and shares it out.
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <string>

#include "absl/strings/str_replace.h"
#include "base/memory_budget.h"
#include "quorate/broker_options.h"
#include "support/catch.h"
#include "support/temp_dir.h"

namespace quorate {
namespace {

// In `mounts`, "@" stands for the directory that holds `files`.
uint64_t LimitWith(const std::string& cgroup, const std::string& mounts, std::map<std::string, std::string> files) {
  const testing::TempDir root;
  files["cgroup"] = cgroup;
  files["mountinfo"] = absl::StrReplaceAll(mounts, {{"@", root.path()}});
  for (const auto& [name, text] : files) {
    const std::filesystem::path path = root / name;
    std::filesystem::create_directories(path.parent_path());
    std::ofstream(path) << text << "\n";
  }
  return CgroupMemoryLimit(root.path());
}

TEST_CASE("The limit under cgroup v2 is the lowest on the way to the root", "[cgroup]") {
  const std::string mount = "46 36 0:42 / @/v\\0402 rw shared:4 - cgroup2 cgroup2 rw";
  CHECK(LimitWith("0::/", mount, {{"v 2/memory.max", "700"}}) == 700);
  CHECK(LimitWith("0::/a/b:c", mount, {{"v 2/a/memory.max", "500"}, {"v 2/a/b:c/memory.max", "max"}}) == 500);
  CHECK(LimitWith("0::/a/b:c", mount, {{"v 2/a/memory.max", "500"}, {"v 2/a/b:c/memory.high", "300"}}) == 300);
  CHECK(LimitWith("0::/a", mount, {{"v 2/a/memory.max", "max"}, {"v 2/b/memory.max", "1"}}) == UINT64_MAX);
  CHECK(LimitWith("0::/../b", mount, {{"v 2/memory.max", "1"}}) == UINT64_MAX);
}

TEST_CASE("The limit under cgroup v1 is found in a container's part of the hierarchy", "[cgroup]") {
  const std::string mounts =
      "39 36 0:35 /docker/a @/cpu rw - cgroup cgroup rw,cpu\n"
      "40 36 0:36 /docker/a @/m rw - cgroup cgroup rw,blkio,memory\n"
      "46 36 0:42 / @/unified rw - cgroup2 cgroup2 rw";
  const std::string cgroup = "4:blkio,memory:/docker/a\n1:cpu:/docker/a\n0::/";
  CHECK(LimitWith(cgroup, mounts, {{"m/memory.limit_in_bytes", "900"}, {"cpu/memory.limit_in_bytes", "1"}}) == 900);
  CHECK(LimitWith(cgroup, mounts, {{"m/memory.stat", "cache 5\nhierarchical_memory_limit 800"}}) == 800);
  CHECK(LimitWith("4:memory:/docker/ab", mounts, {{"m/memory.limit_in_bytes", "1"}}) == UINT64_MAX);
  CHECK(LimitWith("nonsense", "more nonsense", {}) == UINT64_MAX);
}

TEST_CASE("A broker's budgets leave room in a small container, and stop growing on a large machine", "[cgroup]") {
  for (const uint64_t limit : {128u << 20, 1024u << 20}) {
    const MemoryBudget small(limit);
    CHECK(small.requests() + small.responses() + small.producers() + small.tail() + small.compaction() < limit / 4 * 3);
  }
  CHECK(MemoryBudget(UINT64_MAX).tail() == BrokerOptions().tail_bytes);
  CHECK(MemoryBudget(UINT64_MAX).responses() == 256u << 20);
}

}  // namespace
}  // namespace quorate
