#include "metadata/image_check.h"

#include <algorithm>
#include <map>
#include <string>

#include "absl/strings/str_cat.h"
#include "metadata/digest.h"
#include "metadata/image_state.h"
#include "metadata/log_doubt.h"
#include "metadata/min_isr.h"
#include "quorate/status.h"

namespace quorate::metadata {
namespace {

absl::Status Broken(absl::string_view rule) {
  return MakeError(Reason::kCorruption, Outcome::kUnknown,
                   absl::StrCat("The metadata breaks invariant I-22: ", rule, "."));
}

std::string Show(const PartitionId& id) { return absl::StrCat(id.topic.ToString(), "-", id.partition); }

std::string Show(const PartitionInfo& p) {
  std::string text = absl::StrCat("leader ", p.leader.value(), " replicas");
  for (NodeId id : p.replicas) absl::StrAppend(&text, " ", id.value());
  absl::StrAppend(&text, " isr");
  for (NodeId id : p.isr) absl::StrAppend(&text, " ", id.value());
  return text;
}

// What an image derives from its contents, derived again in the dullest way.
struct Derived {
  struct PerBroker {
    size_t replicates = 0;
    size_t in_isr = 0;
    size_t leads = 0;
  };
  std::map<NodeId, PerBroker> brokers;
  size_t topics = 0;
  size_t partitions = 0;
  size_t leaderless = 0;
  MetadataDigest digest;
};

absl::Status CheckPartition(const MetadataImage& image, const PartitionId& id, const PartitionInfo& p,
                            CheckMoment moment) {
  auto active = [&image](NodeId broker) {
    const BrokerInfo* info = image.FindBroker(broker);
    return info != nullptr && info->active();
  };
  const auto may_lead = [&](NodeId broker) {
    return active(broker) && !MustReportLog(image, image.KindOf(id.topic), p, broker);
  };
  const std::string where = absl::StrCat("partition ", Show(id), " (", Show(p), ")");
  // The last member of the ISR may have records with acks=1 that the eligible replicas lack.
  const bool awaits_last = p.leader == kNoNode && p.isr.size() == 1 && !active(p.isr.front()) &&
                           image.KindOf(id.topic) == TopicKind::kRecords &&
                           MinIsrSettingOf(image, id.topic) == kUnsetMinIsr;
  for (NodeId member : p.elr) {
    if (p.InIsr(member)) return Broken(absl::StrCat(where, " has a replica in both its ISR and its ELR"));
    if (moment == CheckMoment::kAfterBatch && p.leader == kNoNode && !awaits_last && may_lead(member)) {
      return Broken(absl::StrCat(where, " has no leader although an eligible replica is active"));
    }
  }
  for (NodeId member : p.isr) {
    if (!p.HasReplica(member)) return Broken(absl::StrCat(where, " has an ISR member that is no replica"));
    if (!active(member) && p.leader != kNoNode && moment != CheckMoment::kWithUpkeep) {
      return Broken(absl::StrCat(where, " has a leader and ISR member ", member.value(), ", which isn't active"));
    }
  }
  if (p.leader != kNoNode && !p.InIsr(p.leader)) return Broken(absl::StrCat(where, " is led from outside its ISR"));
  if (moment == CheckMoment::kAfterBatch && p.leader == kNoNode && std::any_of(p.isr.begin(), p.isr.end(), may_lead)) {
    return Broken(absl::StrCat(where, " has no leader although an ISR member is active"));
  }
  return absl::OkStatus();
}

absl::Status CheckTopics(const MetadataImage& image, CheckMoment moment, Derived& derived) {
  absl::Status status;
  std::string last_name;
  image.ForEachTopic([&](const TopicInfo& topic) {
    ++derived.topics;
    if (derived.topics > 1 && !(last_name < topic.name)) status = Broken("topics aren't sorted by name");
    last_name = std::string(topic.name);
    auto by_id = image.FindTopic(topic.id);
    auto by_name = image.FindTopic(topic.name);
    if (!by_id || by_id->name != topic.name || !by_name || by_name->id != topic.id) {
      status = Broken(absl::StrCat("topic ", topic.name, " isn't found by its name and id alike"));
    }
    AddTo(derived.digest, HashTopic(topic.id, topic.name));
    int32_t next = 0;
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& p) {
      if (id.partition != next++ || id.topic != topic.id) status = Broken(absl::StrCat("partitions of ", topic.name));
      if (absl::Status s = CheckPartition(image, id, p, moment); !s.ok()) status = s;
      ++derived.partitions;
      if (p.leader == kNoNode) ++derived.leaderless;
      for (NodeId r : p.replicas) ++derived.brokers[r].replicates;
      for (NodeId r : p.isr) ++derived.brokers[r].in_isr;
      if (p.leader != kNoNode) ++derived.brokers[p.leader].leads;
      AddTo(derived.digest, HashPartition(id, p));
      return status.ok();
    });
    if (status.ok() && next != topic.partition_count)
      status = Broken(absl::StrCat("the partition count of ", topic.name));
    return status.ok();
  });
  return status;
}

