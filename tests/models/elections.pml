// Elections, commits and single voter changes, with voters that return blank under their old replica key.
// Rules: M-03, M-04, M-15, M-32, M-33, M-41, M-43, M-44, M-48. Code: lib/raft/{vote_rules,readmission,leader,membership}.cc.
//
// Checks that an epoch has one leader, and that no leader lacks a committed record.
//
// Assumes that the founding is over, that a disk keeps all that it has synced or nothing, and that no old copy returns.
// If voters change, the blank nodes are no majority of the committed ones. While a change is uncommitted, they are a
// minority of both its old and its new voters, as docs/manual/guarantees.md demands. That ends when a later epoch
// commits, even if a deposed leader still has the change. There are no snapshots. raft.inc has the network.
//
// A disk is replaced by two changes, which remove its voter and add it again. The node may be silent in between, and
// towards older voter sets, so that covers a new directory id too.
//
// Bounds: N nodes, EPOCHS epochs, RECORDS records besides each leader's first and its announcements, and those at the top
// of the two .inc files. Where only the newcomer loses its disk, NO_ANNOUNCEMENT just shortens the search.
//
// small: N=2 EPOCHS=2 RECORDS=2 WIPES=2 CRASHES=1
// small: N=3 EPOCHS=3 RECORDS=1 WIPES=1
// small: N=3 EPOCHS=2 SLOTS=4 RECORDS=2 WIPES=1 CHANGES=2 CANDIDATES=2
// small: N=3 EPOCHS=3 RECORDS=1 WIPES=1 CHANGES=1
// small: N=4 VOTERS=3 EPOCHS=2 RECORDS=2 WIPES=1 CHANGES=1 CANDIDATES=2 WIPED=4 MOVERS=8
// small: N=5 EPOCHS=2 SERVING=1 RECORDS=2 WIPES=1 CANDIDATES=2 WIPED=4
// large: N=2 EPOCHS=4 RECORDS=2 WIPES=2 CRASHES=1
// large: N=3 EPOCHS=3 RECORDS=2 WIPES=2 TURNS=3
// large: N=3 EPOCHS=4 RECORDS=1 TURNS=2 WIPES=1
// large: N=3 EPOCHS=3 RECORDS=2 CHANGES=2
// large: N=3 EPOCHS=2 SLOTS=4 RECORDS=2 WIPES=1 CHANGES=2
// large: N=3 EPOCHS=3 SLOTS=4 RECORDS=2 WIPES=1 CHANGES=2 TURNS=3
// large: N=4 EPOCHS=2 RECORDS=2 WIPES=2 CANDIDATES=2
// large: N=4 EPOCHS=3 RECORDS=2 CHANGES=2 TURNS=2
// large: N=4 VOTERS=3 EPOCHS=2 RECORDS=2 WIPES=1 CHANGES=1 CRASHES=1 CANDIDATES=6
// large: N=5 EPOCHS=2 RECORDS=2 WIPES=2 CANDIDATES=2 WIPED=12 SERVING=1
// large: N=5 VOTERS=4 EPOCHS=2 SERVING=1 RECORDS=1 WIPES=2 CHANGES=1 CANDIDATES=2 WIPED=5 MOVERS=16
// large: NO_ANNOUNCEMENT N=5 VOTERS=4 EPOCHS=3 RECORDS=2 WIPES=1 CHANGES=1 TURNS=3 SERVING=2 WRITERS=2 WIPED=16 MOVERS=16
//
// breaks lost_record: NO_LOG_CHECK N=3 EPOCHS=2 RECORDS=1
//   test: tests/scenarios/elections/the_later_epoch_wins_not_the_longer_log.txt
// breaks two_leaders: NO_SINGLE_VOTE N=3 EPOCHS=2 RECORDS=0
//   test: tests/scenarios/elections/a_vote_repeated_is_the_same_vote.txt
// breaks lost_record: NO_OWN_EPOCH N=3 EPOCHS=4 RECORDS=1 TURNS=2
//   test: tests/scenarios/figures/raft_figure_8_old_record_is_replaced.txt
// breaks lost_record: NO_SINGLE_CHANGE N=3 EPOCHS=2 RECORDS=2 CHANGES=2 TURNS=2
//   test: tests/scenarios/membership/one_change_at_a_time.txt
// breaks lost_record: NO_COMMIT_BEFORE_CHANGE N=4 EPOCHS=3 RECORDS=2 CHANGES=2 TURNS=2 MOVERS=3
//   test: tests/scenarios/membership/two_leaders_remove_a_voter_each.txt
// breaks lost_record: NO_STORED_BLANK N=2 EPOCHS=2 RECORDS=2 WIPES=2
//   test: tests/raft/counterexamples_test.cc: M-41: a voter that restarts with a part of the log is still blank
// breaks lost_record: NO_DISCOUNT N=3 EPOCHS=2 RECORDS=1 WIPES=1 CANDIDATES=2
//   test: tests/raft/counterexamples_test.cc: M-43: a blank voter completes no majority
// breaks lost_record: NO_BLANK_MINORITY N=3 EPOCHS=2 RECORDS=1 WIPES=2 CANDIDATES=2 WIPED=5
//   test: tests/raft/counterexamples_test.cc: M-43: a blank majority elects nobody, although all voters grant
// breaks lost_record: NO_READMISSION N=3 EPOCHS=2 RECORDS=1 WIPES=1 CANDIDATES=2 WIPED=4
//   test: tests/raft/readmission_test.cc: M-44: a blank voter gives a deposed leader no majority
// breaks lost_record: NO_BARRIER N=5 EPOCHS=2 SERVING=1 RECORDS=1 WIPES=1 CANDIDATES=2 WIPED=4
//   test: tests/raft/readmission_test.cc: M-44: a forgotten vote elects no leader that lacks a committed record
// breaks lost_record: NO_CERTAIN_SET N=4 VOTERS=3 EPOCHS=2 RECORDS=2 WIPES=1 CHANGES=1 CANDIDATES=2 WIPED=4 MOVERS=8
//   test: tests/raft/readmission_test.cc: M-44: half of the voters readmit nobody while a voter change is uncommitted
// breaks lost_record: NO_OBSERVER_ROUND NO_ANNOUNCEMENT N=5 VOTERS=4 EPOCHS=3 RECORDS=2 WIPES=1 CHANGES=1 TURNS=3 SERVING=2 WRITERS=2 WIPED=16 MOVERS=16
//   test: tests/raft/counterexamples_test.cc: M-44: a deposed leader doesn't end the blank state of an observer
// breaks lost_record: NO_ANNOUNCEMENT N=3 VOTERS=2 EPOCHS=2 RECORDS=1 WIPES=1 CHANGES=1 CANDIDATES=2
//   test: tests/raft/counterexamples_test.cc: M-48: a blank voter doesn't elect one that has missed the third voter
// breaks two_leaders: NO_NOTE_IN_CHANGE N=3 EPOCHS=3 RECORDS=1 WIPES=1 CHANGES=1
//   test: tests/raft/counterexamples_test.cc: M-48: a blank voter doesn't elect a deposed leader that has removed the third voter
// breaks lost_record: NO_RIVAL N=3 EPOCHS=2 RECORDS=2 WIPES=1 CHANGES=1 CANDIDATES=2
//   test: tests/raft/readmission_test.cc: M-48: a deposed leader that has removed the third voter doesn't readmit the second
// breaks replaced: REACH N=3 EPOCHS=1 SLOTS=4 RECORDS=2 WIPES=1 CHANGES=2 MOVERS=4
//   test: tests/scenarios/membership/a_disk_is_replaced.txt
#include "raft.inc"

