#include "node/forwarding_channel.h"

#include <string>
#include <utility>

#include "quorate/kafka_errors.h"
#include "quorate/status.h"

namespace quorate::node {
namespace {

// What the broker room hears of an answer that arrived.
template <typename To, typename From>
requests::Done<From> Translated(broker::ChannelDone<To> done, To (*translate)(const From&)) {
  return [done = std::move(done), translate](absl::StatusOr<From> answer) mutable {
    if (answer.ok()) {
      std::move(done)(translate(*answer));
    } else {
      std::move(done)(answer.status());
    }
  };
}

broker::IsrChangeReply Outcomes(const controller::AlterPartitionResponse& response) {
  broker::IsrChangeReply reply;
  for (const controller::AlterPartitionResponse::Partition& partition : response.partitions) {
    int16_t error = KafkaErrorOf(partition.status);
    if (error == 0 && !partition.status.ok()) error = kafka_errors::kUnknownServerError;
    reply.outcomes.push_back({partition.id, error, std::string(partition.status.message())});
  }
  return reply;
}

}  // namespace

void ForwardingChannel::Register(broker::Registration registration, absl::Duration timeout,
                                 broker::ChannelDone<BrokerEpoch> done) {
  controller::BrokerRegistrationRequest request;
  request.broker = registration.broker;
  request.cluster = registration.cluster_id;
  request.incarnation = registration.incarnation;
  request.endpoints = std::move(registration.endpoints);
  request.features = std::move(registration.features);
  request.log_dirs = std::move(registration.log_dirs);
  request.rack = std::move(registration.rack);
  request.previous_epoch = registration.previous_epoch;
  requests_->CallWithin(timeout, std::move(request),
                        Translated<BrokerEpoch, controller::BrokerRegistrationResponse>(
                            std::move(done), [](const auto& response) { return response.epoch; }));
}

void ForwardingChannel::SendHeartbeat(broker::Heartbeat heartbeat, absl::Duration timeout,
                                      broker::ChannelDone<broker::HeartbeatReply> done) {
  controller::BrokerHeartbeatRequest request;
  request.broker = heartbeat.broker;
  request.epoch = heartbeat.epoch;
  request.current_metadata_offset = Offset(heartbeat.metadata_end.value() - 1);
  request.want_fence = heartbeat.want_fence;
  request.want_shut_down = heartbeat.want_shutdown;
  requests_->CallWithin(
      timeout, request,
      Translated<broker::HeartbeatReply, controller::BrokerHeartbeatResponse>(
          std::move(done), [](const auto& response) {
            return broker::HeartbeatReply{response.is_caught_up, response.is_fenced, response.should_shut_down};
          }));
}

void ForwardingChannel::AlterPartition(broker::IsrChangeRequest request, absl::Duration timeout,
                                       broker::ChannelDone<broker::IsrChangeReply> done) {
  controller::AlterPartitionRequest change;
  change.broker = request.broker;
  change.epoch = request.epoch;
  for (const broker::IsrChange& partition : request.changes) {
    controller::AlterPartitionRequest::Partition& to = change.partitions.emplace_back();
    to.id = partition.id;
    to.leader_epoch = partition.leader_epoch;
    to.partition_epoch = partition.partition_epoch;
    to.recovery = partition.recovery;
    for (const broker::IsrChange::Member& member : partition.isr) to.new_isr.push_back({member.broker, member.epoch});
  }
  requests_->CallWithin(
      timeout, std::move(change),
      Translated<broker::IsrChangeReply, controller::AlterPartitionResponse>(std::move(done), &Outcomes));
}

}  // namespace quorate::node
