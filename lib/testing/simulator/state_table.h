// Stores the state of the application's state machine after each record, and compares it across nodes. If two nodes
// diverge, the table shows at which record and how their states differ.
//
// A simulation normally compares states only periodically, which is cheap but detects a divergence late. After a
// failure, the simulation is repeated with this table.
//
// The table sees only the state that the state machine writes to its snapshots. A separate check (machine_watch.h)
// detects state that is missing from the snapshots.
//
// Calls must all come from one thread.
#ifndef QUORATE_TESTING_SIMULATOR_STATE_TABLE_H_
#define QUORATE_TESTING_SIMULATOR_STATE_TABLE_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "quorate/state_machine.h"
#include "quorate/types.h"

namespace quorate::testing::simulator {

class StateTable {
 public:
  // Stores a node's state at offset `end`. `whose` names the node, and `state` holds the records of its snapshot.
  // `last` is the record that was just applied, or null if the node has just loaded a snapshot. Returns false if
  // another node had a different state at that offset.
  bool Note(Offset end, const CommittedRecord* last, const std::string& whose, std::vector<std::string> state);
  // Returns whether the caller should keep capturing states. Capturing a big state after every record is slow. So the
  // result turns false after the first difference, or once the captured states reach a size limit.
  [[nodiscard]] bool looks() const { return difference_.empty() && seen_bytes_ < kSeenBytesMax; }
  // A readable description of the first difference; empty if there was none.
  [[nodiscard]] const std::string& difference() const { return difference_; }

 private:
  static constexpr size_t kSeenBytesMax = size_t{512} << 20;
  static constexpr size_t kKeptBytesMax = size_t{64} << 20;

  struct Known {
    uint64_t digest = 0;
    std::string whose;
    std::optional<std::vector<std::string>> state;  // absent if storing it would exceed kKeptBytesMax
  };
  std::map<Offset, Known> known_;  // the first state that was reported for each end offset
  size_t seen_bytes_ = 0;
  size_t kept_bytes_ = 0;
  std::string difference_;
};

}  // namespace quorate::testing::simulator

#endif  // QUORATE_TESTING_SIMULATOR_STATE_TABLE_H_
