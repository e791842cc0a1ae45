#include "simulator/cluster/flawed_application.h"

#include <algorithm>
#include <stdexcept>
#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "metadata/hosting.h"
#include "simulator/cluster/plan.h"

namespace quorate::cluster_simulator {
namespace {

bool HasOtherHost(const Shard& shard, const MetadataImage& image) {
  bool found = false;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    found = broker.id != shard.info().leader && broker.active() &&
            metadata::CanHost(broker, TopicKind::kOwnership, shard.topic());
    return !found;
  });
  return found;
}

}  // namespace

FlawedApplication::FlawedApplication(const Parts& parts)
    : parts_(parts),
      process_(parts.ledger->NewProcess()),
      promise_(absl::Milliseconds(Pick(parts.scheduler->random(), {0, 700, 1500}))) {}

bool FlawedApplication::Serves(const PartitionId& id) const {
  const auto found = owned_.find(id);
  if (found == owned_.end()) return false;
  const Owned& owned = found->second;
  return owned.serves && !owned.is_in_call && owned.shard->is_current() && owned.shard->HoldsLease();
}

bool FlawedApplication::drains() const {
  return std::ranges::any_of(owned_, [](const auto& entry) { return entry.second.release != nullptr; });
}

FlawedApplication::Owned* FlawedApplication::FindIdle(const ShardPtr& shard) {
  const auto found = owned_.find(shard->id());
  if (found != owned_.end() && found->second.shard == shard && !found->second.is_in_call) return &found->second;
  parts_.report->Violate("shard-calls", Describe(*shard) + " gets a call out of order");
  return nullptr;
}

void FlawedApplication::Misbehave(Flaw::Place place, Owned& owned) {
  Shard& shard = *owned.shard;
  const auto flaw = std::ranges::find_if(parts_.conduct->flaws, [&](const Flaw& one) {
    return one.place == place &&
           (one.host == parts_.host || one.partition == TopicAndIndex(shard.topic(), shard.id().partition));
  });
  if (flaw == parts_.conduct->flaws.end()) return;
  const auto note = [&](const std::string& what) {
    parts_.report->Trace(what + ": " + Describe(shard));
    parts_.report->Count(what);
  };
  if (flaw->act != Flaw::Act::kHangs) owned.serves = false;
  switch (flaw->act) {
    case Flaw::Act::kThrows:
      note("application throws");
      throw std::runtime_error("a flaw of the application");
    case Flaw::Act::kHangs:
      note("application hangs");
      owned.is_in_call = true;
      parts_.calls->Hang(flaw->hang);
      owned.is_in_call = false;
      return;
    case Flaw::Act::kResigns:
      note("application resigns");
      return shard.Resign().IgnoreError();
    case Flaw::Act::kFails:
      note("application fails");
      return shard.Fail(absl::InternalError("a flaw of the application")).IgnoreError();
  }
}

void FlawedApplication::OnAcquired(const ShardPtr& shard) {
  if (is_dead_) return;
  parts_.ledger->OnAcquired(shard, process_);
  owned_.try_emplace(shard->id(), Owned{.shard = shard, .serves = true});
  if (Owned* const owned = FindIdle(shard)) Misbehave(Flaw::Place::kOnAcquired, *owned);
}

void FlawedApplication::OnHandOver(const ShardPtr& shard, Task release) {
  Owned* const owned = is_dead_ ? nullptr : FindIdle(shard);
  if (owned == nullptr) return;
  const bool has_work = std::exchange(owned->serves, false);
  Misbehave(Flaw::Place::kOnHandOver, *owned);
  if (is_dead_) return;
  // The last two drains outlast most leases, and the deadline.
  const absl::Duration drain = parts_.conduct->orderly_drain.value_or(
      absl::Milliseconds(Pick(parts_.scheduler->random(), {0, 0, 0, 0, 0, 0, 100, 100, 500, 500, 3000, 60'000})));
  owned->release = std::move(release);
  owned->drained_at = parts_.scheduler->Now() + drain;
  if (drain == absl::ZeroDuration() || !has_work) Release(*owned);
}

void FlawedApplication::Release(Owned& owned) {
  if (parts_.conduct->orderly_drain.has_value() && !owned.shard->HoldsLease())
    parts_.report->Violate("hands-over", Describe(*owned.shard) + " has lost its lease while it drained");
  parts_.ledger->OnReleased(owned.shard);
  std::exchange(owned.release, nullptr)();
}

void FlawedApplication::OnLost(const ShardPtr& shard) {
  Owned* const owned = is_dead_ ? nullptr : FindIdle(shard);
  if (owned == nullptr) return;
  parts_.report->Trace("lost " + Describe(*shard));
  if (shard->HoldsLease() || shard->is_current())
    parts_.report->Violate("shard-calls", Describe(*shard) + " is lost, but still valid");
  if (parts_.conduct->orderly_drain.has_value() && (owned->serves || owned->release != nullptr))
    parts_.report->Violate("hands-over", Describe(*shard) + " is lost before it has drained");
  owned->serves = false;
  const absl::Cleanup forget = [&] { owned_.erase(shard->id()); };
  Misbehave(Flaw::Place::kOnLost, *owned);
}

void FlawedApplication::Work(ClusterMember& member) {
  for (auto& [id, owned] : owned_) {
    if (owned.shard->HoldsLease(promise_)) {
      parts_.ledger->OnLease(owned.shard, parts_.clock_rate.ToTrue(promise_));
    } else if (owned.shard->HoldsLease()) {
      parts_.ledger->OnLease(owned.shard, absl::ZeroDuration());
    }
    if (owned.release != nullptr && owned.drained_at <= parts_.scheduler->Now()) Release(owned);
    if (owned.serves && !owned.is_in_call) Misbehave(Flaw::Place::kAtWork, owned);
    // A resigned shard lasts until another node can take over. Without one, a mended application asks for a new shard.
    const bool has_resigned = !owned.serves && owned.shard->is_current();
    if (has_resigned && parts_.conduct->flaws.empty() && !HasOtherHost(*owned.shard, *member.node()->image()))
      owned.shard->Fail(absl::UnavailableError("no other node has taken over")).IgnoreError();
  }
  CheckLookup(member);
}

void FlawedApplication::CheckLookup(ClusterMember& member) {
  Random& random = parts_.scheduler->random();
  const absl::string_view topic = kWorkerTopics[random.Below(kWorkerTopics.size())];
  const std::string key = absl::StrCat(random.Below(kOwnedKeys));
  const ShardPtr found = member.ShardFor(topic, key);
  const auto is_for_key = [&](const Shard& shard) { return shard.topic() == topic && shard.Owns(key); };
  const auto must_be_found = [&](const auto& entry) {
    const auto& [id, owned] = entry;
    if (!is_for_key(*owned.shard) || !Serves(id)) return false;
    // The node's metadata may have ended the term just now.
    const std::optional<PartitionInfo> info = member.node()->image()->FindPartition(id.topic, id.partition);
    return info.has_value() && info->leader_epoch == owned.shard->token();
  };
  if (found == nullptr && std::ranges::none_of(owned_, must_be_found)) return;
  if (found != nullptr && is_for_key(*found) && owned_.contains(found->id())) return;
  parts_.report->Violate("finds-keys", absl::StrCat("on host ", parts_.host, ", key ", key, " of ", topic, " leads to ",
                                                    found == nullptr ? "no shard" : Describe(*found)));
}

}  // namespace quorate::cluster_simulator
