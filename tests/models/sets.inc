// Sets of nodes and logs as bit masks. Each of the N nodes, five at most, is one process.
#define me _pid
#define NOBODY 7
#define BIT(n) (1 << (n))
#define ALL (BIT(N) - 1)
#define HAS(set, n) ((set) >> (n) & 1)
#define ADD(set, n) set = set | BIT(n)
#define REMOVE(set, n) set = set & ~BIT(n)
#define INCLUDES(set, part) (((part) & ~(set)) == 0)
#define LOWEST(set) ((set) & (0 - (set)))
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_MAJORITY(set, whole) (2 * COUNT((set) & (whole)) > COUNT(whole))

#ifndef WIPED
#define WIPED ALL  // the set of nodes that may lose a disk
#endif
#ifndef CANDIDATES
#define CANDIDATES ALL  // the set of nodes that may campaign
#endif
#ifndef SERVING
#define SERVING EPOCHS  // the leaders of later epochs are elected, but serve nobody
#endif

// Each epoch owns SLOTS bits, one for each record that its leader may write, and a log is the set of its records. So
// log 11 has two records of epoch 1 and one of epoch 2. The newer log (M-03) is the larger number, and a prefix is a subset.
#ifndef SLOTS
#define SLOTS 3  // 4 needs EPOCHS below 4
#endif
#define SLOT(e, k) (((e) - 1) * SLOTS + (k))
#define OF_EPOCH(e) ((BIT(SLOTS) - 1) << SLOT(e, 0))
#define NEXT_SLOT(log, e) SLOT(e, COUNT(((log) & OF_EPOCH(e)) >> SLOT(e, 0)))
#define IS_FULL(log, e) INCLUDES(log, OF_EPOCH(e))
#define THROUGH(log, slot) ((log) & (BIT((slot) + 1) - 1))
// A follower truncates to the common prefix, or else gets one more record.
#define FETCHED(log, leaders) (INCLUDES(leaders, log) -> (log) | LOWEST((leaders) & ~(log)) : (log) & (leaders))

// A step with a parameter: chooses a `pick` from 0 to 4 for which `allowed(pick)` holds.
hidden byte pick;
#define PICK(allowed) \
  if \
  :: d_step { allowed(0) -> pick = 0 } \
  :: d_step { allowed(1) -> pick = 1 } \
  :: d_step { allowed(2) -> pick = 2 } \
  :: d_step { allowed(3) -> pick = 3 } \
  :: d_step { allowed(4) -> pick = 4 } \
  fi