absl::Status CheckHoldings(const MetadataImage& image, NodeId id, const Derived::PerBroker& expected) {
  Derived::PerBroker walked;
  image.ForEachReplicaOf(id, [&](const PartitionId&, const PartitionInfo& p) {
    if (p.HasReplica(id)) ++walked.replicates;
    return true;
  });
  image.ForEachIsrOf(id, [&](const PartitionId&, const PartitionInfo& p) {
    if (p.InIsr(id)) ++walked.in_isr;
    return true;
  });
  image.ForEachLedBy(id, [&](const PartitionId&, const PartitionInfo& p) {
    if (p.leader == id) ++walked.leads;
    return true;
  });
  auto same = [](const Derived::PerBroker& a, const Derived::PerBroker& b) {
    return a.replicates == b.replicates && a.in_isr == b.in_isr && a.leads == b.leads;
  };
  if (same(walked, expected) && same({image.ReplicaCount(id), image.IsrCount(id), image.LeaderCount(id)}, expected)) {
    return absl::OkStatus();
  }
  return Broken(absl::StrCat("the index of broker ", id.value(), " differs from the partitions"));
}

// Settings belong to topics that exist, and nobody without settings takes any room.
absl::Status CheckConfigs(const MetadataImage& image, Derived& derived) {
  absl::Status status;
  const ConfigsSection& configs = image.state().configs();
  configs.ForEachTopicFrom(TopicId(), [&](const TopicId& id, const ConfigMap& values) {
    if (!image.FindTopic(id)) status = Broken(absl::StrCat("topic ", id.ToString(), " has configs and doesn't exist"));
    if (values.empty()) status = Broken("a topic without configs is listed with them");
    for (const auto& [key, value] : values) AddTo(derived.digest, HashConfig(id, key, value));
    return status.ok();
  });
  configs.ForEachBrokerFrom(kNoNode, [&](NodeId id, const ConfigMap& values) {
    if (values.empty()) status = Broken("a broker without configs is listed with them");
    for (const auto& [key, value] : values) AddTo(derived.digest, HashConfig(id, key, value));
    return status.ok();
  });
  configs.ForEachGroupFrom("", [&](const std::string& id, const ConfigMap& values) {
    if (values.empty()) status = Broken("a group without configs is listed with them");
    for (const auto& [key, value] : values) AddTo(derived.digest, HashConfig(id, key, value));
    return status.ok();
  });
  return status;
}

void DeriveSecurityDigest(const MetadataImage& image, Derived& derived) {
  image.ForEachAcl({}, [&](const AclBinding& acl) {
    AddTo(derived.digest, HashAcl(acl));
    return true;
  });
  image.ForEachClientQuota({}, [&](const ClientQuota& quota) {
    for (const auto& [key, value] : quota.values) AddTo(derived.digest, HashQuota(quota.entity, key, value));
    return true;
  });
  image.state().scram().table()->ForEach([&](const ScramUser& user) {
    AddTo(derived.digest, HashScramUser(user));
    return true;
  });
}

}  // namespace

