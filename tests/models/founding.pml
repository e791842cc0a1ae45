// Empty voters found a quorum, while disks are lost and messages for earlier processes still arrive.
// Rules: M-41 to M-45. Code: lib/raft/founding.cc, history.cc, vote_rules.cc, readmission.cc.
//
// Checks that no leader lacks a committed record of its history, that no log mixes two histories, and that no replica
// drops data for another history. With Founding::kAll, only one history commits data. MAJORITY selects
// Founding::kMajority, where that doesn't hold: NO_ALL_ANSWERS shows it.
//
// Assumes that all voters have the same list, which doesn't change. Once a replica is bound, a disk is lost only when the
// earlier ones have caught up. The network is that of raft.inc. Every answer "empty" arrives at once, and every warning
// of a history is lost, which allows the most foundings.
//
// Bounds: N voters, CAMPAIGNS campaigns in EPOCHS epochs, RECORDS records besides each leader's first, WIPES lost disks,
// and those in sets.inc.
//
// small: N=3 CAMPAIGNS=2 EPOCHS=2 RECORDS=1 WIPES=1 CANDIDATES=2 WIPED=4
// small: N=3 CAMPAIGNS=2 EPOCHS=1 RECORDS=1 WIPES=1 MAJORITY CANDIDATES=2 WIPED=4
// large: N=2 CAMPAIGNS=3 EPOCHS=2 RECORDS=2 WIPES=2
// large: N=3 CAMPAIGNS=2 EPOCHS=2 RECORDS=2 WIPES=1
// large: N=3 CAMPAIGNS=2 EPOCHS=2 RECORDS=1 WIPES=2 CANDIDATES=2 MAJORITY
// large: N=3 CAMPAIGNS=3 EPOCHS=2 RECORDS=0 WIPES=1
//
// breaks two_histories: NO_ALL_ANSWERS N=3 CAMPAIGNS=2 EPOCHS=1 RECORDS=2 WIPES=1 CANDIDATES=2 WIPED=4
//   test: tests/raft/counterexamples_test.cc: M-42: an empty majority waits for the silent voter, and ignores old answers
// breaks two_histories: NO_FRESH_ANSWERS N=3 CAMPAIGNS=2 EPOCHS=1 RECORDS=2 WIPES=1 CANDIDATES=2 WIPED=4
//   test: tests/raft/counterexamples_test.cc: M-42: an empty majority waits for the silent voter, and ignores old answers
// breaks lost_record: NO_FRESH_NOTICE N=3 CAMPAIGNS=2 EPOCHS=2 RECORDS=1 WIPES=1 CANDIDATES=2 WIPED=4 SERVING=1
//   test: tests/raft/counterexamples_test.cc: M-43: a late notice or vote request makes no founder of a new disk
// breaks lost_record: NO_NOTICE_FOR_VOTE N=3 CAMPAIGNS=2 EPOCHS=2 RECORDS=1 WIPES=1 CANDIDATES=2 WIPED=4 SERVING=1
//   test: tests/raft/counterexamples_test.cc: M-43: a late notice or vote request makes no founder of a new disk
// breaks mixed_log: NO_DROP N=3 CAMPAIGNS=2 EPOCHS=1 RECORDS=1 WIPES=1 CANDIDATES=2 WIPED=4
//   test: tests/raft/counterexamples_test.cc: M-45: an uncommitted founding batch gives way to another at its position
// breaks erased_data: NO_BINDING N=3 CAMPAIGNS=2 EPOCHS=1 RECORDS=1 WIPES=1 MAJORITY CANDIDATES=2 WIPED=4
//   test: tests/raft/counterexamples_test.cc: M-45: a survivor keeps its records from a second founding, and both report it
#include "sets.inc"

// By node. A history's id is the number of the campaign that drew it, and 0 is none.
byte epoch[N], history[N], founding[N];
short records[N];
byte role[N];              // the campaign in which it is the candidate or the leader
byte said_empty[N] = ALL;  // the answers to this process
byte admitted[N];          // the campaign whose leader serves it
short must_reach[N];
byte voted, bound, blank = ALL, wiped;

