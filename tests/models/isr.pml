// One partition with three replicas that lose data: its ISR, its eligible leader replicas (ELR), and truncation.
// The code is lib/cluster/partition/leading.cc, lib/controller/{partition_change,unclean_recovery}.cc and lib/cluster/data_plane/log_memory.cc.
//
// The replicas are an application's, which can prove the least: a log can shrink or vanish while its node runs, and
// every restart puts it in doubt. A broker's journal has the same leader and controller. Its proofs of an intact log,
// the timeout after a crash, added replicas and unclean elections aren't modelled. A removal without a new member comes
// when one that stays has begun to lead, so the step "is preferred" and lost_record cover the removal of all others.
//
// Properties, checked whenever a replica begins to lead. Their excuses are those of docs/manual/guarantees.md:
// * incomplete_leader: it lacks a committed record, although no election was marked as lossy. That is excused only if no
//   replica had the record at the election, and restarts had hidden a loss of each member of the ISR and the ELR.
// * lost_record: it lacks a record that another replica still has, and that a leader has committed together with one of
//   its own. That holds even after a lossy election.
// * replaced_record, checked at the election: it lacks any committed record that a member has. That is excused only in a
//   lossy election, if its log is longer than that member's, and it reports neither the record's epoch nor an earlier one.
//
// Assumptions:
// * The metadata log is right, so the controller is one process that forgets nothing.
// * A log loses a suffix, or all of itself. A leader's application reports that before it writes again.
// * A report lists the last epochs of its log, at least one. The reports of one election have the same limit.
// * A deposed leader works on until it learns of that, but no longer than until its successor begins.
//
// With LATE=1, each node learns the metadata late, and may skip versions; otherwise all learn them at once. A leader hears
// an acknowledgement at once, which makes it commit earliest. It may propose an admission for it at any later time. A
// proposal or report takes effect any time later, or never. The controller may fence any brokers at any time.
//
// Bounds: RECORDS writes, leader epochs up to EPOCHS (a time without a leader is one too), LOSSES and RESTARTS.
// MIN_ISR is min.insync.replicas. The excuse of replaced_record takes three records, and that of incomplete_leader two losses.
//
// small: RECORDS=1 EPOCHS=2 LOSSES=1 RESTARTS=1
// large: RECORDS=1 EPOCHS=2 LOSSES=2 RESTARTS=3
// large: RECORDS=2 EPOCHS=2 LOSSES=1 RESTARTS=1
// large: RECORDS=3 EPOCHS=4 LOSSES=0 RESTARTS=1 MIN_ISR=1
// large: RECORDS=2 EPOCHS=3 LOSSES=1 RESTARTS=0 MIN_ISR=1
// large: RECORDS=1 EPOCHS=4 LOSSES=1 RESTARTS=1
// large: RECORDS=1 EPOCHS=2 LOSSES=1 RESTARTS=1 LATE=1
// breaks incomplete_leader: NO_PROMISE_CHECK RECORDS=1 EPOCHS=1 LOSSES=1 RESTARTS=0
//   test: tests/cluster/data_plane/lost_logs_test.cc: A follower that has lost records doesn't lead, until it has them again
// breaks incomplete_leader: NO_LASTING_PROMISE RECORDS=1 EPOCHS=1 LOSSES=1 RESTARTS=0
//   test: tests/cluster/data_plane/log_memory_test.cc: A lower acknowledgement takes no promise back
// breaks incomplete_leader: NO_BLANK_CHECK RECORDS=1 EPOCHS=2 LOSSES=2 RESTARTS=2
//   test: tests/cluster/data_plane/lost_logs_test.cc: Eligible replicas that restart without their logs lose their places
// breaks lost_record: NO_CONFIRMED_REMOVAL RECORDS=1 EPOCHS=1 LOSSES=1 RESTARTS=0
//   test: tests/cluster/data_plane/lost_logs_test.cc: A reassignment removes no copy while a replica that stays has lost its log
// breaks replaced_record: NO_COMPARISON RECORDS=1 EPOCHS=2 LOSSES=1 RESTARTS=1
//   test: tests/controller/log_recovery_test.cc: an eligible replica with a torn write leads only after a comparison
// breaks replaced_record: NO_DIVERGENCE_CHECK RECORDS=2 EPOCHS=4 LOSSES=0 RESTARTS=1 MIN_ISR=1
//   test: tests/cluster/data_plane/lost_logs_test.cc: A deposed leader's records don't replace older ones that its successor has committed
// breaks replaced_record: NO_LENGTH_CHECK RECORDS=2 EPOCHS=4 LOSSES=0 RESTARTS=1 MIN_ISR=1
//   test: tests/cluster/data_plane/lost_logs_test.cc: A deposed leader's records don't replace older ones that its successor has committed
// breaks lost_record: NO_LAST_EPOCH RECORDS=2 EPOCHS=3 LOSSES=1 RESTARTS=0 MIN_ISR=1
//   test: tests/controller/log_recovery_test.cc: if all brokers may have lost data, the most complete log wins once all brokers have reported
// breaks replaced_record: NO_STANDING_WATERMARK RECORDS=1 EPOCHS=2 LOSSES=0 RESTARTS=0
//   test: tests/cluster/partition/isr_rules_test.cc: nothing commits while a replica outside the ISR is eligible
// breaks incomplete_leader: NO_PROPOSED_MEMBERS RECORDS=1 EPOCHS=1 LOSSES=0 RESTARTS=0
//   test: tests/cluster/partition/isr_rules_test.cc: a commit waits for a follower whose admission is undecided
// breaks incomplete_leader: NO_EPOCH_START RECORDS=1 EPOCHS=2 LOSSES=0 RESTARTS=0
//   test: tests/cluster/partition/isr_rules_test.cc: a follower joins a new leader's ISR only with all records of earlier epochs
// breaks incomplete_leader: NO_EPOCH_TRUNCATION RECORDS=2 EPOCHS=2 LOSSES=0 RESTARTS=0
//   test: tests/cluster/partition/isr_rules_test.cc: a deposed leader's record doesn't count for another one at its offset
// breaks incomplete_leader: NO_BROKER_EPOCH RECORDS=1 EPOCHS=1 LOSSES=1 RESTARTS=1
//   test: tests/controller/log_recovery_test.cc: a follower isn't admitted for what it acknowledged before its restart
// breaks incomplete_leader: NO_THIRD_LOG RECORDS=1 EPOCHS=2 LOSSES=2 RESTARTS=2
//   test: tests/controller/log_recovery_test.cc: two restarted logs of an application don't vouch for each other

