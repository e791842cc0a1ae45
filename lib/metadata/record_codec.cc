#include "metadata/record_codec.h"

#include <cmath>
#include <limits>
#include <optional>
#include <type_traits>
#include <utility>

#include "absl/strings/str_cat.h"
#include "metadata/partition_codec.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/v1/records.pb.h"

namespace quorate::metadata {
namespace {

absl::Status Malformed(absl::string_view what) {
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("A metadata record can't be read: ", what, "."));
}

void Put(const Uuid& from, v1::UuidValue* to) {
  to->set_high(from.high());
  to->set_low(from.low());
}
Uuid Take(const v1::UuidValue& from) { return Uuid(from.high(), from.low()); }

template <typename Repeated>
void PutReplicas(const ReplicaList& from, Repeated* to) {
  to->Reserve(static_cast<int>(from.size()));
  for (NodeId id : from) to->Add(id.value());
}
template <typename Repeated>
absl::Status TakeReplicas(const Repeated& from, ReplicaList* to) {
  if (from.size() > static_cast<int>(limits::kReplicasMax)) {
    return Malformed(absl::StrCat(from.size(), " replicas, where at most ", limits::kReplicasMax, " are allowed"));
  }
  for (int32_t id : from) {
    if (id < 0) return Malformed(absl::StrCat("replica ", id, ", where a node id is 0 or more"));
    to->push_back(NodeId(id));
  }
  return absl::OkStatus();
}

absl::Status TakeNode(int32_t from, NodeId* to) {
  if (from < 0) return Malformed(absl::StrCat("broker id ", from, ", where a node id is 0 or more"));
  *to = NodeId(from);
  return absl::OkStatus();
}
absl::Status TakeLeader(int32_t from, NodeId* to) {
  if (from < -1) return Malformed(absl::StrCat("leader ", from, ", where a node id or -1 is allowed"));
  *to = NodeId(from);
  return absl::OkStatus();
}
absl::Status TakeLevel(int32_t from, int16_t* to) {
  if (from < 0 || from > std::numeric_limits<int16_t>::max()) {
    return Malformed(absl::StrCat("feature level ", from, ", where 0 to 32767 is allowed"));
  }
  *to = static_cast<int16_t>(from);
  return absl::OkStatus();
}
absl::Status TakeRecovery(int32_t from, LeaderRecoveryState* to) {
  if (from != 0 && from != 1)
    return Malformed(absl::StrCat("leader recovery state ", from, ", where 0 or 1 is allowed"));
  *to = static_cast<LeaderRecoveryState>(from);
  return absl::OkStatus();
}

// One pair of functions for each type of record.

void ToProto(const RegisterBrokerRecord& record, v1::Record* out) {
  const BrokerInfo& broker = record.broker;
  v1::RegisterBrokerRecord* to = out->mutable_register_broker();
  to->set_broker_id(broker.id.value());
  to->set_broker_epoch(broker.epoch.value());
  Put(broker.incarnation.value(), to->mutable_incarnation());
  for (const BrokerEndpoint& endpoint : broker.endpoints) {
    v1::BrokerEndpoint* e = to->add_endpoints();
    e->set_listener(endpoint.address.listener);
    e->set_host(endpoint.address.host);
    e->set_port(endpoint.address.port);
    e->set_security_protocol(static_cast<int32_t>(endpoint.security));
  }
  for (const FeatureRange& feature : broker.features) {
    v1::FeatureRange* f = to->add_features();
    f->set_name(feature.name);
    f->set_min(feature.min);
    f->set_max(feature.max);
  }
  for (const DirectoryId& directory : broker.log_dirs) Put(directory.value(), to->add_log_dirs());
  if (broker.rack) to->set_rack(*broker.rack);
  to->set_fenced(broker.fenced);
  to->set_in_controlled_shutdown(broker.in_controlled_shutdown);
}

absl::StatusOr<Record> FromProto(const v1::RegisterBrokerRecord& from) {
  RegisterBrokerRecord record;
  BrokerInfo& broker = record.broker;
  if (absl::Status s = TakeNode(from.broker_id(), &broker.id); !s.ok()) return s;
  broker.epoch = BrokerEpoch(from.broker_epoch());
  broker.incarnation = IncarnationId(Take(from.incarnation()));
  for (const v1::BrokerEndpoint& e : from.endpoints()) {
    if (e.port() > std::numeric_limits<uint16_t>::max()) return Malformed(absl::StrCat("port ", e.port()));
    if (e.security_protocol() < 0 || e.security_protocol() > 3) {
      return Malformed(absl::StrCat("security protocol ", e.security_protocol(), ", where 0 to 3 is allowed"));
    }
    broker.endpoints.push_back({{e.listener(), e.host(), static_cast<uint16_t>(e.port())},
                                static_cast<SecurityProtocol>(e.security_protocol())});
  }
  for (const v1::FeatureRange& f : from.features()) {
    FeatureRange range{f.name()};
    if (absl::Status s = TakeLevel(f.min(), &range.min); !s.ok()) return s;
    if (absl::Status s = TakeLevel(f.max(), &range.max); !s.ok()) return s;
    broker.features.push_back(std::move(range));
  }
  for (const v1::UuidValue& directory : from.log_dirs()) broker.log_dirs.emplace_back(Take(directory));
  if (from.has_rack()) broker.rack = from.rack();
  broker.fenced = from.fenced();
  broker.in_controlled_shutdown = from.in_controlled_shutdown();
  return record;
}

void ToProto(const UnregisterBrokerRecord& record, v1::Record* out) {
  out->mutable_unregister_broker()->set_broker_id(record.broker.value());
  out->mutable_unregister_broker()->set_broker_epoch(record.epoch.value());
}

absl::StatusOr<Record> FromProto(const v1::UnregisterBrokerRecord& from) {
  UnregisterBrokerRecord record;
  if (absl::Status s = TakeNode(from.broker_id(), &record.broker); !s.ok()) return s;
  record.epoch = BrokerEpoch(from.broker_epoch());
  return record;
}

void ToProto(const BrokerRegistrationChangeRecord& record, v1::Record* out) {
  v1::BrokerRegistrationChangeRecord* to = out->mutable_broker_registration_change();
  to->set_broker_id(record.broker.value());
  to->set_broker_epoch(record.epoch.value());
  if (record.fenced) to->set_fenced(*record.fenced);
  if (record.in_controlled_shutdown) to->set_in_controlled_shutdown(*record.in_controlled_shutdown);
}

absl::StatusOr<Record> FromProto(const v1::BrokerRegistrationChangeRecord& from) {
  BrokerRegistrationChangeRecord record;
  if (absl::Status s = TakeNode(from.broker_id(), &record.broker); !s.ok()) return s;
  record.epoch = BrokerEpoch(from.broker_epoch());
  if (from.has_fenced()) record.fenced = from.fenced();
  if (from.has_in_controlled_shutdown()) record.in_controlled_shutdown = from.in_controlled_shutdown();
  return record;
}

void ToProto(const TopicRecord& record, v1::Record* out) {
  Put(record.id.value(), out->mutable_topic()->mutable_topic_id());
  out->mutable_topic()->set_name(record.name);
  out->mutable_topic()->set_factor(static_cast<int32_t>(record.factor));
}

absl::Status CheckFactorChoice(int32_t choice, FactorChoice least) {
  if (choice >= static_cast<int32_t>(least) && choice <= static_cast<int32_t>(FactorChoice::kOperator))
    return absl::OkStatus();
  return Malformed(absl::StrCat("the choice ", choice, " of a replication factor"));
}

absl::StatusOr<Record> FromProto(const v1::TopicRecord& from) {
  if (from.name().size() > limits::kTopicNameBytesMax) {
    return Malformed(absl::StrCat("a topic name of ", from.name().size(), " bytes"));
  }
  if (absl::Status s = CheckFactorChoice(from.factor(), FactorChoice::kUnknown); !s.ok()) return s;
  return TopicRecord{TopicId(Take(from.topic_id())), from.name(), static_cast<FactorChoice>(from.factor())};
}

void ToProto(const FactorRecord& record, v1::Record* out) {
  Put(record.topic.value(), out->mutable_factor()->mutable_topic_id());
  out->mutable_factor()->set_factor(static_cast<int32_t>(record.factor));
}

absl::StatusOr<Record> FromProto(const v1::FactorRecord& from) {
  if (absl::Status s = CheckFactorChoice(from.factor(), FactorChoice::kCluster); !s.ok()) return s;
  return FactorRecord{TopicId(Take(from.topic_id())), static_cast<FactorChoice>(from.factor())};
}

void ToProto(const RemoveTopicRecord& record, v1::Record* out) {
  Put(record.id.value(), out->mutable_remove_topic()->mutable_topic_id());
}

absl::StatusOr<Record> FromProto(const v1::RemoveTopicRecord& from) {
  return RemoveTopicRecord{TopicId(Take(from.topic_id()))};
}

void ToProto(const PartitionRecord& record, v1::Record* out) {
  v1::PartitionRecord* to = out->mutable_partition();
  Put(record.id.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition);
  PutReplicas(record.info.replicas, to->mutable_replicas());
  PutReplicas(record.info.isr, to->mutable_isr());
  to->set_leader(record.info.leader.value());
  to->set_leader_epoch(record.info.leader_epoch);
  to->set_partition_epoch(record.info.partition_epoch);
  to->set_leader_recovery_state(static_cast<int32_t>(record.info.recovery));
  PutReplicas(record.info.elr, to->mutable_eligible_leader_replicas());
  PutReplicas(record.info.adding_replicas, to->mutable_adding_replicas());
  PutReplicas(record.info.removing_replicas, to->mutable_removing_replicas());
  if (record.info.lossy_leader_epoch != -1) to->set_lossy_leader_epoch(record.info.lossy_leader_epoch);
}

absl::StatusOr<Record> FromProto(const v1::PartitionRecord& from) {
  PartitionRecord record;
  record.id = {TopicId(Take(from.topic_id())), from.partition()};
  if (absl::Status s = TakeReplicas(from.replicas(), &record.info.replicas); !s.ok()) return s;
  if (absl::Status s = TakeReplicas(from.isr(), &record.info.isr); !s.ok()) return s;
  if (absl::Status s = TakeLeader(from.leader(), &record.info.leader); !s.ok()) return s;
  if (absl::Status s = TakeRecovery(from.leader_recovery_state(), &record.info.recovery); !s.ok()) return s;
  if (absl::Status s = TakeReplicas(from.eligible_leader_replicas(), &record.info.elr); !s.ok()) return s;
  if (absl::Status s = TakeReplicas(from.adding_replicas(), &record.info.adding_replicas); !s.ok()) return s;
  if (absl::Status s = TakeReplicas(from.removing_replicas(), &record.info.removing_replicas); !s.ok()) return s;
  if (from.has_lossy_leader_epoch()) record.info.lossy_leader_epoch = from.lossy_leader_epoch();
  record.info.leader_epoch = from.leader_epoch();
  record.info.partition_epoch = from.partition_epoch();
  return record;
}

void ToProto(const PartitionChangeRecord& record, v1::Record* out) {
  v1::PartitionChangeRecord* to = out->mutable_partition_change();
  Put(record.id.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition);
  if (record.isr) PutReplicas(*record.isr, to->mutable_isr()->mutable_ids());
  if (record.leader) to->set_leader(record.leader->value());
  if (record.replicas) PutReplicas(*record.replicas, to->mutable_replicas()->mutable_ids());
  if (record.recovery) to->set_leader_recovery_state(static_cast<int32_t>(*record.recovery));
  if (record.elr) PutReplicas(*record.elr, to->mutable_eligible_leader_replicas()->mutable_ids());
  if (record.adding_replicas) PutReplicas(*record.adding_replicas, to->mutable_adding_replicas()->mutable_ids());
  if (record.removing_replicas) PutReplicas(*record.removing_replicas, to->mutable_removing_replicas()->mutable_ids());
  if (record.lossy_leader_epoch) to->set_lossy_leader_epoch(*record.lossy_leader_epoch);
}

absl::StatusOr<Record> FromProto(const v1::PartitionChangeRecord& from) {
  PartitionChangeRecord record;
  record.id = {TopicId(Take(from.topic_id())), from.partition()};
  if (from.has_isr()) {
    if (absl::Status s = TakeReplicas(from.isr().ids(), &record.isr.emplace()); !s.ok()) return s;
  }
  if (from.has_leader()) {
    if (absl::Status s = TakeLeader(from.leader(), &record.leader.emplace()); !s.ok()) return s;
  }
  if (from.has_replicas()) {
    if (absl::Status s = TakeReplicas(from.replicas().ids(), &record.replicas.emplace()); !s.ok()) return s;
  }
  if (from.has_eligible_leader_replicas()) {
    if (absl::Status s = TakeReplicas(from.eligible_leader_replicas().ids(), &record.elr.emplace()); !s.ok()) return s;
  }
  if (from.has_adding_replicas()) {
    if (absl::Status s = TakeReplicas(from.adding_replicas().ids(), &record.adding_replicas.emplace()); !s.ok())
      return s;
  }
  if (from.has_removing_replicas()) {
    if (absl::Status s = TakeReplicas(from.removing_replicas().ids(), &record.removing_replicas.emplace()); !s.ok())
      return s;
  }
  if (from.has_lossy_leader_epoch()) record.lossy_leader_epoch = from.lossy_leader_epoch();
  if (from.has_leader_recovery_state()) {
    if (absl::Status s = TakeRecovery(from.leader_recovery_state(), &record.recovery.emplace()); !s.ok()) return s;
  }
  return record;
}

void ToProto(const FeatureLevelRecord& record, v1::Record* out) {
  out->mutable_feature_level()->set_name(record.name);
  out->mutable_feature_level()->set_level(record.level);
}

absl::StatusOr<Record> FromProto(const v1::FeatureLevelRecord& from) {
  FeatureLevelRecord record{from.name()};
  if (absl::Status s = TakeLevel(from.level(), &record.level); !s.ok()) return s;
  return record;
}

void ToProto(const ConfigRecord& record, v1::Record* out) {
  v1::ConfigRecord* to = out->mutable_config();
  to->set_resource_type(static_cast<int32_t>(record.resource.type));
  to->set_resource_name(record.resource.name);
  to->set_key(record.key);
  if (record.value) to->set_value(*record.value);
}

absl::StatusOr<Record> FromProto(const v1::ConfigRecord& from) {
  ConfigRecord record{{static_cast<ConfigResourceType>(from.resource_type()), from.resource_name()}, from.key(), {}};
  const bool is_topic = from.resource_type() == static_cast<int32_t>(ConfigResourceType::kTopic);
  const bool is_group = from.resource_type() == static_cast<int32_t>(ConfigResourceType::kGroup);
  if (!is_topic && !is_group && from.resource_type() != static_cast<int32_t>(ConfigResourceType::kBroker)) {
    return Malformed(absl::StrCat("settings of a resource of type ", from.resource_type()));
  }
  const bool is_named = is_topic || is_group ? !from.resource_name().empty() : BrokerOf(record.resource).has_value();
  if (!is_named || from.resource_name().size() > limits::kTopicNameBytesMax) {
    return Malformed(absl::StrCat("settings of a resource with a name of ", from.resource_name().size(), " bytes"));
  }
  if (from.key().empty() || from.key().size() > limits::kConfigKeyBytesMax) {
    return Malformed(absl::StrCat("a configuration key of ", from.key().size(), " bytes"));
  }
  if (from.value().size() > limits::kConfigValueBytesMax) {
    return Malformed(absl::StrCat("a configuration value of ", from.value().size(), " bytes"));
  }
  if (from.has_value()) record.value = from.value();
  return record;
}

void ToProto(const ProducerIdsRecord& record, v1::Record* out) {
  v1::ProducerIdsRecord* to = out->mutable_producer_ids();
  to->set_broker_id(record.broker.value());
  to->set_broker_epoch(record.epoch.value());
  to->set_next_producer_id(record.next_producer_id);
}

absl::StatusOr<Record> FromProto(const v1::ProducerIdsRecord& from) {
  if (from.next_producer_id() <= 0) return Malformed(absl::StrCat("next producer id ", from.next_producer_id()));
  if (from.broker_id() < -1) return Malformed(absl::StrCat("producer ids for broker ", from.broker_id()));
  return ProducerIdsRecord{NodeId(from.broker_id()), BrokerEpoch(from.broker_epoch()), from.next_producer_id()};
}

void ToProto(const WorkerIdsRecord& record, v1::Record* out) { out->mutable_worker_ids()->set_used(record.used); }

absl::StatusOr<Record> FromProto(const v1::WorkerIdsRecord& from) {
  if (from.used() <= 0) return Malformed(absl::StrCat(from.used(), " used worker ids"));
  return WorkerIdsRecord{from.used()};
}

void ToProto(const AclRecord& record, v1::Record* out) {
  v1::AclRecord* to = out->mutable_acl();
  to->set_resource_type(static_cast<int32_t>(record.binding.resource_type));
  to->set_resource_name(record.binding.resource_name);
  to->set_pattern_type(static_cast<int32_t>(record.binding.pattern_type));
  to->set_principal(record.binding.principal);
  to->set_host(record.binding.host);
  to->set_operation(static_cast<int32_t>(record.binding.operation));
  to->set_permission(static_cast<int32_t>(record.binding.permission));
  to->set_removed(record.removed);
}

template <typename Enum>
bool TakeEnum(int32_t from, Enum first, Enum last, Enum* to) {
  if (from < static_cast<int32_t>(first) || from > static_cast<int32_t>(last)) return false;
  *to = static_cast<Enum>(from);
  return true;
}

bool IsSecurityName(const std::string& name) { return !name.empty() && name.size() <= limits::kSecurityNameBytesMax; }

absl::StatusOr<Record> FromProto(const v1::AclRecord& from) {
  AclBinding acl{.resource_name = from.resource_name(), .principal = from.principal(), .host = from.host()};
  if (!TakeEnum(from.resource_type(), AclResourceType::kTopic, AclResourceType::kUser, &acl.resource_type) ||
      !TakeEnum(from.pattern_type(), AclPatternType::kLiteral, AclPatternType::kPrefixed, &acl.pattern_type) ||
      !TakeEnum(from.operation(), AclOperation::kAll, AclOperation::kTwoPhaseCommit, &acl.operation) ||
      !TakeEnum(from.permission(), AclPermission::kDeny, AclPermission::kAllow, &acl.permission)) {
    return Malformed("an ACL with an unknown type, operation or permission");
  }
  if (!IsSecurityName(acl.resource_name) || !IsSecurityName(acl.principal) || !IsSecurityName(acl.host)) {
    return Malformed("an ACL with an empty or overlong name");
  }
  return AclRecord{std::move(acl), from.removed()};
}

void ToProto(const ClientQuotaRecord& record, v1::Record* out) {
  v1::ClientQuotaRecord* to = out->mutable_client_quota();
  if (record.entity.user.present()) to->set_user(record.entity.user.name);
  if (record.entity.client_id.present()) to->set_client_id(record.entity.client_id.name);
  if (record.entity.ip.present()) to->set_ip(record.entity.ip.name);
  to->set_key(record.key);
  if (record.value) to->set_value(*record.value);
}

absl::StatusOr<Record> FromProto(const v1::ClientQuotaRecord& from) {
  if (from.has_ip() == (from.has_user() || from.has_client_id())) return Malformed("a quota of no valid entity");
  for (const std::string* name : {&from.user(), &from.client_id(), &from.ip()}) {
    if (name->size() > limits::kSecurityNameBytesMax) return Malformed("a quota of an entity with an overlong name");
  }
  if (from.key().empty() || from.key().size() > limits::kConfigKeyBytesMax) {
    return Malformed(absl::StrCat("a quota's key of ", from.key().size(), " bytes"));
  }
  if (from.has_value() && !(std::isfinite(from.value()) && from.value() > 0)) {
    return Malformed(absl::StrCat("a quota of ", from.value()));
  }
  const auto part = [](bool present, const std::string& name) {
    if (!present) return QuotaName();
    return name.empty() ? QuotaName::Default() : QuotaName::Of(name);
  };
  ClientQuotaRecord record{{part(from.has_user(), from.user()), part(from.has_client_id(), from.client_id()),
                            part(from.has_ip(), from.ip())},
                           from.key()};
  if (from.has_value()) record.value = from.value();
  return record;
}

void ToProto(const ScramCredentialRecord& record, v1::Record* out) {
  v1::ScramCredentialRecord* to = out->mutable_scram_credential();
  to->set_name(record.name);
  to->set_mechanism(static_cast<int32_t>(record.mechanism));
  if (!record.credential) return;
  to->mutable_credential()->set_salt(record.credential->salt);
  to->mutable_credential()->set_stored_key(record.credential->stored_key);
  to->mutable_credential()->set_server_key(record.credential->server_key);
  to->mutable_credential()->set_iterations(record.credential->iterations);
}

absl::StatusOr<Record> FromProto(const v1::ScramCredentialRecord& from) {
  ScramCredentialRecord record{from.name()};
  if (!IsSecurityName(record.name)) return Malformed(absl::StrCat("a user name of ", record.name.size(), " bytes"));
  if (!TakeEnum(from.mechanism(), ScramMechanism::kSha256, ScramMechanism::kSha512, &record.mechanism)) {
    return Malformed(absl::StrCat("SCRAM mechanism ", from.mechanism(), ", where 1 or 2 is allowed"));
  }
  if (!from.has_credential()) return record;
  const v1::ScramCredentialRecord::Credential& in = from.credential();
  const size_t key_bytes = ScramKeyBytes(record.mechanism);
  if (in.salt().empty() || in.salt().size() > limits::kScramSaltBytesMax || in.stored_key().size() != key_bytes ||
      in.server_key().size() != key_bytes || in.iterations() <= 0) {
    return Malformed("a SCRAM credential with an impossible salt, key or number of iterations");
  }
  record.credential = ScramCredential{in.salt(), in.stored_key(), in.server_key(), in.iterations()};
  return record;
}

void ToProto(const RecoveryRecord& record, v1::Record* out) {
  v1::RecoveryRecord* to = out->mutable_recovery();
  to->set_leader_epoch(record.leader_epoch);
  to->set_broker_epoch_base(record.broker_epoch_base);
  to->set_next_producer_id(record.next_producer_id);
}

absl::StatusOr<Record> FromProto(const v1::RecoveryRecord& from) {
  if (from.leader_epoch() <= 0 || from.broker_epoch_base() <= 0 || from.next_producer_id() <= 0) {
    return Malformed("a recovery with a number that isn't positive");
  }
  return RecoveryRecord{from.leader_epoch(), from.broker_epoch_base(), from.next_producer_id()};
}

void ToProto(const TermRecord& record, v1::Record* out) {
  v1::TermRecord* to = out->mutable_term();
  Put(record.id.partition.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition.partition);
  to->set_leader_epoch(record.id.epoch);
  to->set_holder(record.holder.value());
  to->set_holder_epoch(record.holder_epoch.value());
  to->set_lease_ms(record.lease_ms);
  to->set_renewals(record.renewals);
  to->set_covered_name(record.covered_name);
  to->set_inherited(record.inherited);
  to->set_removed(record.removed);
}

absl::StatusOr<Record> FromProto(const v1::TermRecord& from) {
  if (from.partition() < -1 || from.leader_epoch() < 0 || from.holder() < -1 || from.lease_ms() < 0 ||
      from.renewals() < 0 || from.covered_name().size() > limits::kTopicNameBytesMax) {
    return Malformed("a term with a negative number or an overlong name");
  }
  return TermRecord{.id = {{TopicId(Take(from.topic_id())), from.partition()}, from.leader_epoch()},
                    .holder = NodeId(from.holder()),
                    .holder_epoch = BrokerEpoch(from.holder_epoch()),
                    .lease_ms = from.lease_ms(),
                    .renewals = from.renewals(),
                    .covered_name = from.covered_name(),
                    .inherited = from.inherited(),
                    .removed = from.removed()};
}

void ToProto(const NewTermsRecord& record, v1::Record* out) {
  Put(record.topic.value(), out->mutable_new_terms()->mutable_topic_id());
  out->mutable_new_terms()->set_leader_epoch(record.leader_epoch);
}

absl::StatusOr<Record> FromProto(const v1::NewTermsRecord& from) {
  if (from.leader_epoch() <= 0) return Malformed(absl::StrCat("new terms in leader epoch ", from.leader_epoch()));
  return NewTermsRecord{TopicId(Take(from.topic_id())), from.leader_epoch()};
}

void ToProto(const TokenFloorRecord& record, v1::Record* out) {
  out->mutable_token_floor()->set_leader_epoch(record.leader_epoch);
}

absl::StatusOr<Record> FromProto(const v1::TokenFloorRecord& from) {
  if (from.leader_epoch() <= 0) return Malformed(absl::StrCat("a token floor of ", from.leader_epoch()));
  return TokenFloorRecord{from.leader_epoch()};
}

void ToProto(const PinRecord& record, v1::Record* out) {
  v1::PinRecord* to = out->mutable_pin();
  Put(record.id.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition);
  PutReplicas(record.nodes, to->mutable_nodes());
  to->set_origin(record.origin.value());
}

absl::StatusOr<Record> FromProto(const v1::PinRecord& from) {
  PinRecord record{{TopicId(Take(from.topic_id())), from.partition()}};
  if (absl::Status s = TakeReplicas(from.nodes(), &record.nodes); !s.ok()) return s;
  if (absl::Status s = TakeLeader(from.origin(), &record.origin); !s.ok()) return s;
  return record;
}

void ToProto(const RefusalsRecord& record, v1::Record* out) {
  v1::RefusalsRecord* to = out->mutable_refusals();
  Put(record.id.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition);
  for (const Refuser& refuser : record.nodes) {
    to->add_nodes(refuser.node.value());
    to->add_broker_epochs(refuser.epoch.value());
  }
  to->set_count(record.count);
  to->set_leader_epoch(record.leader_epoch);
  to->set_is_recent(record.is_recent);
}

absl::StatusOr<Record> FromProto(const v1::RefusalsRecord& from) {
  if (from.count() < 0 || from.nodes_size() != from.broker_epochs_size()) return Malformed("impossible refusals");
  RefusalsRecord record{
      {TopicId(Take(from.topic_id())), from.partition()}, {}, from.count(), from.leader_epoch(), from.is_recent()};
  ReplicaList nodes;
  if (absl::Status s = TakeReplicas(from.nodes(), &nodes); !s.ok()) return s;
  for (const int64_t epoch : from.broker_epochs())
    record.nodes.push_back({nodes[record.nodes.size()], BrokerEpoch(epoch)});
  return record;
}

void ToProto(const LossRecord& record, v1::Record* out) {
  v1::LossRecord* to = out->mutable_loss();
  Put(record.id.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition);
  for (const LogCut& cut : record.cuts) {
    to->add_leader_epochs(cut.leader_epoch);
    to->add_ends(cut.end);
  }
  to->set_is_confirmed(record.is_confirmed);
  to->set_elected_at(record.elected_at.value());
  to->set_successor_epoch(record.successor_epoch);
}

absl::StatusOr<Record> FromProto(const v1::LossRecord& from) {
  if (from.leader_epochs_size() != from.ends_size() || from.elected_at() < 0 || from.successor_epoch() < 0)
    return Malformed("impossible lossy elections");
  LossRecord record{
      {TopicId(Take(from.topic_id())), from.partition()}, {}, from.is_confirmed(), Offset(from.elected_at())};
  record.successor_epoch = from.successor_epoch();
  for (int i = 0; i < from.ends_size(); ++i) record.cuts.push_back({from.leader_epochs(i), from.ends(i)});
  return record;
}

void ToProto(const NodeHistoryRecord& record, v1::Record* out) {
  v1::NodeHistoryRecord* to = out->mutable_node_history();
  to->set_node(record.node.value());
  to->set_state(static_cast<int32_t>(record.state));
  to->set_service(record.service);
  to->set_crashes(record.crashes);
  to->set_allowance(record.allowance);
  to->set_update_began(record.update_began.value());
}

absl::StatusOr<Record> FromProto(const v1::NodeHistoryRecord& from) {
  using State = NodeHistoryRecord::State;
  NodeHistoryRecord record{.service = from.service(),
                           .crashes = from.crashes(),
                           .allowance = from.allowance(),
                           .update_began = BrokerEpoch(from.update_began())};
  if (absl::Status s = TakeNode(from.node(), &record.node); !s.ok()) return s;
  if (!TakeEnum(from.state(), State::kNone, State::kRecovered, &record.state) || record.crashes < 0)
    return Malformed("an impossible history of a node");
  return record;
}

void ToProto(const RaftGroupRecord& record, v1::Record* out) {
  v1::RaftGroupRecord* to = out->mutable_raft_group();
  Put(record.id.topic.value(), to->mutable_topic_id());
  to->set_partition(record.id.partition);
  for (const Founder& founder : record.founders) {
    to->add_founders(founder.node.value());
    Put(founder.directory.value(), to->add_directories());
  }
  to->set_epoch(record.epoch.value());
  PutReplicas(record.voters, to->mutable_voters());
  to->set_recovery_epoch(record.recovery_epoch);
}

absl::StatusOr<Record> FromProto(const v1::RaftGroupRecord& from) {
  if (from.epoch() < 0 || from.founders_size() != from.directories_size()) return Malformed("an impossible Raft group");
  RaftGroupRecord record{
      {TopicId(Take(from.topic_id())), from.partition()}, {}, Epoch(from.epoch()), {}, from.recovery_epoch()};
  // A founder has up to two entries (raft_founders.h).
  if (from.founders_size() > static_cast<int>(2 * limits::kReplicasMax)) return Malformed("too many founders");
  if (absl::Status s = TakeReplicas(from.voters(), &record.voters); !s.ok()) return s;
  for (int i = 0; i < from.founders_size(); ++i) {
    NodeId node;
    if (absl::Status s = TakeNode(from.founders(i), &node); !s.ok()) return s;
    record.founders.push_back({node, DirectoryId(Take(from.directories(i)))});
  }
  return record;
}

void ToProto(const DeletedTopicRecord& record, v1::Record* out) {
  v1::DeletedTopicRecord* to = out->mutable_deleted_topic();
  Put(record.id.value(), to->mutable_topic_id());
  to->set_name(record.name);
  to->set_deleted_at(record.deleted_at.value());
  PutReplicas(record.unaware, to->mutable_unaware());
  to->set_is_declared(record.is_declared);
  to->set_partitions(record.partitions);
  for (const auto& [key, value] : record.configs) {
    to->add_config_keys(key);
    to->add_config_values(value);
  }
}

absl::StatusOr<Record> FromProto(const v1::DeletedTopicRecord& from) {
  if (from.name().empty() || from.name().size() > limits::kTopicNameBytesMax || from.deleted_at() < 0 ||
      from.partitions() < 0 || from.config_keys_size() != from.config_values_size()) {
    return Malformed("an impossible tombstone of a topic");
  }
  DeletedTopicRecord record{from.name(), TopicId(Take(from.topic_id())), Offset(from.deleted_at())};
  record.is_declared = from.is_declared();
  record.partitions = from.partitions();
  for (int i = 0; i < from.config_keys_size(); ++i) record.configs.emplace(from.config_keys(i), from.config_values(i));
  // All partitions together may have more nodes than TakeReplicas allows.
  for (const int32_t node : from.unaware()) {
    if (absl::Status s = TakeNode(node, &record.unaware.emplace_back()); !s.ok()) return s;
  }
  return record;
}

void ToProto(const NoOpRecord&, v1::Record* out) { out->mutable_no_op(); }

absl::StatusOr<Record> FromProto(const v1::Record& from) {
  switch (from.value_case()) {
    case v1::Record::kRegisterBroker:
      return FromProto(from.register_broker());
    case v1::Record::kUnregisterBroker:
      return FromProto(from.unregister_broker());
    case v1::Record::kBrokerRegistrationChange:
      return FromProto(from.broker_registration_change());
    case v1::Record::kTopic:
      return FromProto(from.topic());
    case v1::Record::kRemoveTopic:
      return FromProto(from.remove_topic());
    case v1::Record::kPartition:
      return FromProto(from.partition());
    case v1::Record::kPartitionChange:
      return FromProto(from.partition_change());
    case v1::Record::kFeatureLevel:
      return FromProto(from.feature_level());
    case v1::Record::kNoOp:
      return NoOpRecord{};
    case v1::Record::kConfig:
      return FromProto(from.config());
    case v1::Record::kProducerIds:
      return FromProto(from.producer_ids());
    case v1::Record::kAcl:
      return FromProto(from.acl());
    case v1::Record::kClientQuota:
      return FromProto(from.client_quota());
    case v1::Record::kScramCredential:
      return FromProto(from.scram_credential());
    case v1::Record::kRecovery:
      return FromProto(from.recovery());
    case v1::Record::kWorkerIds:
      return FromProto(from.worker_ids());
    case v1::Record::kTerm:
      return FromProto(from.term());
    case v1::Record::kNewTerms:
      return FromProto(from.new_terms());
    case v1::Record::kTokenFloor:
      return FromProto(from.token_floor());
    case v1::Record::kPin:
      return FromProto(from.pin());
    case v1::Record::kRefusals:
      return FromProto(from.refusals());
    case v1::Record::kNodeHistory:
      return FromProto(from.node_history());
    case v1::Record::kRaftGroup:
      return FromProto(from.raft_group());
    case v1::Record::kFactor:
      return FromProto(from.factor());
    case v1::Record::kDeletedTopic:
      return FromProto(from.deleted_topic());
    case v1::Record::kLoss:
      return FromProto(from.loss());
    case v1::Record::VALUE_NOT_SET:
      break;
  }
  return Malformed("its type is none that this version knows");
}

}  // namespace

