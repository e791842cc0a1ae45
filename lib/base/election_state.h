// File: base/election_state.h
//
// An ElectionState's way into and out of an ElectionStateStore (docs/internals/formats/election-state.md).
#ifndef QUORATE_BASE_ELECTION_STATE_H_
#define QUORATE_BASE_ELECTION_STATE_H_

#include <optional>
#include <string>
#include <utility>

#include "base/little_endian.h"
#include "quorate/storage.h"

namespace quorate {

// The two parts of an election state. quorate's own stores keep them apart, as they always have.
void AppendEpochAndVote(const ElectionState& state, std::string* out);
ElectionState TakeEpochAndVote(ByteReader* in);
void AppendStoredStanding(const StoredStanding& standing, std::string* out);
StoredStanding TakeStoredStanding(ByteReader* in);

// The inverse of ElectionStateToBytes. Returns kCorruption if the bytes have changed.
absl::StatusOr<ElectionState> ElectionStateFromBytes(absl::string_view bytes);

absl::StatusOr<std::optional<ElectionState>> LoadElectionState(ElectionStateStore& store);

inline void StoreElectionState(ElectionStateStore& store, const ElectionState& state,
                               absl::AnyInvocable<void(absl::Status) &&> done) {
  store.Store(ElectionStateToBytes(state), std::move(done));
}

}  // namespace quorate

#endif  // QUORATE_BASE_ELECTION_STATE_H_