#ifndef MIN_ISR
#define MIN_ISR 2
#endif
#ifndef LATE
#define LATE 0
#endif

// A set of replicas is a bit mask.
#define ALL 7
#define NOBODY 3
#define BIT(r) (1 << (r))
#define IN(set, r) ((set) >> (r) & 1)
#define SIZE(set) (IN(set, 0) + IN(set, 1) + IN(set, 2))
#define ADD(set, r) set = set | BIT(r)
#define DROP(set, r) set = set & ~BIT(r)
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define MIN(a, b) ((a) < (b) -> (a) : (b))

// Records are numbered from 1 in the order of their writes. Each knows its predecessor, so a log is its last record, and
// 0 if it is empty. Later records have higher epochs or offsets, so the numbers compare as log positions do.
byte written;
byte before[RECORDS + 1];
byte prefix[RECORDS + 1];  // the set of records in the log that ends with this one
#define HAS(log, record) ((prefix[log] & prefix[record]) == prefix[record])
#define LENGTH(log) SIZE(prefix[log] >> 1)
byte epoch_of[RECORDS + 1];  // an epoch goes by the number of its first record

// The controller.
byte epoch, leader, isr = ALL, elr, lossy_epoch;
byte reporters, trusted;  // who has reported in this epoch, and who without a doubt
byte reported[3];
#define PLACES (isr | elr)