// By blank node.
short older[N];       // the records that were written before its return. Any other one can be its barrier
byte confirmed[N];    // the epoch that a read round has confirmed since
byte admitted[N];     // the epoch whose leader serves it
short must_reach[N];  // what that leader had committed by then

short announcements, withdrawals;  // the records that say that the voters may grow, and that they don't
short contestable;                 // the changes of several voters, who can go on without their leader
hidden byte stored, following, enough, is_open, replaced;
#define EPOCH_OF(slot) ((slot) / SLOTS + 1)
#define ALL_COMMITTED (committed[1] | committed[2] | committed[3] | committed[4])

inline forget_admission() { older[me] = 0; confirmed[me] = 0; admitted[me] = 0; must_reach[me] = 0 }

// ---- Whether a vote is granted ----
#ifdef NO_LOG_CHECK
#define GRANTS(c) (IS_ASKED_BY(c) && IS_FREE_FOR(c))
#elif defined(NO_SINGLE_VOTE)
#define GRANTS(c) (IS_ASKED_BY(c) && records[c] >= records[me])
#else
#define GRANTS(c) (IS_ASKED_BY(c) && (IS_FREE_FOR(c) -> records[c] >= records[me] : voted[me] == c))
#endif

// ---- Whether the grants elect (M-43, M-48) ----
#define GROWS ((records[me] & announcements) > (records[me] & (changes & ~announcements | withdrawals)))
#define IS_MINORITY(set, whole) (2 * COUNT((set) & (whole)) < COUNT(whole))
#define HAS_SOUND_MAJORITY IS_MAJORITY(grants[me] & ~blank_grants[me], voters[me])
#ifdef NO_DISCOUNT
#define WINS IS_MAJORITY(grants[me], voters[me])
#elif defined(NO_BLANK_MINORITY)
#define WINS (HAS_SOUND_MAJORITY || grants[me] == voters[me])
#else
#define FEW_ARE_BLANK (GROWS -> IS_MINORITY(blank_grants[me], voters[me]) : !IS_MAJORITY(blank_grants[me], voters[me]))
#define WINS (HAS_SOUND_MAJORITY || grants[me] == voters[me] && FEW_ARE_BLANK)
#endif

