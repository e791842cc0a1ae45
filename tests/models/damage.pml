// A member starts with a damaged batch, and repairs it or gives it up, while the others elect and commit.
// Rules: R-05, R-10, R-11. Code: lib/quorum/log/damaged_log.cc, start_repair.cc, lib/raft/lost_records.cc.
//
// Checks that a copy is the batch that was damaged, and that no leader lacks a committed record.
//
// Assumes that damage is detected, that no record is damaged on two nodes, and that epochs and votes are intact. A gap
// is one batch, or the whole end of the log. A node that loses its disk stays blank. There are no snapshots, and no
// stored committed position, which only prevents cuts. raft.inc has the network.
//
// Bounds: as in elections.pml, and DAMAGES gaps on the set of nodes DAMAGED.
//
// small: N=3 EPOCHS=2 RECORDS=1 DAMAGES=1 CRASHES=1 DAMAGED=3
// small: N=4 EPOCHS=2 RECORDS=2 DAMAGES=1 CHANGES=1 DAMAGED=2 CANDIDATES=4 MOVERS=1 SERVING=1
// large: N=3 VOTERS=2 EPOCHS=2 RECORDS=2 DAMAGES=1 CHANGES=1
// large: N=3 EPOCHS=2 RECORDS=2 DAMAGES=1 CHANGES=1 SERVING=1
// large: N=3 EPOCHS=2 RECORDS=1 DAMAGES=1 CRASHES=1 WIPES=1
// large: N=3 EPOCHS=3 RECORDS=1 DAMAGES=1 TURNS=3
// large: N=3 EPOCHS=2 RECORDS=2 DAMAGES=2 TURNS=3
// large: N=5 EPOCHS=2 RECORDS=1 DAMAGES=1 CRASHES=1 DAMAGED=2 CANDIDATES=4 SERVING=1
//
// breaks wrong_copy: NO_PROOF N=3 EPOCHS=2 RECORDS=1 DAMAGES=1
//   test: tests/quorum/giving_up_test.cc: R-10: a batch of another epoch at the same offset is no copy
// breaks lost_record: NO_ALL_WITNESSES N=3 EPOCHS=2 SERVING=1 RECORDS=1 DAMAGES=1
//   test: tests/quorum/repair_test.cc: repair: a committed batch isn't given up while its other holder is down, damaged or blank
// breaks lost_record: NO_BLANK_SILENCE N=3 EPOCHS=2 RECORDS=1 DAMAGES=1 WIPES=1 DAMAGED=2 SERVING=1
//   test: tests/quorum/repair_test.cc: repair: a committed batch isn't given up while its other holder is down, damaged or blank
// breaks lost_record: NO_CURRENT_LEADER N=3 EPOCHS=3 RECORDS=0 DAMAGES=1 TURNS=3
//   test: tests/quorum/giving_up_test.cc: R-11: a deposed leader's log replaces nothing
// breaks lost_record: NO_SECOND_POLL N=3 EPOCHS=2 RECORDS=1 DAMAGES=1 CRASHES=1 DAMAGED=2 SERVING=1
//   test: tests/quorum/giving_up_test.cc: R-11: a batch that is committed between two denials isn't given up
// breaks lost_record: NO_REMOVED_WITNESS N=4 EPOCHS=2 RECORDS=2 DAMAGES=1 CHANGES=1 DAMAGED=2 CANDIDATES=4 MOVERS=1 SERVING=1
//   test: tests/quorum/giving_up_test.cc: R-11: a leader that removes itself is a witness
// breaks lost_record: NO_THREE_VOTERS N=2 EPOCHS=2 RECORDS=1 DAMAGES=1 CHANGES=1
//   test: tests/quorum/giving_up_test.cc: R-11: of two voters, one can't deny a gap that may hide a voter change
// breaks lost_record: NO_LOST_END N=3 EPOCHS=2 SERVING=1 RECORDS=1 DAMAGES=1
//   test: tests/raft/counterexamples_test.cc: R-05: a voter with a lost tail and one that never had it elect nobody
// breaks lost_record: NO_LATER_EPOCH N=3 EPOCHS=2 RECORDS=1 DAMAGES=1 CRASHES=1 DAMAGED=2 SERVING=1
//   test: tests/raft/counterexamples_test.cc: R-05: a lost tail that is committed between two pre-votes isn't forgotten
// breaks lost_record: NO_OTHER_VOTER N=2 EPOCHS=2 RECORDS=2 DAMAGES=1 CHANGES=1 SERVING=1
//   test: tests/raft/counterexamples_test.cc: R-05: a replica with a lost tail doesn't lead when a part of the log makes it the sole voter
#include "raft.inc"

#ifndef DAMAGED
#define DAMAGED ALL
#endif

