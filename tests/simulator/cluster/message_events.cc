#include "simulator/cluster/message_events.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "quorum/state/snapshots/backup_files.h"
#include "simulator/cluster/admin.h"
#include "simulator/cluster/message_ledger.h"
#include "simulator/cluster/store.h"
#include "testing/sim_file_system.h"
#include "wire/messages/raft_replicas.h"

namespace quorate::cluster_simulator {
namespace {

constexpr absl::Duration kCallersTick = absl::Milliseconds(250);
constexpr int kOpenCallsMax = 40;
// It covers the lease of a pause that its backup has left behind.
constexpr absl::Duration kMessagesLimit = absl::Minutes(3);

class MessageEvents {
 public:
  explicit MessageEvents(Cluster& cluster) : cluster_(cluster) {
    std::vector<DeclaredTopic> topics;
    for (const char* name : {kAccountsTopic, kIndexTopic}) {
      DeclaredTopic& topic = topics.emplace_back(DeclaredTopic{name, Pick(random_, {1, 2, 2, 3}), 3});
      topic.state_machines = [this](const ReplicaInfo& replica) {
        return ledger_.MakeMachine(replica, cluster_.plan().has_databases ? &At(replica.node.value()).disk() : nullptr);
      };
      topic.configure_group = [bytes = Pick(random_, {1000u, 4000u, 1u << 20})](QuorumOptions& options) {
        options.snapshots.log_bytes = bytes;
      };
      topic.sends_to = {kAccountsTopic, kIndexTopic};
      topic.send_queue_bytes = Pick(random_, {2u << 10, 4u << 20});
    }
    for (int host = 1; host <= kStoreHosts; ++host) {
      instances_.emplace_back(host, topics.front(), &cluster_).AlsoDeclare(topics.back());
      At(host).Start();
    }
    Tick();
  }

  void Run() {
    AwaitTopics();
    has_traffic_ = true;
    cluster_.RunFor(absl::Seconds(1));
    for (const Event& event : cluster_.plan().events) {
      if (report_.failed()) return;
      report_.Trace("EVENT " + Describe(event));
      report_.Count(std::string(NameOf(event.kind)));
      random_ = Xoshiro(event.choice);
      Apply(event.kind, At(event.node));
      cluster_.RunFor(event.after);
    }
    report_.Trace("PHASE recovery");
    AwaitTopics();
    cluster_.RunFor(absl::Seconds(1));
    has_traffic_ = false;
    Require("messages-arrive", [this] { return ledger_.open_calls() > 0 ? "calls are open" : FindMissing(); });
    ledger_.CheckQueries();
  }

 private:
  using enum EventKind;
  using Backup = std::map<std::string, std::vector<std::string>>;  // the partitions' folders, by topic

  StoreInstance& At(int host) { return instances_[static_cast<size_t>(host) - 1]; }

  // A caller begins several calls for few keys, and waits for none.
  void Tick() {
    ticks_.PostAt(cluster_.scheduler().Now() + kCallersTick, [this] { Tick(); });
    for (StoreInstance& instance : instances_) {
      if (instance.has_left()) End(instance, HostState::kProcessGone);
      if (instance.member() == nullptr || instance.is_frozen()) continue;
      MetadataImagePtr image = instance.member()->node()->image();
      if (image->provenance().end > image_->provenance().end) image_ = std::move(image);
      if (!has_traffic_ || ledger_.open_calls() >= kOpenCallsMax || traffic_.Below(4) != 0) continue;
      const absl::Duration lead = absl::Microseconds(traffic_.Below(Pick(traffic_, {10'000u, 250'000u})));
      ticks_.PostAt(cluster_.scheduler().Now() + (kCallersTick - lead), [this, &instance] { Call(instance); });
    }
  }

  void Call(StoreInstance& instance) {
    const std::string caller = absl::StrCat(instance.host(), ".", lives_[instance.host()]);
    for (uint64_t left = 1 + traffic_.Below(8); left > 0 && has_traffic_ && instance.member() != nullptr; --left) {
      const std::string key = absl::StrCat(traffic_.Below(3));
      const absl::Duration timeout = absl::Milliseconds(Pick(traffic_, {20, 1000, 5000, 5000}));
      traffic_.Below(4) == 0 ? ledger_.Query(*instance.member(), caller, key)
                             : ledger_.Write(*instance.member(), caller, key, Pick(traffic_, {1, 2, 4}), timeout);
    }
  }

