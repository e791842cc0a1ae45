#include "cluster/sharded_state/recovery_marks.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "base/problem_kinds.h"
#include "metadata/hosting.h"
#include "metadata/raft_groups.h"
#include "storage/directory_marks.h"
#include "storage/layout.h"

namespace quorate::raft_topics {
namespace {

constexpr uint64_t kMarksBytesMax = 64u << 20;
constexpr absl::Duration kLogEndsTimeout = absl::Seconds(5);

// An address isn't an identity, so the request names whom it means.
std::string LogEndsRequest(const ClusterId& cluster, NodeId to) {
  return absl::StrCat(cluster.ToString(), " ", to.value());
}

const metadata::RaftGroupRecord* RecordOfGroup(const Context& context, const ClusterId& group) {
  const KnownTopic* const topic = context.known.TopicOf(group);
  if (topic == nullptr) return nullptr;
  return metadata::FindRaftGroup(*context.image, *PartitionOf(group, topic->id, topic->partitions));
}

bool FollowsRunningLeader(const Context& context, const QuorumDescription& own) {
  return own.leader != kNoNode && own.leader != context.self &&
         context.host->catalog().LogEndOf(own.cluster_id).epoch == own.epoch;
}

bool NamesFounder(const metadata::RaftGroupRecord* record, const ReplicaKey& disk) {
  return record != nullptr && std::ranges::count(record->founders, metadata::Founder{disk.id, disk.directory}) > 0;
}

}  // namespace

absl::StatusOr<std::string> AnswerLogEnds(multiraft::Host* host, const ClusterId& cluster, NodeId self,
                                          absl::string_view request) {
  if (host == nullptr) return MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this instance is stopping");
  if (request != LogEndsRequest(cluster, self))
    return MakeError(Reason::kWrongReplica, Outcome::kNotApplied, "another instance has this address");
  const std::vector<ClusterId> groups = host->catalog().Groups();
  std::string answer;
  AppendLittleEndian(static_cast<uint32_t>(groups.size()), &answer);
  for (const ClusterId& group : groups) {
    const LogPosition end = host->catalog().LogEndOf(group);
    multiraft::AppendUuid(group, &answer);
    AppendLittleEndian(end.epoch.value(), &answer);
    AppendLittleEndian(end.end.value(), &answer);
  }
  return answer;
}

// ---- The marks ----

// A recovery leaves the file empty. One that can't be read means the same.
void RecoveryMarks::Open(const ClusterId& cluster, std::function<std::unique_ptr<RpcClient>()> make_client) {
  cluster_ = cluster;
  make_client_ = std::move(make_client);
  const std::string path = storage::JoinPath(context_.path, storage::kRecoveredName);
  if (!context_.files->Exists(path).value_or(true)) return;
  const std::string bytes = storage::ReadFile(context_.files, path, kMarksBytesMax).value_or("");
  ByteReader in(bytes);
  const auto crc = in.Take<uint32_t>();
  const MutexLock lock(mutex_);
  covers_all_ = !in.ok() || crc != Crc32c(absl::string_view(bytes).substr(sizeof(crc)));
  while (!covers_all_ && in.ok() && !in.AtEnd()) marked_.insert(multiraft::TakeUuid<ClusterId>(&in));
}

void RecoveryMarks::Close() {
  Save();
  client_.reset();
  make_client_ = nullptr;
}

bool RecoveryMarks::Has(const ClusterId& group) const {
  const MutexLock lock(mutex_);
  return covers_all_ || marked_.contains(group);
}

Mark RecoveryMarks::Of(const ClusterId& group) const {
  if (!Has(group)) return Mark::kNone;
  return best_observers_.contains(group) ? Mark::kPassesLogOn : Mark::kWaits;
}

bool RecoveryMarks::covers_all() const {
  const MutexLock lock(mutex_);
  return covers_all_;
}

// A copy that is older than its founder's replica would give that identity a second life.
bool RecoveryMarks::MayHaveReplica(const ClusterId& group) const {
  const std::optional<multiraft::Definition> stored = context_.host->catalog().Find(group);
  if (stored.has_value()) return stored->origin != multiraft::Definition::Origin::kDeleted;
  return NamesFounder(RecordOfGroup(context_, group), {context_.self, context_.host->disk()});
}

// Turns the mark of the directory into those of its groups, so that it spares later topics. Returns the marked groups.
std::set<ClusterId> RecoveryMarks::Narrow() {
  std::set<ClusterId> groups;
  if (covers_all()) {
    for (const ClusterId& group : context_.host->catalog().Groups()) groups.insert(group);
    for (const KnownTopic& topic : context_.known.topics) {
      for (int32_t partition = 0; partition < topic.partitions; ++partition)
        groups.insert(GroupOf({topic.id, partition}));
    }
  } else {
    const MutexLock lock(mutex_);
    groups = marked_;
  }
  std::erase_if(groups, [this](const ClusterId& group) { return !MayHaveReplica(group); });
  const MutexLock lock(mutex_);
  if (std::exchange(covers_all_, false) || groups != marked_) is_saved_ = false;
  return marked_ = groups;
}

void RecoveryMarks::Clear(const ClusterId& group) {
  if (covers_all()) Narrow();
  if (const MutexLock lock(mutex_); marked_.erase(group) == 0) return;
  is_saved_ = false;
  on_cleared_(group);
}

// A mark that a crash brings back only repeats the comparison, so nothing waits for this.
void RecoveryMarks::Save() {
  if (is_saved_) return;
  std::string body, crc;
  {
    const MutexLock lock(mutex_);
    for (const ClusterId& group : marked_) multiraft::AppendUuid(group, &body);
  }
  AppendLittleEndian(Crc32c(body), &crc);
  is_saved_ = storage::ReplaceFile(context_.files, context_.path, storage::kRecoveredName, crc + body).ok();
}

// ---- The comparison ----

void RecoveryMarks::Tick() {
  if (!context_.is_current() || is_syncing_) return;
  problem_.reset();
  std::vector<ClusterId> cleared, best;
  for (const ClusterId& group : Narrow()) {
    const KnownTopic* const topic = context_.known.TopicOf(group);
    const std::shared_ptr<multiraft::GroupPort> port = context_.host->FindPort(group);
    const std::optional<QuorumDescription> own = port == nullptr ? std::nullopt : port->Describe();
    if (topic == nullptr || !own.has_value() || !own->fault.ok() || !own->damage.empty()) continue;
    const std::optional<Obstacle> obstacle = FindObstacle(*topic, *own);
    if (obstacle.has_value()) {
      Report(*topic, group, *obstacle);
    } else if (own->is_voter || own->log_end == Offset(0) || FollowsRunningLeader(context_, *own)) {
      cleared.push_back(group);
    } else if (!best_observers_.contains(group)) {
      best.push_back(group);
    }
  }
  Save();
  problem_.has_value() ? AskPeers() : client_.reset();
  if (cleared.empty() && best.empty()) return;
  is_syncing_ = true;
  context_.host->catalog().Sync([this, cleared, best, lane = context_.lane](const absl::Status& synced) {
    lane->Post([this, cleared, best, is_durable = synced.ok()] {
      is_syncing_ = false;
      if (!is_durable || context_.is_stopped) return;
      for (const ClusterId& group : cleared) Clear(group);
      best_observers_.insert(best.begin(), best.end());
      for (const ClusterId& group : best) on_cleared_(group);
      Save();
    });
  });
}

void RecoveryMarks::AskPeers() {
  if (client_ == nullptr) client_ = make_client_();
  if (client_ == nullptr) return;
  for (const auto& host : context_.known.hosts) {
    if (std::exchange(peers_[host.first].is_asked, true)) continue;
    client_->Call(host.second, kLogEndsMethod, LogEndsRequest(cluster_, host.first), kLogEndsTimeout,
                  [this, node = host.first, lane = context_.lane](const absl::StatusOr<std::string>& answer) {
                    lane->Post([this, node, answer] { OnAnswer(node, answer); });
                  });
  }
}

void RecoveryMarks::OnAnswer(NodeId node, const absl::StatusOr<std::string>& answer) {
  Peer& peer = peers_[node];
  peer.is_asked = false;
  if (!answer.ok()) return;
  std::map<ClusterId, LogPosition> ends;
  ByteReader in(*answer);
  for (auto left = in.Take<uint32_t>(); left > 0 && in.ok(); --left) {
    const auto group = multiraft::TakeUuid<ClusterId>(&in);
    ends[group] = {Epoch(in.Take<int32_t>()), Offset(in.Take<int64_t>())};
  }
  if (in.ok()) peer.ends = std::move(ends);
}

std::set<NodeId> RecoveryMarks::Awaited(const KnownTopic& topic, const QuorumDescription& own) const {
  const MetadataImage& image = *context_.image;
  const metadata::RaftGroupRecord* const record = RecordOfGroup(context_, own.cluster_id);
  std::set<NodeId> awaited;
  // An older copy doesn't know where its group has moved since.
  image.ForEachBroker([&](const BrokerInfo& broker) {
    if (metadata::CanHost(broker, TopicKind::kRaft, topic.name)) awaited.insert(broker.id);
    return true;
  });
  for (const ReplicaStatus& voter : own.voters) {
    // Metadata that have never heard of a voter don't show that the operator has given it up.
    const bool was_known =
        NamesFounder(record, voter.key) || (record != nullptr && std::ranges::count(record->voters, voter.key.id) > 0);
    if (image.FindBroker(voter.key.id) != nullptr || (!was_known && image.has_unconfirmed_recovery()))
      awaited.insert(voter.key.id);
  }
  awaited.erase(context_.self);
  return awaited;
}

std::optional<RecoveryMarks::Obstacle> RecoveryMarks::FindObstacle(const KnownTopic& topic,
                                                                   const QuorumDescription& own) const {
  const LogPosition end = context_.host->catalog().LogEndOf(own.cluster_id);
  if (FollowsRunningLeader(context_, own)) return std::nullopt;
  std::optional<Obstacle> obstacle;
  LogPosition best = end;
  for (const NodeId node : Awaited(topic, own)) {
    const auto peer = peers_.find(node);
    if (peer == peers_.end() || !peer->second.ends.has_value()) return Obstacle{node};
    const auto other = peer->second.ends->find(own.cluster_id);
    if (other == peer->second.ends->end() || other->second <= best) continue;
    best = other->second;
    obstacle = Obstacle{node, /*is_ahead=*/true};
  }
  return obstacle;
}

void RecoveryMarks::Report(const KnownTopic& topic, const ClusterId& group, const Obstacle& obstacle) {
  if (problem_.has_value() && obstacle.is_ahead) return;
  const int32_t node = obstacle.node.value();
  const std::string message = absl::StrCat(
      "after a recovery, the replica of ", topic.name, "-", PartitionOf(group, topic.id, topic.partitions)->partition,
      " waits for instance ", node, obstacle.is_ahead ? ", which has" : ", which may have", " a better log");
  const bool is_registered = context_.image->FindBroker(obstacle.node) != nullptr;
  const std::string remedy =
      obstacle.is_ahead
          ? absl::StrCat(
                "Keep that instance running. If the partition gets no leader, run quorate partitions recover --topic ",
                topic.name)
          : absl::StrCat(
                "Start that instance, on an empty directory if its disk is lost. To give up what only it has, run "
                "quorate cluster ",
                is_registered ? absl::StrCat("unregister --id ", node) : "confirm-recovery");
  problem_ = MakeProblem("raft_recovery_waits", message, remedy);
}

}  // namespace quorate::raft_topics
