#include "controller/registry.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "base/voter_check.h"
#include "controller/configs.h"
#include "controller/deleted_topics.h"
#include "controller/errors.h"
#include "controller/isr.h"
#include "controller/recovery.h"
#include "controller/requests.h"
#include "metadata/former_epoch.h"
#include "metadata/hosting.h"
#include "metadata/image_state.h"
#include "metadata/log_doubt.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "wire/errors.h"

namespace quorate::controller {
namespace {

// What the heartbeat state table calls a broker's state.
enum class BrokerState : uint8_t { kFenced, kUnfenced, kControlledShutdown, kShutdownNow };

BrokerState StateOf(const BrokerInfo& broker) {
  if (broker.fenced) return BrokerState::kFenced;
  return broker.in_controlled_shutdown ? BrokerState::kControlledShutdown : BrokerState::kUnfenced;
}

// Whether every broker in service has applied the records that moved this one's partitions away: only then
// does nobody send it anything any more.
bool OthersKnowOfShutdown(const MetadataImage& image, const Sessions& sessions, Offset shutdown_offset) {
  bool all = true;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.active() && sessions.MetadataOffset(broker.id) < shutdown_offset) all = false;
    return all;
  });
  return all;
}

bool HasAppliedRegistration(const BrokerHeartbeatRequest& request, const MetadataImage& image) {
  return BrokerEpochAt(image, request.current_metadata_offset) >= request.epoch;
}

BrokerState NextState(const BrokerInfo& broker, const BrokerHeartbeatRequest& request, const MetadataImage& image,
                      const Sessions& sessions) {
  const bool leads = image.LeaderCount(broker.id) > 0;
  // If the broker left now, its successors would wait for its leases.
  const bool drains = request.want_shut_down && image.state().terms().AwaitsReleaseBy(broker.id, broker.epoch);
  switch (StateOf(broker)) {
    case BrokerState::kFenced:
      if (request.want_shut_down) return BrokerState::kShutdownNow;
      if (request.want_fence) return BrokerState::kFenced;
      // What it led in its former life gets another leader, or at least another leader epoch, before it may lead again.
      if (leads) return BrokerState::kFenced;
      // Its own registration record must be applied, and so the clean-up of its former life (fault F-B03).
      return HasAppliedRegistration(request, image) ? BrokerState::kUnfenced : BrokerState::kFenced;
    case BrokerState::kUnfenced:
      if (request.want_fence) return request.want_shut_down ? BrokerState::kShutdownNow : BrokerState::kFenced;
      if (!request.want_shut_down) return BrokerState::kUnfenced;
      return leads || drains ? BrokerState::kControlledShutdown : BrokerState::kShutdownNow;
    case BrokerState::kControlledShutdown: {
      const std::optional<Offset> offset = sessions.ShutdownOffset(broker.id);
      if (leads || drains || !offset || *offset == kStillLeaving) return BrokerState::kControlledShutdown;
      return OthersKnowOfShutdown(image, sessions, *offset) ? BrokerState::kShutdownNow
                                                            : BrokerState::kControlledShutdown;
    }
    case BrokerState::kShutdownNow:
      break;
  }
  return BrokerState::kShutdownNow;
}

// Whether a new incarnation has everything that the former one acknowledged, or will report the logs that don't.
bool KeepsItsData(const BrokerRegistrationRequest& request, const BrokerInfo& former) {
  // A broker of release 0.1, which lacks the feature, has stored no records.
  if (!metadata::HasFeature(former.features, kQuorateVersionFeature)) return true;
  if (request.previous_epoch < former.epoch || former.log_dirs.empty()) return false;
  const auto remains = [&](const DirectoryId& directory) {
    return std::find(request.log_dirs.begin(), request.log_dirs.end(), directory) != request.log_dirs.end();
  };
  if (metadata::DoubtIn(request.features) == metadata::LogDoubt::kLost)
    return std::any_of(former.log_dirs.begin(), former.log_dirs.end(), remains);
  return std::all_of(former.log_dirs.begin(), former.log_dirs.end(), remains);
}