// By campaign, from 1.
typedef Campaign {
  byte in_epoch, id, grants, blank_grants;
  byte older;  // the processes that are older than the campaign
  bool knows_history, won, leads, is_bound;
  short written, committed;
  byte acknowledged[SLOTS];
  byte newer_than[SLOTS]  // the processes for which this record can be the barrier
}
Campaign all[CAMPAIGNS + 1];
short data[CAMPAIGNS + 1];  // by history: the application's records
byte campaigns, appends, wipes, serving_history;
hidden int i, j, stored, waiting;
hidden byte lost_record, two_histories, mixed_log, erased_data;

#define OWN all[role[me]]
#define EXISTS(c) (c > 0 && c <= campaigns)
#define FOUNDS(c) (all[c].id == c)
#define MAY_HAVE_LOST(n, c) (HAS(blank, n) && founding[n] != all[c].id)

// ---- Whether an empty voter helps to found (M-42) ----
#if defined(MAJORITY) || defined(NO_ALL_ANSWERS)
#define MAY_FOUND (!records[me] && IS_MAJORITY(said_empty[me], ALL))
#else
#define MAY_FOUND (!records[me] && said_empty[me] == ALL)
#endif
// The nodes are alike, so node 0 campaigns first.
#define CAMPAIGNS_IN(e) \
  (campaigns < CAMPAIGNS && e > epoch[me] && e <= EPOCHS && e <= campaigns + 1 && (records[me] || MAY_FOUND) && \
   (campaigns -> HAS(CANDIDATES, me) : me == 0))

// ---- Who is a founder, and whose grant counts (M-43) ----
#ifdef NO_FRESH_NOTICE
#define HAS_NOTICE(c) true
#else
#define HAS_NOTICE(c) HAS(all[c].older, me)
#endif
#ifdef NO_NOTICE_FOR_VOTE
#define HELPS(c) MAY_FOUND
#else
#define HELPS(c) (MAY_FOUND && HAS_NOTICE(c))
#endif
#define WITNESSES(c) (EXISTS(c) && FOUNDS(c) && all[c].won && HAS_NOTICE(c) && !records[me] && !role[me] && founding[me] != c)
// A request of an empty candidate has an effect even when its campaign is over.
#define GRANTS(c) \
  (EXISTS(c) && (epoch[me] < all[c].in_epoch || epoch[me] == all[c].in_epoch && !HAS(voted, me)) && \
   (FOUNDS(c) -> HELPS(c) : all[c].grants && all[c].written >= records[me] && (!HAS(bound, me) || history[me] == all[c].id)))
#define WINS \
  (IS_MAJORITY(OWN.grants & ~OWN.blank_grants, ALL) || \
   OWN.grants == ALL && !(IS_MAJORITY(OWN.blank_grants, ALL) && OWN.knows_history))

// ---- Whom a replica follows (M-45) ----
#ifdef NO_DROP
#define FITS(c) (!records[me] || history[me] == all[c].id || !HAS(bound, me) && INCLUDES(all[c].written, records[me]))
#else
#define FITS(c) (!records[me] || history[me] == all[c].id)
#endif
#define MEETS_OTHER(c) (EXISTS(c) && all[c].won && !FITS(c) && (all[c].is_bound || all[c].in_epoch >= epoch[me]))
#ifdef NO_BINDING
#define DROPS_FOR(c) MEETS_OTHER(c)
#else
#define DROPS_FOR(c) (MEETS_OTHER(c) && !HAS(bound, me))
#endif
#define FOLLOWS(c) \
  (EXISTS(c) && all[c].in_epoch <= SERVING && all[c].won && role[me] != c && epoch[me] <= all[c].in_epoch && FITS(c))
