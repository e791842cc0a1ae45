// Recovers a quorum that has lost its majority. Each function works on the data directory of a stopped replica.
//
// FormNewQuorum makes one surviving replica the only voter of a new quorum. It appends one control batch to that
// replica's log. The batch's epoch is far ahead of the old quorum's epoch. This gap fences the old replicas: a replica
// with a non-empty log halts when it sees an epoch that far ahead (raft/epoch_gaps.h).
//
// RejoinQuorum prepares an old replica to join the new quorum. It saves a copy of the replica's log, and then empties
// the log.
//
// A node id identifies a node, and a directory id identifies the node's data directory. A new disk normally gets a new
// directory id.
#include "quorate/quorum_recovery.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/awaited.h"
#include "base/election_state.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "quorum/admin/comparison/soundness.h"
#include "quorum/admin/recovery/calling_thread.h"
#include "quorum/admin/recovery/new_quorum.h"
#include "quorum/admin/recovery/replica_copy.h"
#include "quorum/guarded.h"
#include "quorum/recover.h"
#include "raft/epoch_gaps.h"
#include "raft/voter_set.h"
#include "storage/directory_hold.h"
#include "storage/directory_marks.h"
#include "storage/file_election_state_store.h"
#include "storage/identity_files.h"
#include "storage/layout.h"
#include "storage/lost_tail.h"
#include "storage/slot_file.h"

namespace quorate {
namespace {

template <typename... Parts>
absl::Status RefuseRecovery(const Parts&... parts) {
  return MakeError(Reason::kRefused, Outcome::kNotApplied, absl::StrCat(parts...));
}

// Opens the data directory of a stopped replica in the same way as a starting node does.
class StoppedReplica {
 public:
  absl::Status Open(FileStorageOptions options, const OwnLogFactory& own_log) {
    if (options.files == nullptr) options.files = PosixFileSystem();
    if (options.log_sink == nullptr) options.log_sink = NullLogSink();
    options.executors = &executors_;
    options_ = options;
    absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(options));
    if (!directory.ok()) return directory.status();
    directory_ = *std::move(directory);
    if (absl::Status made = MakeLog(own_log); !made.ok()) return made;
    election_ = directory_->MakeElectionStateStore();
    const std::unique_ptr<SnapshotStore> snapshots = directory_->MakeSnapshotStore();
    const DirectoryIdentity& identity = directory_->identity();
    const absl::StatusOr<quorum::RecoveredStores> stores = quorum::RecoverStores(
        identity.cluster_id, log_.get(), election_.get(), snapshots.get(), options_.log_sink.get());
    if (!stores.ok()) return stores.status();
    const raft::RecoveredState& state = stores->state;
    const absl::StatusOr<bool> loss_accepted = options_.files->Exists(AcceptLossPath());
    if (!loss_accepted.ok()) return loss_accepted.status();
    stored_.loss_accepted = *loss_accepted;
    stored_.cluster_id = identity.cluster_id;
    stored_.replica = {identity.node_id, identity.directory_id};
    stored_.log_end = state.log.end;
    vote_ = state.election.value_or(ElectionState());
    stored_.contradicted = vote_.standing.contradicted;
    survivor_ = quorum::SurvivorOf({identity.cluster_id, stored_.replica}, state);
    stored_.epoch = survivor_.epoch;
    stored_.voters = survivor_.voters.voters;
    stored_.history = raft::VoterSet(survivor_.voters).notes().history;
    log_start_ = state.log.start;
    return stores->reset_log_to.has_value() ? ResetLog(*stores->reset_log_to) : absl::OkStatus();
  }

  absl::StatusOr<StoredQuorum> Inspect() {
    const absl::Status read = VisitLog([this](const std::vector<Batch>& batches) {
      for (const Batch& batch : batches) {
        const int64_t time_ms = batch.header().append_time_ms;
        if (time_ms != 0) stored_.last_append = absl::FromUnixMillis(time_ms);
      }
      return absl::OkStatus();
    });
    if (!read.ok()) return read;
    return stored_;
  }