// Whether a new incarnation has a directory of the former one, and knows its last registration, whatever it has lost.
bool NamesFormerEpoch(const BrokerRegistrationRequest& request, const BrokerInfo& former) {
  return metadata::HasFeature(request.features, metadata::FeatureOfFormerEpoch(former.epoch).name) &&
         std::ranges::find_first_of(request.log_dirs, former.log_dirs) != request.log_dirs.end();
}

// For whoever starts a second process by mistake, and looks for the first.
std::string WhereItIs(const BrokerInfo& broker) {
  return broker.endpoints.empty() ? std::string() : absl::StrCat(" at ", broker.endpoints[0].address.Address());
}

// A broker's process has ended, and a new one is there before anybody missed it. Others may have died at the same
// moment, in a power cut, and look alive until their sessions end: were they left alone in the ISRs, nobody could lead
// once they stay away. So this waits until each of the others has been heard, or is known to have ended, too. Then all
// that have ended are fenced in one decision. False: not yet.
bool FenceEnded(const ControllerConfig& config, const LogReports& reports, NodeId broker, const Sessions& sessions,
                Draft& draft) {
  std::vector<NodeId> ended;
  const Instant since = *sessions.OverSince(broker);
  bool known = true;
  draft.image().ForEachBroker([&](const BrokerInfo& other) {
    if (other.fenced) return true;
    if (sessions.OverSince(other.id).has_value()) {
      ended.push_back(other.id);
    } else {
      known = sessions.LastHeard(other.id) > since;
    }
    return known;
  });
  if (known) Fence(config, reports, ended, draft);
  return known;
}

// ---- Checks of a registration ---------------------------------------------------------------------------------------
//
// Whether what a broker says about itself can be right, apart from who it is: its directories, the
// features that it supports, where it listens. All of it comes from a network, so lengths are measured
// as well.
//
// Pure.

absl::Status Invalid(const BrokerRegistrationRequest& request, absl::string_view what) {
  return MakeKafkaError(kInvalidRegistration,
                        absl::StrCat("The registration of broker ", request.broker.value(), " ", what, "."));
}

absl::Status CheckDirectories(const BrokerRegistrationRequest& request, const MetadataImage& image) {
  if (request.log_dirs.size() > limits::kLogDirsMax) {
    return Invalid(
        request, absl::StrCat("has ", request.log_dirs.size(), " directories; ", limits::kLogDirsMax, " is the limit"));
  }
  absl::btree_set<DirectoryId> own;
  for (const DirectoryId& directory : request.log_dirs) {
    if (directory.value().is_reserved()) {
      return Invalid(request, absl::StrCat("has the reserved directory id ", directory.ToString()));
    }
    if (!own.insert(directory).second) {
      return Invalid(request, absl::StrCat("has the directory id ", directory.ToString(), " twice"));
    }
  }
  absl::Status status;
  image.ForEachBroker([&](const BrokerInfo& other) {
    if (other.id == request.broker) return true;
    for (const DirectoryId& directory : other.log_dirs) {
      if (!own.contains(directory)) continue;
      status = Invalid(request, absl::StrCat("has the directory ", directory.ToString(), ", which is broker ",
                                             other.id.value(), "'s"));
    }
    return status.ok();
  });
  return status;
}

