#include "sync_gate.h"

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>

#include "member_trace.h"
#include "quorate/environment.h"

namespace quorate::bench {

#ifdef SECCOMP_USER_NOTIF_FLAG_CONTINUE

absl::Status SyncGate::Install() {
  sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
  };
  const sock_fprog program{std::size(filter), filter};
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  const long fd = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER, &program);
  if (fd < 0) return absl::ErrnoToStatus(errno, "can't delay a peer's syncs with seccomp");
  listener_ = OwnedFd(static_cast<int>(fd));
  return absl::OkStatus();
}

void SyncGate::Hold() {
  seccomp_notif call = {};
  if (ioctl(fd(), SECCOMP_IOCTL_NOTIF_RECV, &call) == 0) held_.emplace_back(NowNanos(), call.id);
}

int64_t SyncGate::Release() {
  for (; !held_.empty(); held_.pop_front()) {
    const int64_t due = (Instant::FromNanos(held_.front().first) + delay_).nanos();
    if (due > NowNanos()) return due;
    seccomp_notif_resp answer{held_.front().second, 0, 0, SECCOMP_USER_NOTIF_FLAG_CONTINUE};
    ioctl(fd(), SECCOMP_IOCTL_NOTIF_SEND, &answer);  // fails if the caller has died
  }
  return INT64_MAX;
}

#else

absl::Status SyncGate::Install() {
  return absl::UnimplementedError("delaying a peer's syncs needs a build with the headers of Linux 5.5 or later");
}
void SyncGate::Hold() {}
int64_t SyncGate::Release() { return INT64_MAX; }

#endif

}  // namespace quorate::bench
