// BrokerProbes detects a broker that hangs or is cut off. It runs a periodic "check", which sends a small request (a
// "probe") to a few other brokers (the "targets"). A target's "silence" is the time since its last response. A target
// becomes "suspected" when its silence reaches the failure-detection timeout. This broker is "isolated" when neither
// its targets nor the controller respond.

#include "cluster/reports/broker_probes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "config/option_fields.h"
#include "wire/messages/log_offsets.h"

namespace quorate::node {
namespace {

// Each broker probes up to this many targets, and is probed by as many brokers. The controller needs reports from only
// two brokers. So a failure is detected even if two of the four probing brokers have failed too.
constexpr size_t kProbeTargetsMax = 4;
// The timeout for reporting a silent target to the controller. It is short, because the controller may hang too.
constexpr absl::Duration kSilenceReportTimeout = absl::Milliseconds(500);
// A request on a new connection takes seven round trips with TLS and a SCRAM login. One more is the margin.
constexpr int kConnectRoundTrips = 8;
constexpr absl::Duration kRoundTripMax = absl::Milliseconds(300);    // assumed until a target has responded
constexpr absl::Duration kRoundTripRiseMax = absl::Milliseconds(1);  // per probe, so that a hiccup doesn't count
constexpr absl::Duration kSilenceLogInterval = absl::Seconds(30);
constexpr absl::Duration kShortLagTimeMax = absl::Seconds(5);
// This broker considers itself isolated once this many consecutive checks have found all targets silent. The first such
// check reports the targets to the controller. If the controller responds before the second check, this broker isn't
// isolated, and the count starts again.
constexpr int kLonelyChecksUntilIsolated = 2;

}  // namespace

partition::SilenceBounds SilenceBoundsOf(const NodeOptions& options) {
  return {absl::Milliseconds(config::BrokerNumber(options.properties, "quorate.broker.silence.min.ms")),
          absl::Milliseconds(config::BrokerNumber(options.properties, "quorate.broker.silence.max.ms"))};
}

BrokerProbes::BrokerProbes(Parts parts) : parts_(std::move(parts)) {}

void BrokerProbes::SetBrokerEpoch(BrokerEpoch epoch) {
  const MutexLock lock(mutex_);
  epoch_ = epoch;
  if (!scheduled_ && !stopped_ && epoch != kNoBrokerEpoch) ScheduleCheck(parts_.clock->Now());
}

void BrokerProbes::Stop() {
  const MutexLock lock(mutex_);
  stopped_ = true;
}

void BrokerProbes::ScheduleCheck(Instant now) {
  scheduled_ = true;
  const Instant due = now + parts_.bounds.check_interval();
  parts_.executor->PostAt(due, [weak = weak_from_this(), due] {
    if (const auto self = weak.lock()) self->Check(due);
  });
}

std::vector<const BrokerInfo*> BrokerProbes::ChooseTargets(const MetadataImage& image) const {
  std::vector<const BrokerInfo*> others;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (broker.id != parts_.self && broker.active()) others.push_back(image.FindBroker(broker.id));
    return true;
  });
  if (others.size() < 2) return {};  // The controller needs reports from two brokers.
  std::sort(others.begin(), others.end(), [this](const BrokerInfo* a, const BrokerInfo* b) {
    return std::pair(a->id < parts_.self, a->id) < std::pair(b->id < parts_.self, b->id);
  });
  others.resize(std::min(others.size(), kProbeTargetsMax));
  return others;
}

// Any probe may have to open a connection, which between continents takes longer than the shortest timeout.
absl::Duration BrokerProbes::TimeoutOf(const Target& target, Instant now) const {
  const absl::Duration connecting = kConnectRoundTrips * target.round_trip.value_or(kRoundTripMax);
  return std::max(target.timeout.Get(now, parts_.bounds), std::min(connecting, parts_.bounds.max));
}

// Returns true if this broker needn't report the suspected target `broker`. Two conditions must hold:
// * The target's own probes still arrive here. So the target is alive, although this broker can't fetch from it.
// * replica.lag.time.max.ms is short. After that time, the target removes this broker from the ISRs of the partitions
//   that it leads, as in Kafka. The problem thus soon ends without a report.
// If a target hangs or is fully cut off, no probes arrive from it. Such a target is therefore always reported.
bool BrokerProbes::IsLeftToLagTimeout(NodeId broker, Instant now) const {
  return parts_.lag_time_max <= kShortLagTimeMax &&
         parts_.contact->SinceProbe(broker, now) < 4 * parts_.bounds.check_interval();
}

// Returns false if this broker's disk hangs. Each broker checks its own disk, because other brokers can miss the
// problem. A partition's leader notices a follower's hung disk only if the follower has records to write there.
// If the hung disk holds only the follower's metadata log, the follower stops applying metadata, but the leader never
// notices.
bool BrokerProbes::CheckOwnDisk(bool has_probe_targets) {
  const absl::Duration write_age = has_probe_targets ? parts_.write_age() : absl::ZeroDuration();
  const bool hangs = write_age > parts_.bounds.max;
  // Redirect clients only if another broker is healthy. If all disks hang at once, no broker can take over. A broker
  // stops sending probes once its disk has hung for bounds.max. So if a probe arrives after this broker's disk has hung
  // for much longer than bounds.max, the probe's sender is healthy.
  const absl::Duration last_probe = write_age - parts_.contact->SinceAnyProbe(parts_.clock->Now());
  parts_.contact->SetRedirectsClients(hangs && last_probe > parts_.bounds.max * 3 / 2);
  if (parts_.contact->SetDiskHangs(hangs) && hangs && parts_.log_sink != nullptr) {
    parts_.log_sink->Write(LogLevel::kError, "broker",
                           "event=disk_hangs effect=\"the other brokers take over this broker's partitions\"");
  }
  return !hangs;
}