absl::Status CheckImage(const MetadataImage& image, CheckMoment moment) {
  Derived derived;
  if (absl::Status status = CheckTopics(image, moment, derived); !status.ok()) return status;
  image.ForEachFeature([&](absl::string_view name, int16_t level) {
    AddTo(derived.digest, HashFeature(name, level));
    return true;
  });
  if (absl::Status status = CheckConfigs(image, derived); !status.ok()) return status;
  AddTo(derived.digest, image.state().producer_ids().digest());
  AddTo(derived.digest, image.state().worker_ids().digest());
  AddTo(derived.digest, image.state().recovery().digest());
  AddTo(derived.digest, image.state().terms().DeriveDigest());
  AddTo(derived.digest, PlacementOf(image).digest());
  AddTo(derived.digest, DeletedTopicsOf(image).digest());
  AddTo(derived.digest, LossesOf(image).digest());
  DeriveSecurityDigest(image, derived);
  size_t brokers = 0;
  image.ForEachBroker([&](const BrokerInfo& broker) {
    ++brokers;
    AddTo(derived.digest, HashBroker(broker));
    derived.brokers[broker.id];
    return true;
  });
  for (const auto& [id, expected] : derived.brokers) {
    if (absl::Status status = CheckHoldings(image, id, expected); !status.ok()) return status;
  }
  if (image.state().topics().holdings.size() > derived.brokers.size())
    return Broken("an index outlived its last partition");
  if (brokers != image.broker_count() || derived.topics != image.topic_count() ||
      derived.partitions != image.partition_count() || derived.leaderless != image.leaderless_count()) {
    return Broken("a count differs from the contents");
  }
  if (!(derived.digest == image.digest())) return Broken("the digest differs from the contents");
  return absl::OkStatus();
}

namespace {

absl::Status CheckChange(const PartitionId& id, TopicKind kind, const PartitionInfo& before,
                         const PartitionInfo& after) {
  const int32_t changes = after.partition_epoch - before.partition_epoch;
  const int32_t elections = after.leader_epoch - before.leader_epoch;
  const bool moved = before.leader != after.leader;
  const bool same_epochs = before == after || changes > 0;
  if (changes < 0 || elections < 0 || elections > changes || !same_epochs || (moved && elections == 0)) {
    return Broken(absl::StrCat("partition ", Show(id), " went from (", Show(before), ") to (", Show(after),
                               ") with leader epoch +", elections, " and partition epoch +", changes));
  }
  const bool lost_replica = !std::all_of(before.replicas.begin(), before.replicas.end(),
                                         [&](NodeId replica) { return after.HasReplica(replica); });
  // An application's leader confirms a removal in an epoch of its own.
  const bool may_confirm = kind == TopicKind::kReplicated && !after.removing_replicas.empty();
  // An owner keeps no positions of its standbys, so it needs no new epoch to forget one. A Raft group has epochs of its
  // own.
  const bool swaps_standby = (kind == TopicKind::kOwnership || kind == TopicKind::kRaft) && elections == 0;
  if (changes == 1 && !may_confirm && !swaps_standby && elections != (moved || lost_replica ? 1 : 0)) {
    return Broken(absl::StrCat("partition ", Show(id), " has leader epoch +", elections, " where its leader ",
                               moved ? "changed" : "stayed"));
  }
  return absl::OkStatus();
}

// That the delta names all whose settings changed.
absl::Status CheckConfigChanges(const MetadataImage& before, const MetadataImage& after, const MetadataDelta& delta) {
  absl::Status status;
  const auto topic = [&](const TopicId& id, const ConfigMap&) {
    const bool differs = after.FindTopic(id) && before.TopicConfigs(id) != after.TopicConfigs(id);
    if (differs && !std::binary_search(delta.topic_configs.begin(), delta.topic_configs.end(), id)) {
      status = Broken(absl::StrCat("the delta leaves out the configs of topic ", id.ToString()));
    }
    return status.ok();
  };
  const auto broker = [&](NodeId id, const ConfigMap&) {
    if (before.BrokerConfigs(id) != after.BrokerConfigs(id) &&
        !std::binary_search(delta.broker_configs.begin(), delta.broker_configs.end(), id)) {
      status = Broken(absl::StrCat("the delta leaves out the configs of broker ", id.value()));
    }
    return status.ok();
  };
  for (const MetadataImage* image : {&before, &after}) {
    if (status.ok()) image->state().configs().ForEachTopicFrom(TopicId(), topic);
    if (status.ok()) image->state().configs().ForEachBrokerFrom(kNoNode, broker);
  }
  if (status.ok() && before.NextProducerId() != after.NextProducerId() && !delta.producer_ids_changed) {
    status = Broken("the delta leaves out the producer ids");
  }
  if (status.ok() && before.state().acls().digest() != after.state().acls().digest() && !delta.acls_changed) {
    status = Broken("the delta leaves out the ACLs");
  }
  if (status.ok() && before.state().quotas().digest() != after.state().quotas().digest() &&
      !delta.client_quotas_changed) {
    status = Broken("the delta leaves out the quotas");
  }
  return status;
}

}  // namespace