absl::Status CheckFeatures(const BrokerRegistrationRequest& request, const MetadataImage& image) {
  if (request.features.size() > limits::kFeaturesMax) {
    return Invalid(request,
                   absl::StrCat("has ", request.features.size(), " features; ", limits::kFeaturesMax, " is the limit"));
  }
  absl::btree_map<std::string, FeatureRange> ranges;
  for (const FeatureRange& range : request.features) {
    if (range.name.empty() || range.name.size() > limits::kTopicNameBytesMax || range.min < 0 ||
        range.max < range.min) {
      return Invalid(request,
                     absl::StrCat("has a feature without a proper name or range (", range.min, " to ", range.max, ")"));
    }
    if (!ranges.emplace(range.name, range).second) {
      return Invalid(request, absl::StrCat("has the feature ", range.name, " twice"));
    }
  }
  if (!ranges.contains(std::string(kMetadataVersionFeature))) {
    return Invalid(request, absl::StrCat("doesn't say which levels of ", kMetadataVersionFeature, " it supports"));
  }
  absl::Status status;
  image.ForEachFeature([&](absl::string_view name, int16_t level) {
    if (name == kUnconfirmedRecoveryFeature) return true;  // comes with a level of quorate.version
    auto range = ranges.find(std::string(name));
    const int16_t min = range == ranges.end() ? int16_t{0} : range->second.min;
    const int16_t max = range == ranges.end() ? int16_t{0} : range->second.max;
    if (level < min || level > max) {
      const bool is_too_old = name == kQuorateVersionFeature && max < kQuorateVersionMin;
      const char* step =
          is_too_old ? " Stop all processes and start them with this release, or upgrade to 1.1 first." : "";
      status = MakeKafkaError(kUnsupportedVersion,
                              absl::StrCat("Broker ", request.broker.value(), " supports levels ", min, " to ", max,
                                           " of ", name, ", and this cluster is at level ", level, ".", step));
    }
    return status.ok();
  });
  return status;
}

absl::Status CheckEndpoints(const BrokerRegistrationRequest& request) {
  if (request.endpoints.empty()) return Invalid(request, "has no listener");
  if (request.endpoints.size() > limits::kEndpointsMax) {
    return Invalid(request, absl::StrCat("has ", request.endpoints.size(), " listeners; ", limits::kEndpointsMax,
                                         " is the limit"));
  }
  absl::btree_set<std::string> names;
  for (const BrokerEndpoint& endpoint : request.endpoints) {
    const Endpoint& address = endpoint.address;
    if (address.listener.empty() || address.listener.size() > limits::kListenerNameBytesMax) {
      return Invalid(request, absl::StrCat("has a listener name of ", address.listener.size(), " bytes; 1 to ",
                                           limits::kListenerNameBytesMax, " are allowed"));
    }
    if (!names.insert(address.listener).second) {
      return Invalid(request, absl::StrCat("has the listener ", address.listener, " twice"));
    }
    if (const std::string fault = FindAddressFault(address); !fault.empty()) return Invalid(request, fault);
  }
  return absl::OkStatus();
}

// A broker must go on hosting the replicas that it has. It could otherwise be elected for partitions that it can't
// serve.
absl::Status CheckHosting(const BrokerRegistrationRequest& request, const MetadataImage& image) {
  const metadata::Hosting hosting = metadata::HostingIn(request.features);
  const BrokerInfo* former = image.FindBroker(request.broker);
  const bool is_worker = metadata::HasFeature(request.features, metadata::kWorkerFeature);
  if (former != nullptr && metadata::IsWorker(*former) != is_worker) {
    return Invalid(request, is_worker ? "is a worker's, but a node with a disk has that id" : "has a worker's id");
  }
  const bool declares = metadata::HasFeature(request.features, metadata::kDeclaringFeature);
  const bool has_groups = metadata::RaftDiskIn(request.features).has_value();
  if (former != nullptr && metadata::HostingIn(former->features) == hosting && !declares &&
      metadata::CanHost(*former, TopicKind::kRaft) == has_groups)
    return absl::OkStatus();
  absl::Status status;
  image.ForEachReplicaOf(request.broker, [&](const PartitionId& id, const PartitionInfo& /*partition*/) {
    const TopicKind kind = image.KindOf(id.topic);
    const absl::string_view name = image.FindTopic(id.topic)->name;
    // An ownership topic has no data, so the controller simply finds other owners.
    const bool is_group = kind == TopicKind::kRaft;
    const bool drops_log =
        (is_group || kind == TopicKind::kReplicated) && !metadata::TakesTopic(request.features, kind, name);
    if (metadata::CanHost(hosting, kind) && !drops_log && (has_groups || !is_group)) return true;
    const absl::string_view why = drops_log ? "serves only other topics" : metadata::WhyNotHosted(kind);
    status = Invalid(request, absl::StrCat("says that it ", why, ", but it has a replica of ", name,
                                           "; first move such replicas away, or delete that topic"));
    return false;
  });
  return status;
}

