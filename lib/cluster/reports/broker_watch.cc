#include "cluster/reports/broker_watch.h"

#include "quorate/status.h"

namespace quorate::node {
namespace {

// BrokerWatch resends a report at once if the controller is unreachable, up to this many times. This case is common,
// because the dead broker may have been the active controller. The resent report waits until a new controller is
// elected.
constexpr int kReportRepeatsMax = 2;
// If a report fails and isn't resent at once, BrokerWatch waits this long. It then tries to connect to the dead broker
// again. If the connection is still refused, it sends a new report.
constexpr absl::Duration kReportAgain = absl::Milliseconds(50);

}  // namespace

std::shared_ptr<BrokerWatch> BrokerWatch::Make(NodeId self, absl::Duration session_timeout, Clock* clock,
                                               requests::Requests* requests) {
  return std::shared_ptr<BrokerWatch>(new BrokerWatch(self, session_timeout, clock, requests));
}

BrokerWatch::BrokerWatch(NodeId self, absl::Duration session_timeout, Clock* clock, requests::Requests* requests)
    : self_(self), session_timeout_(session_timeout), clock_(clock), requests_(requests) {}

void BrokerWatch::SetClient(kafka::ReplicaClient* client) {
  const MutexLock lock(mutex_);
  client_ = client;
}

void BrokerWatch::Watch(NodeId broker, absl::Duration after) {
  const MutexLock lock(mutex_);
  if (client_ != nullptr) client_->Watch(broker, after);
}

void BrokerWatch::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const auto watch = [this](const BrokerInfo& broker) {
    if (broker.id != self_ && broker.active()) Watch(broker.id, absl::ZeroDuration());
    return true;
  };
  if (delta.everything) {
    image->ForEachBroker(watch);
    return;
  }
  for (const NodeId id : delta.brokers) {
    if (const BrokerInfo* broker = image->FindBroker(id); broker != nullptr) watch(*broker);
  }
}

void BrokerWatch::OnDuplicateRegistration() {
  const MetadataImagePtr image = requests_->Image();
  const BrokerInfo* former = image->FindBroker(self_);
  if (former == nullptr) return;
  epoch_ = former->epoch.value();
  const MutexLock lock(mutex_);
  if (client_ == nullptr) return;
  image->ForEachBroker([this](const BrokerInfo& broker) {
    mutex_.AssertHeld();
    if (broker.id != self_ && broker.active()) client_->CheckAlive(broker.id);
    return true;
  });
}

void BrokerWatch::OnGone(NodeId broker) {
  const MetadataImagePtr image = requests_->Image();
  const BrokerInfo* known = image->FindBroker(broker);
  if (known == nullptr || known->fenced) return;
  controller::BrokerGoneRequest request;
  request.reporter = self_;
  request.reporter_epoch = BrokerEpoch(epoch_.load());
  request.broker = broker;
  request.epoch = known->epoch;
  Report(request, clock_->Now(), 0);
}

void BrokerWatch::Report(controller::BrokerGoneRequest request, Instant refused_at, int repeats) {
  request.ago = clock_->Now() - refused_at;
  CallContext context;
  context.as_node = true;
  context.deadline = refused_at + session_timeout_;
  requests_->Call(request, context,
                  [weak = weak_from_this(), request, refused_at,
                   repeats](const absl::StatusOr<controller::BrokerGoneResponse>& response) {
                    const auto self = weak.lock();
                    if (self == nullptr || (response.ok() && response->fenced)) return;
                    if (response.ok()) return self->Watch(request.broker, self->session_timeout_ / 3);
                    if (ReasonOf(response.status()) == Reason::kUnreachable && repeats < kReportRepeatsMax) {
                      return self->Report(request, refused_at, repeats + 1);
                    }
                    self->Watch(request.broker, kReportAgain);
                  });
}

}  // namespace quorate::node
