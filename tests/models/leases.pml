// The owners of one topic's keys: leases, drains, committed releases, growth and re-creation.
// Code: lib/metadata/terms_section.cc, lib/controller/terms.cc, lib/cluster/data_plane/term_keeper.cc and hosted_shard.cc.
//
// Checks that no key has two owners, counting what HoldsLease has promised, and that a key's tokens rise.
//
// Assumes one linearizable metadata log at the newest quorate.version, so a change of the controller is only a delay. Each
// term has a holder of its own, which may stall at any step. Requests and replies take any time. Growth and re-creation
// begin a new *layout*, and any two partitions of different layouts share a key. A clock gains at most one tick per lease.
//
// Bounds: TERMS terms, PARTITIONS partitions at first, LAYOUTS layouts, RENEWALS renewals of a term, a lease of LEASE ticks.
//
// small: TERMS=3 PARTITIONS=1 LAYOUTS=2 RENEWALS=1 LEASE=2
// small: TERMS=4 PARTITIONS=1 LAYOUTS=2 RENEWALS=0 LEASE=1
// large: TERMS=4 PARTITIONS=1 LAYOUTS=3 RENEWALS=2 LEASE=2
// large: TERMS=5 PARTITIONS=2 LAYOUTS=2 RENEWALS=0 LEASE=1
//
// The tests of NO_MARGIN and NO_SENDING_TIME have neither drift nor late replies. The cluster simulator's --workers has both.
// breaks two_owners: NO_MARGIN TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/ownership_test.cc: A node that is cut off loses its partitions before others acquire them
// breaks two_owners: NO_LAST_BARRIER TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/failure_test.cc: A drain outlasts the lease, and its missed deadline is a failover
// breaks two_owners: NO_SENDING_TIME TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=1 LEASE=2
//   test: tests/cluster/data_plane/ownership_test.cc: A node that is cut off loses its partitions before others acquire them
// breaks two_owners: NO_LISTED_CHECK TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=1 LEASE=2
//   test: tests/controller/terms_test.cc: The log decides between a term's renewal and its expiry
// breaks two_owners: NO_SAME_RENEWALS TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=1 LEASE=2
//   test: tests/controller/terms_test.cc: The log decides between a term's renewal and its expiry
// breaks two_owners: NO_PROMISE TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/failure_test.cc: A failed shard's successor waits for its promises, and not for its lease
// breaks two_owners: NO_SAME_PROCESS TERMS=2 PARTITIONS=1 LAYOUTS=1 RENEWALS=0 LEASE=2
//   test: tests/controller/terms_test.cc: A fenced registration doesn't release what an earlier process may hold
// breaks two_owners: NO_OWN_EPOCH TERMS=3 PARTITIONS=1 LAYOUTS=1 RENEWALS=0 LEASE=2
//   test: tests/controller/terms_test.cc: Only its holder releases a term, and that covers no earlier one
// breaks two_owners: NO_COVER TERMS=3 PARTITIONS=1 LAYOUTS=2 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/hand_over_test.cc: After a growth or a re-creation, no shard begins beside an old lease, or with an old token
// breaks two_owners: NO_COVER_OF_LISTED TERMS=4 PARTITIONS=1 LAYOUTS=2 RENEWALS=0 LEASE=1
//   test: tests/controller/terms_test.cc: After a growth or a re-creation, all partitions wait for all old terms
// breaks two_owners: NO_DELETED_TERMS TERMS=2 PARTITIONS=1 LAYOUTS=2 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/hand_over_test.cc: After a growth or a re-creation, no shard begins beside an old lease, or with an old token
// breaks token_falls: NO_HIGHEST_TOKEN TERMS=3 PARTITIONS=1 LAYOUTS=2 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/hand_over_test.cc: After a growth or a re-creation, no shard begins beside an old lease, or with an old token
// breaks token_falls: NO_TOKEN_FLOOR TERMS=2 PARTITIONS=1 LAYOUTS=2 RENEWALS=0 LEASE=2
//   test: tests/cluster/data_plane/hand_over_test.cc: After a growth or a re-creation, no shard begins beside an old lease, or with an old token

// A term in the metadata.
#define CURRENT 1
#define ENDING 2
#define OVER 3
// Its holder's barrier or renewal.
#define ASKED 1
#define GRANTED 2