// INVALID_REGISTRATION or UNSUPPORTED_VERSION.
absl::Status CheckRegistration(const BrokerRegistrationRequest& request, const MetadataImage& image) {
  if (request.broker < NodeId(0)) return Invalid(request, "has a negative broker id");
  if (request.incarnation.is_zero()) return Invalid(request, "has no incarnation id");
  if (request.rack && request.rack->size() > limits::kRackNameBytesMax) {
    return Invalid(request, absl::StrCat("has a rack name of ", request.rack->size(), " bytes; ",
                                         limits::kRackNameBytesMax, " is the limit"));
  }
  if (absl::Status status = CheckDirectories(request, image); !status.ok()) return status;
  if (absl::Status status = CheckFeatures(request, image); !status.ok()) return status;
  if (absl::Status status = CheckHosting(request, image); !status.ok()) return status;
  return CheckEndpoints(request);
}

}  // namespace

void Fence(const ControllerConfig& config, const LogReports& reports, const std::vector<NodeId>& brokers,
           Draft& draft) {
  if (FitsOneSlice(config, draft.image(), brokers)) LeaveIsrs(config, reports, {brokers.begin(), brokers.end()}, draft);
  for (NodeId id : brokers) {
    const BrokerInfo& broker = *draft.image().FindBroker(id);
    std::optional<bool> shutting_down;  // a controlled shutdown ends here
    if (broker.in_controlled_shutdown) shutting_down = false;
    draft.Add(metadata::BrokerRegistrationChangeRecord{id, broker.epoch, true, shutting_down});
  }
}

std::vector<NodeId> FenceSilent(const ControllerConfig& config, const LogReports& reports, Instant now,
                                const Sessions& sessions, Draft& draft) {
  std::vector<NodeId> silent = sessions.Stale(now);
  std::erase_if(silent, [&](NodeId id) {
    const BrokerInfo* broker = draft.image().FindBroker(id);
    return broker == nullptr || broker->fenced;
  });
  Fence(config, reports, silent, draft);
  return silent;
}

