// The state and the effects that elections.pml and damage.pml share. The models themselves say when a step is allowed.
//
// A run begins in epoch 1. Node 0 leads, and every node has its first record, which is committed.
//
// No message is stored. A vote or acknowledgement is noted when it is sent, and counted in a later step, or never. A
// follower can get an epoch's records at any time, even after that epoch's leader has gone. So messages can be lost,
// repeated and late. There are no timers and no pre-votes, which only prevent runs.
#include "sets.inc"

#ifndef VOTERS
#define VOTERS N  // the other nodes begin as observers
#endif
#ifndef CHANGES
#define CHANGES 0  // so many of the RECORDS may add or remove a voter
#endif
#ifndef WIPES
#define WIPES 0  // so many disks are lost
#endif
#ifndef CRASHES
#define CRASHES 0  // so many leaders lose records that they have sent, but not synced. Other crashes change nothing
#endif
#ifndef WRITERS
#define WRITERS ALL  // the set of nodes that may append the RECORDS
#endif
#ifdef TURNS  // the first TURNS nodes take turns, so that each epoch has one candidate
#define HAS_TURN(e) ((e - 1) % TURNS == me)
#else
#define HAS_TURN(e) true
#endif
#ifndef MOVERS
#define MOVERS ALL  // the set of nodes that may be added or removed
#endif
#define FIRST_VOTERS (BIT(VOTERS) - 1)

// By node.
byte epoch[N] = 1, voted[N] = NOBODY;
short records[N] = 1;
byte voters[N] = FIRST_VOTERS;  // the newest set in its log, committed or not (M-33)
byte grants[N], blank_grants[N];
byte candidates, blank;

// By epoch, of which there are four at most.
byte leader[5] = {NOBODY, 0, NOBODY, NOBODY, NOBODY};  // while it leads
short written[5] = {0, 1, 0, 0, 0};
short committed[5] = {0, 1, 0, 0, 0};

// By record.
byte acknowledged[EPOCHS * SLOTS];  // to the leader that wrote it
byte toggles[EPOCHS * SLOTS];       // the voter that it adds or removes
short changes;

byte appends, changes_made, wipes, crashes;
hidden int i, j, result;
hidden byte lost_record, two_leaders;

#define LEADS(n) (leader[epoch[n]] == (n))
#define MAY_APPEND \
  (LEADS(me) && HAS(WRITERS, me) && epoch[me] <= SERVING && appends < RECORDS && !IS_FULL(records[me], epoch[me]))
#define IS_FREE_FOR(c) (epoch[me] < epoch[c] || voted[me] == NOBODY)
#define IS_ASKED_BY(c) (HAS(candidates, c) && HAS(voters[c] & ~grants[c], me) && epoch[me] <= epoch[c])
#define LAGS_IN(e) (e <= SERVING && written[e] && epoch[me] <= e && records[me] != written[e])
// A node may have heard of any epoch. A removed voter may campaign, because it can't know that its removal is committed.
#define MAY_CAMPAIGN_IN(e) \
  (e > 1 && e <= EPOCHS && e > epoch[me] && records[me] && HAS_TURN(e) && \
   HAS(CANDIDATES & (FIRST_VOTERS | voters[me]), me))
#define MAY_TOGGLE(n) (changes_made < CHANGES && MAY_APPEND && HAS(MOVERS, n) && voters[me] != BIT(n))
#define IS_UNSYNCED \
  (CRASHES && LEADS(me) && records[me] > 1 && \
   !HAS(acknowledged[SLOT(epoch[me], COUNT(records[me] >> SLOT(epoch[me], 0)) - 1)], me))
#define HAS_OWN_COMMIT(e) (committed[e] & OF_EPOCH(e))
#define HAS_NO_OPEN_CHANGE(e) INCLUDES(committed[e], written[e] & changes & OF_EPOCH(e))
#define IS_COMMITTABLE(k) \
  (k < SLOTS && LEADS(me) && !HAS(committed[epoch[me]], SLOT(epoch[me], k)) && \
   IS_MAJORITY(acknowledged[SLOT(epoch[me], k)], voters[me]))

// No leader lacks a record that an earlier epoch has committed, or commits later.
inline check() {
  result = 0;
  for (i : 1 .. EPOCHS) {
    lost_record = written[i] && !INCLUDES(written[i], result);
    assert(!lost_record);
    result = result | committed[i]
  }
  skip
}

// Leaves the voter set of a log in `result`.
inline voters_of(log) {
  result = FIRST_VOTERS;
#if CHANGES
  for (i : 0 .. EPOCHS * SLOTS - 1) { result = result ^ (HAS(log, i) -> toggles[i] : 0) }
#endif
  skip
}

#define set_log(log) records[me] = log; voters_of(records[me]); voters[me] = result

inline leave_role() {
  if
  :: LEADS(me) -> leader[epoch[me]] = NOBODY; for (i : 0 .. SLOTS - 1) { acknowledged[SLOT(epoch[me], i)] = 0 }
  :: else
  fi;
  REMOVE(candidates, me); grants[me] = 0; blank_grants[me] = 0
}

inline enter(e) { leave_role(); voted[me] = (e > epoch[me] -> NOBODY : voted[me]); epoch[me] = e }

inline count_vote(c) {
  voted[me] = c;
  grants[c] = grants[c] | BIT(me) & voters[c];
  blank_grants[c] = blank_grants[c] | BIT(me) & voters[c] & blank
}

inline campaign(e) { enter(e); ADD(candidates, me); count_vote(me); printf("%d campaigns in epoch %d\n", me, e) }

inline vote(c) { enter(epoch[c]); count_vote(c); printf("%d votes for %d in epoch %d\n", me, c, epoch[c]) }

inline acknowledge() {
  for (i : SLOT(epoch[me], 0) .. SLOT(epoch[me], SLOTS - 1)) {
    if
    :: leader[epoch[me]] != NOBODY && HAS(records[me], i) && i > 0 -> ADD(acknowledged[i], me)
    :: else
    fi
  }
  skip
}

inline write(toggled) {
  j = NEXT_SLOT(records[me], epoch[me]);
  toggles[j] = toggled;
  changes = changes | (toggled -> BIT(j) : 0);
  set_log(records[me] | BIT(j));
  written[epoch[me]] = records[me];
  acknowledged[j] = (crashes < CRASHES -> 0 : BIT(me));
  printf("%d appends, and has log %d with voters %d\n", me, records[me], voters[me])
}

inline win() {
  printf("%d leads epoch %d\n", me, epoch[me]);
  two_leaders = written[epoch[me]] != 0;
  assert(!two_leaders);
  leave_role(); leader[epoch[me]] = me; write(0); check()
}

inline fetch(e) {
  enter(e); set_log(FETCHED(records[me], written[e])); acknowledge();
  printf("%d fetches in epoch %d, and has log %d\n", me, e, records[me])
}

#define commit(log) committed[epoch[me]] = log; printf("%d commits %d\n", me, committed[epoch[me]]); check()

inline crash() {
  j = records[me];
  for (i : SLOT(epoch[me], 0) .. SLOT(epoch[me], SLOTS - 1)) {
    j = (i == 0 || HAS(acknowledged[i], me) -> j : j & ~BIT(i))
  }
  crashes++; leave_role(); set_log(j);
  printf("%d crashes, and has log %d\n", me, records[me])
}

inline wipe() {
  wipes++; leave_role(); epoch[me] = 0; voted[me] = NOBODY; set_log(0); ADD(blank, me);
  printf("%d loses its disk\n", me)
}