  absl::StatusOr<Epoch> FormNewQuorum(Random& random) {
    if (stored_.log_end.end == Offset(0)) {
      return RefuseRecovery(
          "the log in ", options_.path,
          " is empty: choose a directory that has records. If there is none, see \"A lost majority\" in the manual");
    }
    if (absl::Status sound = quorum::CheckSoundSurvivor(options_.files, options_.path); !sound.ok()) return sound;
    const absl::StatusOr<Batch> batch = quorum::MakeNewQuorumBatch(survivor_, random);
    if (!batch.ok()) return batch.status();
    if (absl::Status marked = storage::MarkRaftPartitions(options_.files, options_.path); !marked.ok()) return marked;
    const auto appended = AwaitLog<absl::StatusOr<Offset>>([&](auto done) { log_->Append({*batch}, std::move(done)); });
    if (!appended.ok()) return appended.status();
    if (absl::Status forgotten = ForgetAcceptedLoss(); !forgotten.ok()) return forgotten;
    return batch->epoch();
  }

  // Prepares this replica to join the new quorum of `epoch` with an empty log. Returns the path of the old log's copy.
  //
  // The function removes the old records in one of its last steps (ResetLog). A crash before that step is safe: the
  // replica still has a non-empty log, so it halts when the new quorum contacts it.
  absl::StatusOr<std::string> Rejoin(Epoch epoch) {
    if (int64_t{epoch.value()} - stored_.epoch.value() < raft::kLeftBehindEpochGap ||
        epoch.value() > stored_.epoch.value() + raft::kEpochJumpMax) {
      return RefuseRecovery(
          options_.path, " is in epoch ", stored_.epoch.value(), ", so epoch ", epoch.value(),
          " can't come from a recovery of its quorum: give the epoch that was reported when the new "
          "quorum was formed. If this node has joined that quorum, just start it. If it belongs to another recovery, "
          "stop all nodes and repeat the recovery on the one with the highest epoch");
    }
    FileSystem* const files = options_.files;
    const absl::StatusOr<std::vector<std::string>> names = files->List(options_.path);
    if (!names.ok()) return names.status();
    absl::StatusOr<std::string> kept = quorum::PathForOldReplica(files, options_.path);
    absl::Status status = kept.ok() ? quorum::CopyReplicaFiles(files, options_.path, *kept) : kept.status();
    if (status.ok() && has_own_log_) status = CopyOwnLog(*kept);
    if (status.ok()) status = storage::MarkRaftPartitions(files, options_.path);
    // The replica is about to drop records that it has acknowledged. It keeps its directory id, so the old quorum would
    // still count its vote. That vote could help to elect a leader that lacks committed records.
    //
    // To prevent the vote, pretend that the replica has lost a record of the new epoch. A replica refuses candidates
    // that lack its lost records (raft/lost_records.h), and no candidate of the old quorum has a record of that epoch.
    // An application's store doesn't read that file, and relies on the blank standing below (M-43).
    if (status.ok() && !has_own_log_) {
      status = storage::RememberLostEnd(files, options_.path, stored_.replica.directory, {epoch, Offset(1)});
    }
    DirectoryIdentity identity = directory_->identity();
    identity.initial_voters.reset();
    if (status.ok()) {
      status = storage::ReplaceFile(files, options_.path, storage::kBootstrapName, storage::EncodeBootstrap(identity));
    }
    if (status.ok()) status = ResetLog(LogPosition());
    for (const std::string& name : *names) {
      const bool is_snapshot =
          storage::ParseSnapshotName(name).has_value() || storage::ParsePartialSnapshotName(name).has_value();
      if (status.ok() && is_snapshot) status = files->Remove(storage::JoinPath(options_.path, name));
    }
    if (status.ok()) status = files->SyncDirectory(options_.path);
    // The verdict is about the state that has just gone. A database has its own copy, which counts beside an empty log.
    if (status.ok() && std::ranges::count(*names, quorum::kVerdictFile) > 0) {
      status = files->Remove(storage::JoinPath(options_.path, quorum::kVerdictFile));
      if (status.ok()) status = files->SyncDirectory(options_.path);
    }
    // The binding ends last, so that the replica refuses the new history while any of the old one is left.
    vote_.standing = {.blank = true, .heard_of_history = true};
    if (status.ok())
      status =
          executors_.Await<absl::Status>([&](auto done) { StoreElectionState(*election_, vote_, std::move(done)); });
    if (status.ok()) status = ForgetAcceptedLoss();
    if (!status.ok()) return status;
    return kept;
  }

