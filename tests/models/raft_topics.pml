// One partition of a topic of Raft groups is founded, moved and deleted, while disks are lost, nodes act on outdated
// metadata, and the controllers are recovered from older metadata.
// Rules: M-200 to M-202, M-212. Code: lib/cluster/sharded_state/decisions.cc, reconciler.cc, lib/metadata/raft_groups.cc.
//
// Checks that the group is founded once, that no voter of a living topic is deleted, that a move gives up no needed
// copy, and that no leader removes a node that the operator wants. Once nothing more can happen, a group with a majority
// has reached its assignment, and no other node has a replica.
//
// Assumes that the group itself is correct, which elections.pml and founding.pml check: it has one committed voter set,
// and at most one change under way, which an election may drop. Any majority of empty founders founds, without hearing
// of a history or of the controller's last report, which allows the most foundings. Any voter with the records may lead.
// The return to the restored replication factor after a recovery is a reassignment, and isn't modelled apart.
//
// Bounds: N nodes, of which the set FOUNDERS is the first assignment. MOVES reassignments, each to the set TARGET or
// back. WIPES lost disks, DELETIONS of the topic (0 or 1), and RECOVERIES of the controllers.
//
// small: N=4 FOUNDERS=7 TARGET=14 MOVES=1 WIPES=2 DELETIONS=0 RECOVERIES=0
// small: N=2 FOUNDERS=1 TARGET=2 MOVES=2 WIPES=1 DELETIONS=1 RECOVERIES=1
// large: N=4 FOUNDERS=7 TARGET=14 MOVES=1 WIPES=0 DELETIONS=0 RECOVERIES=1
// large: N=4 FOUNDERS=7 TARGET=14 MOVES=2 WIPES=2 DELETIONS=0 RECOVERIES=0
// large: N=3 FOUNDERS=7 TARGET=4 MOVES=1 WIPES=1 DELETIONS=1 RECOVERIES=1
//
// breaks founded_twice: NO_DISK_ID N=4 FOUNDERS=7 TARGET=14 MOVES=0 WIPES=2 DELETIONS=0 RECOVERIES=0
//   test: tests/simulator/cluster/mutants.cc: X-01
// breaks founded_twice: NO_MARK N=2 FOUNDERS=1 TARGET=2 MOVES=1 WIPES=0 DELETIONS=0 RECOVERIES=0
//   test: tests/cluster/sharded_state/raft_plane_test.cc: Only a named disk without a mark takes a founder's seat
// breaks deleted_voter: NO_COMMITTED_REMOVAL N=4 FOUNDERS=7 TARGET=14 MOVES=1 WIPES=0 DELETIONS=0 RECOVERIES=0
//   test: tests/simulator/cluster/mutants.cc: X-03
// breaks deleted_voter: NO_STRAYS N=2 FOUNDERS=1 TARGET=2 MOVES=0 WIPES=0 DELETIONS=0 RECOVERIES=1
//   test: tests/simulator/cluster/mutants.cc: X-04
// breaks few_copies: NO_ADD_FIRST N=4 FOUNDERS=7 TARGET=14 MOVES=1 WIPES=0 DELETIONS=0 RECOVERIES=0
//   test: tests/simulator/cluster/mutants.cc: X-05
// breaks undone: NO_BARRIER N=2 FOUNDERS=1 TARGET=2 MOVES=1 WIPES=0 DELETIONS=0 RECOVERIES=0
//   test: tests/cluster/sharded_state/raft_plane_test.cc: An observer that nobody wants is removed, but only after a barrier on the metadata
// breaks undone: NO_ADOPTION N=2 FOUNDERS=1 TARGET=2 MOVES=1 WIPES=0 DELETIONS=0 RECOVERIES=1
//   test: tests/controller/raft_topics_test.cc: After a quorum recovery, a group's voters replace its assignment (M-212)
// breaks stuck: NO_DISMISSAL N=2 FOUNDERS=1 TARGET=2 MOVES=2 WIPES=0 DELETIONS=0 RECOVERIES=0
//   test: tests/cluster/sharded_state/raft_plane_test.cc: An observer that nobody wants is removed, but only after a barrier on the metadata
#include "sets.inc"

