// File: quorate/host_version.h
//
// Tracks which record versions the members of a quorum can read, so that an application can change the format of its
// records during a rolling upgrade.
//
// During a rolling upgrade, two releases of your program read the same log. A state machine has to stop at a record
// that it can't parse. Suppose that an upgraded member wrote the new format as soon as it became leader. Every member
// that isn't upgraded yet would stop, and the quorum could lose its majority.
// To prevent this, give your program a version number, called the host version. Raise the number with each release that
// introduces a new format, or computes its digest in another way: in a comparison, only members of one version outvote
// each other. Before you write the new format, check the members' versions in one of these two ways:
//
//   options.host_version = 2;                      // QuorumOptions: this program reads whatever version 2 writes
//
//   // Either name the version in the proposal. The proposal is refused until all voters can read that version.
//   node->Propose({.records = {NewForm(x)}, .host_version = 2}, …);
//
//   // Or query the lowest version, and keep writing the old format until `all_read_it` is true.
//   const bool all_read_it = node->LowestHostVersion().version >= 2;
//
// Members exchange their versions when they connect. A member that sends no version, as quorate 0.1 does, counts as
// version 0. The leader notes the agreed version in the log, where it stands in for members that are down after a
// restart. The log also keeps the highest version that a proposal has named, and a program below it stops. So name the
// version in either case. docs/manual/second-release.md has the whole procedure.
//
// If the old records can express the same change, a refused write may fall back to them. Do so only if ReasonOf is
// kUnsupportedVersion and OutcomeOf is kNotApplied.
//
// A voter that is down counts with the version that it last told this process, or else with the one in the log, or else
// with 0. So a dead voter can hold a new version up, even one that you have updated. Start it, or remove it.
#ifndef QUORATE_HOST_VERSION_H_
#define QUORATE_HOST_VERSION_H_

#include <cstdint>
#include <string>

#include "quorate/types.h"

namespace quorate {

// Holds the newest record version that one member can read. `source` says how this node learned that version.
struct HostVersion {
  enum class Source : uint8_t {
    kNotHeard,    // the member hasn't connected since this node started and no version was agreed; counts as 0
    kRemembered,  // the member reported the version, then disconnected; it may return with another version
    kConnected,   // the member reported the version on a connection that is still open
    kItself,      // the member is this node
  };
  int32_t version = 0;
  NodeId node = kNoNode;  // the member with this version; kNoNode if no voter is known yet
  Source source = Source::kNotHeard;

  // A readable form: "the program of node 3 reads records up to version 1".
  [[nodiscard]] std::string ToString() const;
  friend bool operator==(const HostVersion&, const HostVersion&) = default;
};

}  // namespace quorate

#endif  // QUORATE_HOST_VERSION_H_
