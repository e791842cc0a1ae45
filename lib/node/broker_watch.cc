#include "node/broker_watch.h"

#include "quorate/status.h"

namespace quorate::node {
namespace {

// The active controller may be the one that died. A report that broke off is repeated at once, with its age, and then
// waits for the next controller.
constexpr int kReportRepeatsMax = 2;
// After other failures, the broker's port is probed again before the next report.
constexpr absl::Duration kReportAgain = absl::Milliseconds(50);

}  // namespace

std::shared_ptr<BrokerWatch> BrokerWatch::Make(NodeId self, absl::Duration session_timeout, Clock* clock,
                                               requests::Requests* requests) {
  return std::shared_ptr<BrokerWatch>(new BrokerWatch(self, session_timeout, clock, requests));
}

BrokerWatch::BrokerWatch(NodeId self, absl::Duration session_timeout, Clock* clock, requests::Requests* requests)
    : self_(self), session_timeout_(session_timeout), clock_(clock), requests_(requests) {}

void BrokerWatch::SetClient(kafka::ReplicaClient* client) {
  const std::lock_guard<std::mutex> lock(mutex_);
  client_ = client;
}

void BrokerWatch::Watch(NodeId broker, absl::Duration after) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (client_ != nullptr) client_->Watch(broker, after);
}

void BrokerWatch::OnMetadata(const MetadataImagePtr& image, const MetadataDelta& delta) {
  const auto look_at = [this](const BrokerInfo& broker) {
    if (broker.id != self_ && broker.active()) Watch(broker.id, absl::ZeroDuration());
    return true;
  };
  if (delta.everything) {
    image->ForEachBroker(look_at);
    return;
  }
  for (const NodeId id : delta.brokers) {
    if (const BrokerInfo* broker = image->FindBroker(id); broker != nullptr) look_at(*broker);
  }
}

void BrokerWatch::OnFormerLifeInTheWay() {
  const MetadataImagePtr image = requests_->Image();
  const BrokerInfo* former = image->FindBroker(self_);
  if (former == nullptr) return;
  epoch_ = former->epoch.value();
  const std::lock_guard<std::mutex> lock(mutex_);
  if (client_ == nullptr) return;
  image->ForEachBroker([this](const BrokerInfo& broker) {
    if (broker.id != self_ && broker.active()) client_->Look(broker.id);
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