absl::Status HistoryChecker::Observe(const MetadataImagePtr& image, const MetadataDelta& delta, CheckMoment moment) {
  absl::Status status = CheckImage(*image, moment);
  if (!status.ok()) return status;
  for (const MetadataDelta::Topic& topic : delta.topics_deleted) deleted_.insert(topic.id);
  size_t changed = 0;
  image->ForEachTopic([&](const TopicInfo& topic) {
    if (deleted_.contains(topic.id)) status = Broken(absl::StrCat("deleted topic ", topic.id.ToString(), " is back"));
    image->ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& after) {
      auto before = last_->FindPartition(id.topic, id.partition);
      if (before && *before == after) return true;
      ++changed;
      if (!std::binary_search(delta.partitions.begin(), delta.partitions.end(), id)) {
        status = Broken(absl::StrCat("the delta leaves out partition ", Show(id)));
      } else if (before && LastRecovery(*last_) != LastRecovery(*image)) {
        if (after.leader_epoch <= before->leader_epoch || after.partition_epoch <= before->partition_epoch) {
          status = Broken(absl::StrCat("a recovery reuses an epoch of partition ", Show(id)));
        }
      } else if (before) {
        status = CheckChange(id, image->KindOf(id.topic), *before, after);
      }
      return status.ok();
    });
    return status.ok();
  });
  if (!status.ok()) return status;
  if (changed != delta.partitions.size()) return Broken("the delta names partitions that didn't change");
  last_->ForEachTopic([&](const TopicInfo& topic) {
    if (!image->FindTopic(topic.id) && !deleted_.contains(topic.id)) {
      status = Broken(absl::StrCat("the delta leaves out the deleted topic ", topic.name));
    }
    return status.ok();
  });
  image->ForEachBroker([&](const BrokerInfo& broker) {
    const BrokerInfo* before = last_->FindBroker(broker.id);
    auto [highest, first] = highest_epochs_.try_emplace(broker.id, broker.epoch);
    const bool renewed = before == nullptr || before->incarnation != broker.incarnation;
    if (!first && (broker.epoch < highest->second || (renewed && broker.epoch == highest->second))) {
      status = Broken(absl::StrCat("broker ", broker.id.value(), " registered in epoch ", broker.epoch.value(),
                                   " after epoch ", highest->second.value()));
    }
    highest->second = broker.epoch;
    if ((before == nullptr || !(*before == broker)) &&
        !std::binary_search(delta.brokers.begin(), delta.brokers.end(), broker.id)) {
      status = Broken(absl::StrCat("the delta leaves out broker ", broker.id.value()));
    }
    return status.ok();
  });
  if (status.ok()) status = CheckConfigChanges(*last_, *image, delta);
  last_ = image;
  return status;
}

}  // namespace quorate::metadata
