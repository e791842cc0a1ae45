#include "cluster/requests/broker_codec.h"

#include <google/protobuf/io/coded_stream.h>

#include <cstdint>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "cluster/requests/methods.h"
#include "cluster/requests/request_rules.h"
#include "cluster/requests/strict_parse.h"
#include "controller/workers.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/v1/broker.pb.h"

namespace quorate::requests {
namespace {

constexpr int kUnknownServerError = -1;

void UuidToWire(const Uuid& uuid, v1::WireId* out) {
  out->set_high(uuid.high());
  out->set_low(uuid.low());
}
Uuid UuidFromWire(const v1::WireId& id) { return Uuid(id.high(), id.low()); }

// On the wire, 0 means "no epoch", because an absent field reads as 0. A broker's epoch is the log offset of its
// registration. That offset is never 0, because the log begins with a record that the quorum itself writes.
int64_t EpochToWire(BrokerEpoch epoch) { return epoch == kNoBrokerEpoch ? 0 : epoch.value(); }
BrokerEpoch EpochFromWire(int64_t epoch) { return epoch <= 0 ? kNoBrokerEpoch : BrokerEpoch(epoch); }

absl::StatusOr<BrokerEndpoint> EndpointFromWire(const v1::BrokerListener& listener) {
  if (listener.port() > 65535 || listener.host().size() > limits::kHostNameBytesMax ||
      listener.name().size() > limits::kListenerNameBytesMax) {
    return Invalid(absl::StrCat("the listener '", listener.name().substr(0, limits::kListenerNameBytesMax),
                                "' has a name, host or port that is too large"));
  }
  if (listener.security_protocol() < 0 || listener.security_protocol() > 3) {
    return Invalid(absl::StrCat("the security protocol ", listener.security_protocol(), " doesn't exist (0 to 3)"));
  }
  BrokerEndpoint endpoint;
  endpoint.address = Endpoint{listener.name(), listener.host(), static_cast<uint16_t>(listener.port())};
  endpoint.security = static_cast<SecurityProtocol>(listener.security_protocol());
  return endpoint;
}

absl::Status CheckBrokerId(bool is_present, int32_t id) {
  if (!is_present || id < 0) return Invalid("broker_id must be given, and be 0 or more");
  return absl::OkStatus();
}

// Checks the sender's broker id and epoch.
template <typename Message>
absl::Status CheckSender(const Message& in) {
  if (absl::Status bad = CheckBrokerId(in.has_broker_id(), in.broker_id()); !bad.ok()) return bad;
  if (!in.has_broker_epoch() || in.broker_epoch() < 0) return Invalid("broker_epoch must be given, and be 0 or more");
  return absl::OkStatus();
}

bool FitsInt16(int32_t value) { return value >= INT16_MIN && value <= INT16_MAX; }

}  // namespace

// ---- Registration ----------------------------------------------------------------------------------

std::string EncodeRegistration(const controller::BrokerRegistrationRequest& registration) {
  v1::RegisterBrokerRequest out;
  out.set_broker_id(registration.broker.value());
  UuidToWire(registration.cluster.value(), out.mutable_cluster_id());
  UuidToWire(registration.incarnation.value(), out.mutable_incarnation_id());
  for (const BrokerEndpoint& endpoint : registration.endpoints) {
    v1::BrokerListener* listener = out.add_listeners();
    listener->set_name(endpoint.address.listener);
    listener->set_host(endpoint.address.host);
    listener->set_port(endpoint.address.port);
    listener->set_security_protocol(static_cast<int32_t>(endpoint.security));
  }
  for (const FeatureRange& feature : registration.features) {
    v1::SupportedFeature* supported = out.add_features();
    supported->set_name(feature.name);
    supported->set_min(feature.min);
    supported->set_max(feature.max);
  }
  for (const DirectoryId& directory : registration.log_dirs) UuidToWire(directory.value(), out.add_log_dirs());
  out.set_rack(registration.rack.value_or(""));
  if (registration.previous_epoch != kNoBrokerEpoch) out.set_previous_broker_epoch(registration.previous_epoch.value());
  return out.SerializeAsString();
}

absl::StatusOr<controller::BrokerRegistrationRequest> DecodeRegistration(absl::string_view bytes) {
  v1::RegisterBrokerRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckBrokerId(in.has_broker_id(), in.broker_id()); !bad.ok()) return bad;
  if (!in.has_cluster_id()) return Invalid("cluster_id must be given");
  if (!in.has_incarnation_id()) return Invalid("incarnation_id must be given");
  if (in.listeners_size() > static_cast<int>(limits::kEndpointsMax) ||
      in.features_size() > static_cast<int>(limits::kFeaturesMax) ||
      in.log_dirs_size() > static_cast<int>(limits::kLogDirsMax) || in.rack().size() > limits::kRackNameBytesMax) {
    return Invalid(absl::StrCat("a broker has at most ", limits::kEndpointsMax, " listeners, ", limits::kFeaturesMax,
                                " features, ", limits::kLogDirsMax, " directories and ", limits::kRackNameBytesMax,
                                " bytes of rack"));
  }
  controller::BrokerRegistrationRequest request;
  request.broker = NodeId(in.broker_id());
  request.cluster = ClusterId(UuidFromWire(in.cluster_id()));
  request.incarnation = IncarnationId(UuidFromWire(in.incarnation_id()));
  for (const v1::BrokerListener& listener : in.listeners()) {
    absl::StatusOr<BrokerEndpoint> endpoint = EndpointFromWire(listener);
    if (!endpoint.ok()) return endpoint.status();
    request.endpoints.push_back(*std::move(endpoint));
  }
  for (const v1::SupportedFeature& feature : in.features()) {
    if (!FitsInt16(feature.min()) || !FitsInt16(feature.max()) || feature.name().size() > limits::kTopicNameBytesMax) {
      return Invalid("a feature's levels must fit into 16 bits, and its name into 249 bytes");
    }
    request.features.push_back(
        {feature.name(), static_cast<int16_t>(feature.min()), static_cast<int16_t>(feature.max())});
  }
  for (const v1::WireId& directory : in.log_dirs()) request.log_dirs.push_back(DirectoryId(UuidFromWire(directory)));
  if (!in.rack().empty()) request.rack = in.rack();
  request.previous_epoch = EpochFromWire(in.previous_broker_epoch());
  return request;
}

