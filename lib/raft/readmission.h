// File: raft/readmission.h
//
// Decides when a leader serves a voter that has returned blank under its old replica key (M-44).
//
// The voter has forgotten its epoch. It may have helped to elect a newer leader, and would now give a deposed leader a
// majority again. So the leader first confirms its epoch with a read round, among enough of the other voters to include
// a member of every majority. It then forgets what the lost disk had acknowledged.
#ifndef QUORATE_RAFT_READMISSION_H_
#define QUORATE_RAFT_READMISSION_H_

#include "quorate/messages.h"
#include "raft/core_state.h"

namespace quorate::raft {

// Returns false while the sender of `request` must wait. `message` has a standing.
bool Readmit(const CoreState& state, Leader& role, const Message& message, const FetchRequest& request,
             Progress& replica);

}  // namespace quorate::raft

#endif  // QUORATE_RAFT_READMISSION_H_