// The replicas.
byte last[3];
byte missing;  // they have no log, not even an empty one
byte seen[3];  // the newest epoch that each knows
byte doubted, resigning;
byte promised_now[3], promised_before[3];
#define PROMISED(r) MAX(promised_now[r], promised_before[r])

// The replica that acts as the leader.
byte acting, acting_epoch, began, watermark;
byte known_isr = ALL, proposal;
bool is_informed = true;  // it knows the partition epoch
byte acknowledged[3];
byte restarted, proposed_restarted;  // since their acknowledgements; since those that the proposal names

// The checker.
byte committed;
byte answered;  // the set of records that were committed in their own epochs
byte losses, restarts;
byte shrunk;                // the members whose restarts hide a loss
byte me, learners, listed;  // within one step
hidden byte incomplete_leader, lost_record, replaced_record, i, k, best, member, rivals, equals, waits_for, first;
#define SURVIVORS (prefix[last[0]] | prefix[last[1]] | prefix[last[2]])

// ---- The controller ----

// Members that leave an ISR which is then too small stay eligible, because the high watermark stands still.
inline set_isr(members) {
  elr = (SIZE(members) < MIN_ISR -> PLACES & ~(members) : 0);
  isr = members;
  is_informed = false;
  printf("  isr=%d elr=%d\n", isr, elr)
}

inline begin_epoch() {
  epoch++;
  is_informed = false;
  reporters = 0; trusted = 0; reported[0] = 0; reported[1] = 0; reported[2] = 0;
  printf("  epoch %d, leader %d\n", epoch, leader)
}

#define FIRST(set) (IN(set, 0) -> 0 : (IN(set, 1) -> 1 : (IN(set, 2) -> 2 : NOBODY)))

// An ISR of which nobody is left stays whole.
inline fence(set) {
  if
  :: leader == NOBODY || !(isr & set)
  :: leader != NOBODY && !(isr & ~set) -> leader = NOBODY; begin_epoch()
  :: else ->
    set_isr(isr & ~set);
    if :: IN(set, leader) -> leader = FIRST(isr); begin_epoch() :: else fi
  fi
}

inline take_place(r) {
  set_isr(isr & ~BIT(r));
  DROP(elr, r)
}

#ifdef NO_LAST_EPOCH
#define RANK(r) LENGTH(reported[r])
#else
#define RANK(r) reported[r]
#endif

inline find_best(set) {
  best = 0; equals = 0;
  for (i : 0 .. 2) {
    if
    :: IN(set, i) && RANK(i) > best -> best = RANK(i); equals = BIT(i)
    :: IN(set, i) && RANK(i) == best -> ADD(equals, i)
    :: else
    fi
  }
}

#ifdef NO_COMPARISON
#define IS_COMPARED (reporters & PLACES)
#else
#define IS_COMPARED (reporters == ALL)
#endif
#ifdef NO_THIRD_LOG
#define MAY_ELECT (trusted & PLACES || IS_COMPARED || SIZE(reporters & PLACES) > 1)
#else
#define MAY_ELECT (trusted & PLACES || IS_COMPARED)
#endif
#define IS_PROVEN (equals & PLACES && SIZE(PLACES) > 1)

// Leaves in `first` the last record of the first epoch that the report of `log` lists.
inline find_first_listed(log) {
  first = log;
  for (k : 2 .. listed) { first = (before[epoch_of[first]] -> before[epoch_of[first]] : first) }
  skip
}

// Nothing is known about the epochs before a report's first one. Otherwise the epochs' ends show where logs diverge.
#ifdef NO_LENGTH_CHECK
#define MAY_CONTINUE(log) (epoch_of[first] > epoch_of[member] || HAS(log, member))
#else
#define MAY_CONTINUE(log) (epoch_of[first] > epoch_of[member] -> LENGTH(first) > LENGTH(member) : HAS(log, member))
#endif

