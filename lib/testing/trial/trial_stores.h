// A fixture's stores, as a node of the trial gets them. They hide their owner, because no fixture promises one that a
// node could run as, and their LogRepair, so that damage fails the trial.
#ifndef QUORATE_TESTING_TRIAL_TRIAL_STORES_H_
#define QUORATE_TESTING_TRIAL_TRIAL_STORES_H_

#include <memory>

#include "quorate/storage.h"
#include "testing/trial/adapter_calls.h"

namespace quorate::testing {

// Null if `store` is null. `calls` outlives the result.
std::unique_ptr<LogStore> PutOnTrial(std::unique_ptr<LogStore> store, AdapterCalls* calls);
std::unique_ptr<SnapshotStore> PutOnTrial(std::unique_ptr<SnapshotStore> store);
// `promised` carries the latest stored state from one life to the next. Load fails if it returns less: the node would
// take the epoch from its log, and miss the vote only in a rare election.
std::unique_ptr<ElectionStateStore> PutOnTrial(std::unique_ptr<ElectionStateStore> store, AdapterCalls* calls,
                                               ElectionState* promised);

}  // namespace quorate::testing

#endif  // QUORATE_TESTING_TRIAL_TRIAL_STORES_H_
