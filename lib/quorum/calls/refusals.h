// File: quorum/calls/refusals.h
//
// A refusal travels as its record's result, behind a mark. So sessions, notes, snapshots and all protocols carry it
// unchanged, and a repeated write gets the same refusal. ResultOrRefusal (quorate/state_machine.h) is the other end.
//
// The functions keep no state, so any thread may call them.
#ifndef QUORATE_QUORUM_CALLS_REFUSALS_H_
#define QUORATE_QUORUM_CALLS_REFUSALS_H_

#include <string>

#include "quorate/quorum_node.h"
#include "quorate/write_options.h"

namespace quorate::quorum {

// A result may quote a user's data, so one that begins with the mark is escaped.
void EncodeRefusal(const absl::Status& refusal, std::string* result);
// Decodes the result of a write that has one record.
void HeedRefusal(absl::StatusOr<Proposed>* written);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CALLS_REFUSALS_H_