// By node. While it has a gap, its core doesn't run, and `records` is the log before the damage.
short gap[N];         // the records that it can't read
short anchor[N];      // the gap itself if that is legible, the next record, or 0 if the log's end is destroyed
byte denials[N];      // in this poll
short best[N];        // the newest log among them
short first_poll[N];  // what an earlier complete poll would have kept as the lost end; 0: there was none
short lost_end[N];
byte pre_votes[N];
short ever_damaged;
byte damages;
hidden int copy, rest, witnesses, voters_before;
hidden byte wrong_copy, denies;

#define RUNS (gap[me] == 0)
#define IS_LEGIBLE (anchor[me] == gap[me])
#define BEFORE_GAP (records[me] & (LOWEST(gap[me]) - 1))
#define LACKS(n) (records[n] < lost_end[n])
// Nothing from the anchor on is committed, but records before it may be. Log 1 restricts nothing.
#define LOST_END (IS_LEGIBLE -> 1 : (anchor[me] && records[me] < best[me] -> records[me] : best[me]))

// ---- Elections with a lost tail (R-05) ----
#define CAMPAIGNS(e) (RUNS && MAY_CAMPAIGN_IN(e))
#define GRANTS(c) (RUNS && IS_ASKED_BY(c) && IS_FREE_FOR(c) && records[c] >= records[me] && records[c] >= lost_end[me])
#define SOUND_GRANTS (grants[me] & ~blank_grants[me])
#ifdef NO_OTHER_VOTER
#define HAS_OTHER_VOTER true
#else
#define HAS_OTHER_VOTER (voters[me] != BIT(me))
#endif
#define WINS \
  (LACKS(me) -> SOUND_GRANTS == voters[me] && HAS_OTHER_VOTER : \
   IS_MAJORITY(SOUND_GRANTS, voters[me]) || grants[me] == voters[me] && !IS_MAJORITY(blank_grants[me], voters[me]))
// Only those pre-votes are modelled that can clear a lost end.
#ifdef NO_LATER_EPOCH
#define MAY_CLEAR(c) true
#else
#define MAY_CLEAR(c) (lost_end[c] < BIT(SLOT(epoch[c], 0)))
#endif
#define GRANTS_PRE_VOTE(c) \
  (c < N && LACKS(c) && !gap[c] && MAY_CLEAR(c) && RUNS && HAS(voters[c] & ~pre_votes[c] & ~blank, me) && c != me && \
   epoch[me] <= epoch[c] && records[c] >= records[me])
#define FETCHES(e) (RUNS && !HAS(blank, me) && LAGS_IN(e))
#define MAY_CHANGE(n) (MAY_TOGGLE(n) && HAS_OWN_COMMIT(epoch[me]) && HAS_NO_OPEN_CHANGE(epoch[me]))

// ---- Damage ----
mtype = {Legible, Illegible, WholeEnd}
#define MAY_ROT(k) (k > 0 && damages < DAMAGES && HAS(DAMAGED, me) && RUNS && \
                    k < COUNT(records[me]) + COUNT(records[me] >> 5) + COUNT(records[me] >> 10))

// Damages the record at offset `pick`. `rest` is the log from there on.
inline rot(kind) {
  rest = records[me];
  for (i : 1 .. pick) { rest = rest & (rest - 1) }
  j = (kind == WholeEnd -> rest : LOWEST(rest));
  if
  :: !(ever_damaged & j) ->
    leave_role(); pre_votes[me] = 0; gap[me] = j; anchor[me] = (kind == Legible -> j : LOWEST(rest & ~j));
    damages++; ever_damaged = (damages < DAMAGES -> ever_damaged | gap[me] : 0);
    printf("%d can't read records %d; its anchor is %d\n", me, gap[me], anchor[me])
  :: else
  fi
}

inline close_gap() { gap[me] = 0; anchor[me] = 0; denials[me] = 0; best[me] = 0; first_poll[me] = 0 }

inline cut() {
#ifndef NO_LOST_END
  lost_end[me] = (LOST_END > lost_end[me] -> LOST_END : lost_end[me]);
#endif
  set_log(BEFORE_GAP); close_gap();
  printf("%d cuts its log to %d; its lost end is %d\n", me, records[me], lost_end[me])
}

// ---- Whether a copy is right (R-10) ----
#ifdef NO_PROOF
#define IS_PROVEN true
#else
#define ARE_BOTH_OF(e) INCLUDES(OF_EPOCH(e), copy | anchor[me])
#define IS_PROVEN (records[pick] & anchor[me] || ARE_BOTH_OF(1) || ARE_BOTH_OF(2) || ARE_BOTH_OF(3) || ARE_BOTH_OF(4))
#endif

