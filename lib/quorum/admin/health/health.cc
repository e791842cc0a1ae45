#include "quorum/admin/health/health.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "base/voter_check.h"
#include "quorum/context/no_leader_text.h"

namespace quorate::quorum {

void Health::WatchLeaderless(const Leadership& before) {
  if (!context_.fault.ok() || context_.stopping) return;
  const bool changed = context_.core->epoch() != before.epoch || before.leader != kNoNode;
  const auto say = [&](absl::string_view lasts) {
    const bool has_just_started = before.leader == kNoNode && lasts.empty();
    // The next line is a minute away, which is too late for whoever has started a member by hand. A node's monitor
    // warns by itself, and a host would get a line for each group.
    if (has_just_started && context_.owner == QuorumOwner::kMember)
      warn_of_start_at_ = context_.Now() + absl::Seconds(3);
    context_.Log(has_just_started ? LogLevel::kInfo : LogLevel::kWarning, "raft",
                 absl::StrCat("event=no_leader epoch=", context_.core->epoch().value(), " cause=\"",
                              NoLeaderText(context_, peers_), "\"", lasts));
  };
  leaderless_.Holds(context_.Now(), say, changed ? 1 : 0);
  if (context_.Now() < warn_of_start_at_) return;
  warn_of_start_at_ = Instant::Infinite();
  say(" since=start");
}

// Logs a write that has waited for longer than timeouts.disk_stall.
void Health::WatchDisk() {
  const std::optional<Instant> since = context_.core->disk_waits_since();
  if (!since.has_value() && !slow_disk_.holds()) return;
  const bool slow =
      since.has_value() && context_.fault.ok() && context_.Now() - *since >= context_.options.timeouts.disk_stall;
  const auto say = [&](absl::string_view lasts) {
    context_.Log(LogLevel::kWarning, "quorum",
                 absl::StrCat("event=", slow ? "slow_disk" : "slow_disk_goes_on",
                              " log=", context_.dependencies.log->place(), " role=", ToString(context_.core->role()),
                              slow ? " next=\"gives up leading if the other voters' disks are faster\"" : "", lasts));
  };
  slow ? slow_disk_.Holds(context_.Now(), say, slow_disk_.holds() ? 0 : 1) : slow_disk_.Ends(context_.Now(), say);
}

void Health::WatchVoters() {
  const std::vector<Voter>& voters = context_.core->voters();
  const bool at_start = std::exchange(voters_logged_, voters.size()) == 0;
  std::string advice;
  // Operators expect a second voter to make the quorum safer. But a quorum of two stops when either voter fails.
  if (voters.size() == 2)
    advice = "both must be alive from now on; with a third voter, the quorum survives the loss of one";
  if (const std::string local = FindLocalAddress(voters, context_.options.self.id); !local.empty()) {
    absl::StrAppend(&advice, advice.empty() ? "" : "; ", "the quorum ", local, ", unless all run on one machine");
  }
  if (at_start && advice.empty()) return;
  context_.Log(advice.empty() ? LogLevel::kInfo : LogLevel::kWarning, "quorum",
               absl::StrCat("event=voters count=", voters.size(), " majority=", voters.size() / 2 + 1,
                            advice.empty() ? "" : absl::StrCat(" advice=\"", advice, "\"")));
}

void Health::LogRefusedLife(const raft::RefusedLife& life) {
  refused_incarnations_.Holds(context_.Now(), [&](absl::string_view lasts) {
    context_.Log(
        LogLevel::kWarning, "quorum",
        absl::StrCat(
            "event=replica_refused replica=", life.replica.ToString(), " durable_end=", life.durable_end.value(),
            " acknowledged=", life.acknowledged.value(),
            " cause=\"the replica lacks records that it has acknowledged: a second process runs on a copy of its "
            "directory, or its disk went back in time\"",
            lasts));
  });
}

void Health::LogSlowLeader(SlowPart part) {
  context_.Log(LogLevel::kWarning, "quorum",
               absl::StrCat("event=slow_leader epoch=", context_.core->epoch().value(), " cause=\"its ",
                            part == SlowPart::kDisk ? "disk" : "state machine",
                            " stays much slower than another voter's\" next=\"hands leadership to that voter\""));
}

void Health::LogHistory(const raft::HistoryStatus& status) {
  const raft::HistoryStatus before = std::exchange(history_logged_, status);
  if (status.id != before.id && !status.id.is_zero()) {
    context_.Log(LogLevel::kInfo, "quorum",
                 absl::StrCat("event=history id=", status.id.ToString(),
                              status.parent.is_zero() ? "" : " recovered_from=" + status.parent.ToString()));
  }
  if (status.not_ready != before.not_ready && !status.not_ready.empty() && context_.core->leader().id != kNoNode) {
    context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=not_ready cause=\"", status.not_ready, "\""));
  }
  if (status.conflict == before.conflict) return;
  if (status.conflict.empty()) return context_.Log(LogLevel::kInfo, "quorum", "event=conflict_ended");
  context_.Log(LogLevel::kError, "quorum", absl::StrCat("event=history_conflict cause=\"", status.conflict, "\""));
}

void Health::LeaderIsKnown() {
  warn_of_start_at_ = Instant::Infinite();
  if (leaderless_.holds()) leaderless_.Ends(context_.Now(), [](absl::string_view) {});
}

void Health::AfterEvents() {
  if (context_.core->voters().size() != voters_logged_) WatchVoters();
  if (slow_disk_.holds()) WatchDisk();
}

}  // namespace quorate::quorum