// `winner` is a reported log. The members still have their places.
inline check_election(winner, is_lossy) {
  find_first_listed(winner);
  for (i : 0 .. 2) {
    replaced_record = (IN(PLACES, i) -> prefix[committed] & prefix[last[i]] & ~prefix[winner] : 0);
    for (k : 1 .. RECORDS) {
      if :: is_lossy && LENGTH(winner) > LENGTH(last[i]) && epoch_of[first] > epoch_of[k] -> DROP(replaced_record, k) :: else fi
    }
    assert(!replaced_record)
  }
  do :: PLACES && !(PLACES & ~shrunk) && prefix[committed] & ~SURVIVORS -> committed = before[committed] :: else -> break od;
  skip
}

inline elect() {
  if
  :: trusted & PLACES -> equals = trusted & PLACES; check_election(reported[FIRST(equals)], false)
  :: else ->
    find_best(reporters & PLACES);
    member = (equals -> reported[FIRST(equals)] : 0);
    rivals = reporters;
#ifndef NO_DIVERGENCE_CHECK
    for (i : 0 .. 2) {
      find_first_listed(reported[i]);
      if :: !IN(PLACES, i) && !MAY_CONTINUE(reported[i]) -> DROP(rivals, i) :: else fi
    }
#endif
    find_best(rivals);
    check_election(reported[FIRST(equals)], !IS_PROVEN);
    if
    :: IS_PROVEN -> equals = equals & PLACES
    :: else -> isr = 0; elr = 0; lossy_epoch = epoch + 1; printf("  the election is lossy\n")
    fi
  fi;
  equals = (equals & isr -> equals & isr : BIT(FIRST(equals)));
  set_isr(equals);
  leader = FIRST(equals);
  begin_epoch()
}

#ifdef NO_BROKER_EPOCH
#define MAY_ACCEPT (proposal && is_informed)
#else
#define MAY_ACCEPT (proposal && is_informed && !proposed_restarted)
#endif

// ---- A replica's memory ----

inline stop_leading() {
  acting = NOBODY; watermark = 0; known_isr = 0; restarted = 0; began = 0;
  acknowledged[0] = 0; acknowledged[1] = 0; acknowledged[2] = 0;
  if :: !is_informed -> proposal = 0; proposed_restarted = 0 :: else fi
}

inline check_log(r) {
#ifndef NO_PROMISE_CHECK
  if :: IN(PLACES, r) && last[r] < PROMISED(r) -> ADD(resigning, r) :: else fi;
#endif
#ifndef NO_BLANK_CHECK
  if :: IN(PLACES & doubted & missing, r) -> ADD(resigning, r) :: else fi;
#endif
  promised_now[r] = MAX(promised_now[r], last[r])
}

inline learn(r) {
  if :: leader != NOBODY && IN(isr, r) -> DROP(doubted, r) :: else fi;
  shrunk = shrunk & doubted & PLACES;
  if
  :: seen[r] != epoch ->
    if :: lossy_epoch > seen[r] -> promised_before[r] = 0; DROP(resigning, r) :: else fi;
    promised_before[r] = PROMISED(r);
    promised_now[r] = 0;
    seen[r] = epoch;
    if :: acting == r -> stop_leading() :: else fi
  :: else
  fi;
  if
  :: !IN(PLACES, r) -> promised_before[r] = 0; DROP(resigning, r)
  :: IN(PLACES & doubted, r) -> check_log(r)
  :: else
  fi;
  if :: promised_before[r] <= promised_now[r] -> promised_before[r] = 0 :: else fi;  // merges equivalent states
  if
  :: acting == r && !is_informed -> known_isr = isr; is_informed = true; proposal = 0; proposed_restarted = 0
  :: else
  fi
}

inline report(r) {
  check_log(r);
  if
  :: IN(resigning & PLACES, r) -> take_place(r)
  :: else -> ADD(reporters, r); reported[r] = last[r]; trusted = trusted | (BIT(r) & ~doubted)
  fi
}

// ---- Leading and following ----

