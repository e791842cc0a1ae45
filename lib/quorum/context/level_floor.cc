#include "quorum/context/level_floor.h"

#include <string>

#include "absl/strings/str_cat.h"
#include "quorate/quorum_level.h"
#include "quorate/status.h"

namespace quorate::quorum {

void WarnOfLowHold(int level_max, LogSink* log_sink) {
  if (level_max >= kQuorumLevelMin) return;
  log_sink->Write(LogLevel::kWarning, "quorum",
                  absl::StrCat("event=level_max_too_low level_max=", level_max, " effect=\"it counts as ",
                               kQuorumLevelMin, ", which allows a rollback to release 1.1, and to no earlier one\""));
}

absl::Status CheckLevelFloor(NodeId peer, int16_t announced) {
  if (announced >= kQuorumLevelMin) return absl::OkStatus();
  const bool is_silent = announced <= 0;
  const std::string knows = is_silent ? "announces no level" : absl::StrCat("knows levels up to ", announced);
  return MakeError(
      Reason::kUnsupportedVersion, Outcome::kNotApplied,
      absl::StrCat("node ", peer.value(), " ", knows, ", but this release needs ", kQuorumLevelMin,
                   ": stop all processes and start them with this release, or upgrade to 1.1 first",
                   is_silent ? ". A transport of your own must pass on PeerIntroduction::quorate_version" : ""));
}

}  // namespace quorate::quorum