// The metadata are the assignment, which is empty without the topic, and these flags.
#define DELETED 32
#define UNCONFIRMED 64
#define RESTORED 128  // no report has replaced the restored assignment yet
byte metadata = FOUNDERS, backup, seen[N];
byte wanted = FOUNDERS;  // the last assignment that no recovery has restored

// Sets of nodes. Each replica has an id of its own, so a node leaves the last five sets when its replica ends.
byte first_disk = ALL, marked, voters;
byte stored, may_found, has_records;
byte seated = FOUNDERS;  // its seat names the replica that it has, or the one that it may create as a founder
byte removed;            // the group has committed the removal of its replica

byte proposed;  // the voters of the change under way
byte joiner;    // the node that this change adds, while it has the replica that the change names
bool was_deleted, is_calm;
byte moves, wipes, recoveries;
hidden byte i, founded_twice, deleted_voter, few_copies, undone, stuck;

#define GOOD (voters & seated & has_records)
#define WORKS IS_MAJORITY(GOOD, voters)
#define LEADS (WORKS && HAS(GOOD, me) && !proposed)
#define MAY_ACT (!(seen[me] & UNCONFIRMED))

// ---- Founding (M-200) ----
#ifdef NO_DISK_ID
#define IS_FOUNDER HAS(FOUNDERS, me)
#else
#define IS_FOUNDER HAS(FOUNDERS & first_disk, me)
#endif
#ifdef NO_MARK
#define HAS_MARK HAS(stored, me)
#else
#define HAS_MARK HAS(marked, me)
#endif

// ---- Moves (M-201, M-212) ----
#ifdef NO_BARRIER
#define READ seen[me]
#else
#define READ metadata
#endif
#define GOAL (READ & ALL)
#ifdef NO_ADOPTION
#define MAY_MOVE (LEADS && GOAL && !(READ & UNCONFIRMED))
#else
#define MAY_MOVE (LEADS && GOAL && !(READ & (UNCONFIRMED | RESTORED)))
#endif
#define INVITES(n) (MAY_MOVE && HAS(GOAL & ~stored, n))
#define ADDS(n) (MAY_MOVE && HAS(GOAL & has_records & ~voters & ~removed, n))
#ifdef NO_ADD_FIRST
#define CAN_SPARE(n) (voters != BIT(n))
#else
#define CAN_SPARE(n) (INCLUDES(voters, GOAL) && (!HAS(GOOD, n) || GOOD == voters))
#endif
#define REMOVES(n) (MAY_MOVE && HAS(voters & ~GOAL, n) && CAN_SPARE(n))
#ifdef NO_DISMISSAL
#define DISMISSES(n) false
#else
#define DISMISSES(n) (MAY_MOVE && HAS(stored & ~removed & ~voters & ~GOAL, n))
#endif

// ---- Deletion (M-202) ----
#ifdef NO_COMMITTED_REMOVAL
#define IS_REMOVED (HAS(removed, me) || seen[me] & ALL && !HAS(seen[me], me))
#else
#define IS_REMOVED HAS(removed, me)
#endif
#ifdef NO_STRAYS
#define IS_DELETED (!(seen[me] & ALL))
#else
#define IS_DELETED (seen[me] & DELETED)
#endif

// Only a founder's own replica has the id that its seat names.
inline join(n) { ADD(stored, n); ADD(marked, n); REMOVE(seated, n); printf("%d gets a blank replica\n", n) }

inline end_replica() {
  REMOVE(stored, me); REMOVE(may_found, me); REMOVE(has_records, me); REMOVE(seated, me); REMOVE(removed, me);
  REMOVE(joiner, me)
}

