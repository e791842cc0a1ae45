#include "base/platform.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <set>
#include <thread>

#include "support/catch.h"
#include "support/extent.h"

namespace quorate {
namespace {

// Makes getrandom fail on the calling thread. Returns false if the kernel has no seccomp filters.
bool RefuseGetrandom() {
  sock_filter steps[] = {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
                         BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_getrandom, 0, 1),
                         BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS),
                         BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)};
  const sock_fprog filter{std::size(steps), steps};
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 && ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) == 0;
}

TEST_CASE("Random numbers are available in a sandbox that refuses getrandom", "[base]") {
  std::set<uint64_t> numbers;
  bool is_sandboxed = false;
  std::thread([&] {
    is_sandboxed = RefuseGetrandom();
    for (int i = 0; i < 10; ++i) numbers.insert(platform::Entropy());
  }).join();
  if (!is_sandboxed) testing::ReportSkipped("a failing getrandom, because this kernel has no seccomp filters");
  CHECK(numbers.size() == 10);
}

}  // namespace
}  // namespace quorate
