#include "quorum/versions/level_gate.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"

namespace quorate::quorum {
namespace {

// A leader learns of an observer only from its fetch, so a new leader gives the observers time to find it.
constexpr int kFetchTimeoutsBeforeRaise = 5;

// The level that needs no peer's word; 0 if there is none.
int16_t LevelKnownToAll(const EngineContext& context) {
  const int16_t least = context.tenancy == nullptr ? int16_t{0} : context.tenancy->LeastLevel();
  return least <= context.options.level_max ? least : int16_t{0};
}

}  // namespace

void LevelGate::Enable() {
  level_ = kQuorumLevelMin;
  peers_.versions().set_own(kQuorumLevelMax);
}

absl::Status LevelGate::ReadLog() {
  if (level_ == 0) return absl::OkStatus();
  const raft::NotedLevel noted = context_.core->level();
  if (noted.latest > kQuorumLevelMax) {
    return MakeError(Reason::kUnsupportedVersion, Outcome::kNotApplied,
                     absl::StrCat("this quorum is at level ", noted.latest, ", and this release knows levels up to ",
                                  kQuorumLevelMax, ": run a newer release on this node; nothing is lost"));
  }
  // A refused connection tells the peer why. But a group has no connections of its own, and a sole voter may have
  // founded on a lost disk, so its old quorum must be able to reach it (M-46).
  peers_.versions().RequireQuorumLevel(noted.latest, context_.tenancy == nullptr && context_.core->voters().size() > 1);
  const int16_t before = std::exchange(level_, std::max(noted.committed, kQuorumLevelMin));
  if (level_ <= before) return absl::OkStatus();
  context_.Log(LogLevel::kInfo, "quorum", absl::StrCat("event=quorum_level level=", level_));
  context_.dependencies.log->AdoptQuorumLevel(level_, context_.dependencies.random);
  return absl::OkStatus();
}

void LevelGate::AfterEvents() {
  if (level_ == 0 || !context_.fault.ok()) return;
  if (absl::Status known = ReadLog(); !known.ok()) return context_.halt(std::move(known));
  if (level_ >= std::min<int>(context_.options.level_max, kQuorumLevelMax)) return;
  if (context_.core->log_end().end == Offset(0)) return OfferFoundingLevel();
  if (context_.core->role() != ReplicaRole::kLeader) return;
  // A recovery without data begins at the lowest level, and the lost hosts would keep it there.
  if (const int16_t known = LevelKnownToAll(context_); known > std::max(context_.core->level().latest, kQuorumLevelMin))
    context_.core->AgreeOnLevel(known);
  if (is_raise_due_ || level_ >= Ceiling()) return;
  is_raise_due_ = true;
  // A group's timeouts are long, and its host knows the observers' hosts without their fetches.
  const absl::Duration fetch = context_.tenancy == nullptr ? context_.options.timeouts.fetch : QuorumTimeouts().fetch;
  context_.RunLater(kFetchTimeoutsBeforeRaise * fetch, [this, epoch = context_.core->epoch()] { Raise(epoch); });
}

int16_t LevelGate::Ceiling() const {
  const int16_t known = context_.tenancy == nullptr ? kQuorumLevelMax : context_.tenancy->LevelOfHosts();
  return static_cast<int16_t>(std::min<int>(context_.options.level_max, known));
}

// Nobody fetches yet, so every peer that has connected counts.
void LevelGate::OfferFoundingLevel() {
  const int16_t heard = std::min({Ceiling(), peers_.FindLeastVersion().version, peers_.versions().least_announced()});
  const int16_t level = std::max(heard, LevelKnownToAll(context_));
  context_.core->AgreeOnLevel(level > kQuorumLevelMin ? level : int16_t{0});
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
  const std::string wait =
      absl::StrCat("event=quorum_level_waits level=", level_, " cause=\"node ", least.node.value(),
                   least.version == 0 ? " isn't connected, or announces no level" : " runs an older release", "\"");
  if (std::exchange(logged_wait_, wait) != wait) context_.Log(LogLevel::kInfo, "quorum", wait);
}

}  // namespace quorate::quorum