  void End(StoreInstance& instance, HostState state) {
    instance.End(state);
    ++lives_[instance.host()];
  }

  void Heal() {
    cluster_.network().HealLinks();
    for (StoreInstance& instance : instances_) {
      instance.Freeze(false);
      instance.SlowDisk({});
      instance.Start();
    }
  }

  void Require(const std::string& property, absl::FunctionRef<std::string()> problem) {
    const Instant end = cluster_.scheduler().Now() + kMessagesLimit;
    while (!report_.failed()) {
      Heal();
      cluster_.RunFor(kCallersTick);
      const std::string text = problem();
      if (text.empty()) return;
      if (cluster_.scheduler().Now() >= end) return report_.Violate(property, text);
    }
  }

  std::vector<std::pair<PartitionId, PartitionInfo>> PartitionsOf(const std::string& name) const {
    std::vector<std::pair<PartitionId, PartitionInfo>> partitions;
    const std::optional<TopicInfo> topic = image_->FindTopic(name);
    for (int32_t index = 0; topic.has_value() && index < topic->partition_count; ++index)
      partitions.emplace_back(PartitionId{topic->id, index}, *image_->FindPartition(topic->id, index));
    return partitions;
  }

  bool IsLed(const std::string& name) const {
    const auto partitions = PartitionsOf(name);
    return !partitions.empty() && std::ranges::all_of(partitions, [](const auto& each) {
      return each.second.leader != kNoNode && 2 * each.second.isr.size() > each.second.replicas.size();
    });
  }

  // A deletion or a creation that has timed out could otherwise take effect at any later time.
  void AwaitTopics() {
    cluster_.network().DropAbandonedRequests();
    int rounds_led = 0;
    Require("recovers", [&] {
      if (was_index_deleted_ && PartitionsOf(kIndexTopic).empty())
        admin_.CreateTopicWith(kIndexTopic, Pick(random_, {1, 2, 3}), 3, {{std::string(kDataPlaneKey), "raft"}});
      rounds_led = IsLed(kAccountsTopic) && IsLed(kIndexTopic) ? rounds_led + 1 : 0;
      return rounds_led >= (was_index_deleted_ ? 20 : 1) ? "" : "a topic is missing, or lacks a leader";
    });
    cluster_.network().DropAbandonedRequests();
  }

  std::string FindMissing() {
    const auto states = std::make_shared<std::map<std::string, std::optional<std::vector<std::string>>>>();
    ClusterMember* const member = At(1).member();
    if (member == nullptr) return "host 1 is down";
    for (const std::string topic : {kAccountsTopic, kIndexTopic}) {
      member->QueryAllPartitions(topic, "", absl::Seconds(5), [states, topic](const auto& answers) {
        std::optional<std::vector<std::string>>& own = (*states)[topic];
        if (!answers.ok() || !std::ranges::all_of(*answers, [](const auto& each) { return each.ok(); })) return;
        own.emplace();
        for (const absl::StatusOr<std::string>& answer : *answers) own->push_back(*answer);
      });
    }
    cluster_.Await([&] { return states->size() == 2; }, absl::Seconds(10));
    if (!(*states)[kAccountsTopic].has_value() || !(*states)[kIndexTopic].has_value())
      return "a partition doesn't answer";
    std::string missing =
        ledger_.FindMissing({{kAccountsTopic, *states->at(kAccountsTopic)}, {kIndexTopic, *states->at(kIndexTopic)}});
    for (const StoreInstance& instance : instances_) {
      if (instance.plane() == nullptr) continue;
      for (const HealthProblem& problem : instance.plane()->Problems()) {
        if (problem.kind == "messages_stuck" || problem.kind == "dead_letters")
          absl::StrAppend(&missing, " ", problem.message);
      }
    }
    return missing;
  }