// ---- The metadata, by term ----
byte state[TERMS], partition[TERMS], layout[TERMS], token[TERMS], renewals[TERMS];
bool covers_topic[TERMS];
byte terms, partitions, layouts;

// ---- The holders, by term. Times count down. ----
bool is_shown[TERMS];   // between OnAcquired and OnLost
bool knows_end[TERMS];  // its metadata list the term
byte lease[TERMS], promise[TERMS];
byte request[TERMS];
byte request_lease[TERMS];  // what is left of a lease that began when the request was sent

// ---- The node that will expire a term ----
bool watches[TERMS];
byte seen_renewals[TERMS], wait[TERMS];

byte begun;  // the set of terms that the application has got
byte blocked;  // the set of terms that an ending term holds up
hidden byte a, b, next_token, two_owners, token_falls;

#define BIT(t) (1 << (t))
#define EACH(t) for (t : 0 .. TERMS - 1)
#define SHARES_KEY(s, t) (layout[s] != layout[t] || partition[s] == partition[t])
#define HOLDS(t) (is_shown[t] && lease[t] > 0)
#define OWNS(t) (HOLDS(t) || promise[t] > 0)
#define LOWER(time) time = (time > 0 -> time - 1 : 0)

// ---- The guards ----
#ifdef NO_MARGIN
#define WAIT LEASE
#else
#define WAIT (LEASE + 1)
#endif
#ifdef NO_LAST_BARRIER
#define BARRIER_COUNTS (state[me] == CURRENT || is_shown[me])
#else
#define BARRIER_COUNTS (state[me] == CURRENT)
#endif
#ifdef NO_SENDING_TIME
#define GRANTED_LEASE LEASE
#else
#define GRANTED_LEASE request_lease[me]
#endif
#ifdef NO_LISTED_CHECK
#define MAY_RENEW true
#else
#define MAY_RENEW (state[me] == ENDING)
#endif
#ifdef NO_SAME_RENEWALS
#define MAY_EXPIRE true
#else
#define MAY_EXPIRE (seen_renewals[me] == renewals[me])
#endif
#ifdef NO_PROMISE
#define MAY_RELEASE (!is_shown[me])
#elif defined(NO_SAME_PROCESS)
#define MAY_RELEASE true  // a later process under the holder's id has shown nothing, and promised nothing
#else
#define MAY_RELEASE (!is_shown[me] && promise[me] == 0)
#endif
#ifdef NO_OWN_EPOCH
#define IS_RELEASED(t) (t <= me && partition[t] == partition[me])
#else
#define IS_RELEASED(t) (t == me)
#endif
#ifdef NO_COVER
#define GETS_COVER(t) false
#elif defined(NO_COVER_OF_LISTED)
#define GETS_COVER(t) (state[t] == CURRENT)
#else
#define GETS_COVER(t) true
#endif

inline check() {
  two_owners = false;
  token_falls = false;
  EACH(a) {
    EACH(b) {
      if
      :: a != b && (begun & BIT(b)) && OWNS(a) && SHARES_KEY(a, b) ->
        two_owners = two_owners || OWNS(b) || a < b;
        token_falls = token_falls || token[a] <= token[b]
      :: else
      fi
    }
  }
  assert(!two_owners);
  assert(!token_falls)
}

inline find_blocked() {
  blocked = 0;
  EACH(a) {
    EACH(b) {
      blocked = blocked | (state[a] == CURRENT && state[b] == ENDING && (covers_topic[b] || partition[a] == partition[b]) -> BIT(a) : 0)
    }
  }
  skip
}

inline add_term(index, number) {
  state[terms] = CURRENT;
  partition[terms] = index;
  layout[terms] = layouts;
  token[terms] = number;
  terms++
}

inline remove_term(t) {
  state[t] = OVER;
  covers_topic[t] = false;
  renewals[t] = 0;
  watches[t] = false;
  seen_renewals[t] = 0;
  wait[t] = 0
}

inline end_layout() {
  next_token = 0;
  EACH(a) {
    if
    :: state[a] == CURRENT || state[a] == ENDING ->
      next_token = (state[a] == CURRENT && token[a] >= next_token -> token[a] + 1 : next_token);
      covers_topic[a] = covers_topic[a] || GETS_COVER(a);
      state[a] = ENDING
    :: else
    fi
  }
  skip
}