std::string EncodeRegistered(const controller::BrokerRegistrationResponse& response) {
  v1::RegisterBrokerResponse out;
  out.set_broker_epoch(response.epoch.value());
  return out.SerializeAsString();
}

absl::StatusOr<controller::BrokerRegistrationResponse> DecodeRegistered(absl::string_view bytes) {
  v1::RegisterBrokerResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  if (!in.has_broker_epoch() || in.broker_epoch() < 0) return Invalid("the controller sent no broker epoch");
  return controller::BrokerRegistrationResponse{BrokerEpoch(in.broker_epoch())};
}

std::string EncodeAssignWorkerId(const controller::AssignWorkerIdRequest& request) {
  v1::AssignWorkerIdRequest out;
  UuidToWire(request.cluster.value(), out.mutable_cluster_id());
  return out.SerializeAsString();
}

absl::StatusOr<controller::AssignWorkerIdRequest> DecodeAssignWorkerId(absl::string_view bytes) {
  v1::AssignWorkerIdRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (!in.has_cluster_id()) return Invalid("cluster_id must be given");
  return controller::AssignWorkerIdRequest{ClusterId(UuidFromWire(in.cluster_id()))};
}

std::string EncodeAssignedWorkerId(const controller::AssignWorkerIdResponse& response) {
  v1::AssignWorkerIdResponse out;
  out.set_broker_id(response.id.value());
  return out.SerializeAsString();
}

