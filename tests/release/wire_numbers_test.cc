// The peer codec sends these enumerators by their numbers, so the last release reads a reordered one as another.
#include <vector>

#include "quorate/messages.h"
#include "support/catch.h"

namespace quorate::release {
namespace {

template <typename... Enumerators>
std::vector<int> WireNumbers(Enumerators... enumerators) {
  return {static_cast<int>(enumerators)...};
}

TEST_CASE("The messages' enumerators have the numbers of release 1.1") {
  CHECK(WireNumbers(PeerError::kNone, PeerError::kNotLeader, PeerError::kFencedEpoch, PeerError::kUnknownEpoch,
                    PeerError::kWrongVoter, PeerError::kWrongCluster, PeerError::kInvalidRequest,
                    PeerError::kFencedReplica, PeerError::kShuttingDown, PeerError::kSnapshotNotFound,
                    PeerError::kPositionOutOfRange,
                    PeerError::kVoterChangeRefused) == std::vector{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11});
  CHECK(WireNumbers(VoterChange::Kind::kAdd, VoterChange::Kind::kRemove, VoterChange::Kind::kUpdate) ==
        std::vector{1, 2, 3});
}

}  // namespace
}  // namespace quorate::release