#define IS_SERVED(c) (!MAY_HAVE_LOST(me, c) || admitted[me] == c)
#define FETCHES(c) (FOLLOWS(c) && IS_SERVED(c) && records[me] != all[c].written)
#define WAITS_FOR(c) (FOLLOWS(c) && !IS_SERVED(c) && all[c].leads)
#define CATCHES_UP(c) \
  (HAS(blank, me) && FOLLOWS(c) && IS_SERVED(c) && INCLUDES(records[me], must_reach[me]) && \
   records[me] & all[c].committed & OF_EPOCH(all[c].in_epoch))
#define COMMITS(k) \
  (k < SLOTS && OWN.leads && !HAS(OWN.committed, SLOT(epoch[me], k)) && IS_MAJORITY(OWN.acknowledged[k], ALL))

inline check() {
  for (i : 1 .. campaigns) {
    for (j : 1 .. campaigns) {
      lost_record = i != j && all[i].won && all[j].won && all[i].id == all[j].id && all[i].in_epoch <= all[j].in_epoch &&
                    (all[i].in_epoch == all[j].in_epoch || !INCLUDES(all[j].written, all[i].committed));
      assert(!lost_record)
    }
  }
  skip
}

inline end_round() { OWN.grants = 0; OWN.blank_grants = 0; OWN.knows_history = false }

inline enter(e) {
  end_round(); OWN.leads = false;
  for (i : 0 .. SLOTS - 1) { OWN.acknowledged[i] = 0; OWN.newer_than[i] = 0 }
  role[me] = 0; voted = (e == epoch[me] -> voted : voted & ~BIT(me)); epoch[me] = e
}

inline vote(c) {
  ADD(voted, me);
  founding[me] = (FOUNDS(c) -> c : founding[me]);
  if
  :: all[c].grants || role[me] == c ->
    ADD(all[c].grants, me);
    all[c].blank_grants = all[c].blank_grants | (MAY_HAVE_LOST(me, c) -> BIT(me) : 0);
    all[c].knows_history = all[c].knows_history || HAS(bound, me)
  :: else
  fi;
  printf("%d votes in campaign %d, for history %d in epoch %d\n", me, c, all[c].id, epoch[me])
}

// A leader takes data only when it is bound. Before, it writes barriers.
inline write() {
  j = NEXT_SLOT(records[me], epoch[me]);
  ADD(records[me], j); OWN.written = records[me]; OWN.acknowledged[j % SLOTS] = BIT(me); OWN.newer_than[j % SLOTS] = ALL;
  data[OWN.id] = data[OWN.id] | (OWN.is_bound && j % SLOTS -> BIT(j) : 0);
  printf("%d leads, and has log %d\n", me, records[me])
}

inline settle() {
  ADD(bound, me); REMOVE(blank, me); REMOVE(wiped, me); founding[me] = 0; admitted[me] = 0; must_reach[me] = 0
}

inline become_empty() {
  records[me] = 0; history[me] = 0; admitted[me] = 0; must_reach[me] = 0; REMOVE(bound, me); ADD(blank, me);
#ifndef NO_FRESH_ANSWERS
  said_empty[me] = ALL & ~bound;
#endif
  for (i : 0 .. N - 1) { ADD(said_empty[i], me) }
  skip
}

// M-44. A replica that gets the founding batch from an unbound leader becomes a founder.
inline ask_for_admission(c) {
  stored = 0; waiting = 0;
  for (i : 0 .. SLOTS - 1) { stored = stored | (HAS(all[c].newer_than[i], me) -> all[c].acknowledged[i] & ~BIT(me) : 0) }
  for (i : 0 .. N - 1) {
    waiting = waiting | (MAY_HAVE_LOST(i, c) && epoch[i] <= all[c].in_epoch && !role[i] || i == me -> BIT(i) : 0)
  }
  if
  :: (stored | waiting) == ALL && !all[c].is_bound ||
     (!IS_MAJORITY(~stored, ALL) || (stored | BIT(me)) == ALL) && (all[c].committed || (stored | waiting) == ALL) ->
    enter(all[c].in_epoch); admitted[me] = c; must_reach[me] = all[c].committed;
    founding[me] = (all[c].is_bound -> founding[me] : all[c].id);
    for (i : 0 .. SLOTS - 1) { REMOVE(all[c].acknowledged[i], me) }
    printf("%d is admitted by the leader of campaign %d\n", me, c)
  :: else
  fi
}