  void Apply(EventKind kind, StoreInstance& instance) {
    switch (kind) {
      case kCrash:
      case kPowerLoss:
        End(instance, kind == kCrash ? HostState::kProcessGone : HostState::kPoweredOff);
        return random_.Below(2) == 0 ? instance.Start() : void();
      case kPowerLossAll:
        for (StoreInstance& each : instances_) End(each, HostState::kPoweredOff);
        return Heal();
      case kGracefulStop:
        return instance.Leave();
      case kPause:
        return instance.Freeze(true);
      case kSlowDisk:
        return instance.SlowDisk(absl::Milliseconds(Pick(random_, {30, 300})));
      case kIsolate:
      case kCutLink:
      case kOneWayLink:
        return Cut(kind, instance.host());
      case kStallRequests:
        return cluster_.network().StallRequests(absl::Seconds(10), random_.Next());
      case kStaleMetadata:
        return cluster_.network().StarveOfMetadata(instance.host());
      case kReassign:
        return Reassign();
      case kRecreateTopic:
        // Messages wait, and queues fill, until a later event creates the topic again.
        was_index_deleted_ = true;
        ledger_.OnIndexDeleted();
        return PartitionsOf(kIndexTopic).empty() ? AwaitTopics() : admin_.DeleteTopic(kIndexTopic);
      case kBackUpTopic:
        TryBackUp();
        return;
      case kRestoreTopic:
        return Restore();
      default:
        return Heal();
    }
  }

  void Cut(EventKind kind, int host) {
    for (int other = 1; other <= kStoreHosts; ++other) {
      if (other == host || (kind == kCutLink && other != host % kStoreHosts + 1)) continue;
      cluster_.network().SetLink(host, other, Link::kDropping);
      if (kind != kOneWayLink) cluster_.network().SetLink(other, host, Link::kDropping);
    }
  }

  void Reassign() {
    const std::string topic = random_.Below(2) == 0 ? kAccountsTopic : kIndexTopic;
    for (const auto& [id, info] : PartitionsOf(topic)) {
      const auto first = static_cast<int32_t>(random_.Below(kStoreHosts));
      PartitionHistory partition;
      partition.topic = topic;
      partition.id = id;
      admin_.Reassign(partition, {{first + 1, (first + 1) % kStoreHosts + 1, (first + 2) % kStoreHosts + 1}});
    }
  }

  // ---- Backups, with the requests of `quorate partitions` ----

  static wire::RaftReplicasRequest NewRequest(int8_t action, const PartitionId& id, uint64_t transfer) {
    wire::RaftReplicasRequest request;
    request.action = action;
    request.topic_id = id.topic.value();
    request.partition = id.partition;
    request.transfer = static_cast<int64_t>(transfer);
    return request;
  }

  std::optional<wire::RaftReplicasResponse> Ask(NodeId instance, const wire::RaftReplicasRequest& request) {
    if (instance == kNoNode || report_.failed()) return std::nullopt;
    return AskInstance<wire::RaftReplicasResponse>(cluster_, instance.value(), request);
  }

  bool Download(const PartitionId& id, NodeId source, const std::string& folder) {
    wire::RaftReplicasRequest request = NewRequest(wire::kDownloadBackup, id, random_.Next());
    const Instant end = cluster_.scheduler().Now() + absl::Seconds(5);
    for (absl::Status status = files_.CreateDirectories(folder); status.ok() && cluster_.scheduler().Now() < end;) {
      const std::optional<wire::RaftReplicasResponse> response = Ask(source, request);
      if (!response.has_value()) return false;
      quorum::BackupPart part{response->data};
      if (response->complete) part.manifest = response->manifest;
      status = quorum::WriteBackupPart(&files_, folder, static_cast<uint64_t>(request.position), part);
      if (response->complete) return status.ok();
      request.position += std::ssize(part.state);
      cluster_.RunFor(absl::Milliseconds(100));
    }
    return false;
  }

