#include "base/platform.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <set>
#include <thread>

#include "base/threads.h"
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

TEST_CASE("A thread gets 8 MiB of stack where the system's default is smaller", "[base]") {
  pthread_attr_t before, small;
  REQUIRE((::pthread_getattr_default_np(&before) == 0 && ::pthread_attr_init(&small) == 0));
  REQUIRE((::pthread_attr_setstacksize(&small, 512 << 10) == 0 && ::pthread_setattr_default_np(&small) == 0));
  size_t bytes = 0;
  StartThread("test", [&bytes] {
    pthread_attr_t own;
    if (::pthread_getattr_np(::pthread_self(), &own) != 0) return;
    ::pthread_attr_getstacksize(&own, &bytes);
    ::pthread_attr_destroy(&own);
  }).join();
  ::pthread_setattr_default_np(&before);
  ::pthread_attr_destroy(&before);
  ::pthread_attr_destroy(&small);
  rlimit data{}, all{};
  REQUIRE((::getrlimit(RLIMIT_DATA, &data) == 0 && ::getrlimit(RLIMIT_AS, &all) == 0));
  const bool is_limited = data.rlim_cur != RLIM_INFINITY || all.rlim_cur != RLIM_INFINITY;
  CHECK(bytes >= size_t{is_limited ? 2u : 8u} << 20);
}

TEST_CASE("A disk's size is the one that statvfs gives", "[base]") {
  platform::DiskSpace space;
  struct statvfs expected = {};
  REQUIRE((platform::MeasureDisk("/", &space) == 0 && ::statvfs("/", &expected) == 0));
  CHECK(space.total_bytes == uint64_t{expected.f_blocks} * expected.f_frsize);
  CHECK(space.free_bytes <= space.total_bytes);
  CHECK((platform::MeasureDisk("/no/such/folder", &space) == -1 && errno == ENOENT));
}

}  // namespace
}  // namespace quorate