// ---- Whether the voters may change (M-32, M-48) ----
#ifdef NO_SINGLE_CHANGE
#define IS_READY HAS_OWN_COMMIT(epoch[me])
#elif defined(NO_COMMIT_BEFORE_CHANGE)
#define IS_READY HAS_NO_OPEN_CHANGE(epoch[me])
#else
#define IS_READY (HAS_OWN_COMMIT(epoch[me]) && HAS_NO_OPEN_CHANGE(epoch[me]))
#endif
#ifdef NO_ANNOUNCEMENT
#define MUST_ANNOUNCE false
#else
#define MUST_ANNOUNCE (COUNT(voters[me]) % 2 == 0 && !GROWS)
#endif
#define MAY_ANNOUNCE (changes_made < CHANGES && MAY_APPEND && IS_READY && MUST_ANNOUNCE && MOVERS & ~voters[me] & ~BIT(me))
// A leader that has removed itself resigns before it could add itself again (M-35).
#define MAY_ADD(n) (n != me && !MUST_ANNOUNCE && INCLUDES(committed[epoch[me]], records[me] & (announcements | withdrawals)))
#define MAY_CHANGE(n) (MAY_TOGGLE(n) && IS_READY && (HAS(voters[me], n) || MAY_ADD(n)) && TOLERATES(blank, voters[me], BIT(n)))

inline change(n) {
  j = (COUNT(voters[me]) > 1 -> BIT(NEXT_SLOT(records[me], epoch[me])) : 0);
  contestable = contestable | j;
#ifndef NO_NOTE_IN_CHANGE
  announcements = announcements | (COUNT(voters[me]) % 2 -> j : 0);
#endif
  appends++; changes_made++; write(BIT(n))
}

// ---- Whether a disk may be lost ----
#define TOLERATES(lost, set, toggled) (IS_MINORITY(lost, set) && IS_MINORITY(lost, (set) ^ (toggled)))

inline lose_disk() {
  enough = true;
#if CHANGES
  voters_of(ALL_COMMITTED);
  enough = !IS_MAJORITY(blank | BIT(me), result);
  for (j : 0 .. EPOCHS * SLOTS - 1) {
    is_open = false;
    for (i : 0 .. N - 1) { is_open = is_open || HAS(records[i], j) || epoch[i] <= EPOCH_OF(j) }
    for (i : 1 .. EPOCHS) { is_open = is_open && (i <= EPOCH_OF(j) || !committed[i]) }
    if
    :: is_open && HAS(changes & ~ALL_COMMITTED, j) ->
      voters_of(THROUGH(written[EPOCH_OF(j)], j));
      enough = enough && TOLERATES(blank | BIT(me), result, toggles[j])
    :: else
    fi
  }
#endif
  if
  :: enough -> wipe(); forget_admission(); older[me] = written[1] | written[2] | written[3] | written[4]
  :: else
  fi
}

// ---- Whether a leader serves a blank node (M-44) ----
#define MAY_FETCH_IN(e) (LAGS_IN(e) && (!HAS(blank, me) || admitted[me] == e))
#define WAITS_IN(e) (e <= SERVING && HAS(blank, me) && leader[e] != NOBODY && epoch[me] <= e && admitted[me] != e)
#define SET voters[leader[pick]]
#define OTHERS (SET & ~BIT(me))
#define ARE_ENOUGH(nodes) (!IS_MAJORITY(~(nodes), SET) || (nodes) == OTHERS)
#ifdef NO_CERTAIN_SET
#define IS_SET_CERTAIN true
#else
#define IS_SET_CERTAIN (HAS_OWN_COMMIT(pick) && HAS_NO_OPEN_CHANGE(pick))
#endif

