#include "cluster/health/cluster_facts.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "base/problem_kinds.h"
#include "base/utf8.h"
#include "base/voter_check.h"
#include "cluster/health/topic_queries.h"
#include "metadata/hosting.h"
#include "metadata/losses_section.h"
#include "metadata/min_isr.h"
#include "metadata/placement_section.h"
#include "metadata/waiting_partitions.h"
#include "net/member_check.h"
#include "quorate/kafka_errors.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate::http {
namespace {

using Problems = std::vector<HealthProblem>;

constexpr absl::Duration kVoterSilence = absl::Seconds(3);
constexpr absl::Duration kVoterBehind = absl::Seconds(10);
constexpr size_t kExamplesMax = 3;
constexpr size_t kLoneLeadersMax = 1000;
constexpr size_t kInternalReplicas = 3;
constexpr int64_t kLowDiskPercent = 5;
constexpr absl::string_view kCoordinatorTopics[] = {"__consumer_offsets", "__transaction_state", "__share_group_state"};

void CountReplicas(absl::string_view topic, const PartitionInfo& partition, std::map<std::string, size_t>* by_topic) {
  size_t& fewest = by_topic->try_emplace(std::string(topic), SIZE_MAX).first->second;
  fewest = std::min(fewest, partition.replicas.size());
}

void Count(absl::string_view topic, int32_t index, const PartitionInfo& partition, PartitionFacts::Tally* tally) {
  if (tally->count++ == 0) tally->first = absl::StrCat("--topic ", topic, " --partition ", index);
  if (tally->examples.size() < kExamplesMax) tally->examples.push_back(absl::StrCat(topic, "-", index));
  for (const NodeId replica : partition.replicas) {
    if (partition.leader == kNoNode || !partition.InIsr(replica)) tally->missing.insert(replica);
  }
}

std::string Cause(const absl::Status& status) { return ReadableText(status.message()); }

std::string ShownBytes(int64_t bytes) {
  const double mebibytes = static_cast<double>(bytes) / (1 << 20);
  return mebibytes < 1024 ? absl::StrFormat("%.0f MiB", mebibytes) : absl::StrFormat("%.1f GiB", mebibytes / 1024);
}

const BrokerFacts* FindBrokerFacts(const ClusterFacts& facts, NodeId id) {
  const auto found = std::ranges::find(facts.brokers, id, &BrokerFacts::id);
  return found == facts.brokers.end() ? nullptr : &*found;
}

// The commands in remedies omit --bootstrap-server.
std::string DecommissionCommand(const ClusterFacts& facts, NodeId broker) {
  const auto others = std::ranges::count_if(facts.brokers, [broker](const BrokerFacts& each) {
    return each.id != broker && !each.fenced && each.hosts_records;
  });
  const auto widest = facts.partitions.widest.find(broker);
  const bool are_too_few = widest != facts.partitions.widest.end() && std::cmp_less(others, widest->second);
  return absl::StrCat("quorate brokers decommission ", broker.value(), are_too_few ? " --allow-fewer-replicas" : "");
}

absl::string_view RemedyForSilence(const absl::Status& cause) {
  if (const absl::string_view remedy = RemedyForHandshake(cause.message()); !remedy.empty()) return remedy;
  if (absl::StrContains(cause.message(), "this port doesn't serve"))
    return "If this is an embedded member, pass the address of its status server as --url";
  return "Check that the addresses are right and that the nodes are running; if the quorum has no leader, try "
         "--bootstrap-controller";
}

// The present voters, and a `newcomer`, whose address the quorum doesn't know.
std::string ListOfControllers(const QuorumDescription& quorum, NodeId newcomer = kNoNode) {
  std::vector<Voter> voters;
  voters.reserve(quorum.voters.size() + 1);
  for (const ReplicaStatus& voter : quorum.voters) voters.push_back({voter.key, voter.endpoints});
  if (newcomer != kNoNode) voters.push_back({{newcomer}, {}});
  return ListOfMembers(voters);
}

void CheckVoters(const QuorumDescription& quorum, Problems* problems) {
  // The voter's own directory is in use too then, so it must keep its seat.
  const bool has_double = std::ranges::count(*problems, std::string("id_shared"), &HealthProblem::kind) > 0;
  for (const ReplicaStatus& voter : quorum.voters) {
    const std::string name = absl::StrCat("voter ", voter.key.id.value());
    const bool is_silent = IsSilent(quorum, voter);
    const bool has_new_disk = std::any_of(quorum.observers.begin(), quorum.observers.end(), [&](const auto& observer) {
      return observer.key.id == voter.key.id && !IsSilent(quorum, observer) && observer.last_fetch > voter.last_fetch;
    });
    if (has_new_disk && (is_silent || !has_double)) {
      problems->push_back(MakeProblem(
          "voter_lost", name + " runs on a new directory, so it can't vote",
          is_silent ? absl::StrCat("If this persists, run quorate member set ", ShellWord(ListOfControllers(quorum)))
                    : "Wait, because it may take its seat again by itself"));
    } else if (is_silent) {
      const std::string address = voter.endpoints.empty() ? "" : "; it advertises " + voter.endpoints.front().Address();
      problems->push_back(MakeProblem(
          "voter_lost",
          absl::StrCat(name, " doesn't fetch from the leader, node ", quorum.leader.value(), ReadableText(address)),
          RemedyForLostController(voter.key, quorum.voters.size())));
    } else if (voter.log_end < quorum.high_watermark && LeadersNow(quorum) - voter.last_caught_up > kVoterBehind) {
      problems->push_back(MakeProblem(
          "voter_lost", absl::StrCat(name, " is ", quorum.high_watermark - voter.log_end, " records behind"),
          "Wait until it has caught up; if it doesn't, check its disk"));
    }
  }
}

void CheckSetup(const ClusterFacts& facts, Problems* problems) {
  if (facts.lists_all_brokers && facts.brokers.empty()) {
    problems->push_back(MakeProblem("no_brokers", "no broker is registered, so the cluster can't serve clients"));
  }
  if (!facts.quorum.has_value()) return;
  const QuorumDescription& quorum = *facts.quorum;
  if (quorum.voters.size() == 2) {
    problems->push_back(MakeProblem("two_voters", "the quorum has two voters, so it stops when either fails"));
  }
  for (const ReplicaStatus& observer : quorum.observers) {
    const NodeId id = observer.key.id;
    const auto has_id = [id](const ReplicaStatus& voter) { return voter.key.id == id; };
    if (IsSilent(quorum, observer) || std::ranges::any_of(quorum.voters, has_id)) continue;
    const BrokerFacts* const broker = FindBrokerFacts(facts, id);
    if (broker == nullptr && id >= metadata::kWorkerIdMin) continue;  // a worker that comes or has just left
    if (broker == nullptr ? !facts.lists_all_brokers : !broker->is_controller) continue;
    const char* const what = broker == nullptr ? " follows the quorum and isn't a broker" : " has the role controller";
    problems->push_back(WithArgument(
        MakeProblem("controller_not_voting", absl::StrCat("node ", id.value(), what, ", but doesn't vote")), "LIST",
        ListOfControllers(quorum, id)));
  }
}

void CheckBrokers(const ClusterFacts& facts, Problems* problems) {
  if (!facts.brokers.empty() && std::ranges::all_of(facts.brokers, &BrokerFacts::fenced)) {
    problems->push_back(MakeProblem("brokers_down", "all brokers are fenced"));
  }
  for (const BrokerFacts& broker : facts.brokers) {
    const std::string name = absl::StrCat("broker ", broker.id.value());
    if (broker.id >= metadata::kWorkerIdMin && (broker.fenced || broker.shutting_down)) {
      problems->push_back(
          MakeProblem("broker_fenced", name + " is starting, stopping, down or cut off",
                      "If it is a worker that has ended, wait: the controller forgets it after two sessions "
                      "(broker.session.timeout.ms). Otherwise read its log"));
    } else if (broker.fenced && facts.partitions.has_raft_topics && !facts.partitions.widest.contains(broker.id)) {
      // Such a cluster replaces a lost instance by itself, and must then be healthy without an operator.
      problems->push_back(
          MakeProblem("instance_absent", name + " is fenced, and no partition misses it",
                      absl::StrCat("If it is gone for good, run quorate cluster unregister --id ", broker.id.value())));
    } else if (broker.fenced && facts.partitions.offline.missing.contains(broker.id)) {
      // An empty node with this id ends the wait of each partition of which another replica has a part.
      problems->push_back(MakeProblem("broker_fenced", name + " is fenced, and offline partitions wait for it",
                                      "Start it and read its log. Its disk may hold the last copy of some records, so "
                                      "try to rescue that before you replace or unregister it"));
    } else if (broker.fenced) {
      problems->push_back(MakeProblem(
          "broker_fenced", name + " is fenced: it is down, cut off, or still starting",
          absl::StrCat("Start it and read its log. If its machine is gone for good, start a new node with its node.id; "
                       "only to shrink the cluster, run ",
                       DecommissionCommand(facts, broker.id), ", then quorate cluster unregister --id ",
                       broker.id.value())));
    } else if (broker.shutting_down) {
      problems->push_back(MakeProblem("broker_fenced", name + " is shutting down"));
    } else if (!broker.reached.ok()) {
      problems->push_back(MakeProblem("broker_silent", absl::StrCat(name, " doesn't respond: ", Cause(broker.reached)),
                                      RemedyForHandshake(broker.reached.message())));
    }
  }
}

void CheckDisks(const std::vector<DiskFacts>& disks, Problems* problems) {
  for (const DiskFacts& disk : disks) {
    const std::string name = absl::StrCat("the directory ", ReadableText(disk.path), " of node ", disk.node.value());
    if (!disk.status.ok()) {
      problems->push_back(MakeProblem("disk_offline", absl::StrCat(name, " is offline: ", Cause(disk.status))));
    } else if (disk.space() == DiskFacts::Space::kFull) {
      problems->push_back(
          MakeProblem("disk_full", absl::StrCat(name, " is refusing records: ", ShownBytes(disk.free_bytes),
                                                " are free, and its reserve is ", ShownBytes(disk.reserve_bytes))));
    } else if (disk.space() == DiskFacts::Space::kLow) {
      problems->push_back(MakeProblem(
          "disk_low", absl::StrCat(name, " has space for only ", ShownBytes(disk.free_bytes - disk.reserve_bytes),
                                   " more above its reserve, at which it refuses records")));
    }
  }
}

void CheckCertificates(const ClusterFacts& facts, Problems* problems) {
  for (const CertificateFacts& certificate : facts.certificates) {
    const absl::Duration left = certificate.not_after - facts.now;
    const bool is_early = certificate.IsEarly(facts.now);
    if (!is_early && !net::ExpiresSoon(certificate.not_before, certificate.not_after, facts.now)) continue;
    const char* const ends = left > absl::ZeroDuration() ? " expires at " : " expired at ";
    problems->push_back(MakeProblem(
        is_early || left <= absl::ZeroDuration() ? "certificate_expiring/invalid" : "certificate_expiring",
        absl::StrCat(certificate.is_trust_store ? "the CA certificate" : "the certificate", " of listener ",
                     certificate.listener, " on node ", certificate.node.value(),
                     is_early ? " isn't valid until " : ends,
                     absl::FormatTime("%Y-%m-%d %H:%M UTC", is_early ? certificate.not_before : certificate.not_after,
                                      absl::UTCTimeZone()))));
  }
}

void CheckLeaders(const ClusterFacts& facts, Problems* problems) {
  const auto report = [&](const std::vector<PartitionFacts::LoneLeader>& leaders, absl::string_view state,
                          const char* remedy) {
    if (leaders.empty()) return;
    const PartitionFacts::LoneLeader& first = leaders.front();
    const std::string message =
        absl::StrCat("broker ", first.leader.value(), " leads ", first.topic, "-", first.index, state,
                     leaders.size() > 1 ? absl::StrCat(" (and ", leaders.size() - 1, " more)") : "");
    problems->push_back(WithPartition(MakeProblem("leader_lacks_records", message, remedy), first.topic, first.index));
  };
  report(
      facts.refusing_leaders, " but doesn't serve it",
      "If the broker has logged event=leader_lacks_records, stop the broker and run quorate leader-election "
      "--election-type unclean --topic TOPIC --partition PARTITION. The election discards that broker's newer records");
  std::vector<PartitionFacts::LoneLeader> sole;
  std::vector<PartitionFacts::LoneLeader> replicated;
  for (const auto& leader : facts.damaged_leaders) (leader.is_sole ? sole : replicated).push_back(leader);
  report(sole, " with damaged or missing records, and no other replica exists",
         "If the broker has logged event=partition_disk_absent, mount that disk. Otherwise put the files back and "
         "restart. To give up the offsets of event=batch_damaged and all earlier ones, run quorate delete-records "
         "--offset-json-file FILE");
  report(replicated, " with damaged records, which block consumers and followers",
         "Bring back the other replicas, or unregister the brokers that won't return. To find the damaged offsets, "
         "look for event=replica_damaged in the leader's log");
}

std::string ExamplesOf(const PartitionFacts::Tally& tally) {
  return absl::StrCat(absl::StrJoin(tally.examples, ", "), std::cmp_greater(tally.count, kExamplesMax)
                                                               ? absl::StrCat(" and more, ", tally.count, " in all")
                                                               : "");
}

void CheckPartitions(const ClusterFacts& facts, Problems* problems) {
  const auto is_running = [&facts](NodeId id) {
    return std::any_of(facts.brokers.begin(), facts.brokers.end(), [id](const BrokerFacts& broker) {
      return broker.id == id && !broker.fenced && !broker.shutting_down && broker.reached.ok();
    });
  };
  const auto report = [&](const char* kind, const PartitionFacts::Tally& tally, absl::string_view state,
                          absl::string_view afterwards, absl::string_view last_resort) {
    if (tally.count == 0) return;
    const bool all_run = std::all_of(tally.missing.begin(), tally.missing.end(), is_running);
    std::vector<NodeId> named(tally.missing.begin(), tally.missing.end());
    if (!all_run) std::erase_if(named, is_running);
    const std::string brokers =
        absl::StrJoin(named, ", ", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
    const std::string advice =
        all_run ? "The brokers run. If the problem persists, check the logs of the partition leaders and of broker"
                : "Bring back broker";
    const auto gone = std::ranges::find_if(named, [&](NodeId id) { return FindBrokerFacts(facts, id) == nullptr; });
    const std::string replacement =
        facts.lists_all_brokers && gone != named.end()
            ? absl::StrCat("; broker ", gone->value(), " isn't registered, so if it won't return, run ",
                           DecommissionCommand(facts, *gone))
            : "";
    // A worker never returns, and any other host takes its place.
    const bool lacks_workers = !all_run && named.front() >= metadata::kWorkerIdMin;
    problems->push_back(MakeProblem(kind,
                                    absl::StrCat(tally.count, tally.count == 1 ? " partition is " : " partitions are ",
                                                 state, ": ", absl::StrJoin(tally.examples, ", "),
                                                 std::cmp_greater(tally.count, kExamplesMax) ? " and more" : ""),
                                    lacks_workers ? "Start more instances that declare these topics"
                                                  : absl::StrCat(advice, named.size() == 1 ? " " : "s ", brokers,
                                                                 all_run ? "" : afterwards, replacement, last_resort)));
  };
  const PartitionFacts& partitions = facts.partitions;
  report("partitions_offline", partitions.offline, "without a leader", "",
         absl::StrCat("; if a broker runs on an empty directory, mount its former one; if no replica returns, run "
                      "quorate leader-election --election-type unclean ",
                      partitions.offline.first, ", which may lose records",
                      partitions.offline.count > 1 ? ", and decide likewise for each other partition" : "",
                      ". That needs a running replica: if none is left, first start its broker on an empty disk, or "
                      "reassign the partition"));
  if (partitions.awaiting_import.count > 0) {
    problems->push_back(MakeProblem("import_pending", absl::StrCat("the records from Kafka are awaited in ",
                                                                   ExamplesOf(partitions.awaiting_import))));
  }
  report("under_min_isr", partitions.under_min_isr, "below min.insync.replicas, so acks=all fails", "", "");
  report("under_replicated", partitions.under_replicated, "under-replicated", ", and wait for the replicas to catch up",
         "");
  const auto hosts = static_cast<size_t>(std::ranges::count_if(facts.brokers, &BrokerFacts::hosts_records));
  const size_t wanted = std::min(kInternalReplicas, hosts);
  for (const auto& [topic, replicas] : partitions.internal_replicas) {
    if (replicas >= wanted) continue;
    absl::string_view key;
    if (topic == "__consumer_offsets") key = "offsets.topic.replication.factor";
    if (topic == "__transaction_state") key = "transaction.state.log.replication.factor";
    if (topic == "__share_group_state") key = "share.coordinator.state.topic.replication.factor";
    problems->push_back(MakeProblem(
        "internal_topic_replicas",
        absl::StrCat(topic, " has a replication factor of ", replicas, " in a cluster of ", hosts, " brokers"),
        !key.empty() ? absl::StrCat("Set ", key, "=", wanted, " and restart the controllers")
                     : absl::StrCat("Give its partitions ", wanted, " replicas")));
  }
}

void CheckWaitingPartitions(const PartitionFacts::Tally& waiting, Problems* problems) {
  if (waiting.count == 0) return;
  problems->push_back(
      MakeProblem("partitions_waiting",
                  absl::StrCat("an owner has left without a hand-over, so no instance serves ", ExamplesOf(waiting))));
}

void CheckMajorities(const ClusterFacts& facts, Problems* problems) {
  const auto is_up = [&facts](NodeId id) {
    const BrokerFacts* const broker = FindBrokerFacts(facts, id);
    return broker != nullptr && !broker->fenced;
  };
  for (const auto& [topic, tally] : facts.partitions.without_majority) {
    const auto has_failed = [name = absl::StrCat("the replica of ", topic, "-")](const NodeProblem& each) {
      return each.problem.kind == "raft_replica_failed" && absl::StrContains(each.problem.message, name);
    };
    const bool is_intact =
        std::ranges::all_of(tally.missing, is_up) && std::ranges::any_of(facts.node_problems, has_failed);
    const HealthProblem problem =
        MakeProblem(is_intact ? "partitions_without_majority/failed" : "partitions_without_majority",
                    absl::StrCat("no majority of voters has elected a leader for ", ExamplesOf(tally)));
    problems->push_back(WithArgument(problem, "TOPIC", topic));
  }
}

void CheckFailingPartitions(const PartitionFacts::Tally& failing, Problems* problems) {
  if (failing.count == 0) return;
  problems->push_back(MakeProblem(
      "partitions_failing", absl::StrCat("the application keeps failing or resigning ", ExamplesOf(failing)),
      absl::StrCat("Look for event=shard_failed and the application's own messages in the log of node ",
                   failing.missing.begin()->value(), ", and remove the cause. The nodes keep trying by themselves")));
}

// Whether `report` says only that a voter is down, which CheckVoters reports too. The remedy names the voter, and a
// node that knows more, such as why its connection is refused, gives another one.
bool RepeatsSilentVoter(const QuorumDescription& quorum, const NodeProblem& report) {
  return report.problem.kind == "voter_lost" && std::ranges::any_of(quorum.voters, [&](const ReplicaStatus& voter) {
           if (!IsSilent(quorum, voter)) return false;
           return report.problem.remedy == RemedyForLostController(voter.key, quorum.voters.size()) ||
                  (report.node == voter.key.id && report.problem.message == kControllerDoesNotAnswer);
         });
}

// A node states the severity itself, because its release may know more kinds than this one.
Problems ProblemsOfNodes(const ClusterFacts& facts) {
  struct Entry {
    NodeProblem example;
    size_t more;
  };
  std::vector<Entry> entries;
  for (NodeProblem report : facts.node_problems) {
    if (facts.quorum.has_value() && RepeatsSilentVoter(*facts.quorum, report)) continue;
    const auto is_reporter = [&report](const ReplicaStatus& voter) { return voter.key.id == report.node; };
    if (facts.quorum.has_value() && std::ranges::none_of(facts.quorum->voters, is_reporter))
      report.problem = OfObserver(report.problem);
    report.problem = OfSparePart(report.problem);
    const auto is_alike = [&problem = report.problem](const Entry& entry) {
      const HealthProblem& known = entry.example.problem;
      return known.kind == problem.kind && known.remedy == problem.remedy && known.blocks == problem.blocks;
    };
    const auto alike = IsSharedByNodes(report.problem.kind) ? std::ranges::find_if(entries, is_alike) : entries.end();
    if (alike == entries.end()) {
      entries.push_back({std::move(report), 0});
    } else {
      ++alike->more;
    }
  }
  Problems problems;
  for (const auto& [example, more] : entries) {
    const std::string others = more > 0 ? absl::StrCat(" (and ", more, " more alike)") : "";
    problems.push_back(QuoteProblem(absl::StrCat("on node ", example.node.value(), others, ", "), example.problem));
  }
  return problems;
}

Problems Ranked(Problems problems, HealthSeverity least) {
  std::erase_if(problems, [least](const HealthProblem& problem) { return problem.severity < least; });
  const absl::Span<const ProblemKind> kinds = KindsOfNodes();
  std::ranges::stable_sort(problems, {}, [kinds](const HealthProblem& problem) {
    return std::pair(-static_cast<int>(problem.severity),
                     std::ranges::find(kinds, absl::string_view(problem.kind), &ProblemKind::key));
  });
  return problems;
}

}  // namespace

PartitionHealth HealthOf(const PartitionInfo& partition, int32_t min_isr) {
  if (partition.leader == kNoNode) return PartitionHealth::kOffline;
  // During a reassignment, the new replicas don't count as missing.
  if (min_isr == kMajorityOfVoters) {
    // They can't stand in for an absent voter either, because the majority has grown with them.
    const auto is_well = [&](NodeId id) {
      return partition.InIsr(id) || std::ranges::count(partition.adding_replicas, id) > 0;
    };
    // A move keeps the number of copies. A recovery or a growth lists those that are still missing as new ones.
    const bool has_enough = partition.isr.size() + partition.removing_replicas.size() >= partition.replicas.size();
    return has_enough && std::ranges::all_of(partition.replicas, is_well) ? PartitionHealth::kOk
                                                                          : PartitionHealth::kUnderReplicated;
  }
  const size_t replicas = partition.replicas.size() - partition.adding_replicas.size();
  if (partition.isr.size() >= replicas) return PartitionHealth::kOk;
  return std::cmp_less(partition.isr.size(), metadata::MinIsrOfPartition(min_isr, partition))
             ? PartitionHealth::kUnderMinIsr
             : PartitionHealth::kUnderReplicated;
}

int32_t MinIsrOf(const MetadataImage& image, const TopicId& topic, int32_t fallback) {
  if (image.KindOf(topic) == TopicKind::kRaft) return kMajorityOfVoters;
  const bool is_set =
      image.TopicConfigs(topic).contains(metadata::kMinIsrKey) || image.ClusterConfigs().contains(metadata::kMinIsrKey);
  return is_set || fallback == kUnsetMinIsr ? metadata::MinIsrSettingOf(image, topic) : fallback;
}

PartitionFacts PartitionFacts::Of(const MetadataImage& image, int32_t fallback_min_isr) {
  PartitionFacts facts;
  facts.has_raft_topics = HasRaftTopic(image);
  for (const absl::string_view name : kCoordinatorTopics) {
    const std::optional<TopicInfo> topic = image.FindTopic(name);
    if (!topic.has_value()) continue;
    image.ForEachPartition(topic->id, [&](const PartitionId& /*id*/, const PartitionInfo& partition) {
      CountReplicas(name, partition, &facts.internal_replicas);
      return true;
    });
  }
  ForEachTopicOutOfSync(image, [&](const TopicInfo& topic) {
    const int32_t min_isr = MinIsrOf(image, topic.id, fallback_min_isr);
    image.ForEachPartition(topic.id, [&](const PartitionId& id, const PartitionInfo& partition) {
      facts.Add(topic.name, id.partition, partition, min_isr);
      return true;
    });
    return true;
  });
  metadata::PlacementOf(image).refusals().ForEach([&](const PartitionId& id, const metadata::RefusalsRecord& refusals) {
    if (metadata::KeepsFailing(image, refusals))
      facts.AddFailing(image.FindTopic(id.topic)->name, id.partition, refusals.nodes.back().node);
    return true;
  });
  for (const PartitionId& id : metadata::WaitingPartitions(image))
    facts.AddWaiting(image.FindTopic(id.topic)->name, id.partition);
  return facts;
}

void PartitionFacts::AddWaiting(absl::string_view topic, int32_t index) { Count(topic, index, {}, &waiting); }

void PartitionFacts::AddFailing(absl::string_view topic, int32_t index, NodeId node) {
  Count(topic, index, {}, &failing);
  failing.missing.insert(node);
}

void PartitionFacts::Add(absl::string_view topic, int32_t index, const PartitionInfo& partition, int32_t min_isr) {
  if (std::ranges::count(kCoordinatorTopics, topic) > 0) CountReplicas(topic, partition, &internal_replicas);
  const bool is_raft = min_isr == kMajorityOfVoters;
  has_raft_topics |= is_raft;
  if (!is_raft && AwaitsImport(partition)) return Count(topic, index, partition, &awaiting_import);
  const PartitionHealth health = HealthOf(partition, min_isr);
  if (health == PartitionHealth::kOk) return;
  for (const NodeId replica : partition.replicas) {
    if (health != PartitionHealth::kOffline && partition.InIsr(replica)) continue;
    widest[replica] = std::max(widest[replica], partition.replicas.size() - partition.adding_replicas.size());
  }
  if (is_raft) {
    return Count(topic, index, partition,
                 health == PartitionHealth::kOffline ? &without_majority[std::string(topic)] : &under_replicated);
  }
  if (health == PartitionHealth::kUnderMinIsr) Count(topic, index, partition, &under_min_isr);
  Count(topic, index, partition, health == PartitionHealth::kOffline ? &offline : &under_replicated);
  if (health != PartitionHealth::kOffline && partition.isr.size() == 1 && lone_leaders.size() < kLoneLeadersMax) {
    lone_leaders.push_back({std::string(topic), index, partition.leader});
  }
}

DiskFacts::Space DiskFacts::space() const {
  if (free_bytes < 0) return Space::kEnough;
  if (free_bytes <= reserve_bytes) return Space::kFull;
  const int64_t margin = total_bytes > 0 ? total_bytes / 100 * kLowDiskPercent : reserve_bytes;
  return MayRefuse() || free_bytes - reserve_bytes < margin ? Space::kLow : Space::kEnough;
}

absl::Time LeadersNow(const QuorumDescription& leaders_view) {
  absl::Time now = absl::InfinitePast();
  for (const ReplicaStatus& voter : leaders_view.voters) now = std::max(now, voter.last_fetch);
  return now;
}

bool IsSilent(const QuorumDescription& leaders_view, const ReplicaStatus& replica) {
  return replica.last_fetch == absl::InfinitePast() || LeadersNow(leaders_view) - replica.last_fetch > kVoterSilence;
}

std::vector<HealthProblem> ProblemsOfElections(const MetadataImage& image) {
  const auto& unconfirmed = metadata::LossesOf(image).unconfirmed();
  if (unconfirmed.empty()) return {};
  PartitionFacts::Tally tally;
  unconfirmed.ForEach([&](const PartitionId& id, bool /*unused*/) {
    Count(image.FindTopic(id.topic)->name, id.partition, {}, &tally);
    return tally.examples.size() < kExamplesMax;
  });
  tally.count = static_cast<int64_t>(unconfirmed.size());
  return {MakeProblem("lossy_election",
                      absl::StrCat("an election may have lost acknowledged records of ", ExamplesOf(tally)),
                      absl::StrCat("Tell the topic's owners, and look for event=tail_set_aside in the brokers' logs. "
                                   "Then run quorate leader-election --confirm ",
                                   tally.first, tally.count > 1 ? ", and likewise for each other partition" : ""))};
}

std::vector<HealthProblem> ProblemsOfAddresses(const MetadataImage& image, NodeId id) {
  // A worker needn't accept connections, and an application may put its own endpoints behind one address.
  const auto is_dialled = [](const BrokerInfo& broker) { return broker.active() && !metadata::IsWorker(broker); };
  const BrokerInfo* const self = image.FindBroker(id);
  std::vector<HealthProblem> problems;
  if (self == nullptr || !is_dialled(*self)) return problems;
  for (const BrokerEndpoint& own : self->endpoints) {
    if (own.address.listener == kDataPlaneListener) continue;
    const auto is_same = [&own](const BrokerEndpoint& other) { return SameAddress(own.address, other.address); };
    image.ForEachBroker([&](const BrokerInfo& other) {
      if (other.id == id || !is_dialled(other) || std::ranges::none_of(other.endpoints, is_same)) return true;
      problems.push_back(MakeProblem("address_shared",
                                     ReadableText(absl::StrCat("the listener ", own.address.listener, " advertises ",
                                                               own.address.Address(), " as broker ", other.id.value(),
                                                               " does, so its clients reach at most one of them"))));
      return false;
    });
  }
  return problems;
}

std::vector<HealthProblem> FindProblems(const ClusterFacts& facts, HealthSeverity least) {
  Problems problems = ProblemsOfNodes(facts);
  if (!facts.reached.ok()) {
    problems.push_back(MakeProblem("unreachable", absl::StrCat("no node responds: ", Cause(facts.reached)),
                                   RemedyForSilence(facts.reached)));
  }
  if (KafkaErrorOf(facts.leader) == kafka_errors::kClusterAuthorizationFailed) {
    return {MakeProblem("unreachable", "this user may not describe the cluster",
                        "Grant the user DESCRIBE on the cluster and on all topics")};
  }
  // A node knows the cause better than its client.
  if (!facts.leader.ok() && std::ranges::count(problems, std::string("no_quorum"), &HealthProblem::kind) == 0) {
    problems.push_back(MakeProblem("no_quorum", absl::StrCat("the quorum has no leader: ", Cause(facts.leader))));
  }
  if (facts.quorum.has_value()) CheckVoters(*facts.quorum, &problems);
  CheckSetup(facts, &problems);
  CheckBrokers(facts, &problems);
  CheckDisks(facts.disks, &problems);
  CheckPartitions(facts, &problems);
  CheckMajorities(facts, &problems);
  CheckFailingPartitions(facts.partitions.failing, &problems);
  CheckWaitingPartitions(facts.partitions.waiting, &problems);
  CheckLeaders(facts, &problems);
  CheckCertificates(facts, &problems);
  if (facts.unconfirmed_recovery) {
    problems.push_back(MakeProblem(
        "recovery_unconfirmed",
        "retention, compaction and the removal of replicas are paused, because a quorum recovery may have restored "
        "outdated settings"));
  }
  if (const std::vector<std::string>& ids = facts.long_transactions; !ids.empty()) {
    problems.push_back(MakeProblem(
        "transaction_open",
        absl::StrCat("the transaction of ", QuotedText(ids.front()),
                     " has held read_committed consumers back for over ", absl::FormatDuration(kLongTransaction),
                     ids.size() > 1 ? absl::StrCat(", like ", ids.size() - 1, " more") : "")));
  } else if (!facts.held_partitions.empty()) {
    problems.push_back(MakeProblem(
        "transaction_open/hanging",
        absl::StrCat("a transaction in ", absl::StrJoin(facts.held_partitions, ", "),
                     " has held read_committed consumers back for over ", absl::FormatDuration(kLongTransaction))));
  }
  return Ranked(std::move(problems), least);
}

}  // namespace quorate::http