inline keeps_records(r) {
  lost_record = answered & ~prefix[last[r]] & SURVIVORS;
  assert(!lost_record)
}

inline lead(r) {
  incomplete_leader = !HAS(last[r], committed) && lossy_epoch <= acting_epoch;
  assert(!incomplete_leader);
  keeps_records(r);
  do :: !HAS(last[r], committed) -> committed = before[committed] :: else -> break od;
  answered = answered & prefix[last[r]];
  stop_leading();
  acting = r; acting_epoch = epoch; began = last[r]; known_isr = isr; is_informed = true;
  DROP(missing, r)
}

inline promise(r) {
#ifdef NO_LASTING_PROMISE
  promised_now[r] = 0; promised_before[r] = 0;
#endif
  promised_now[r] = MAX(promised_now[r], last[r]);
  DROP(missing, r)
}

#ifdef NO_EPOCH_TRUNCATION
#define DIVERGES(r) (LENGTH(last[r]) > LENGTH(last[acting]))
#else
#define DIVERGES(r) (!HAS(last[acting], last[r]))
#endif
#define FOLLOWS(r) (acting != NOBODY && acting != r && seen[r] == acting_epoch && !IN(resigning, r))

// The leader's notice arrives at once. A late or lost one only leaves the promises higher.
inline acknowledge(r) {
  promise(r);
  if
  :: DIVERGES(r) -> last[r] = before[last[r]]; printf("  and cuts its log\n")
  :: else ->
    DROP(restarted, r); acknowledged[r] = LENGTH(last[r]);
    promised_before[r] = MIN(promised_before[r], began);
    if :: !HAS(last[acting], promised_now[r]) -> promised_now[r] = MIN(promised_now[r], began) :: else fi
  fi
}

inline commit() {
#ifdef NO_PROPOSED_MEMBERS
  waits_for = known_isr & ~BIT(acting);
#else
  waits_for = (known_isr | proposal) & ~BIT(acting);
#endif
  best = last[acting];
  for (i : 0 .. 2) {
    do :: IN(waits_for, i) && acknowledged[i] < LENGTH(best) -> best = before[best] :: else -> break od
  }
#ifndef NO_STANDING_WATERMARK
  if :: SIZE(known_isr) < MIN_ISR -> best = 0 :: else fi;
#endif
  if :: best > watermark -> watermark = best; printf("  record %d is committed\n", best) :: else fi;
  committed = MAX(committed, best);
  answered = answered | (prefix[best] & ~prefix[began])
}

#ifdef NO_EPOCH_START
#define JOINS_AT LENGTH(watermark)
#else
#define JOINS_AT LENGTH(MAX(watermark, began))
#endif

// ---- Faults ----

inline lose(r, rest) {
  losses++;
  last[r] = rest;
  if :: acting == r -> ADD(resigning, r); stop_leading() :: else fi
}

inline restart(r) {
  restarts++;
  if :: !IN(missing, r) && last[r] < PROMISED(r) -> ADD(shrunk, r) :: else fi;
  fence(BIT(r));
  DROP(reporters, r); DROP(trusted, r); reported[r] = 0;
  restarted = restarted | (acknowledged[r] -> BIT(r) : 0);
  proposed_restarted = proposed_restarted | (proposal & BIT(r));
  ADD(doubted, r); DROP(resigning, r); promised_now[r] = 0; promised_before[r] = 0;
  ADD(learners, r)
}

// ---- The steps ----

#define MAY_COPY (FOLLOWS(me) && last[me] != last[acting] && HAS(last[acting], last[me]))
#define OTHERS (ALL ^ BIT(me))

