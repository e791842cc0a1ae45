#include "controller/broker_gone.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "controller/configs.h"
#include "controller/errors.h"
#include "controller/owners.h"
#include "controller/registry.h"
#include "metadata/min_isr.h"
#include "quorate/status.h"

namespace quorate::controller {
namespace {

// A suspect is a broker that other brokers report as unreachable. If a scan of its partitions finds nothing to change,
// the next scan is delayed by this duration for each replica that the suspect holds.
constexpr absl::Duration kScanBackoffPerReplica = absl::Microseconds(10);

bool IsCertainlyDead(const BrokerInfo& broker, const ControllerConfig& config, const MetadataImage& image, Instant now,
                     const Sessions& sessions, const Suspicions& suspicions) {
  if (broker.id == config.self) return false;
  const auto misses_heartbeat = [&](NodeId id) {
    return sessions.SilenceOf(id, now) >= config.broker_session_timeout / 3;
  };
  // If this broker was declared dead before and turned out to be alive, a firewall is probably refusing the
  // connections. Fence the broker again only if it also misses heartbeats.
  if (sessions.OutlivedReport(broker.id, broker.epoch) && !misses_heartbeat(broker.id)) return false;
  const std::optional<Instant> heard = sessions.LastHeard(broker.id);
  bool is_refused = false;
  bool is_refused_elsewhere = false;  // a node other than this controller reported a refused connection
  bool has_abstainers = false;        // some other broker seems dead too, or reports only timeouts
  bool has_objectors = false;         // some other live broker reports no trouble with `broker`
  image.ForEachBroker([&](const BrokerInfo& other) {
    if (other.id == broker.id || other.fenced) return true;
    const std::optional<Instant> refused_at = suspicions.RefusedAt(broker, other.id);
    if (refused_at.has_value() && !(heard > *refused_at)) {
      is_refused = true;
      is_refused_elsewhere = is_refused_elsewhere || other.id != config.self;
    } else if (other.active()) {
      const bool abstains = misses_heartbeat(other.id) || suspicions.IsWitness(broker, other.id, now);
      (abstains ? has_abstainers : has_objectors) = true;
    }
    return !has_objectors;
  });
  if (!is_refused || has_objectors) return false;
  // Abstainers can't confirm that `broker` refuses connections, so more evidence is needed. A node other than this
  // controller must have reported a refused connection, and `broker` must be missing heartbeats.
  return !has_abstainers || (is_refused_elsewhere && misses_heartbeat(broker.id));
}

// Moves leaderships away from a suspect and removes the suspect from ISRs. One call changes a limited number of
// partitions. Later reports about the suspect change the remaining partitions. No ISR falls below min.insync.replicas
// here, so the eligible leader replicas (ELR) don't change.
void Demote(const BrokerInfo& suspect, const ControllerConfig& config, Instant now, Suspicions& suspicions,
            Draft& draft) {
  if (!suspicions.MayScan(suspect, now)) return;
  const MetadataImage& image = draft.image();
  const auto is_healthy = [&](NodeId id) {
    const BrokerInfo* broker = image.FindBroker(id);
    return broker != nullptr && broker->active() && !suspicions.IsSuspect(*broker, now);
  };
  image.ForEachIsrOf(suspect.id, [&](const PartitionId& id, const PartitionInfo& current) {
    if (image.KindOf(id.topic) == TopicKind::kRaft) return true;  // its voters judge each other
    if (image.KindOf(id.topic) == TopicKind::kOwnership) {
      auto moved = BuildOwnerChange(draft.placer(), id, current, {current.isr, ElectionMode::kOnline, {}}, is_healthy);
      if (moved.has_value() && moved->leader != kNoNode) draft.Add(*std::move(moved));
      return draft.size() < config.slice_records;
    }
    const auto successor = std::find_if(current.isr.begin(), current.isr.end(), is_healthy);
    if (current.leader == kNoNode || successor == current.isr.end()) return true;
    metadata::PartitionChangeRecord record;
    record.id = id;
    if (current.leader == suspect.id) record.leader = *successor;
    const auto healthy = static_cast<size_t>(std::count_if(successor, current.isr.end(), is_healthy));
    if (healthy >= static_cast<size_t>(std::max(2, metadata::MinIsrSettingOf(image, id.topic)))) {
      record.isr = current.isr;
      std::erase(*record.isr, suspect.id);
    }
    if (!record.changes_nothing()) draft.Add(std::move(record));
    return draft.size() < config.slice_records;
  });
  if (draft.size() > 0) {
    suspicions.Penalize(suspect, now);
  } else {
    suspicions.DelayScan(suspect, now + kScanBackoffPerReplica * image.ReplicaCount(suspect.id));
  }
}

}  // namespace

absl::StatusOr<BrokerGoneResponse> BrokerGone(const BrokerGoneRequest& request, const ControllerConfig& config,
                                              const LogReports& reports, Instant now, Sessions& sessions,
                                              Suspicions& suspicions, Draft& draft) {
  const MetadataImage& image = draft.image();
  if (absl::Status stale = RequireBrokerEpoch(image, request.reporter, request.reporter_epoch); !stale.ok()) {
    return stale;
  }
  if (request.reporter == request.broker) {
    return MakeKafkaError(kInvalidRequest,
                          absl::StrCat("Broker ", request.broker.value(),
                                       " can't report itself gone; it must ask to be fenced in a heartbeat."));
  }
  const BrokerInfo* broker = image.FindBroker(request.broker);
  if (broker == nullptr) return BrokerGoneResponse{true};
  if (broker->epoch != request.epoch) return BrokerGoneResponse{false};
  if (broker->fenced) return BrokerGoneResponse{true};
  std::optional<Instant> refused_at;
  if (!request.silent) refused_at = now + -request.ago;
  if (sessions.OverSince(request.reporter).has_value()) {
    // The reporter is restarting after a crash. If the reported broker is down too, end the reported broker's
    // session. Both brokers are then fenced together when the reporter registers again (F-B06).
    if (refused_at.has_value() && !(sessions.LastHeard(broker->id) > *refused_at)) sessions.SetOver(broker->id, now);
    return BrokerGoneResponse{false};
  }
  if (image.FindBroker(request.reporter)->fenced) return BrokerGoneResponse{false};
  suspicions.Report(*broker, request.reporter, now, refused_at);
  if (IsCertainlyDead(*broker, config, image, now, sessions, suspicions)) {
    sessions.SetReportedGone(request.broker, request.epoch, now);
    Fence(config, reports, {request.broker}, draft);
    return BrokerGoneResponse{true};
  }
  if (suspicions.IsSuspect(*broker, now)) Demote(*broker, config, now, suspicions, draft);
  return BrokerGoneResponse{false};
}

}  // namespace quorate::controller