void BrokerProbes::Check(Instant due) {
  const MetadataImagePtr image = parts_.requests->Image();
  std::vector<const BrokerInfo*> chosen = ChooseTargets(*image);
  // Call CheckOwnDisk before taking `mutex_`, because CheckOwnDisk calls into the Raft engine's serial executor.
  if (!CheckOwnDisk(!chosen.empty())) chosen.clear();
  RelockableLock lock(mutex_);
  scheduled_ = false;
  if (stopped_ || epoch_ == kNoBrokerEpoch) return parts_.contact->SetIsolated(false);
  const Instant now = parts_.clock->Now();
  ScheduleCheck(now);
  // Raise the failure-detection timeout if this check runs late. A late check means that this process was paused, and a
  // pause can make healthy targets seem silent. Cap the increase, so that one long pause doesn't delay the detection of
  // later failures.
  own_timeout_.Observe(now, std::min(now - due, own_timeout_.Get(now, parts_.bounds) / 2));
  std::erase_if(targets_, [&](const auto& target) {
    return std::none_of(chosen.begin(), chosen.end(), [&](const BrokerInfo* broker) {
      return broker->id == target.first && broker->epoch == target.second.epoch;
    });
  });
  std::vector<const BrokerInfo*> to_probe;
  std::vector<const BrokerInfo*> to_report;
  std::vector<NodeId> to_log;
  size_t silent = 0;
  std::optional<absl::Duration> farthest;
  for (const BrokerInfo* broker : chosen) {
    Target& target = targets_[broker->id];
    target.epoch = broker->epoch;
    farthest = std::max(farthest, target.round_trip);
    if (target.silence >= std::max(TimeoutOf(target, now), own_timeout_.Get(now, parts_.bounds))) {
      target.suspected = true;
    }
    target.silence += parts_.bounds.check_interval();
    if (!std::exchange(target.probing, true)) to_probe.push_back(broker);
    if (!target.suspected || IsLeftToLagTimeout(broker->id, now)) continue;
    ++silent;
    if (!std::exchange(target.reporting, true)) to_report.push_back(broker);
    if (now < target.log_again_at) continue;
    target.log_again_at = now + kSilenceLogInterval;
    to_log.push_back(broker->id);
  }
  // One response is enough to end the assumption, or a silent target would slow its own detection on a short link.
  parts_.contact->SetRoundTrip(farthest.value_or(chosen.empty() ? absl::ZeroDuration() : kRoundTripMax));
  const bool is_lonely = silent > 0 && silent == chosen.size();
  lonely_checks_ = is_lonely ? std::min(lonely_checks_ + 1, kLonelyChecksUntilIsolated) : 0;
  parts_.contact->SetIsolated(lonely_checks_ == kLonelyChecksUntilIsolated);
  const BrokerEpoch own_epoch = epoch_;
  lock.Unlock();
  for (const NodeId id : to_log) {
    if (parts_.log_sink == nullptr) break;
    parts_.log_sink->Write(LogLevel::kWarning, "broker", absl::StrCat("event=broker_silent broker=", id.value()));
  }
  for (const BrokerInfo* broker : to_report) SendReport(*broker, own_epoch);
  for (const BrokerInfo* broker : to_probe) SendProbe(*broker);
}

void BrokerProbes::SendProbe(const BrokerInfo& broker) {
  auto request = std::make_shared<wire::ListOffsetsRequest>();
  request->replica_id = parts_.self.value();
  parts_.channel->Probe(broker.id, std::move(request), parts_.bounds.max,
                        [weak = weak_from_this(), id = broker.id, sent_at = parts_.clock->Now()](const auto& response) {
                          if (const auto self = weak.lock()) self->OnProbed(id, sent_at, response.ok());
                        });
}

void BrokerProbes::OnProbed(NodeId broker, Instant sent_at, bool responded) {
  const MutexLock lock(mutex_);
  const auto found = targets_.find(broker);
  if (stopped_ || found == targets_.end()) return;
  Target& target = found->second;
  target.probing = false;
  if (!responded) return;
  const Instant now = parts_.clock->Now();
  // Ignore a suspected target's response if it took longer than the timeout. The target stays suspected, and its
  // timeout doesn't grow.
  if (target.suspected && now - sent_at > TimeoutOf(target, now)) return;
  target.round_trip =
      std::min({now - sent_at, target.round_trip.value_or(kRoundTripMax) + kRoundTripRiseMax, kRoundTripMax});
  target.timeout.Observe(now, std::min(now - sent_at, parts_.bounds.min / 2));
  target.silence = absl::ZeroDuration();
  target.suspected = false;
}

void BrokerProbes::SendReport(const BrokerInfo& broker, BrokerEpoch own_epoch) {
  controller::BrokerGoneRequest request;
  request.reporter = parts_.self;
  request.reporter_epoch = own_epoch;
  request.broker = broker.id;
  request.epoch = broker.epoch;
  request.silent = true;
  CallContext context;
  context.as_node = true;
  context.deadline =
      parts_.clock->Now() + std::max(kSilenceReportTimeout, kConnectRoundTrips * parts_.contact->round_trip());
  parts_.requests->Call(
      request, context,
      [weak = weak_from_this(), id = broker.id](const absl::StatusOr<controller::BrokerGoneResponse>& response) {
        const auto self = weak.lock();
        if (self == nullptr) return;
        const MutexLock lock(self->mutex_);
        if (response.ok()) self->lonely_checks_ = 0;
        if (const auto found = self->targets_.find(id); found != self->targets_.end()) found->second.reporting = false;
      });
}

}  // namespace quorate::node
