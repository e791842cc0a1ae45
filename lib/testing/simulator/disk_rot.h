// Bit rot: one flipped bit on the disk of a machine that is down (faults F-D02 to F-D05), placed so that the library
// must notice it - and never so that nobody could.
//
// In a log, bytes rot only where a later frame says that they were durable: the last group that was written can't be
// told from a torn tail by anyone (rule R-04). Of a file with two slots the newer value is spared as long as it is in
// one slot only. The run looks for other copies: whoever owns the disk gets it repaired after the refusal.
//
// Pure functions of a disk; one thread.
#ifndef QUORATE_TESTING_SIMULATOR_DISK_ROT_H_
#define QUORATE_TESTING_SIMULATOR_DISK_ROT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "testing/sim_file_system.h"

namespace quorate::testing::simulator {

// Files that are gone (fault F-D15): somebody tidied up, a volume wasn't mounted, a restore was incomplete. A directory
// that was formatted once has all its files, and a node that misses one has to refuse: to begin anew would be to forget
// votes and records that others count on (M-39). After the refusal its owner puts back what was there.
//
// Pure functions of a disk; one thread.
struct LostFiles {
  SimDisk before;
  std::string what;  // for people
};

// Removes the election state, the log, everything but the identity, or the identity, as `lot` says, for good. nullopt:
// there is nothing of that.
std::optional<LostFiles> LoseFiles(SimFileSystem* files, const std::string& directory, uint64_t lot);

struct Frame {
  uint64_t position = 0;
  uint64_t bytes = 0;
  int64_t base_offset = 0;
  int64_t end_offset = 0;
  int64_t synced_through = 0;
};

// The frames of a segment, found as a stranger would: by their magic number and a batch that parses behind it.
std::vector<Frame> FramesOf(std::string bytes, int64_t* synced_through);

struct Rot {
  std::string path;
  uint64_t bit = 0;
  char flipped = 0;  // what the byte became

  // Flips it back, if it is still there.
  void UndoOn(SimFileSystem* files) const;
};

// Flips a bit somewhere in `directory`. nullopt: nothing there could be told from a torn write, or it isn't ours.
// `spare_records` leaves the log and the snapshots to record_rot.h.
std::optional<Rot> RotABit(SimFileSystem* files, const std::string& directory, Random* random,
                           bool spare_records = false);

// The same in one of the two slots of the election state: always to be repaired from the other (F-D04).
std::optional<Rot> RotASlot(SimFileSystem* files, const std::string& directory, Random* random);

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_DISK_ROT_H_
