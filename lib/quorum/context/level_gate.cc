#include "quorum/context/level_gate.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorum/context/level_floor.h"

namespace quorate::quorum {
namespace {

// A leader learns of an observer only from its fetch, so a new leader gives the observers time to find it.
constexpr int kFetchTimeoutsBeforeRaise = 5;
// The level of a member's log that has no note.
constexpr int16_t kUnnotedLevel = 1;

}  // namespace

void LevelGate::Enable() {
  is_enabled_ = true;
  level_ = kUnnotedLevel;
  granted_ = kQuorumLevelMin;
  peers_.versions().set_own(kQuorumLevelMax);
  peers_.versions().RequireQuorumLevel(kQuorumLevelMin, /*refuses_connections=*/true);
  WarnOfLowHold(context_.options.level_max, context_.dependencies.log_sink.get());
}

void LevelGate::Grant(int16_t level) {
  if (level <= granted_) return;
  granted_ = level;
  noted_in_ = Epoch();
  context_.strand.Run([] {});  // brings a call of AfterEvents
}

absl::Status LevelGate::ReadLog() {
  const raft::NotedLevel noted = context_.core->level();
  if (noted.latest > kQuorumLevelMax) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat("this quorum is at level ", noted.latest, ", and this release knows levels up to ",
                                  kQuorumLevelMax, ": run a newer release on this node; nothing is lost"));
  }
  if (is_enabled_) {
    // A refused connection tells the peer why. But a group has no connections of its own, and a sole voter may have
    // founded on a lost disk, so its old quorum must be able to reach it (M-46).
    peers_.versions().RequireQuorumLevel(std::max(noted.latest, kQuorumLevelMin),
                                         !context_.tenancy.sharing().links && context_.core->voters().size() > 1);
  }
  const int16_t before =
      std::exchange(level_, is_enabled_ ? std::max(noted.committed, kUnnotedLevel) : noted.committed);
  if (level_ <= before) return absl::OkStatus();
  context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=quorum_level level=", level_));
  context_.dependencies.log->AdoptQuorumLevel(level_, context_.dependencies.random);
  return absl::OkStatus();
}

void LevelGate::AfterEvents() {
  if (!context_.fault.ok()) return;
  if (absl::Status known = ReadLog(); !known.ok()) return context_.halt(std::move(known));
  if (level_ < granted_) NoteGrantedLevel();
  if (!is_enabled_ || level_ >= std::clamp<int>(context_.options.level_max, kQuorumLevelMin, kQuorumLevelMax)) return;
  if (context_.core->log_end().end == Offset(0)) return OfferFoundingLevel();
  if (context_.core->role() != ReplicaRole::kLeader) return;
  if (is_raise_due_ || level_ < kQuorumLevelMin || level_ >= Ceiling()) return;
  is_raise_due_ = true;
  // A group's timeouts are long, and its host knows the observers' hosts without their fetches.
  const absl::Duration fetch =
      context_.tenancy.sharing().links ? QuorumTimeouts().fetch : context_.options.timeouts.fetch;
  context_.RunLater(kFetchTimeoutsBeforeRaise * fetch, [this, epoch = context_.core->epoch()] { Raise(epoch); });
}

int16_t LevelGate::Ceiling() const {
  const int16_t known = context_.tenancy.LevelOfHosts();
  return static_cast<int16_t>(std::max<int>(kQuorumLevelMin, std::min<int>(context_.options.level_max, known)));
}

// The core appends the note once it has committed a record of its own epoch.
void LevelGate::NoteGrantedLevel() {
  raft::EngineCore& core = *context_.core;
  if (core.role() != ReplicaRole::kLeader || core.level().latest >= granted_) return;
  if (std::exchange(noted_in_, core.epoch()) == core.epoch()) return;
  core.AgreeOnLevel(granted_);
  context_.strand.Run([] {});  // performs the core's effects
}

// Nobody fetches yet, so every peer that has connected counts.
void LevelGate::OfferFoundingLevel() {
  const int16_t heard = std::min({Ceiling(), peers_.FindLeastVersion().version, peers_.versions().least_announced()});
  context_.core->AgreeOnLevel(std::max(heard, kQuorumLevelMin));
}

void LevelGate::Raise(Epoch epoch) {
  is_raise_due_ = false;
  if (context_.core->role() != ReplicaRole::kLeader || context_.core->epoch() != epoch) return;
  if (context_.core->committed_voters() != nullptr) return;  // a removed voter may still come back
  LeastVersion least = peers_.FindLeastVersion();
  // A voter that is down may be in the middle of a rollback.
  for (const Voter& voter : context_.core->voters()) {
    if (voter.key.id != context_.options.self.id && !peers_.IsConnected(voter.key.id)) least = {voter.key.id, 0};
  }
  if (const int16_t next = std::min(least.version, Ceiling()); next > level_) return context_.core->AgreeOnLevel(next);
  if (least.version > level_ || level_ >= Ceiling()) return;
  const std::string wait = absl::StrCat("event=quorum_level_waits level=", level_, " cause=\"node ", least.node.value(),
                                        least.version == 0 ? " isn't connected" : " runs an older release", "\"");
  if (std::exchange(logged_wait_, wait) != wait) context_.Log(LogLevel::kInfo, "quorum", wait);
}

}  // namespace quorate::quorum