absl::StatusOr<controller::AssignWorkerIdResponse> DecodeAssignedWorkerId(absl::string_view bytes) {
  v1::AssignWorkerIdResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckBrokerId(in.has_broker_id(), in.broker_id()); !bad.ok()) return bad;
  return controller::AssignWorkerIdResponse{NodeId(in.broker_id())};
}

// ---- Heartbeat -------------------------------------------------------------------------------------

std::string EncodeHeartbeat(const controller::BrokerHeartbeatRequest& heartbeat) {
  v1::BrokerHeartbeatRequest out;
  out.set_broker_id(heartbeat.broker.value());
  out.set_broker_epoch(heartbeat.epoch.value());
  out.set_metadata_end(heartbeat.current_metadata_offset.value() + 1);
  out.set_want_fence(heartbeat.want_fence);
  out.set_want_shutdown(heartbeat.want_shut_down);
  return out.SerializeAsString();
}

absl::StatusOr<controller::BrokerHeartbeatRequest> DecodeHeartbeat(absl::string_view bytes) {
  v1::BrokerHeartbeatRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckSender(in); !bad.ok()) return bad;
  if (!in.has_metadata_end() || in.metadata_end() < 0) return Invalid("metadata_end must be given, and be 0 or more");
  controller::BrokerHeartbeatRequest request;
  request.broker = NodeId(in.broker_id());
  request.epoch = BrokerEpoch(in.broker_epoch());
  request.current_metadata_offset = Offset(in.metadata_end() - 1);
  request.want_fence = in.want_fence();
  request.want_shut_down = in.want_shutdown();
  return request;
}

std::string EncodeHeartbeatReply(const controller::BrokerHeartbeatResponse& response) {
  v1::BrokerHeartbeatResponse out;
  out.set_is_caught_up(response.is_caught_up);
  out.set_is_fenced(response.is_fenced);
  out.set_should_shut_down(response.should_shut_down);
  return out.SerializeAsString();
}

absl::StatusOr<controller::BrokerHeartbeatResponse> DecodeHeartbeatReply(absl::string_view bytes) {
  v1::BrokerHeartbeatResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return controller::BrokerHeartbeatResponse{in.is_caught_up(), in.is_fenced(), in.should_shut_down()};
}

// ---- ISR changes -----------------------------------------------------------------------------------

