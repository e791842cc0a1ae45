#include "cluster/sharded_state/replica_desk.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/sharded_state/message_calls.h"
#include "cluster/sharded_state/replica_failure.h"
#include "multiraft/host.h"
#include "quorate/status.h"
#include "quorum/admin/recovery/backup_taker.h"
#include "quorum/context/side_link.h"
#include "quorum/state/snapshots/backup_files.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "storage/layout.h"
#include "wire/errors.h"

namespace quorate::raft_topics {
namespace {

// Each holds one partition's state on this disk.
constexpr size_t kTransfersMax = 8;
constexpr absl::Duration kTransferIdleMax = absl::Minutes(1);
constexpr absl::Duration kReplicaBackupMax = absl::Hours(1);
constexpr absl::Duration kCheckpointIdleMax = absl::Minutes(5);
constexpr absl::Duration kRestoreSweep = absl::Seconds(1);

absl::Status RefuseOperator(absl::string_view why) { return MakeKafkaError(wire::kInvalidRequest, why); }

bool HasHungStateMachine(Replica& replica) {
  const std::optional<QuorumDescription> own = replica.Describe();
  return own.has_value() &&
         (own->apply_stalled || std::ranges::count(own->problems, "apply_hangs", &HealthProblem::kind) > 0);
}

// What can't be read counts as empty.
uint64_t BytesInTree(FileSystem* files, const std::string& path) {
  if (!files->IsDirectory(path).value_or(false)) {
    const absl::StatusOr<std::unique_ptr<File>> file = files->Open(path, OpenMode::kRead);
    return file.ok() ? (*file)->Size().value_or(0) : 0;
  }
  uint64_t bytes = 0;
  const std::vector<std::string> names = files->List(path).value_or(std::vector<std::string>());
  for (const std::string& name : names) bytes += BytesInTree(files, storage::JoinPath(path, name));
  return bytes;
}

std::string EncodeComparison(const ReplicaComparison& comparison) {
  std::string bytes;
  AppendLittleEndian(comparison.offset.value(), &bytes);
  for (const auto& [node, digest] : comparison.digests) {
    AppendLittleEndian(node.value(), &bytes);
    quorum::PutSideResult(digest, &bytes);
  }
  return bytes;
}

}  // namespace

ReplicaDesk::ReplicaDesk(Plane* plane, const Node* node, requests::Requests* requests,
                         const NodeDependencies& dependencies)
    : plane_(plane),
      node_(node),
      requests_(requests),
      clock_(dependencies.clock),
      files_(dependencies.files),
      folder_(storage::JoinPath(plane_->path(), "transfers")),
      lane_(std::make_shared<StoppableExecutor>(dependencies.executors, "quorate-desk")) {
  lane_->Post([this] {
    quorum::RemoveTree(files_, folder_).IgnoreError();
    SweepRestores();
  });
}

void ReplicaDesk::Serve(Request request, Respond respond) {
  lane_->Post([this, request = std::move(request), respond = std::move(respond)]() mutable {
    Dispatch(request, std::move(respond));
  });
}

void ReplicaDesk::Dispatch(const Request& request, Respond respond) {
  const std::shared_ptr<multiraft::Host> host = plane_->host();
  if (host == nullptr)
    return std::move(respond)(MakeError(Reason::kShuttingDown, Outcome::kNotApplied, "this instance is stopping"));
  const PartitionId id{TopicId(request.topic_id), request.partition};
  const MetadataImagePtr image = node_->image();
  const auto topic = image->FindTopic(id.topic);
  if (!topic || id.partition < 0 || id.partition >= topic->partition_count) {
    // The client repeats the request after this code, because the metadata may be on their way.
    return std::move(respond)(MakeKafkaError(wire::kNotLeaderOrFollower, "this instance doesn't know the partition"));
  }
  if (image->KindOf(id.topic) != TopicKind::kRaft) return std::move(respond)(RefuseOperator("it is no Raft topic"));
  if (request.action == wire::kListReplicas) return std::move(respond)(List(*host, *topic));
  if (request.action == wire::kRecoverReplica) return Recover(*host, id, request, std::move(respond));
  if (request.action >= wire::kPauseMessages && request.action <= wire::kResumeMessages) {
    return RunMessageAction(plane_->Find(id), *requests_, *clock_, request.action,
                            static_cast<uint64_t>(request.transfer), static_cast<uint64_t>(request.position),
                            [respond = std::move(respond)](const absl::StatusOr<int64_t>& count) mutable {
                              if (!count.ok()) return std::move(respond)(RefuseOperator(count.status().message()));
                              Response counted;
                              counted.count = *count;
                              std::move(respond)(std::move(counted));
                            });
  }
  absl::StatusOr<Response> response = RefuseOperator("the topic allows no such action");
  if (request.action == wire::kDownloadBackup) response = Download(id, request);
  if (request.action == wire::kCompareGroup) response = Compare(id, request);
  if (request.action == wire::kUploadBackup && image->TopicConfigs(id.topic).contains(std::string(kRaftRestoreKey)))
    response = Upload(*host, id, request);
  if (!response.ok() || response->complete) End(request.transfer);
  std::move(respond)(std::move(response));
}

ReplicaDesk::Response ReplicaDesk::List(multiraft::Host& host, const TopicInfo& topic) const {
  Response response;
  response.serves_topic = plane_->FindTopic(topic.name).has_value();
  if (const auto declared = plane_->options().topics.find(topic.name); declared != plane_->options().topics.end())
    response.sends_to = declared->second.sends_to;
  for (const ClusterId& group : host.catalog().Groups()) {
    const std::optional<PartitionId> id = PartitionOf(group, topic.id, topic.partition_count);
    if (!id.has_value()) continue;
    const LogPosition end = host.catalog().LogEndOf(group);
    Response::Replica& listed = response.replicas.emplace_back();
    listed.partition = id->partition;
    listed.directory_id = host.catalog().Find(group).value_or(multiraft::Definition()).directory.value();
    listed.last_epoch = end.epoch.value();
    listed.log_end = end.end.value();
    listed.marked = plane_->IsMarked(*id);
    const std::string failure = plane_->LastingFailureOf(*id);
    listed.problem = failure.empty() ? "it isn't open" : absl::StrCat(kKeepsFailing, failure);
    const ReplicaPtr replica = plane_->Find(*id);
    const std::optional<QuorumDescription> own = replica == nullptr ? std::nullopt : replica->Describe();
    if (!own.has_value()) continue;
    const quorum::MessageState::Summary messages = replica->messages().Summarize();
    const std::string& state = replica->info().directory;
    listed.calls_per_second = replica->calls_per_second();
    listed.state_bytes = static_cast<int64_t>(BytesInTree(files_, state.substr(0, state.rfind('/'))));
    listed.queued_messages = static_cast<int64_t>(messages.queued);
    listed.dead_letters = static_cast<int64_t>(messages.dead_letters);
    listed.leads = own->fault.ok() && own->role == ReplicaRole::kLeader;
    // Without a leader, the replica's own text names the commands of a single quorum.
    listed.problem = own->leader == kNoNode ? "it knows no leader" : own->not_ready;
    if (listed.marked) listed.problem = "it awaits the best log after a recovery; see quorate health";
    if (!own->damage.empty()) listed.problem = own->damage;
    if (!own->fault.ok()) listed.problem = std::string(own->fault.message());
    for (const ReplicaStatus& voter : own->voters)
      listed.voters.push_back({voter.key.id.value(), voter.key.directory.value()});
  }
  return response;
}

// M-230. Each election appends a record, so an unchanged end shows that no leader has reached this replica since.
void ReplicaDesk::Recover(multiraft::Host& host, const PartitionId& id, const Request& request, Respond respond) const {
  const ReplicaPtr replica = plane_->Find(id);
  const std::optional<QuorumDescription> own = replica == nullptr ? std::nullopt : replica->Describe();
  if (host.catalog().LogEndOf(GroupOf(id)).end != Offset(request.position) ||
      (own.has_value() && own->fault.ok() && own->leader != kNoNode)) {
    return std::move(respond)(RefuseOperator("the best replica knows a leader, or has got records: look again"));
  }
  plane_->Recover(id, request.accept_loss, [respond = std::move(respond)](const absl::Status& recovered) mutable {
    recovered.ok() ? std::move(respond)(Response()) : std::move(respond)(recovered);
  });
}

absl::StatusOr<ReplicaDesk::Response> ReplicaDesk::Download(const PartitionId& id, const Request& request) {
  const bool is_new = !transfers_.contains(request.transfer);
  const absl::StatusOr<Transfer*> transfer = FindOrBegin(request);
  if (!transfer.ok()) return transfer.status();
  std::optional<absl::Status>& prepared = (*transfer)->prepared;
  const ReplicaPtr replica = plane_->Find(id);
  // A backup would wait behind the hung call, and hold up those of the other partitions. After the barrier, a long call
  // may be the backup's own.
  if ((is_new || (*transfer)->awaits_barrier) && replica != nullptr && HasHungStateMachine(*replica))
    return RefuseOperator("its state machine hangs");
  if (is_new) {
    const auto passed = [this, lane = lane_, number = request.transfer](const absl::StatusOr<Offset>& /*barrier*/) {
      lane->Post([this, number] {
        if (transfers_.contains(number)) transfers_.at(number).awaits_barrier = false;
      });
    };
    const auto done = [this, lane = lane_, number = request.transfer](const absl::StatusOr<BackupInfo>& backup) {
      lane->Post([this, number, status = backup.status()] { transfers_[number].prepared = status; });
    };
    const auto take = [&](QuorumNode& node) {
      node.ReadBarrier(kTransferIdleMax, passed);
      node.Backup(FolderOf(request.transfer), kReplicaBackupMax, done);
    };
    if (replica == nullptr || !replica->Use(take)) return RefuseOperator("this instance has no open replica");
    (*transfer)->awaits_barrier = true;
    (*transfer)->grown_at = clock_->Now();
    prepared.reset();
  }
  // The comparison of a large database takes long, and has a limit of its own.
  const auto note_comparison = [&](const QuorumNode& node) {
    if (quorum::BackupAwaitsComparison(node)) (*transfer)->grown_at = clock_->Now();
  };
  if (!prepared.has_value() && replica != nullptr) (void)replica->Use(note_comparison);
  if (!prepared.has_value() && replica != nullptr && HasHungCheckpoint(request.transfer, **transfer, *replica))
    return RefuseOperator(
        absl::StrCat("its checkpoint or snapshot has written nothing for ", absl::FormatDuration(kCheckpointIdleMax)));
  Response response;
  if (!prepared.has_value()) return response;
  if (!prepared->ok()) return RefuseOperator(prepared->message());
  auto part = quorum::ReadBackupPart(files_, FolderOf(request.transfer), static_cast<uint64_t>(request.position));
  if (!part.ok()) return part.status();
  response.data = std::move(part->state);
  response.manifest = part->manifest.value_or("");
  response.complete = part->manifest.has_value();
  return response;
}

// A large copy takes long too, but its files grow. The backup's own files begin when the application's call has ended.
bool ReplicaDesk::HasHungCheckpoint(int64_t number, Transfer& transfer, const Replica& replica) const {
  if (!files_->List(FolderOf(number)).value_or(std::vector<std::string>()).empty()) return false;
  const std::string& state = replica.info().directory;
  const uint64_t bytes = BytesInTree(
      files_, storage::JoinPath(state.substr(0, state.rfind('/')), multiraft::GroupCatalog::kCheckpointFolder));
  if (std::exchange(transfer.checkpoint_bytes, bytes) != bytes) transfer.grown_at = clock_->Now();
  return clock_->Now() - transfer.grown_at >= kCheckpointIdleMax;
}

absl::StatusOr<ReplicaDesk::Response> ReplicaDesk::Compare(const PartitionId& id, const Request& request) {
  const bool is_new = !transfers_.contains(request.transfer);
  Request from_start;  // the request's position is a timeout
  from_start.transfer = request.transfer;
  const absl::StatusOr<Transfer*> transfer = FindOrBegin(from_start);
  if (!transfer.ok()) return transfer.status();
  std::optional<absl::Status>& prepared = (*transfer)->prepared;
  if (is_new) {
    const auto done = [this, lane = lane_, number = request.transfer](const absl::StatusOr<ReplicaComparison>& result) {
      lane->Post([this, number, result] {
        transfers_[number].prepared = result.status();
        if (result.ok()) transfers_[number].comparison = EncodeComparison(*result);
      });
    };
    const absl::Duration timeout = std::min(absl::Milliseconds(request.position), absl::Hours(1));
    const ReplicaPtr replica = plane_->Find(id);
    if (replica == nullptr || !replica->Use([&](QuorumNode& node) { node.CompareReplicas(timeout, done); }))
      return RefuseOperator("this instance has no open replica");
    prepared.reset();
  }
  if (prepared.has_value() && !prepared->ok()) return RefuseOperator(prepared->message());
  Response response;
  response.complete = prepared.has_value();
  response.data = (*transfer)->comparison;
  return response;
}

absl::StatusOr<ReplicaDesk::Response> ReplicaDesk::Upload(multiraft::Host& host, const PartitionId& id,
                                                          const Request& request) {
  Response response;
  // M-231. A replica that exists never gets a backup. The plane creates it before it takes the waiting one away.
  response.complete = host.catalog().HasRestore(GroupOf(id)) || host.catalog().Find(GroupOf(id)).has_value();
  if (response.complete) return response;
  absl::Status status = FindOrBegin(request).status();
  if (!status.ok()) return status;
  if (files_->FreeBytes(folder_).value_or(UINT64_MAX) < host.Describe().disk_reserve_bytes + request.data.size())
    return RefuseOperator("the instance's disk has no room for the backup above its reserve");
  const std::string folder = FolderOf(request.transfer);
  status = quorum::WriteBackupPart(files_, folder, static_cast<uint64_t>(request.position),
                                   {request.data, request.manifest});
  response.complete = request.manifest.has_value();
  if (status.ok() && response.complete) status = VerifyBackup(folder, files_).status();
  if (status.ok() && response.complete) status = host.catalog().KeepRestore(GroupOf(id), folder);
  if (response.complete) SweepRestoresSoon();
  if (!status.ok()) return status;
  return response;
}

// ---- Backups that no founder takes ----

void ReplicaDesk::SweepRestoresSoon() {
  if (!std::exchange(is_sweep_due_, true)) lane_->PostAt(clock_->Now() + kRestoreSweep, [this] { SweepRestores(); });
}

// Such a backup is a copy of the operator's, so an absent topic is proof enough. The plane must have given the topic up
// too, or it could found a group whose backup is going.
void ReplicaDesk::SweepRestores() {
  is_sweep_due_ = false;
  const std::shared_ptr<multiraft::Host> host = plane_->host();
  const std::vector<ClusterId> groups = host == nullptr ? std::vector<ClusterId>() : host->catalog().ListRestores();
  if (groups.empty()) return;
  SweepRestoresSoon();
  if (!plane_->ForgottenTopics().has_value()) return;  // the metadata aren't current
  const MetadataImagePtr image = node_->image();
  for (const ClusterId& group : groups) {
    bool is_wanted = image->has_unconfirmed_recovery() || plane_->ServesTopicOf(group);
    const std::optional<multiraft::Definition> replica = host->catalog().Find(group);
    if (replica.has_value() && replica->origin != multiraft::Definition::Origin::kDeleted) continue;
    image->ForEachTopic([&](const TopicInfo& topic) {
      is_wanted = is_wanted || PartitionOf(group, topic.id, topic.partition_count).has_value();
      return !is_wanted;
    });
    if (!is_wanted) host->catalog().DropRestore(group).IgnoreError();
  }
}

// ---- Transfers ----

std::string ReplicaDesk::FolderOf(int64_t transfer) const {
  return storage::JoinPath(folder_, absl::StrCat(absl::Hex(transfer)));
}

absl::StatusOr<ReplicaDesk::Transfer*> ReplicaDesk::FindOrBegin(const Request& request) {
  const bool is_new = !transfers_.contains(request.transfer);
  if (request.position < 0 || (is_new && request.position > 0)) return RefuseOperator("the transfer was interrupted");
  if (is_new) {
    if (transfers_.size() >= kTransfersMax) {
      return MakeError(Reason::kOverloaded, Outcome::kNotApplied,
                       absl::StrCat("this instance serves ", kTransfersMax, " backups and restores already"));
    }
    if (absl::Status made = files_->CreateDirectories(FolderOf(request.transfer)); !made.ok()) return made;
    lane_->Post([this, number = request.transfer] { EndIfAbandoned(number); });
  }
  Transfer& transfer = transfers_[request.transfer];
  transfer.used_at = clock_->Now();
  return &transfer;
}

void ReplicaDesk::EndIfAbandoned(int64_t transfer) {
  const Instant now = clock_->Now();
  const auto found = transfers_.find(transfer);
  if (found == transfers_.end()) return;
  if (now - found->second.used_at >= kTransferIdleMax) End(transfer);
  lane_->PostAt(now + kTransferIdleMax, [this, transfer] { EndIfAbandoned(transfer); });
}

// A folder stays while its replica writes to it.
void ReplicaDesk::End(int64_t transfer) {
  const auto found = transfers_.find(transfer);
  if (found == transfers_.end() || !found->second.prepared.has_value()) return;
  transfers_.erase(found);
  quorum::RemoveTree(files_, FolderOf(transfer)).IgnoreError();
}

}  // namespace quorate::raft_topics