inline begin_layout(count) {
  partitions = count;
  layouts++;
  for (a : 0 .. partitions - 1) { add_term(a, next_token) }
  find_blocked()
}

#define me _pid

// The holder has seen its term's end, and never begins it again. Forgetting the rest keeps the search small.
inline give_up() {
  knows_end[me] = false;
  lease[me] = 0;
  request[me] = 0;
  request_lease[me] = 0
}

active [TERMS] proctype Term() {
  do
  :: d_step {
      state[me] == CURRENT && terms < TERMS ->
      printf("term %d is elected after term %d\n", terms, me);
      state[me] = ENDING;
      add_term(partition[me], token[me] + 1);
      find_blocked()
    }

  // A barrier's metadata are at least as new as its sending. An earlier barrier would only give a shorter lease.
  :: d_step {
      BARRIER_COUNTS && !(blocked & BIT(me)) ->
      printf("term %d sends a barrier\n", me);
      request[me] = GRANTED;
      request_lease[me] = LEASE
    }
  :: d_step {
      request[me] == GRANTED ->
      printf("term %d gets its reply\n", me);
      lease[me] = GRANTED_LEASE;
      request[me] = 0;
      request_lease[me] = 0;
      check()
    }
  // After a failure or a lapse, the same term begins again.
  :: d_step {
      !is_shown[me] && lease[me] > 0 && !knows_end[me] ->
      printf("term %d is acquired with token %d\n", me, token[me]);
      is_shown[me] = true;
      begun = begun | BIT(me);
      check()
    }
  :: d_step { HOLDS(me) && promise[me] < lease[me] -> printf("term %d promises its lease\n", me); promise[me] = lease[me] }
  :: d_step { is_shown[me] -> printf("term %d is lost\n", me); is_shown[me] = false }

  // ---- The drain ----
  :: d_step {
      state[me] >= ENDING && is_shown[me] && renewals[me] < RENEWALS ->
      printf("term %d asks for a renewal\n", me);
      knows_end[me] = true;
      request[me] = ASKED;
      request_lease[me] = LEASE
    }
  :: d_step {
      request[me] == ASKED && MAY_RENEW ->
      printf("term %d is renewed\n", me);
      request[me] = GRANTED;
      renewals[me]++
    }
  :: d_step {
      state[me] >= ENDING && is_shown[me] ->
      printf("the application lets term %d go\n", me);
      is_shown[me] = false;
      promise[me] = 0;
      give_up()
    }
  // The condition stays true once it holds, so the request may be of any age.
  :: d_step {
      state[me] == ENDING && MAY_RELEASE ->
      printf("term %d is released\n", me);
      if
      :: !is_shown[me] -> give_up()
      :: else
      fi;
      EACH(a) {
        if
        :: IS_RELEASED(a) -> remove_term(a)
        :: else
        fi
      }
      find_blocked()
    }

  // ---- The expiry, by a node with the fastest clock ----
  :: d_step {
      state[me] == ENDING && !(watches[me] && seen_renewals[me] == renewals[me]) ->
      printf("a node sees term %d with %d renewals\n", me, renewals[me]);
      watches[me] = true;
      seen_renewals[me] = renewals[me];
      wait[me] = WAIT - 1
    }
  :: d_step { watches[me] && wait[me] == 0 && MAY_EXPIRE -> printf("term %d expires\n", me); remove_term(me); find_blocked() }
  od
}

active proctype World() {
  d_step { next_token = 0; begin_layout(PARTITIONS) }
  do
  :: d_step {
      printf("a tick passes\n");
      EACH(a) { LOWER(lease[a]); LOWER(promise[a]); LOWER(request_lease[a]); LOWER(wait[a]) }
      skip
    }
  :: d_step {
      layouts < LAYOUTS && terms + partitions < TERMS ->
      printf("the topic grows\n");
      end_layout();
      begin_layout(partitions + 1);
#ifdef NO_HIGHEST_TOKEN
      token[terms - 1] = 0
#endif
    }
  :: d_step {
      layouts < LAYOUTS && terms < TERMS ->
      printf("the topic is deleted, and created with one partition\n");
      end_layout();
#ifdef NO_DELETED_TERMS
      for (a : 0 .. terms - 1) { remove_term(a) }
#endif
#ifdef NO_TOKEN_FLOOR
      next_token = 0;
#endif
      begin_layout(1)
    }
  od
}
