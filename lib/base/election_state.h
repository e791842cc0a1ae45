// File: base/election_state.h
//
// An ElectionState's way into and out of an ElectionStateStore.
#ifndef QUORATE_BASE_ELECTION_STATE_H_
#define QUORATE_BASE_ELECTION_STATE_H_

#include <optional>
#include <utility>

#include "quorate/storage.h"

namespace quorate {

inline absl::StatusOr<std::optional<ElectionState>> LoadElectionState(ElectionStateStore& store) {
  return store.Load();
}

inline void StoreElectionState(ElectionStateStore& store, const ElectionState& state,
                               absl::AnyInvocable<void(absl::Status) &&> done) {
  store.Store(state, std::move(done));
}

}  // namespace quorate

#endif  // QUORATE_BASE_ELECTION_STATE_H_