inline fetch(c) {
  mixed_log = records[me] && history[me] != all[c].id;
  assert(!mixed_log);
  enter(all[c].in_epoch); history[me] = all[c].id; records[me] = FETCHED(records[me], all[c].written);
  said_empty[me] = ALL;  // of no use any more
  bound = bound | (records[me] & data[history[me]] -> BIT(me) : 0);
  for (i : 0 .. SLOTS - 1) {
    all[c].acknowledged[i] = all[c].acknowledged[i] | (all[c].leads && HAS(records[me], SLOT(epoch[me], i)) -> BIT(me) : 0)
  }
  printf("%d fetches, and has log %d of history %d\n", me, records[me], history[me])
}

inline commit(k) {
  OWN.committed = THROUGH(records[me], SLOT(epoch[me], k)); OWN.is_bound = true; settle();
  printf("%d commits log %d of history %d\n", me, OWN.committed, OWN.id);
#ifndef MAJORITY
  two_histories = OWN.committed & data[OWN.id] && serving_history && serving_history != OWN.id;
  assert(!two_histories);
#endif
  serving_history = (OWN.committed & data[OWN.id] -> OWN.id : serving_history);
  check()
}

active [N] proctype node() {
  do
  :: atomic { PICK(CAMPAIGNS_IN); d_step {
       enter(pick); campaigns++; role[me] = campaigns; OWN.in_epoch = pick; OWN.written = records[me];
       OWN.id = (records[me] -> history[me] : campaigns); OWN.older = (records[me] -> 0 : ALL); vote(campaigns)
     } }
  :: atomic { PICK(GRANTS); d_step { enter(all[pick].in_epoch); vote(pick) } }
  :: atomic { PICK(WITNESSES); d_step { founding[me] = pick; printf("%d is a founder of history %d\n", me, pick) } }
  :: d_step {
       OWN.grants && WINS ->
       end_round(); OWN.won = true; OWN.leads = true; OWN.is_bound = HAS(bound, me); history[me] = OWN.id; write(); check()
     }
  :: d_step { OWN.leads && appends < RECORDS && !IS_FULL(records[me], epoch[me]) -> appends++; write() }
  :: atomic { PICK(WAITS_FOR); d_step { ask_for_admission(pick) } }
  :: atomic { PICK(FETCHES); d_step { fetch(pick) } }
  :: atomic { PICK(COMMITS); d_step { commit(pick) } }
  :: atomic { PICK(CATCHES_UP); d_step { settle(); printf("%d has caught up\n", me) } }
  :: atomic { PICK(DROPS_FOR); d_step {
       printf("%d drops its log for history %d\n", me, all[pick].id);
       erased_data = (records[me] & data[history[me]]) != 0;
       assert(!erased_data);
       j = (all[pick].in_epoch > epoch[me] -> all[pick].in_epoch : epoch[me]); enter(j);
       founding[me] = (founding[me] == history[me] -> 0 : founding[me]); become_empty()
     } }
  :: d_step {
       wipes < WIPES && HAS(WIPED, me) && campaigns && (!bound || !(wiped & ~BIT(me))) ->
       wipes++; wiped = (wipes < WIPES -> wiped | BIT(me) : 0); enter(0); founding[me] = 0; become_empty();
       for (i : 1 .. campaigns) { REMOVE(all[i].older, me); for (j : 0 .. SLOTS - 1) { REMOVE(all[i].newer_than[j], me) } }
       printf("%d loses its disk\n", me)
     }
  od
}
