// StoppedHost: a multiraft::Host without a port, which opens no group.
#include "quorate/stopped_host.h"

#include <system_error>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "base/threads.h"
#include "multiraft/host.h"
#include "multiraft/host_threads.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/admin/recovery/replica_copy.h"
#include "quorum/recover.h"
#include "quorum/state/snapshots/backup_files.h"
#include "raft/epoch_gaps.h"
#include "storage/directory_marks.h"
#include "storage/layout.h"
#include "storage/refusal.h"

namespace quorate {
namespace multiraft {
namespace {

constexpr absl::string_view kIncomingBackupName = "incoming-backup";

struct NoTransport final : Transport {
  absl::Status Start(const TransportIdentity& /*identity*/, PeerHandler* /*handler*/) override { return {}; }
  void SetPeer(NodeId /*peer*/, const Endpoint& /*endpoint*/) override {}
  void ForgetPeer(NodeId /*peer*/) override {}
  void Send(Message /*message*/) override {}
  void Stop() override {}
};

template <typename Result, typename Call>
Result AwaitDisk(Call call) {
  Awaited<Result> result;
  call(result.Callback());
  if (result.WaitFor(absl::Minutes(1))) return result.Take();
  return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown, "the host's disk hasn't completed a call in a minute");
}

absl::Status AwaitCatalog(absl::FunctionRef<void(Done)> call) { return AwaitDisk<absl::Status>(call); }

class OfflineHost final : public StoppedHost {
 public:
  OfflineHost(std::shared_ptr<Host> host, QuorumHostOptions options)
      : host_(std::move(host)), options_(std::move(options)) {}
  ~OfflineHost() override {
    AwaitCatalog([this](Done done) { host_->StopGroups(std::move(done)); }).IgnoreError();
    host_->Stop();
  }

  [[nodiscard]] NodeId id() const override { return options_.id; }
  [[nodiscard]] const std::string& cluster_name() const override { return options_.cluster_name; }

  [[nodiscard]] std::vector<StoredReplica> Replicas() const override {
    std::vector<StoredReplica> replicas;
    for (const ClusterId& group : catalog().Groups())
      replicas.push_back({group, catalog().Find(group).value_or(Definition()).generation, catalog().LogEndOf(group)});
    return replicas;
  }

  absl::StatusOr<Epoch> RecoverGroup(ClusterId group, bool accept_loss) override {
    absl::Status status = AwaitCatalog([&](Done done) { catalog().Sync(std::move(done)); });
    if (status.ok()) status = AwaitCatalog([&](Done done) { catalog().Recover(group, accept_loss, std::move(done)); });
    if (!status.ok()) return status;
    return catalog().LogEndOf(group).epoch;
  }

  absl::StatusOr<std::string> RejoinGroup(ClusterId group, Epoch epoch) override {
    if (const Epoch own = catalog().Reach(group).epoch;
        int64_t{epoch.value()} - own.value() < raft::kLeftBehindEpochGap) {
      return storage::Refuse(absl::StrCat("this replica is in epoch ", own.value(), ", so epoch ", epoch.value(),
                                          " can't come from a recovery that has left it behind: give the epoch that "
                                          "the recovery has printed"));
    }
    absl::StatusOr<std::string> kept =
        quorum::PathForOldReplica(options_.storage.files, options_.storage.path, "-" + group.ToString());
    absl::Status status = kept.ok() ? AwaitCatalog([&](Done done) { catalog().Sync(std::move(done)); }) : kept.status();
    if (status.ok()) status = CopyReplica(group, *kept);
    if (status.ok()) status = AwaitCatalog([&](Done done) { catalog().Delete(group, std::move(done)); });
    if (!status.ok()) return status;
    return kept;
  }

  absl::StatusOr<uint32_t> RestoreGroup(ClusterId group, const std::string& backup,
                                        const GroupRestoreOptions& options) override {
    FileSystem* const files = options_.storage.files;
    const absl::StatusOr<BackupInfo> info = VerifyBackup(backup, files);
    if (!info.ok()) return info.status();
    if (info->cluster_id != group) {
      return MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                       absl::StrCat("the backup belongs to another group: its id is ", info->cluster_id.ToString(),
                                    ", not ", group.ToString()));
    }
    const std::optional<Definition> old = catalog().Find(group);
    const bool has_replica = old.has_value() && old->origin != Definition::Origin::kDeleted;
    if (has_replica && !options.replace)
      return MakeError(Reason::kInUse, Outcome::kNotApplied, "this host has a replica of the group");
    // Other hosts may run the group. They would drop it unasked for a higher generation, or ignore an equal one.
    if (!has_replica && !options.generation.has_value()) {
      return storage::Refuse(
          "this host has no replica of the group, so it doesn't know the others' generation, which quorate member list "
          "shows. To give up every write since the backup on all hosts, name a higher one with --generation");
    }
    const uint32_t last = old.has_value() ? old->generation : 0;
    const uint32_t generation = options.generation.value_or(last + 1);
    if (generation <= last) return storage::Refuse(absl::StrCat("the generation must be above ", last));
    // The old replica goes only once the copy is whole. The copy gets its name only then, or the old one would open it.
    const std::string copy = storage::JoinPath(options_.storage.path, kIncomingBackupName);
    absl::Status status = quorum::CopyBackup(files, backup, *info, copy);
    if (status.ok() && has_replica) status = AwaitCatalog([&](Done done) { catalog().Delete(group, std::move(done)); });
    if (status.ok()) status = catalog().DropRestore(group);
    if (status.ok()) status = catalog().KeepRestore(group, copy);
    const Definition founder{Definition::Origin::kFounder, generation, DirectoryId(), {{{options_.id}, {}}}};
    if (status.ok()) status = AwaitCatalog([&](Done done) { catalog().Create({group}, founder, std::move(done)); });
    if (!status.ok()) return status;
    return generation;
  }