 private:
  absl::Status MakeLog(const OwnLogFactory& own_log) {
    has_own_log_ = own_log != nullptr;
    if (!has_own_log_) log_ = directory_->MakeLogStore();
    const std::unique_ptr<ElectionStateStore> votes = directory_->MakeElectionStateStore();
    const absl::StatusOr<std::optional<ElectionState>> vote = LoadElectionState(*votes);
    if (!vote.ok()) return vote.status();
    absl::Status fits =
        storage::CheckKindOfLog(options_.files, options_.path, has_own_log_, vote->value_or(ElectionState()).standing);
    if (!fits.ok() || !has_own_log_) return fits;
    const StoreOwner owner = *votes->owner();
    absl::StatusOr<std::unique_ptr<LogStore>> made = own_log(owner, /*is_new=*/false);
    if (!made.ok()) return made.status();
    log_ = *std::move(made);
    if (log_ != nullptr && log_->owner().value_or(owner) == owner) return absl::OkStatus();
    return RefuseRecovery("the log store isn't that of replica ", owner.replica.ToString(), " in ", options_.path);
  }

  // An application's store completes its calls on threads of its own.
  template <typename Result, typename Call>
  Result AwaitLog(Call call) {
    if (!has_own_log_) return executors_.Await<Result>(call);
    Awaited<Result> result;
    call(result.Callback());
    if (result.WaitFor(absl::Minutes(1))) return result.Take();
    return MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                     "the log store hasn't completed a call for a minute");
  }

  absl::StatusOr<std::vector<Batch>> ReadLog(Offset from) {
    return AwaitLog<absl::StatusOr<std::vector<Batch>>>(
        [&](auto done) { log_->Read(from, quorum::kRecoveryReadBytes, std::move(done)); });
  }

  absl::Status VisitLog(absl::FunctionRef<absl::Status(const std::vector<Batch>&)> visit) {
    return quorum::VisitLog({log_start_, stored_.log_end.end, [this](Offset from) { return ReadLog(from); }}, visit);
  }

  // `to` has the directory's other files already, and an unused log.
  absl::Status CopyOwnLog(const std::string& to) {
    FileStorageOptions options = options_;
    options.path = to;
    return quorum::CopyLogInto(options,
                               {log_start_, stored_.log_end.end, [this](Offset from) { return ReadLog(from); }});
  }

  std::string AcceptLossPath() const { return storage::JoinPath(options_.path, storage::kAcceptLossName); }

  // The operator's decision must not apply to later damage.
  absl::Status ForgetAcceptedLoss() const {
    if (!stored_.loss_accepted) return absl::OkStatus();
    const absl::Status removed = options_.files->Remove(AcceptLossPath());
    return removed.ok() ? options_.files->SyncDirectory(options_.path) : removed;
  }

  absl::Status ResetLog(LogPosition start) {
    return AwaitLog<absl::Status>([&](auto done) { log_->ResetTo(start, std::move(done)); });
  }

  quorum::CallingThread executors_;
  FileStorageOptions options_;
  std::unique_ptr<DataDirectory> directory_;
  std::unique_ptr<LogStore> log_;
  std::unique_ptr<ElectionStateStore> election_;
  ElectionState vote_;
  StoredQuorum stored_;
  quorum::Survivor survivor_;
  LogPosition log_start_;
  bool has_own_log_ = false;
};

