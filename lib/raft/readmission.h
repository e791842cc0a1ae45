// File: raft/readmission.h
//
// Decides when a leader serves a blank replica (M-44). Until then, the replica gets no records and counts for nothing.
//
// A blank voter may have voted with a disk that it has lost. That election may still be undecided, so it isn't enough
// that the other voters follow this leader now. For example, with five voters:
// 1. B votes for A in a new epoch, and loses its disk. A's request to C is delayed.
// 2. C and D still follow the old leader, which therefore serves B.
// 3. C votes for A, which wins with B's forgotten vote. The old leader commits a record with B and D, and A lacks it.
//
// So the leader waits until enough other voters have stored the *barrier*: the first record that it appended after the
// replica's return. A candidate that the lost disk voted for lacks that record, so those voters refuse it. They are
// enough if each majority includes one of them. The leader then forgets what the lost disk had acknowledged.
//
// A blank observer may be a voter in the set of a newer leader. A deposed leader's high watermark would end its blank
// state too early. So it waits for a read round among as many voters. It needs no barrier, because its vote counts for
// no candidate that has this leader's committed voter set.
#ifndef QUORATE_RAFT_READMISSION_H_
#define QUORATE_RAFT_READMISSION_H_

#include <vector>

#include "quorate/messages.h"
#include "raft/core_state.h"

namespace quorate::raft {

// Returns false while the sender of `request` must wait, and then holds the request.
bool Readmit(const CoreState& state, Leader& role, const Message& message, const FetchRequest& request,
             Progress& replica);

// Returns the held requests whose wait is over. Their senders would otherwise be served only at their next keep-alive.
std::vector<Message> TakeReadmittedFetches(const CoreState& state, Leader& role);

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_READMISSION_H_