  // Writes go on between the copies. A backup that fails leaves its pause to the lease.
  bool TryBackUp() {
    std::map<std::string, std::vector<std::pair<PartitionId, PartitionInfo>>> topics;
    for (const char* name : {kAccountsTopic, kIndexTopic}) {
      if ((topics[name] = PartitionsOf(name)).empty()) return false;
    }
    const auto tell_all = [&, token = random_.Next()](int8_t action) {
      for (const auto& [name, partitions] : topics) {
        for (const auto& [id, info] : partitions) {
          const auto response = Ask(info.leader, NewRequest(action, id, token));
          if (!response.has_value() || response->count != 1) return false;
        }
      }
      return true;
    };
    if (!tell_all(wire::kPauseMessages)) return false;
    Backup backup;
    for (const auto& [name, partitions] : topics) {
      for (const auto& [id, info] : partitions) {
        if (!Download(id, info.leader, backup[name].emplace_back(absl::StrCat("/backup-", ++last_name_)))) return false;
        cluster_.RunFor(absl::Milliseconds(Pick(random_, {0, 300, 1000})));
      }
    }
    if (!tell_all(wire::kRenewPause)) return false;
    tell_all(wire::kEndPause);
    report_.Count("topics backed up");
    backup_ = std::move(backup);
    return true;
  }

  bool Upload(const PartitionId& id, NodeId founder, const std::string& folder) {
    for (wire::RaftReplicasRequest request = NewRequest(wire::kUploadBackup, id, random_.Next());;) {
      quorum::BackupPart part =
          quorum::ReadBackupPart(&files_, folder, static_cast<uint64_t>(request.position)).value();
      request.data = std::move(part.state);
      request.manifest = std::move(part.manifest);
      const std::optional<wire::RaftReplicasResponse> response = Ask(founder, request);
      if (!response.has_value() || response->complete || request.manifest.has_value()) return response.has_value();
      request.position += std::ssize(request.data);
    }
  }

  void Restore() {
    AwaitTopics();
    if (backup_.empty()) Require("backs-up", [this] { return TryBackUp() ? "" : "healthy topics can't be backed up"; });
    cluster_.RunFor(absl::Seconds(1));
    // A deleted topic's replicas serve until they hear of it, so no call of the next era may begin before.
    has_traffic_ = false;
    ledger_.BeginEra();
    for (const auto& [name, folders] : backup_) {
      Require("restores", [this, &name = name] {
        if (PartitionsOf(name).empty()) return "";
        admin_.DeleteTopic(name);
        return "the topic can't be deleted";
      });
    }
    cluster_.network().DropAbandonedRequests();
    for (const auto& [name, folders] : backup_)
      Require("restores", [this, &name = name, &folders = folders] { return StepRestore(name, folders); });
    cluster_.network().DropAbandonedRequests();
    has_traffic_ = true;
    report_.Count("topics restored");
  }

  std::string StepRestore(const std::string& name, const std::vector<std::string>& folders) {
    const auto partitions = PartitionsOf(name);
    if (partitions.empty()) {
      admin_.CreateTopicWith(name, static_cast<int32_t>(folders.size()), 3,
                             {{std::string(kDataPlaneKey), "raft"}, {std::string(kRaftRestoreKey), "backup"}});
    }
    for (const auto& [id, info] : partitions) {
      for (const NodeId founder : info.replicas) {
        if (info.leader_epoch == 0 && !Upload(id, founder, folders[static_cast<size_t>(id.partition)]))
          return "a founder takes no backup";
      }
    }
    return IsLed(name) ? "" : "a partition hasn't loaded its backup";
  }

  Cluster& cluster_;
  Report& report_ = cluster_.report();
  Xoshiro random_{cluster_.plan().seed};
  Xoshiro traffic_{cluster_.plan().seed + 4};
  MessageLedger ledger_{&report_};
  Admin admin_{&cluster_, nullptr};
  MetadataImagePtr image_ = MetadataImage::Empty();  // the newest that any instance has had
  testing::SimFileSystem files_;                     // of the operator's machine
  Backup backup_;
  std::map<int, int> lives_;  // the processes that each host has had
  int last_name_ = 0;
  bool has_traffic_ = false;
  bool was_index_deleted_ = false;
  std::deque<StoreInstance> instances_;
  Gate gate_;
  Lane ticks_{&cluster_.scheduler(), &gate_};
};

}  // namespace

void RunMessages(Cluster& cluster) { MessageEvents(cluster).Run(); }

}  // namespace quorate::cluster_simulator