// ---- Whether a gap is given up (R-11) ----
#ifdef NO_BLANK_SILENCE
#define KNOWS_ITS_END (!LACKS(pick) && (!gap[pick] || anchor[pick]))
#else
#define KNOWS_ITS_END (!LACKS(pick) && (!gap[pick] || anchor[pick]) && !HAS(blank, pick))
#endif
#ifdef NO_CURRENT_LEADER
#define IS_CURRENT_LEADER LEADS(pick)
#else
#define IS_CURRENT_LEADER (LEADS(pick) && epoch[pick] >= epoch[me])
#endif
#define ENDS_AFTER(e) (records[pick] >> SLOT(e + 1, 0) && (anchor[me] -> records[me] >> SLOT(e + 1, 0) == 0 : epoch[me] <= e))
#define REPLACES (IS_CURRENT_LEADER || ENDS_AFTER(1) || ENDS_AFTER(2) || ENDS_AFTER(3))
#define MAY_ASK(n) (n < N && n != me && gap[me])

inline take_answer() {
  // `rest` becomes the peer's log from the gap's offset on.
  rest = records[pick];
  for (i : 0 .. EPOCHS * SLOTS - 1) { rest = (HAS(BEFORE_GAP, i) -> rest & (rest - 1) : rest) }
  copy = LOWEST(rest) & ~gap[pick];
  denies = KNOWS_ITS_END && !(records[pick] & anchor[me]);
  j = BEFORE_GAP; voters_of(j);
  if  // a d_step takes the first branch that is open
  :: anchor[me] && copy && IS_PROVEN ->
    printf("%d copies record %d from %d\n", me, copy, pick);
    wrong_copy = copy != gap[me];
    assert(!wrong_copy);
    close_gap()
  :: !IS_LEGIBLE && result == BIT(me)
  :: denies && REPLACES -> printf("the log of %d replaces the gap\n", pick); best[me] = records[pick]; cut()
  :: denies && !HAS(denials[me], pick) && (IS_LEGIBLE || !(rest & changes)) ->
    ADD(denials[me], pick); best[me] = (!IS_LEGIBLE && records[pick] > best[me] -> records[pick] : best[me]);
    printf("%d denies the anchor of %d\n", pick, me)
  :: true
  fi
}

// With one change at most, a log has two voter sets.
inline judge_poll() {
  j = BEFORE_GAP; voters_of(j); voters_before = result;
  j = (IS_LEGIBLE -> records[me] : records[me] & ~gap[me]); voters_of(j);
  witnesses = voters_before | result;
#ifndef NO_REMOVED_WITNESS
  witnesses = witnesses | (COUNT(voters_before) >= 3 -> FIRST_VOTERS : 0);
#endif
#ifdef NO_ALL_WITNESSES
  denies = IS_MAJORITY(denials[me] | BIT(me), witnesses);
#else
  denies = INCLUDES(denials[me] | BIT(me), witnesses);
#endif
#ifndef NO_THREE_VOTERS
  denies = denies && (IS_LEGIBLE || COUNT(voters_before) >= 3);
#endif
  if
  :: !denies || voters_before == BIT(me) || result == BIT(me)
#ifndef NO_SECOND_POLL
  :: !first_poll[me] || LOST_END < first_poll[me] ->
    first_poll[me] = LOST_END; denials[me] = 0; best[me] = 0; printf("%d polls again\n", me)
#endif
  :: true -> cut()
  fi
}

active [N] proctype node() {
  do
  :: atomic { PICK(CAMPAIGNS); d_step { campaign(pick); pre_votes[me] = 0 } }
  :: atomic { PICK(GRANTS); d_step { vote(pick); pre_votes[me] = 0 } }
  :: d_step { HAS(candidates, me) && WINS -> win() }
  :: d_step { MAY_APPEND -> appends++; write(0) }
#if CHANGES
  :: atomic { PICK(MAY_CHANGE); d_step { appends++; changes_made++; write(BIT(pick)) } }
#endif
  :: atomic { PICK(FETCHES); d_step { fetch(pick); pre_votes[me] = 0 } }
  :: atomic { PICK(IS_COMMITTABLE); d_step { commit(THROUGH(records[me], SLOT(epoch[me], pick))) } }
#if CRASHES
  :: d_step { IS_UNSYNCED -> acknowledge() }
  :: d_step { IS_UNSYNCED && crashes < CRASHES -> crash() }
#endif
#if WIPES
  :: d_step { wipes < WIPES && HAS(WIPED, me) -> wipe(); close_gap(); lost_end[me] = 0; pre_votes[me] = 0 }
#endif
  :: atomic { PICK(MAY_ROT); d_step { rot(Legible) } }
  :: atomic { PICK(MAY_ROT); d_step { rot(Illegible) } }
  :: atomic { PICK(MAY_ROT); d_step { rot(WholeEnd) } }
  :: atomic { PICK(MAY_ASK); d_step { take_answer() } }
  :: d_step { denials[me] -> judge_poll() }
  :: atomic { PICK(GRANTS_PRE_VOTE); d_step {
       enter(epoch[pick]); ADD(pre_votes[pick], me); printf("%d grants %d a pre-vote\n", me, pick)
     } }
  :: d_step {
       pre_votes[me] && INCLUDES(pre_votes[me] | BIT(me), voters[me]) ->
       leave_role(); lost_end[me] = 0; pre_votes[me] = 0; printf("%d clears its lost end\n", me)
     }
  od
}