inline step_of_replica() {
  if
#if LATE
  :: d_step { printf("%d learns the metadata\n", me); learners = BIT(me) }
#endif
  :: d_step {
      leader == me && seen[me] == epoch && acting_epoch != epoch && !IN(resigning, me) ->
      check_log(me);
      if :: !IN(resigning, me) -> printf("%d leads with log %d\n", me, last[me]); lead(me) :: else fi
    }
  :: d_step {
      acting == me && written < RECORDS ->
      written++; before[written] = last[me]; prefix[written] = prefix[last[me]] | BIT(written);
      epoch_of[written] = (last[me] == began -> written : epoch_of[last[me]]); last[me] = written;
      printf("%d writes record %d\n", me, written); promise(me)
    }
  :: d_step {
      MAY_COPY ->
      best = last[acting];
      do :: before[best] != last[me] -> best = before[best] :: else -> break od;
      last[me] = best; printf("%d copies and acknowledges record %d\n", me, best); acknowledge(me)
    }
  :: d_step { FOLLOWS(me) -> printf("%d acknowledges log %d\n", me, last[me]); acknowledge(me) }
  :: d_step {
      acting != NOBODY && !IN(known_isr, me) && !proposal && acknowledged[me] >= JOINS_AT ->
      printf("the leader proposes to admit %d\n", me);
      proposal = known_isr | BIT(me); proposed_restarted = restarted & proposal
    }
  :: d_step { leader == NOBODY && seen[me] == epoch -> printf("%d reports log %d\n", me, last[me]); report(me) }
  :: d_step { losses < LOSSES && last[me] -> printf("%d loses its log\n", me); lose(me, 0); ADD(missing, me) }
  :: d_step { losses < LOSSES && last[me] -> printf("%d loses its last record\n", me); best = before[last[me]]; lose(me, best) }
  :: d_step { epoch < EPOCHS && written && restarts < RESTARTS -> printf("%d restarts\n", me); restart(me) }
  :: d_step {
      epoch < EPOCHS && IN(resigning & PLACES, me) && leader != NOBODY && seen[me] == epoch ->
      printf("%d resigns\n", me);
      best = IN(isr, me);
      take_place(me);
      if :: best -> leader = (leader == me -> FIRST(isr) : leader); begin_epoch() :: else fi
    }
  // A leader that drops a lagging follower has the same effect as a fence.
  :: d_step { epoch < EPOCHS && leader != NOBODY && IN(isr, me) -> printf("%d is fenced\n", me); fence(BIT(me)) }
  :: d_step { epoch < EPOCHS && leader != NOBODY && isr == ALL -> printf("all but %d are fenced\n", me); fence(OTHERS) }
  :: d_step {
      epoch < EPOCHS && leader != NOBODY && leader != me && IN(isr, me) ->
      printf("%d is preferred\n", me); leader = me; begin_epoch()
    }
#ifdef NO_CONFIRMED_REMOVAL
  :: d_step { leader != NOBODY && leader != me && IN(isr, me) -> printf("only %d stays\n", me); keeps_records(me) }
#endif
  :: else
  fi
}

// The properties are checked when a leader begins, so nothing matters after the last one has.
#define GOES_ON (epoch < EPOCHS || (leader != NOBODY && acting_epoch != epoch))

active proctype Partition() {
  do
  :: atomic {
      GOES_ON ->
      if
      :: leader == NOBODY && MAY_ELECT ->
        select(listed : 1 .. RECORDS);
        d_step { printf("the controller elects; reports list %d epochs\n", listed); elect() }
      :: d_step { MAY_ACCEPT -> printf("the controller accepts the proposal\n"); set_isr(proposal) }
      :: if :: me = 0 :: me = 1 :: me = 2 fi; step_of_replica()
      :: d_step { is_informed && proposed_restarted -> printf("the controller refuses\n"); proposal = 0; proposed_restarted = 0 }
      :: d_step { epoch < EPOCHS && leader != NOBODY -> printf("all are fenced\n"); leader = NOBODY; begin_epoch() }
      fi;
      d_step {
        for (me : 0 .. 2) { if :: !LATE || IN(learners, me) -> learn(me) :: else fi }
        if :: acting != NOBODY -> commit() :: else fi;
        me = 0; learners = 0; listed = 0
      }
    }
  od
}
