// The settings that the benchmark takes as flags, and passes on to each member and client as the same flags.
#ifndef QUORATE_BENCH_ELECTION_MEMBER_SETTINGS_H_
#define QUORATE_BENCH_ELECTION_MEMBER_SETTINGS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "quorate/quorum_types.h"
#include "quorate/types.h"
#include "support/flags.h"

namespace quorate::bench {

struct MemberSettings {
  // "default" is quorate's own; "tuned" is what suits a quiet network of one room: everything shorter.
  std::string timeouts = "default";
  int election_ms = 0;  // these three replace single timeouts, unless they are 0
  int fetch_ms = 0;
  int silence_min_ms = 0;
  int load = 0;  // callers that write in a closed loop wherever the leader is
  int record_bytes = 100;
  int deadline_ms = 0;      // of each call; 0: the client's default
  bool idempotent = false;  // ProposeOptions::idempotent
  double sync_ms = 0;       // added to each sync
  double apply_ms = 0;      // for each record
  std::string advertise;    // the listener name under which it tells its address; empty: that of the voter set
  bool log = false;         // events to standard error
};

// Adds all flags but those whose values differ between the scenarios of one run.
void AddSharedFlags(testing::FlagParser* parser, MemberSettings* settings);
// Adds all flags that FlagsOf returns.
void AddChildFlags(testing::FlagParser* parser, MemberSettings* settings);
std::vector<std::string> FlagsOf(const MemberSettings& settings);

QuorumTimeouts TimeoutsOf(const MemberSettings& settings);
absl::Duration DeadlineOf(const MemberSettings& settings);

// Each address is "HOST:PORT".
absl::StatusOr<std::vector<Endpoint>> ParseAddresses(const std::vector<std::string>& addresses);

}  // namespace quorate::bench

#endif  // QUORATE_BENCH_ELECTION_MEMBER_SETTINGS_H_