 private:
  [[nodiscard]] GroupCatalog& catalog() const { return host_->catalog(); }

  absl::Status CopyReplica(ClusterId group, const std::string& to) {
    FileSystem* const files = options_.storage.files;
    const absl::StatusOr<GroupCatalog::Stores> stores = catalog().TakeStores(group);
    if (!stores.ok()) return stores.status();
    const absl::StatusOr<quorum::RecoveredStores> found = quorum::RecoverStores(
        group, stores->log.get(), stores->votes.get(), stores->snapshots.get(), options_.log_sink.get());
    if (!found.ok()) return found.status();
    absl::Status status = FormatDirectory(files, to, {group, options_.id, stores->definition.directory});
    if (status.ok() && !found->snapshots.empty()) status = quorum::CopyReplicaFiles(files, stores->folder, to);
    if (!status.ok()) return status;
    const auto read = [&stores](Offset from) {
      return AwaitDisk<absl::StatusOr<std::vector<Batch>>>(
          [&](auto done) { stores->log->Read(from, quorum::kRecoveryReadBytes, std::move(done)); });
    };
    const raft::RecoveredState& state = found->state;
    return quorum::CopyLogInto({.path = to, .files = files}, {state.log.start, state.log.end.end, read},
                               state.election);
  }

  const std::shared_ptr<Host> host_;
  const QuorumHostOptions options_;
};

absl::StatusOr<std::unique_ptr<StoppedHost>> OpenOfflineHost(const std::string& path, FileSystem* files) {
  const absl::StatusOr<std::string> place = files->AbsolutePath(path);
  if (!place.ok()) return place.status();
  if (!IsHostDirectory(*place, files)) return storage::Refuse(absl::StrCat("no QuorumHost has run on ", path));
  // The controllers keep the books of those groups.
  if (absl::EndsWith(*place, absl::StrCat("/", storage::kRaftFolderName)))
    return storage::Refuse(absl::StrCat(path, " is a part of an instance's directory: name that one"));
  const std::string log = storage::JoinPath(*place, kLogFolder);
  const absl::StatusOr<std::optional<DirectoryIdentity>> identity = ReadDirectoryIdentity(files, log);
  if (!identity.ok()) return identity.status();
  if (!identity->has_value()) return storage::Refuse(absl::StrCat(log, " isn't formatted"));
  const ClusterId cluster = (*identity)->cluster_id;
  QuorumHostOptions options{.cluster_name = ReadClusterName(files, log).value_or(cluster.ToString()),
                            .id = (*identity)->node_id,
                            .log_sink = NullLogSink()};
  const auto threads = std::make_shared<HostThreads>();
  if (absl::Status started = threads->Start(options); !started.ok()) return started;
  options.storage.path = *place;
  options.storage.files = files;
  options.storage.executors = threads.get();
  options.storage.clock = SystemClock();
  options.storage.log_sink = options.log_sink;
  absl::StatusOr<std::shared_ptr<Host>> host = Host::Open({.keep = threads,
                                                           .options = options,
                                                           .cluster = cluster,
                                                           .members = {{{options.id}, {Endpoint()}}},
                                                           .transport = std::make_unique<NoTransport>(),
                                                           .random = SystemRandom()});
  if (!host.ok()) return host.status();
  return std::make_unique<OfflineHost>(*std::move(host), std::move(options));
}

}  // namespace
}  // namespace multiraft

bool IsHostDirectory(const std::string& path, FileSystem* files) {
  if (files == nullptr) files = PosixFileSystem();
  return storage::HasMark(files, path, multiraft::GroupCatalog::kFolder) &&
         storage::HasMark(files, storage::JoinPath(path, multiraft::kLogFolder), storage::kMetaPropertiesName);
}

absl::StatusOr<std::unique_ptr<StoppedHost>> StoppedHost::Open(const std::string& path, FileSystem* files) {
  try {
    return multiraft::OpenOfflineHost(path, files == nullptr ? PosixFileSystem() : files);
  } catch (const std::system_error& error) {
    return NoThreadError(error);
  }
}

}  // namespace quorate
