// File: quorate/quorum_level.h
//
// A quorum's *level* says which of quorate's own records and messages its members may use. The leader raises it once
// every voter and observer knows the next one. It never falls, and from then on a member of an older release is
// refused.
//
// To keep a rollback possible, hold the level on every voter:
//
//   options.level_max = 1;   // QuorumOptions or QuorumHostOptions: release 0.4 can still take part
//
// Each group of a QuorumHost has its own level. A Node has the feature quorate.version instead, and your own records
// have quorate/host_version.h. docs/manual/upgrade.md has the steps.
#ifndef QUORATE_QUORUM_LEVEL_H_
#define QUORATE_QUORUM_LEVEL_H_

#include <cstdint>

#include "quorate/language.h"

namespace quorate {

inline constexpr int16_t kQuorumLevelMin = 1;  // of a quorum whose level has never risen, as under release 0.4
inline constexpr int16_t kQuorumLevelMax = 7;  // the highest that this release knows

}  // namespace quorate

#endif  // QUORATE_QUORUM_LEVEL_H_