absl::string_view RecordName(const Record& record) {
  static constexpr absl::string_view kNames[] = {"RegisterBrokerRecord",
                                                 "UnregisterBrokerRecord",
                                                 "BrokerRegistrationChangeRecord",
                                                 "TopicRecord",
                                                 "RemoveTopicRecord",
                                                 "PartitionRecord",
                                                 "PartitionChangeRecord",
                                                 "FeatureLevelRecord",
                                                 "NoOpRecord",
                                                 "ConfigRecord",
                                                 "ProducerIdsRecord",
                                                 "AclRecord",
                                                 "ClientQuotaRecord",
                                                 "ScramCredentialRecord",
                                                 "RecoveryRecord",
                                                 "WorkerIdsRecord",
                                                 "TermRecord",
                                                 "NewTermsRecord",
                                                 "TokenFloorRecord",
                                                 "PinRecord",
                                                 "RefusalsRecord",
                                                 "NodeHistoryRecord",
                                                 "RaftGroupRecord",
                                                 "FactorRecord",
                                                 "DeletedTopicRecord",
                                                 "LossRecord"};
  static_assert(std::size(kNames) == std::variant_size_v<Record>);
  return kNames[record.index()];
}

std::string EncodeRecord(const Record& record) {
  if (std::string bytes = EncodePartitionRecord(record); !bytes.empty()) return bytes;
  v1::Record message;
  std::visit([&message](const auto& r) { ToProto(r, &message); }, record);
  std::string bytes(1, static_cast<char>(kRecordFrameVersion));
  message.AppendToString(&bytes);
  return bytes;
}

absl::StatusOr<Record> DecodeRecord(absl::string_view bytes) {
  if (std::optional<Record> partition = DecodePartitionRecord(bytes)) return *std::move(partition);
  if (bytes.empty()) return Malformed("it is empty");
  const uint8_t version = static_cast<uint8_t>(bytes.front());
  if (version != kRecordFrameVersion) {
    return Malformed(absl::StrCat("its frame version is ", version, ", and this build reads ", kRecordFrameVersion));
  }
  v1::Record message;
  if (!message.ParseFromArray(bytes.data() + 1, static_cast<int>(bytes.size() - 1))) {
    return Malformed(absl::StrCat("its ", bytes.size() - 1, " bytes are no record"));
  }
  const size_t size = message.ByteSizeLong();
  message.DiscardUnknownFields();
  if (message.ByteSizeLong() != size) return Malformed("it has fields that this version doesn't know");
  // There is one way to write a record; another one is damage that the parser forgives.
  if (message.SerializeAsString() != bytes.substr(1)) return Malformed("it isn't in the form that it was written in");
  return FromProto(message);
}

}  // namespace quorate::metadata
