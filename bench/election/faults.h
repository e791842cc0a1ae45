// What can happen to a leader.
#ifndef QUORATE_BENCH_ELECTION_FAULTS_H_
#define QUORATE_BENCH_ELECTION_FAULTS_H_

#include <array>

#include "network.h"

namespace quorate::bench {

enum class Fault {
  kKill,
  kHang,
  kPauses,
  kCut,
  kDeaf,
  kMute,
  kMtuHole,
  kDiskStall,
  kSlowDisk,
  kSlowApply,
  kStop,
  kTransfer
};

struct FaultKind {
  Fault fault;
  const char* name;  // with dashes, it is the flag
  const char* help;
  LinkFault link = LinkFault::kNone;
};

// In the order of Fault.
inline constexpr auto kFaultKinds = std::to_array<FaultKind>({
    {Fault::kKill, "kill", "the leader is killed with SIGKILL"},
    {Fault::kHang, "hang", "it is frozen with SIGSTOP"},
    {Fault::kPauses, "pauses", "it is frozen, and wakes as soon as it is replaced: a false alarm"},
    {Fault::kCut, "cut", "nothing it sends arrives any more, nor does it hear anything", LinkFault::kCut},
    {Fault::kDeaf, "deaf", "no packet reaches it", LinkFault::kDeaf},
    {Fault::kMute, "mute", "none of its packets arrives", LinkFault::kMute},
    {Fault::kMtuHole, "mtu_hole", "only small packets pass between it and the others", LinkFault::kMtuHole},
    {Fault::kDiskStall, "disk_stall", "its disk's writes stand still"},
    {Fault::kSlowDisk, "slow_disk", "each of its syncs takes longer (--slow-by)"},
    {Fault::kSlowApply, "slow_apply", "its state machine takes longer for each record (--slow-by)"},
    {Fault::kStop, "stop", "it is shut down in order"},
    {Fault::kTransfer, "transfer", "it hands leadership over on request"},
});

inline const FaultKind& KindOf(Fault fault) { return kFaultKinds[static_cast<size_t>(fault)]; }
inline const char* NameOf(Fault fault) { return KindOf(fault).name; }
// Whether only a timeout tells the followers.
inline bool IsSilent(Fault fault) {
  return fault == Fault::kHang || fault == Fault::kPauses || KindOf(fault).link != LinkFault::kNone;
}

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_FAULTS_H_
