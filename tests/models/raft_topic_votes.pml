// Who may lead one partition of a topic of Raft groups, if a founder comes late, or if older copies of disks are among
// the survivors of a recovery. raft_topics.pml has the rest of the partition's life.
// Rules: M-204, M-205. Code: lib/raft/history.cc, lib/cluster/sharded_state/recovery_marks.cc.
//
// Checks that each leader has every committed record that a survivor has. That also holds if a founder's disk goes back
// to before its first record, without a recovery. Any majority of founders can elect, unless an empty one has restarted
// since it began. After a recovery, the best log can lose its mark and lead, even on an observer.
//
// Assumes that an election is one step, and that only the newest leader writes; elections.pml does without both. A
// comparison of logs is one step too. An instance that is unregistered, or has a new disk, is lost to its voter's seat.
// Only records that were committed in their own epoch are tracked, and each stands for all before it.
// The metadata keep what they have committed, except in a recovery.
//
// Bounds: N is 3 nodes, RECORDS records, and WIPES disks that are lost or go back. One change may replace the voters
// FOUNDERS by TARGET. RECOVERIES is 0 or 1.
//
// small: N=3 FOUNDERS=7 TARGET=7 RECORDS=3 WIPES=1 RECOVERIES=1
// small: N=3 FOUNDERS=3 TARGET=3 RECORDS=3 WIPES=0 RECOVERIES=1
// large: N=3 FOUNDERS=1 TARGET=3 RECORDS=4 WIPES=1 RECOVERIES=1
// large: N=3 FOUNDERS=7 TARGET=6 RECORDS=4 WIPES=1 RECOVERIES=1
//
// breaks stuck: NO_LATE_FOUNDER N=3 FOUNDERS=7 TARGET=7 RECORDS=2 WIPES=0 RECOVERIES=0
//   test: tests/cluster/sharded_state/shard_recovery_test.cc: A founder that has missed the founding completes a majority (M-204)
// breaks lost_record: NO_BEGINNING N=3 FOUNDERS=7 TARGET=7 RECORDS=3 WIPES=1 RECOVERIES=0
//   test: tests/cluster/sharded_state/shard_recovery_test.cc: An older copy of a founder's disk completes no majority (M-204)
// breaks stuck: NO_LEADING_OBSERVER N=3 FOUNDERS=1 TARGET=1 RECORDS=2 WIPES=0 RECOVERIES=1
//   test: tests/cluster/sharded_state/shard_recovery_test.cc: After a recovery, an observer with the best log passes it on (M-205)
// breaks lost_record: NO_RECOVERY_MARK N=3 FOUNDERS=7 TARGET=7 RECORDS=3 WIPES=0 RECOVERIES=1
//   test: tests/simulator/cluster/mutants.cc: X-70
// breaks lost_record: NO_ALL_INSTANCES N=3 FOUNDERS=1 TARGET=3 RECORDS=3 WIPES=0 RECOVERIES=1
//   test: tests/cluster/sharded_state/shard_recovery_test.cc: An older copy waits for an instance that it doesn't know as a voter (M-205)
#include "sets.inc"

// Each record takes the next bit, so the better log is the larger number.
byte logs[N], copy[N], committed, change, epoch_start, records;
byte leader = NOBODY;
byte alive = ALL, marked, wipes, recoveries;
byte yet_to_begin = FOUNDERS;  // in the metadata
byte first_life;               // its running process has taken it out of that set
byte blank = ALL;              // it hasn't caught up since its log was empty
hidden byte i, surviving, lost_record, stuck;

#define VOTERS(n) (logs[n] & change -> TARGET : FOUNDERS)
#define WHERE(holds) (holds(0) | holds(1) << 1 | holds(2) << 2)
#define IS_NO_BETTER(n) (logs[n] <= logs[me])
#define IS_EMPTY(n) (logs[n] == 0)
#define IS_LEVEL(n) (logs[n] == logs[me])

// M-204. Otherwise an empty voter is blank, and completes no majority for a candidate with records.
#ifdef NO_LATE_FOUNDER
#define TRUSTED 0
#elif defined(NO_BEGINNING)
#define TRUSTED ALL
#else
#define TRUSTED first_life
#endif
// A second founding is the subject of founding.pml.
#define COUNTING (logs[me] -> ALL & ~blank | TRUSTED : (records -> 0 : ALL))
#define GRANTING (alive & ~yet_to_begin & WHERE(IS_NO_BETTER))
#define WINS IS_MAJORITY(GRANTING & COUNTING, VOTERS(me))