active [N] proctype node() {
  do
  :: d_step { seen[me] != metadata -> seen[me] = metadata; printf("%d reads the metadata %d\n", me, metadata) }
  :: d_step {
       seen[me] & ALL && MAY_ACT && IS_FOUNDER && !HAS_MARK ->
       ADD(stored, me); ADD(marked, me); ADD(may_found, me); printf("%d creates a founder's replica\n", me)
     }
  :: atomic { PICK(INVITES); d_step { join(pick) } }
  // A leader announces itself to a voter's node that doesn't know the group.
  :: d_step { WORKS && HAS(voters & ~marked, me) -> join(me) }
  :: d_step {
       WORKS && HAS(stored & ~has_records, me) || GOOD && HAS(stored & seated & ~has_records, me) ->
       ADD(has_records, me); REMOVE(may_found, me); printf("%d catches up\n", me)
     }
  // A new replica has its node's old one removed, whatever the metadata say.
  :: d_step { WORKS && !proposed && HAS(voters & has_records & ~seated & ~removed, me) -> proposed = voters & ~BIT(me) }
  :: atomic { PICK(ADDS); d_step { joiner = BIT(pick); proposed = voters | joiner } }
  :: atomic { PICK(REMOVES); d_step {
       proposed = voters & ~BIT(pick); printf("%d proposes to remove %d\n", me, pick);
       undone = HAS(wanted, pick);
       assert(!undone);
       few_copies = HAS(GOOD, pick) && COUNT(GOOD) <= COUNT(wanted);
       assert(!few_copies)
     } }
  :: atomic { PICK(DISMISSES); d_step { ADD(removed, pick); printf("%d dismisses %d\n", me, pick) } }
  :: d_step {
       HAS(stored, me) && MAY_ACT && (IS_REMOVED || IS_DELETED) ->
       printf("%d deletes its replica\n", me);
       deleted_voter = !was_deleted && HAS(voters & seated | joiner, me);
       assert(!deleted_voter);
       end_replica()
     }
  :: d_step {
       !is_calm && wipes < WIPES && HAS(WIPED, me) ->
       wipes++; end_replica(); REMOVE(first_disk, me); REMOVE(marked, me); printf("%d loses its disk\n", me)
     }
  od
}

active proctype group() {
  do
  :: d_step {
       IS_MAJORITY(may_found, FOUNDERS) ->
       printf("the nodes %d found the group\n", may_found);
       founded_twice = voters != 0;
       assert(!founded_twice);
       voters = FOUNDERS; has_records = may_found; may_found = 0
     }
  :: d_step {
       proposed && IS_MAJORITY(GOOD | joiner, proposed) ->
       removed = removed | voters & ~proposed & seated & stored; seated = seated & proposed | joiner;
       voters = proposed; proposed = 0; joiner = 0; printf("the voters are %d\n", voters)
     }
  :: d_step { proposed && !is_calm -> proposed = 0; joiner = 0; printf("an election drops the change\n") }
  od
}

active proctype controller() {
  do
  :: d_step {
       !is_calm && moves < MOVES && metadata && metadata <= ALL ->
       moves++; metadata = (metadata == TARGET -> FOUNDERS : TARGET); wanted = metadata;
       printf("the operator assigns %d\n", metadata)
     }
  :: d_step { !is_calm && DELETIONS && !was_deleted && metadata & ALL -> was_deleted = true; metadata = DELETED }
  :: d_step { !is_calm && recoveries < RECOVERIES && metadata & ALL -> backup = metadata & ALL }
  // All nodes restart, and act again only once they are registered in the new history.
  :: d_step {
       !is_calm && recoveries < RECOVERIES ->
       recoveries++; metadata = backup | UNCONFIRMED | RESTORED; backup = 0;
       for (i : 0 .. N - 1) { seen[i] = metadata }
       printf("the controllers are recovered with the assignment %d\n", metadata & ALL)
     }
  :: d_step { metadata & RESTORED && metadata & ALL && WORKS && !proposed -> metadata = metadata & UNCONFIRMED | voters; wanted = voters }
  :: d_step { metadata & UNCONFIRMED -> metadata = metadata & ~UNCONFIRMED; printf("the operator confirms\n") }
  :: d_step { !is_calm -> is_calm = true; moves = 0; wipes = 0; recoveries = 0; backup = 0 }
  // A change that is still under way has lost its majority.
  :: timeout -> d_step {
       stuck = metadata == DELETED && stored || metadata & ALL && WORKS && !proposed && (GOOD != wanted || (voters | stored) != wanted);
       assert(!stuck)
     }
     break
  od
}
