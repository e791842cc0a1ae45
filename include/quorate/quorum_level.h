// File: quorate/quorum_level.h
//
// A quorum's *level* says which of quorate's own records and messages its members may use. The leader raises it once
// every voter and observer knows the next one. It never falls, and from then on a member of an older release is
// refused.
//
// To keep a rollback possible, hold the level on every voter:
//
//   options.level_max = 6;   // QuorumOptions or QuorumHostOptions: release 1.1 can still take part
//
// Each group of a QuorumHost has its own level. The level of a Node's quorum follows the feature quorate.version, and
// your own records have quorate/host_version.h. docs/manual/upgrade.md has the steps.
#ifndef QUORATE_QUORUM_LEVEL_H_
#define QUORATE_QUORUM_LEVEL_H_

#include <cstdint>

#include "quorate/language.h"

namespace quorate {

// That of release 1.1. A leader raises an older quorum to it at once, and a peer that doesn't know it is refused.
inline constexpr int16_t kQuorumLevelMin = 6;
inline constexpr int16_t kQuorumLevelMax = 7;  // the highest that this release knows

}  // namespace quorate

#endif  // QUORATE_QUORUM_LEVEL_H_
