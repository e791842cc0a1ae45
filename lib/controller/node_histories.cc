#include "controller/node_histories.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "absl/strings/match.h"
#include "controller/recovery.h"
#include "metadata/digest.h"
#include "metadata/hosting.h"
#include "metadata/placement_section.h"

namespace quorate::controller {
namespace {

using metadata::NodeHistoryRecord;
using HistoryState = NodeHistoryRecord::State;

// A new node that comes this soon after an orderly departure is taken for a step of a rolling update.
constexpr absl::Duration kSuccessionWindow = absl::Seconds(60);
// How long it is kept free for the partitions of the next node that leaves.
constexpr absl::Duration kNextDepartureWait = absl::Seconds(30);
constexpr absl::Duration kCrashMemory = absl::Minutes(10);
// After n crashes a node gains nothing for 2^n seconds. Its allowance then doubles four times in each such period,
// or sooner.
constexpr int32_t kCountedCrashesMax = 10;
constexpr int kDoublingsPerWait = 4;
constexpr absl::Duration kDoublingPeriodMax = absl::Seconds(16);
constexpr int kProbationDoublings = 8;
// Further crashes count only if the node has outlived its wait, as one does that dies of its first partition. Otherwise
// the wait is long enough, and a longer one would only delay the mended node.
constexpr int32_t kEarlyCrashesMax = 6;

int32_t CrashesAfterAnother(const NodeHistoryRecord* former) {
  if (former == nullptr) return 1;
  const int32_t limit = former->allowance > 0 ? kCountedCrashesMax : kEarlyCrashesMax;
  return former->crashes < limit ? former->crashes + 1 : former->crashes;
}

absl::Duration WaitAfterCrashes(int32_t crashes) { return absl::Seconds(1 << std::min(crashes, kCountedCrashesMax)); }

NodeHistoryRecord HistoryOfDeparture(const MetadataImage& image, const BrokerInfo& broker, bool is_orderly) {
  const auto& histories = metadata::PlacementOf(image).histories();
  NodeHistoryRecord history{broker.id, is_orderly ? HistoryState::kLeft : HistoryState::kCrashed, ServiceOf(broker)};
  if (!is_orderly) {
    history.crashes = CrashesAfterAnother(histories.Find(broker.id));
    return history;
  }
  // The departure continues an update that began in the node's lifetime, or begins one.
  history.update_began = BrokerEpochAt(image, image.provenance().end);
  histories.ForEach([&](NodeId, const NodeHistoryRecord& other) {
    if (other.service == history.service && other.update_began > broker.epoch)
      history.update_began = std::min(history.update_began, other.update_began);
    return true;
  });
  return history;
}

// Null if the node succeeds nobody. A node with an id of its own answers only for its own crashes.
const NodeHistoryRecord* FindPredecessor(const MetadataImage& image, const BrokerInfo& broker) {
  const auto& histories = metadata::PlacementOf(image).histories();
  const NodeHistoryRecord* found = histories.Find(broker.id);
  if (found != nullptr) return found;
  const uint64_t service = ServiceOf(broker);
  const auto rank = [](const NodeHistoryRecord& history) { return std::pair(history.crashes, history.update_began); };
  histories.ForEach([&](NodeId, const NodeHistoryRecord& other) {
    const bool is_vacant =
        other.state == HistoryState::kLeft || (other.state == HistoryState::kCrashed && metadata::IsWorker(broker));
    if (is_vacant && other.service == service && (found == nullptr || rank(other) > rank(*found))) found = &other;
    return true;
  });
  return found;
}

// The newest other worker in service at the same address, or null. One of the two has crashed, and the other has
// started before anybody noticed.
const BrokerInfo* FindWorkerAtSameAddress(const MetadataImage& image, const BrokerInfo& broker) {
  const BrokerInfo* found = nullptr;
  if (!metadata::IsWorker(broker)) return found;
  image.ForEachBroker([&](const BrokerInfo& other) {
    const bool is_twin = other.id != broker.id && other.active() && other.endpoints == broker.endpoints;
    if (is_twin && (found == nullptr || other.epoch > found->epoch)) found = &other;
    return true;
  });
  return found;
}

void RecordDeparture(const MetadataImage& image, const BrokerInfo& broker, bool is_orderly, Draft& draft) {
  const BrokerInfo* const twin = FindWorkerAtSameAddress(image, broker);
  const bool has_heir = twin != nullptr && twin->epoch > broker.epoch;
  draft.Add(has_heir ? NodeHistoryRecord{broker.id} : HistoryOfDeparture(image, broker, is_orderly));
}

void RecordArrival(const MetadataImage& image, const BrokerInfo& broker, Draft& draft) {
  if (const BrokerInfo* const dead = FindWorkerAtSameAddress(image, broker)) {
    const int32_t crashes = HistoryOfDeparture(image, *dead, /*is_orderly=*/false).crashes;
    draft.Add(NodeHistoryRecord{broker.id, HistoryState::kOnProbation, ServiceOf(broker), crashes});
    return;
  }
  const NodeHistoryRecord* const former = FindPredecessor(image, broker);
  if (former == nullptr) return;
  NodeHistoryRecord history{broker.id, HistoryState::kNone, ServiceOf(broker), former->crashes};
  if (former->crashes > 0) {
    history.state = HistoryState::kOnProbation;
  } else if (former->node != broker.id) {
    history.state = HistoryState::kSucceeding;
    history.update_began = former->update_began;
  }
  if (former->node != broker.id) draft.Add(NodeHistoryRecord{former->node});
  draft.Add(history);
}

NodeHistoryRecord AfterProbationOf(absl::Duration survived, NodeHistoryRecord history) {
  const absl::Duration wait = WaitAfterCrashes(history.crashes);
  if (survived < wait) return history;
  const int64_t doublings = (survived - wait) / std::min(wait / kDoublingsPerWait, kDoublingPeriodMax);
  if (doublings >= kProbationDoublings) {
    history.state = HistoryState::kRecovered;
  } else {
    history.allowance = std::max(history.allowance, 1 << doublings);
  }
  return history;
}

absl::Duration LifetimeOf(const NodeHistoryRecord& history) {
  if (history.state == HistoryState::kLeft) return kSuccessionWindow;
  if (history.state == HistoryState::kOnProbation) return WaitAfterCrashes(history.crashes) + kCrashMemory;
  return history.state == HistoryState::kSucceeding ? kNextDepartureWait : kCrashMemory;
}

}  // namespace

uint64_t ServiceOf(const BrokerInfo& broker) {
  uint64_t sum = 0;
  for (const FeatureRange& feature : broker.features) {
    if (feature.name == metadata::kWorkerFeature || absl::StartsWith(feature.name, metadata::kTopicFeaturePrefix))
      sum += metadata::EntryHash(metadata::EntryKind::kPlacement).Add(feature.name).Finish().low;
  }
  return sum;
}

void RecordComingsAndGoings(const MetadataImage& before, NodeId stopping, Draft& draft) {
  if (metadata::PlacementOf(before).topics().empty()) return;
  std::map<NodeId, bool> serves;
  for (const metadata::Record& record : draft.records()) {
    if (const auto* change = std::get_if<metadata::BrokerRegistrationChangeRecord>(&record))
      serves[change->broker] = !change->fenced.value_or(true);
  }
  for (const auto& [node, comes] : serves) {
    const BrokerInfo* const broker = before.FindBroker(node);
    if (broker == nullptr || broker->active() == comes || !metadata::CanHost(*broker, TopicKind::kOwnership)) continue;
    if (comes) {
      RecordArrival(before, *broker, draft);
    } else {
      RecordDeparture(before, *broker, node == stopping, draft);
    }
  }
}

void NodeHistories::Note(const NodeHistoryRecord& record) {
  const bool only_raises_allowance = record.state == HistoryState::kOnProbation && record.allowance > 0;
  if (!only_raises_allowance) timers_.erase(record.node);
}

void NodeHistories::OnTime(Instant now, const Sessions& sessions, Draft& draft) {
  metadata::PlacementOf(draft.image()).histories().ForEach([&](NodeId node, const NodeHistoryRecord& history) {
    const Instant since = timers_.try_emplace(node, now).first->second;
    if (now - since >= LifetimeOf(history)) {
      draft.Add(NodeHistoryRecord{node});
    } else if (history.state == HistoryState::kOnProbation) {
      // A node that has crashed again looks alive until its session ends. Only its heartbeats prove anything.
      const NodeHistoryRecord next = AfterProbationOf(sessions.LastHeard(node).value_or(since) - since, history);
      if (next != history) draft.Add(next);
    }
    return true;
  });
}

}  // namespace quorate::controller