std::string EncodeIsrChanges(const controller::AlterPartitionRequest& request) {
  v1::AlterPartitionRequest out;
  out.set_broker_id(request.broker.value());
  out.set_broker_epoch(request.epoch.value());
  for (const controller::AlterPartitionRequest::Partition& change : request.partitions) {
    v1::PartitionToAlter* partition = out.add_partitions();
    UuidToWire(change.id.topic.value(), partition->mutable_topic_id());
    partition->set_partition(change.id.partition);
    partition->set_leader_epoch(change.leader_epoch);
    partition->set_partition_epoch(change.partition_epoch);
    partition->set_leader_recovery_state(static_cast<int32_t>(change.recovery));
    for (const controller::IsrMember& member : change.new_isr) {
      v1::IsrMember* to = partition->add_isr();
      to->set_broker_id(member.broker.value());
      to->set_broker_epoch(EpochToWire(member.epoch));
    }
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterPartitionRequest> DecodeIsrChanges(absl::string_view bytes) {
  v1::AlterPartitionRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckSender(in); !bad.ok()) return bad;
  if (in.partitions_size() > static_cast<int>(limits::kRecordsPerOperationMax)) {
    return Invalid(absl::StrCat("one request changes at most ", limits::kRecordsPerOperationMax, " partitions, not ",
                                in.partitions_size()));
  }
  controller::AlterPartitionRequest request;
  request.broker = NodeId(in.broker_id());
  request.epoch = BrokerEpoch(in.broker_epoch());
  for (const v1::PartitionToAlter& partition : in.partitions()) {
    if (!partition.has_topic_id() || !partition.has_partition() || !partition.has_leader_epoch() ||
        !partition.has_partition_epoch()) {
      return Invalid("each partition needs topic_id, partition, leader_epoch and partition_epoch");
    }
    if (partition.leader_recovery_state() < 0 || partition.leader_recovery_state() > 1) {
      return Invalid(
          absl::StrCat("leader_recovery_state ", partition.leader_recovery_state(), " doesn't exist (0, 1)"));
    }
    controller::AlterPartitionRequest::Partition to;
    to.id = {TopicId(UuidFromWire(partition.topic_id())), partition.partition()};
    to.leader_epoch = partition.leader_epoch();
    to.partition_epoch = partition.partition_epoch();
    to.recovery = static_cast<LeaderRecoveryState>(partition.leader_recovery_state());
    for (const v1::IsrMember& member : partition.isr()) {
      if (absl::Status bad = CheckBrokerId(member.has_broker_id(), member.broker_id()); !bad.ok()) return bad;
      to.new_isr.push_back({NodeId(member.broker_id()), EpochFromWire(member.broker_epoch())});
    }
    request.partitions.push_back(std::move(to));
  }
  return request;
}

std::string EncodeIsrOutcomes(const controller::AlterPartitionResponse& response) {
  v1::AlterPartitionResponse out;
  out.set_controller_epoch(response.controller_epoch.value());
  for (const controller::AlterPartitionResponse::Partition& partition : response.partitions) {
    v1::AlteredPartition* to = out.add_partitions();
    UuidToWire(partition.id.topic.value(), to->mutable_topic_id());
    to->set_partition(partition.id.partition);
    if (!partition.status.ok()) {
      const int16_t error = KafkaErrorOf(partition.status);
      to->set_kafka_error(error == 0 ? kUnknownServerError : error);
      to->set_message(std::string(partition.status.message()));
      continue;
    }
    to->set_leader(partition.info.leader.value());
    to->set_leader_epoch(partition.info.leader_epoch);
    to->set_partition_epoch(partition.info.partition_epoch);
    for (const NodeId member : partition.info.isr) to->add_isr(member.value());
    to->set_leader_recovery_state(static_cast<int32_t>(partition.info.recovery));
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::AlterPartitionResponse> DecodeIsrOutcomes(absl::string_view bytes) {
  v1::AlterPartitionResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  controller::AlterPartitionResponse response;
  response.controller_epoch = Epoch(in.controller_epoch());
  for (const v1::AlteredPartition& partition : in.partitions()) {
    if (!FitsInt16(partition.kafka_error())) return Invalid("a Kafka error code must fit into 16 bits");
    controller::AlterPartitionResponse::Partition to;
    to.id = {TopicId(UuidFromWire(partition.topic_id())), partition.partition()};
    if (partition.kafka_error() != 0) {
      to.status = MakeKafkaError(static_cast<int16_t>(partition.kafka_error()), partition.message());
    } else {
      to.info.leader = NodeId(partition.leader());
      to.info.leader_epoch = partition.leader_epoch();
      to.info.partition_epoch = partition.partition_epoch();
      for (const int32_t member : partition.isr()) to.info.isr.push_back(NodeId(member));
      to.info.recovery = static_cast<LeaderRecoveryState>(partition.leader_recovery_state());
    }
    response.partitions.push_back(std::move(to));
  }
  return response;
}

// ---- Producer ids ----------------------------------------------------------------------------------

std::string EncodeAllocateIds(const controller::AllocateProducerIdsRequest& request) {
  v1::AllocateProducerIdsRequest out;
  out.set_broker_id(request.broker.value());
  out.set_broker_epoch(request.epoch.value());
  return out.SerializeAsString();
}

absl::StatusOr<controller::AllocateProducerIdsRequest> DecodeAllocateIds(absl::string_view bytes) {
  v1::AllocateProducerIdsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckSender(in); !bad.ok()) return bad;
  return controller::AllocateProducerIdsRequest{NodeId(in.broker_id()), BrokerEpoch(in.broker_epoch())};
}

std::string EncodeAllocatedIds(const controller::AllocateProducerIdsResponse& response) {
  v1::AllocateProducerIdsResponse out;
  out.set_first(response.first);
  out.set_count(response.count);
  return out.SerializeAsString();
}

absl::StatusOr<controller::AllocateProducerIdsResponse> DecodeAllocatedIds(absl::string_view bytes) {
  v1::AllocateProducerIdsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  if (!in.has_first() || in.first() < 0 || in.count() < 1) return Invalid("the controller sent no producer ids");
  return controller::AllocateProducerIdsResponse{in.first(), in.count()};
}

// ---- Reports of logs -------------------------------------------------------------------------------

std::string EncodeLogReport(const controller::ReportLogsRequest& request) {
  v1::ReportLogsRequest out;
  out.set_broker_id(request.broker.value());
  out.set_broker_epoch(request.epoch.value());
  v1::ReportLogsRequest::Partition* to = nullptr;
  const controller::ReportLogsRequest::Partition* last = nullptr;
  for (const controller::ReportLogsRequest::Partition& partition : request.partitions) {
    const bool continues = last != nullptr && last->log == partition.log && last->offline == partition.offline &&
                           last->doubt == partition.doubt &&
                           PartitionId{last->id.topic, last->id.partition + 1} == partition.id;
    last = &partition;
    if (continues) {
      to->add_next_leader_epochs(partition.leader_epoch);
      continue;
    }
    to = out.add_partitions();
    UuidToWire(partition.id.topic.value(), to->mutable_topic_id());
    to->set_partition(partition.id.partition);
    to->set_leader_epoch(partition.leader_epoch);
    to->set_last_epoch(partition.log.last_epoch);
    to->set_intact_end(partition.log.intact_end);
    to->set_end(partition.log.end);
    to->set_offline(partition.offline);
    to->set_doubt(static_cast<uint32_t>(partition.doubt));
  }
  return out.SerializeAsString();
}

absl::StatusOr<controller::ReportLogsRequest> DecodeLogReport(absl::string_view bytes) {
  v1::ReportLogsRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckSender(in); !bad.ok()) return bad;
  size_t count = 0;
  for (const auto& from : in.partitions()) count += 1 + static_cast<size_t>(from.next_leader_epochs_size());
  if (count > controller::kReportedLogsMax) {
    return Invalid(absl::StrCat("a report may have at most ", controller::kReportedLogsMax, " partitions"));
  }
  controller::ReportLogsRequest request{NodeId(in.broker_id()), BrokerEpoch(in.broker_epoch())};
  for (const v1::ReportLogsRequest::Partition& from : in.partitions()) {
    if (from.last_epoch() < -1 || from.intact_end() < 0 || from.intact_end() > from.end()) {
      return Invalid("last_epoch must be -1 or more, and intact_end between 0 and end");
    }
    if (from.doubt() > static_cast<uint32_t>(metadata::LogDoubt::kLost)) return Invalid("doubt must be 0 to 3");
    request.partitions.push_back({{TopicId(UuidFromWire(from.topic_id())), from.partition()},
                                  from.leader_epoch(),
                                  {from.last_epoch(), from.intact_end(), from.end()},
                                  from.offline(),
                                  static_cast<metadata::LogDoubt>(from.doubt())});
    for (const int32_t leader_epoch : from.next_leader_epochs()) {
      controller::ReportLogsRequest::Partition next = request.partitions.back();
      if (next.id.partition == INT32_MAX) return Invalid("next_leader_epochs reaches beyond the last partition");
      ++next.id.partition;
      next.leader_epoch = leader_epoch;
      request.partitions.push_back(next);
    }
  }
  return request;
}

std::string EncodeLogsReported(const controller::ReportLogsResponse&) {
  return v1::ReportLogsResponse().SerializeAsString();
}

absl::StatusOr<controller::ReportLogsResponse> DecodeLogsReported(absl::string_view bytes) {
  v1::ReportLogsResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return controller::ReportLogsResponse{};
}

// ---- A broker that is gone -------------------------------------------------------------------------

std::string EncodeBrokerGone(const controller::BrokerGoneRequest& request) {
  v1::BrokerGoneRequest out;
  out.set_broker_id(request.reporter.value());
  out.set_broker_epoch(request.reporter_epoch.value());
  out.set_gone_id(request.broker.value());
  out.set_gone_epoch(request.epoch.value());
  out.set_ago_ms(absl::ToInt64Milliseconds(request.ago));
  out.set_silent(request.silent);
  return out.SerializeAsString();
}

absl::StatusOr<controller::BrokerGoneRequest> DecodeBrokerGone(absl::string_view bytes) {
  v1::BrokerGoneRequest in;
  if (absl::Status parsed = ParseStrictly(bytes, &in); !parsed.ok()) return parsed;
  if (absl::Status bad = CheckSender(in); !bad.ok()) return bad;
  if (!in.has_gone_id() || in.gone_id() < 0 || !in.has_gone_epoch() || in.gone_epoch() < 0 || in.ago_ms() < 0) {
    return Invalid("gone_id and gone_epoch must be given; they and ago_ms must be 0 or more");
  }
  controller::BrokerGoneRequest request;
  request.reporter = NodeId(in.broker_id());
  request.reporter_epoch = BrokerEpoch(in.broker_epoch());
  request.broker = NodeId(in.gone_id());
  request.epoch = BrokerEpoch(in.gone_epoch());
  request.ago = absl::Milliseconds(in.ago_ms());
  request.silent = in.silent();
  return request;
}

std::string EncodeBrokerFenced(const controller::BrokerGoneResponse& response) {
  v1::BrokerGoneResponse out;
  out.set_fenced(response.fenced);
  return out.SerializeAsString();
}

absl::StatusOr<controller::BrokerGoneResponse> DecodeBrokerFenced(absl::string_view bytes) {
  v1::BrokerGoneResponse in;
  if (absl::Status parsed = ParseResponse(bytes, &in); !parsed.ok()) return parsed;
  return controller::BrokerGoneResponse{in.fenced()};
}

// ---- Rules -----------------------------------------------------------------------------------------

namespace {

// Adapts a decoder. A broker's request is never forwarded, so it has no `forwarded` field.
template <auto kDecode>
auto Unmarked(absl::string_view bytes, bool* forwarded) {
  *forwarded = false;
  return kDecode(bytes);
}

void NoteHeartbeat(ActiveController& active, const controller::BrokerHeartbeatRequest& heartbeat) {
  active.NoteContact(heartbeat);
}

}  // namespace

// Most retries are safe: a repeated registration is harmless, and a heartbeat only reports the current state. An ISR
// change carries epochs, so it can't apply twice.
void AddBrokerRequests(RequestTable* table) {
  using controller::Controller;
  constexpr ClusterPermission kOfABroker = OnCluster(AclOperation::kClusterAction);
  AddProtoRequest<controller::BrokerRegistrationRequest>(
      table,
      {kRegisterBroker, &EncodeRegistration, &Unmarked<&DecodeRegistration>, &Alone<&EncodeRegistered>,
       &DecodeRegistered},
      {.level = kQuorateVersionMin,
       .needs = kOfABroker,
       .decide = &Controller::RegisterBroker,
       .audit = nullptr,
       .repeatable = true,
       .flags = {.of_brokers = true}});
  AddProtoRequest<controller::BrokerHeartbeatRequest>(table,
                                                      {kBrokerHeartbeat, &EncodeHeartbeat, &Unmarked<&DecodeHeartbeat>,
                                                       &Alone<&EncodeHeartbeatReply>, &DecodeHeartbeatReply},
                                                      {.level = kQuorateVersionMin,
                                                       .needs = kOfABroker,
                                                       .decide = &Controller::Heartbeat,
                                                       .audit = nullptr,
                                                       .repeatable = true,
                                                       .on_arrival = &NoteHeartbeat,
                                                       .flags = {.of_brokers = true}});
  AddProtoRequest<controller::AlterPartitionRequest>(table,
                                                     {kAlterPartition, &EncodeIsrChanges, &Unmarked<&DecodeIsrChanges>,
                                                      &Alone<&EncodeIsrOutcomes>, &DecodeIsrOutcomes},
                                                     {.level = kQuorateVersionMin,
                                                      .needs = kOfABroker,
                                                      .decide = &Controller::AlterPartition,
                                                      .audit = nullptr,
                                                      .repeatable = true,
                                                      .flags = {.of_brokers = true}});
  // A retry may leave the first attempt's block of producer ids unused, which is harmless.
  AddProtoRequest<controller::AllocateProducerIdsRequest>(
      table,
      {kAllocateProducerIds, &EncodeAllocateIds, &Unmarked<&DecodeAllocateIds>, &Alone<&EncodeAllocatedIds>,
       &DecodeAllocatedIds},
      {.level = kQuorateVersionMin,
       .needs = kOfABroker,
       .decide = &Controller::AllocateProducerIds,
       .audit = nullptr,
       .repeatable = true,
       .flags = {.of_brokers = true}});
  AddProtoRequest<controller::AssignWorkerIdRequest>(
      table,
      {kAssignWorkerId, &EncodeAssignWorkerId, &Unmarked<&DecodeAssignWorkerId>, &Alone<&EncodeAssignedWorkerId>,
       &DecodeAssignedWorkerId},
      {.level = kQuorateVersionMin,
       .needs = kOfABroker,
       .decide = &controller::AssignWorkerId,
       .audit = nullptr,
       .repeatable = true,
       .flags = {.of_brokers = true}});
  AddProtoRequest<controller::ReportLogsRequest>(
      table,
      {kReportLogs, &EncodeLogReport, &Unmarked<&DecodeLogReport>, &Alone<&EncodeLogsReported>, &DecodeLogsReported},
      {.level = kQuorateVersionMin,
       .needs = kOfABroker,
       .decide = &Controller::ReportLogs,
       .audit = nullptr,
       .repeatable = true,
       .flags = {.of_brokers = true}});
  // BrokerGone isn't retried, because the reported broker may be running again by the time of the retry.
  AddProtoRequest<controller::BrokerGoneRequest>(
      table,
      {kBrokerGone, &EncodeBrokerGone, &Unmarked<&DecodeBrokerGone>, &Alone<&EncodeBrokerFenced>, &DecodeBrokerFenced},
      {.level = kQuorateVersionMin,
       .needs = kOfABroker,
       .decide = &Controller::BrokerGone,
       .audit = nullptr,
       .flags = {.of_brokers = true}});
}

// ---- Envelopes -----------------------------------------------------------------------------------------------

std::string EncodeEnvelope(const CallContext& client) {
  v1::Envelope out;
  out.mutable_client()->set_principal(client.principal);
  out.mutable_client()->set_address(client.client_address);
  out.mutable_client()->set_client_id(client.client_id);
  out.mutable_client()->set_is_node(client.as_node);
  return out.SerializeAsString();
}

absl::StatusOr<std::optional<CallContext>> TakeEnvelope(absl::string_view* bytes) {
  constexpr absl::string_view kTagOfClient = "\xfa\x7f";
  if (!absl::ConsumePrefix(bytes, kTagOfClient)) return std::optional<CallContext>();
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes->data()),
                                               static_cast<int>(std::min<size_t>(bytes->size(), INT32_MAX)));
  uint32_t length = 0;
  const bool has_length = input.ReadVarint32(&length);
  bytes->remove_prefix(static_cast<size_t>(input.CurrentPosition()));
  if (!has_length || length > bytes->size()) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the request's envelope ends early");
  }
  v1::Envelope::Client in;
  if (absl::Status parsed = ParseStrictly(bytes->substr(0, length), &in); !parsed.ok()) return parsed;
  bytes->remove_prefix(length);
  CallContext client;
  client.principal = in.principal();
  client.client_address = in.address();
  client.client_id = in.client_id();
  client.as_node = in.is_node();
  return std::optional<CallContext>(std::move(client));
}

}  // namespace quorate::requests