// M-205
#ifdef NO_ALL_INSTANCES
#define AWAITED (alive & VOTERS(me))
#else
#define AWAITED alive
#endif
#define IS_CLEARED (INCLUDES(WHERE(IS_NO_BETTER), AWAITED) || logs[me] & epoch_start)
#ifdef NO_LEADING_OBSERVER
#define MAY_LEAD HAS(VOTERS(me), me)
#else
#define MAY_LEAD (HAS(VOTERS(me), me) || recoveries && logs[me])
#endif

inline append() { ADD(logs[me], records); records++ }

active [N] proctype node() {
  do
  :: d_step { HAS(alive & yet_to_begin, me) -> REMOVE(yet_to_begin, me); ADD(first_life, me); printf("%d begins\n", me) }
  :: d_step { HAS(first_life, me) -> REMOVE(first_life, me); printf("%d restarts\n", me) }
  :: d_step {
       records < RECORDS && HAS(alive & ~yet_to_begin & ~marked, me) && MAY_LEAD && WINS ->
       printf("%d leads with the log %d\n", me, logs[me]);
       lost_record = !INCLUDES(logs[me], committed);
       assert(!lost_record);
       leader = me; REMOVE(blank, me); epoch_start = BIT(records); append()
     }
  :: d_step { leader == me && records < RECORDS -> append() }
  :: d_step {
       leader == me && records < RECORDS && TARGET != FOUNDERS && !change && committed >= epoch_start ->
       change = BIT(records); append(); printf("%d changes the voters\n", me)
     }
  :: d_step {
       leader != NOBODY && HAS(alive & ~yet_to_begin, me) ->
       logs[me] = FETCHED(logs[me], logs[leader]);
       blank = (INCLUDES(logs[me], committed | epoch_start) -> blank & ~BIT(me) : blank)
     }
  :: d_step { leader == me && IS_MAJORITY(WHERE(IS_LEVEL), VOTERS(me)) -> ADD(committed, records - 1) }
  :: d_step { HAS(marked, me) && IS_CLEARED -> REMOVE(marked, me); printf("%d loses its mark\n", me) }
  :: d_step { recoveries < RECOVERIES -> copy[me] = logs[me] }
  // A loss after the recovery may take the only copy of a record.
  :: d_step {
       wipes < WIPES && !recoveries && HAS(alive, me) ->
       wipes++; REMOVE(alive, me); logs[me] = 0; copy[me] = 0; leader = (leader == me -> NOBODY : leader);
       printf("%d loses its disk\n", me)
     }
  :: d_step {
       wipes < WIPES && !recoveries && HAS(alive, me) ->
       wipes++; logs[me] = 0; copy[me] = 0; ADD(blank, me); REMOVE(first_life, me); leader = (leader == me -> NOBODY : leader);
       printf("%d returns on a copy without records\n", me)
     }
  :: d_step {
       HAS(alive, me) && logs[me] && (recoveries || HAS(VOTERS(me), me)) && GRANTING == alive &&
       IS_MAJORITY(alive & (~blank | first_life), VOTERS(me)) ->
       stuck = !MAY_LEAD || !WINS || HAS(marked, me) && !IS_CLEARED;
       assert(!stuck)
     }
  od
}

// Each node returns on its last copy, which may be of this very moment.
active proctype recovery() {
  d_step {
    recoveries < RECOVERIES ->
    recoveries++; leader = NOBODY; epoch_start = 0; surviving = 0;
    for (i : 0 .. N - 1) { logs[i] = copy[i]; copy[i] = 0; surviving = surviving | logs[i] }
    committed = committed & surviving;
    // The metadata may be as old as the partition, so that each empty founder begins again.
    first_life = 0; blank = blank | WHERE(IS_EMPTY); yet_to_begin = FOUNDERS & WHERE(IS_EMPTY);
#ifndef NO_RECOVERY_MARK
    marked = alive;
#endif
    printf("the survivors have the logs %d, %d and %d\n", logs[0], logs[1], logs[2])
  }
}