#ifdef NO_RIVAL
#define MAY_HAVE_RIVAL false
#else
#define MAY_HAVE_RIVAL (written[pick] & contestable & ~ALL_COMMITTED)
#endif

inline ask_for_admission() {
  stored = 0; following = 0;
  for (i : 0 .. N - 1) { following = following | (epoch[i] <= pick -> BIT(i) & OTHERS : 0) }
  for (i : SLOT(pick, 0) .. SLOT(pick, SLOTS - 1)) {
    stored = stored | (HAS(older[me], i) -> 0 : acknowledged[i] & OTHERS)
  }
#ifdef NO_BARRIER
  stored = following;
#else
  // Of an odd number of voters, enough are a majority. A leader that has their acknowledgements has committed the barrier.
  stored = (COUNT(SET) % 2 && !(committed[pick] & ~older[me]) -> 0 : stored);
#endif
  if
  :: HAS(SET, me) ->
    enough = ARE_ENOUGH(stored) && (IS_SET_CERTAIN || (stored | following & blank) == OTHERS && !MAY_HAVE_RIVAL)
  :: else ->
#ifdef NO_OBSERVER_ROUND
    following = OTHERS;
#endif
    confirmed[me] = (ARE_ENOUGH(following) -> pick : confirmed[me]);
    enough = confirmed[me] == pick && IS_SET_CERTAIN
  fi;
#ifdef NO_READMISSION
  enough = true;
#endif
  if
  :: enough ->
    enter(pick); admitted[me] = pick; must_reach[me] = committed[pick];
    for (i : SLOT(pick, 0) .. SLOT(pick, SLOTS - 1)) { REMOVE(acknowledged[i], me) }
    printf("%d is admitted in epoch %d\n", me, pick)
  :: else
  fi
}

// ---- Whether a node is still blank (M-41) ----
#ifdef NO_STORED_BLANK
#define HAS_CAUGHT_UP records[me]  // and has restarted
#else
#define HAS_CAUGHT_UP \
  (admitted[me] && INCLUDES(records[me], must_reach[me]) && records[me] & HAS_OWN_COMMIT(admitted[me]))
#endif

active [N] proctype node() {
  do
  :: atomic { PICK(MAY_CAMPAIGN_IN); d_step { campaign(pick) } }
  :: atomic { PICK(GRANTS); d_step { vote(pick) } }
  :: d_step { HAS(candidates, me) && WINS -> win() }
  :: d_step { MAY_APPEND -> appends++; write(0) }
#if CHANGES
  :: atomic { PICK(MAY_CHANGE); d_step { change(pick) } }
  :: d_step { MAY_ANNOUNCE -> ADD(announcements, NEXT_SLOT(records[me], epoch[me])); printf("%d announces growth\n", me); write(0) }
  :: d_step { MAY_APPEND && IS_READY && GROWS -> appends++; ADD(withdrawals, NEXT_SLOT(records[me], epoch[me])); write(0) }
#endif
  :: atomic { PICK(MAY_FETCH_IN); d_step { fetch(pick) } }
  :: atomic { PICK(IS_COMMITTABLE); d_step { commit(THROUGH(records[me], SLOT(epoch[me], pick))) } }
#ifdef NO_OWN_EPOCH
  :: d_step {  // commits the records of earlier epochs as soon as a majority has them
       LEADS(me) && !committed[epoch[me]] ->
       j = records[me] & ~OF_EPOCH(epoch[me]); stored = 0;
       for (i : 0 .. N - 1) { stored = stored | (epoch[i] == epoch[me] && INCLUDES(records[i], j) -> BIT(i) : 0) }
       commit((IS_MAJORITY(stored, voters[me]) -> j : 0))
     }
#endif
#if CRASHES
  :: d_step { IS_UNSYNCED -> acknowledge() }
  :: d_step { IS_UNSYNCED && crashes < CRASHES -> crash() }
#endif
#if WIPES
  :: d_step { wipes < WIPES && HAS(WIPED, me) -> lose_disk() }
  :: atomic { PICK(WAITS_IN); d_step { ask_for_admission() } }
  :: d_step { HAS(blank, me) && HAS_CAUGHT_UP -> REMOVE(blank, me); forget_admission(); printf("%d has caught up\n", me) }
#endif
#ifdef REACH  // the removal of a lost disk's voter is committed, and the leader adds the node again
  :: d_step {
       replaced = HAS(blank, me) && !(older[me] & changes) && changes_made == 2 && voters[0] == ALL && HAS(MOVERS, me);
       assert(!replaced)
     }
#endif
  od
}