// A recovery skips epochs, and so needs no vote. The file accept-loss keeps the replica from voting again before it,
// but only beside quorate's own log. Returns `damage` unless the election state is lost.
absl::Status ReplaceLostVote(const FileStorageOptions& options, const absl::Status& damage) {
  FileSystem* const files = options.files == nullptr ? PosixFileSystem() : options.files;
  const auto identity = ReadDirectoryIdentity(files, options.path).value_or(std::nullopt);
  if (!identity.has_value() || storage::HasMark(files, options.path, storage::kOwnLogName) ||
      !storage::HoldsLog(files, options.path).value_or(false)) {
    return damage;
  }
  const auto lock =
      storage::LockDirectory(files, options.path, options.clock == nullptr ? SystemClock() : options.clock);
  if (!lock.ok()) return lock.status();
  const std::string path = storage::JoinPath(options.path, storage::kElectionStateName);
  const DirectoryId owner = identity->directory_id;
  if (files->Exists(path).value_or(true) &&
      ReasonOf(storage::SlotFile::Open(files, path, storage::kElectionStateMagic, owner).status()) !=
          Reason::kCorruption) {
    return damage;
  }
  if (!storage::HasMark(files, options.path, storage::kAcceptLossName)) {
    return MakeError(Reason::kCorruption, Outcome::kNotApplied,
                     absl::StrCat(path, " is missing or damaged. To recover the quorum without it, create the file ",
                                  storage::JoinPath(options.path, storage::kAcceptLossName), ", and repeat this step"));
  }
  absl::Status status = files->SyncDirectory(options.path);  // accept-loss must outlast a power cut
  if (status.ok()) {
    status = storage::SlotFile::Create(files, path, storage::kElectionStateMagic, owner,
                                       storage::EncodeElectionState(std::nullopt));
  }
  return status.ok() ? files->SyncDirectory(options.path) : status;
}

template <typename Result, typename Work>
absl::StatusOr<Result> WithStoppedReplica(FileStorageOptions storage, const OwnLogFactory& own_log, Work work) {
  absl::StatusOr<Result> result;
  const auto run = [&] {
    auto replica = std::make_unique<StoppedReplica>();
    absl::Status opened = replica->Open(storage, own_log);
    if (ReasonOf(opened) == Reason::kCorruption && own_log == nullptr) {
      replica = std::make_unique<StoppedReplica>();  // releases the directory
      opened = ReplaceLostVote(storage, opened);
      if (opened.ok()) opened = replica->Open(storage, own_log);
    }
    result = opened.ok() ? work(*replica) : opened;
    return absl::OkStatus();
  };
  if (absl::Status threw = quorum::Guarded("the log store", run, Reason::kRefused); !threw.ok()) return threw;
  return result;
}

}  // namespace

absl::StatusOr<StoredQuorum> InspectQuorumDirectory(FileStorageOptions storage) {
  return InspectQuorumDirectory(std::move(storage), nullptr);
}

absl::StatusOr<StoredQuorum> InspectQuorumDirectory(FileStorageOptions storage, const OwnLogFactory& make_log_store) {
  return WithStoppedReplica<StoredQuorum>(std::move(storage), make_log_store,
                                          [](StoppedReplica& replica) { return replica.Inspect(); });
}

bool AreFoundedApart(const StoredQuorum& a, const StoredQuorum& b) {
  if (a.history == b.history || a.log_end.end == Offset(0) || b.log_end.end == Offset(0)) return false;
  const auto has = [&](raft::HistoryOrigin origin) {
    return raft::OriginOf(a.history) == origin || raft::OriginOf(b.history) == origin;
  };
  return has(raft::HistoryOrigin::kFounded) && !has(raft::HistoryOrigin::kRecovered);
}

absl::StatusOr<Epoch> FormNewQuorum(FileStorageOptions storage) {
  return FormNewQuorum(std::move(storage), *SystemRandom());
}

absl::StatusOr<Epoch> FormNewQuorum(FileStorageOptions storage, Random& random) {
  return WithStoppedReplica<Epoch>(std::move(storage), nullptr,
                                   [&](StoppedReplica& replica) { return replica.FormNewQuorum(random); });
}

absl::StatusOr<Epoch> FormNewQuorum(FileStorageOptions storage, const OwnLogFactory& make_log_store) {
  return WithStoppedReplica<Epoch>(std::move(storage), make_log_store,
                                   [](StoppedReplica& replica) { return replica.FormNewQuorum(*SystemRandom()); });
}

absl::StatusOr<std::string> RejoinQuorum(FileStorageOptions storage, Epoch epoch) {
  return RejoinQuorum(std::move(storage), epoch, nullptr);
}

absl::StatusOr<std::string> RejoinQuorum(FileStorageOptions storage, Epoch epoch, const OwnLogFactory& make_log_store) {
  return WithStoppedReplica<std::string>(std::move(storage), make_log_store,
                                         [epoch](StoppedReplica& replica) { return replica.Rejoin(epoch); });
}

}  // namespace quorate