absl::StatusOr<BrokerRegistrationResponse> RegisterBroker(const BrokerRegistrationRequest& request,
                                                          const ControllerConfig& config, const LogReports& reports,
                                                          Instant now, Sessions& sessions, PartitionSweeper& sweeper,
                                                          Draft& draft) {
  const MetadataImage& image = draft.image();
  const BrokerInfo* existing = image.FindBroker(request.broker);
  const bool same_process = existing != nullptr && existing->incarnation == request.incarnation;
  if (request.cluster != config.cluster_id) {
    return MakeKafkaError(kInconsistentClusterId,
                          absl::StrCat("Broker ", request.broker.value(), " is of cluster ", request.cluster.ToString(),
                                       ", and this is cluster ", config.cluster_id.ToString(), "."));
  }
  // Whoever has the former process's directory has its lock, so that process has ended, whatever its session says. That
  // it knows the last registration tells it from a copy of the directory.
  const bool keeps_its_data = existing != nullptr && KeepsItsData(request, *existing);
  const bool succeeds = (keeps_its_data && request.previous_epoch == existing->epoch) ||
                        (existing != nullptr && NamesFormerEpoch(request, *existing));
  const bool in_session = existing != nullptr && !same_process && sessions.Valid(request.broker, now);
  if (in_session && !succeeds) {
    const char* hint = existing->endpoints == request.endpoints
                           ? " If that is this broker's former process, the broker registers when that session expires."
                           : "";
    return MakeKafkaError(
        kDuplicateBrokerRegistration,
        absl::StrCat("Another broker is registered with the id ", request.broker.value(), " and is alive",
                     WhereItIs(*existing), " (incarnation ", existing->incarnation.ToString(), ").", hint));
  }
  if (absl::Status status = CheckRegistration(request, image); !status.ok()) return status;

  BrokerInfo broker;
  broker.id = request.broker;
  broker.incarnation = request.incarnation;
  broker.endpoints = request.endpoints;
  broker.features = request.features;
  broker.log_dirs = request.log_dirs;
  broker.rack = request.rack;
  if (same_process) {
    sessions.Touch(request.broker, now);
    broker.epoch = existing->epoch;
    broker.fenced = existing->fenced;
    broker.in_controlled_shutdown = existing->in_controlled_shutdown;
    if (!(broker == *existing)) draft.Add(metadata::RegisterBrokerRecord{broker});
    return BrokerRegistrationResponse{broker.epoch};
  }
  if (absl::Status status = CheckPreviousEpoch(request, draft); !status.ok()) return status;
  // Its former life is over, and with it, perhaps, that of others that died together with it.
  FenceSilent(config, reports, now, sessions, draft);
  if (in_session) {
    if (absl::Status status = draft.Settle(); !status.ok()) return status;
    sessions.SetOver(request.broker, now);
    if (!FenceEnded(config, reports, request.broker, sessions, draft)) {
      return MakeKafkaError(kDuplicateBrokerRegistration,
                            absl::StrCat("The former process of broker ", request.broker.value(),
                                         " has ended, perhaps together with others that haven't been heard since."));
    }
  }
  if (!keeps_its_data) {  // fault F-B03
    if (absl::Status status = draft.Settle(); !status.ok()) return status;
    if (DropFitsOneSlice(config, draft.image(), request.broker)) {
      DropFromIsrs(config, reports, request.broker, draft);
    } else if (draft.size() > 0 || !sweeper.Drop(draft.image(), request.broker)) {
      // What the draft has, if anything, is that its session is over. The next tick says the same.
      return MakeKafkaError(
          kDuplicateBrokerRegistration,
          absl::StrCat("The former process of broker ", request.broker.value(), " is still in ",
                       draft.image().IsrCount(request.broker), " ISRs, and is being taken out of them; try again."));
    }
  }
  broker.epoch = BrokerEpochAt(draft.image(), draft.next_offset());
  sessions.SetMetadataOffset(request.broker, kNoOffset);
  if (metadata::IsWorker(broker)) sessions.Expect(broker.id, now);  // SilentWorkers counts from here
  draft.Add(metadata::RegisterBrokerRecord{broker});
  return BrokerRegistrationResponse{broker.epoch};
}

absl::StatusOr<BrokerHeartbeatResponse> Heartbeat(const BrokerHeartbeatRequest& request, const ControllerConfig& config,
                                                  const LogReports& reports, Instant now, Sessions& sessions,
                                                  Draft& draft) {
  const MetadataImage& image = draft.image();
  const BrokerInfo* broker = image.FindBroker(request.broker);
  if (broker == nullptr) {
    return MakeKafkaError(kBrokerIdNotRegistered,
                          absl::StrCat("Broker ", request.broker.value(), " isn't registered."));
  }
  if (broker->epoch != request.epoch) {
    return MakeKafkaError(kStaleBrokerEpoch, absl::StrCat("Broker ", request.broker.value(),
                                                          " sends a heartbeat of its epoch ", request.epoch.value(),
                                                          "; it is registered in epoch ", broker->epoch.value(), "."));
  }
  sessions.Touch(request.broker, now);
  sessions.SetMetadataOffset(request.broker, request.current_metadata_offset);
  // Before its registration, a node takes its metadata for old, and acts on no deletion.
  if (HasAppliedRegistration(request, image))
    NoteKnownDeletions(request.broker, request.current_metadata_offset, config.slice_records, draft);

  const BrokerInfo current = *broker;  // the image changes below
  const BrokerState before = StateOf(current);
  const BrokerState next = NextState(current, request, image, sessions);
  const bool fits = FitsOneSlice(config, image, {current.id});
  const bool goes = next == BrokerState::kFenced || next == BrokerState::kShutdownNow;
  if (next != before && goes && before != BrokerState::kFenced) {
    Fence(config, reports, {current.id}, draft);
  } else if (next == BrokerState::kUnfenced && before == BrokerState::kFenced) {
    // In service again: a controlled shutdown that it began before it was fenced is over.
    std::optional<bool> shutdown_over;
    if (current.in_controlled_shutdown) shutdown_over = false;
    draft.Add(metadata::BrokerRegistrationChangeRecord{current.id, current.epoch, false, shutdown_over});
    const size_t without_leader = std::min(image.leaderless_count(), image.ReplicaCount(current.id));
    if (without_leader <= config.slice_records) ElectLeaderless(config, reports, current.id, draft);
  } else if (next == BrokerState::kControlledShutdown && before == BrokerState::kUnfenced) {
    if (fits) LeaveIsrs(config, reports, {current.id}, draft);
    draft.Add(metadata::BrokerRegistrationChangeRecord{current.id, current.epoch, std::nullopt, true});
    sessions.SetShutdownOffset(current.id, fits ? draft.next_offset() - 1 : kStillLeaving);
  }
  if (next == BrokerState::kShutdownNow && metadata::IsWorker(current)) {
    if (absl::Status status = draft.Settle(); !status.ok()) return status;
    UnregisterBroker({current.id}, config, reports, draft).IgnoreError();  // it is registered
  }
  BrokerHeartbeatResponse response;
  response.is_caught_up = HasAppliedRegistration(request, image);
  response.is_fenced = goes;
  response.should_shut_down = next == BrokerState::kShutdownNow;
  return response;
}

absl::StatusOr<UnregisterBrokerResponse> UnregisterBroker(const UnregisterBrokerRequest& request,
                                                          const ControllerConfig& config, const LogReports& reports,
                                                          Draft& draft) {
  const BrokerInfo* broker = draft.image().FindBroker(request.broker);
  if (broker == nullptr) {
    return MakeKafkaError(kBrokerIdNotRegistered,
                          absl::StrCat("Broker ", request.broker.value(), " isn't registered."));
  }
  // Nobody expects it back: an ISR without it is better than one that waits for it.
  const metadata::UnregisterBrokerRecord removal{broker->id, broker->epoch};
  if (DropFitsOneSlice(config, draft.image(), removal.broker)) DropFromIsrs(config, reports, removal.broker, draft);
  // The next broker with this id is another one.
  if (IsCordoned(draft.image(), removal.broker))
    draft.Add(metadata::ConfigRecord{metadata::ResourceOf(removal.broker), std::string(kCordonKey), std::nullopt});
  draft.Add(removal);
  return UnregisterBrokerResponse{};
}

absl::Status RequireBrokerEpoch(const MetadataImage& image, NodeId broker, BrokerEpoch epoch) {
  const BrokerInfo* registered = image.FindBroker(broker);
  if (registered != nullptr && registered->epoch == epoch) return absl::OkStatus();
  return MakeKafkaError(kStaleBrokerEpoch,
                        absl::StrCat("Broker ", broker.value(), " sent epoch ", epoch.value(),
                                     registered == nullptr ? ", but isn't registered."
                                                           : absl::StrCat(", but is registered in epoch ",
                                                                          registered->epoch.value(), ".")));
}

absl::StatusOr<AllocateProducerIdsResponse> AllocateProducerIds(const AllocateProducerIdsRequest& request,
                                                                Draft& draft) {
  const MetadataImage& image = draft.image();
  if (absl::Status stale = RequireBrokerEpoch(image, request.broker, request.epoch); !stale.ok()) return stale;
  const int64_t first = image.NextProducerId();
  if (first > INT64_MAX - kProducerIdBlockSize) {
    return MakeKafkaError(wire::kUnknownServerError, "The cluster has used up all producer ids.");
  }
  draft.Add(metadata::ProducerIdsRecord{request.broker, request.epoch, first + kProducerIdBlockSize});
  return AllocateProducerIdsResponse{first, kProducerIdBlockSize};
}

}  // namespace quorate::controller
