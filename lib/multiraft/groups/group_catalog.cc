#include "multiraft/groups/group_catalog.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/invariant.h"
#include "multiraft/groups/group_snapshots.h"
#include "multiraft/log/group_stores.h"
#include "quorate/status.h"
#include "quorum/admin/comparison/soundness.h"
#include "quorum/admin/recovery/new_quorum.h"
#include "quorum/admin/recovery/prepared_restore.h"
#include "quorum/guarded.h"
#include "quorum/recover.h"
#include "quorum/state/snapshots/checkpoint_stream.h"
#include "storage/layout.h"

namespace quorate::multiraft {
namespace {

using Origin = Definition::Origin;

constexpr size_t kSnapshotDescriptors = 32;
constexpr absl::string_view kRestoreSuffix = ".restore";

template <typename... Parts>
absl::Status RefuseGroup(Reason reason, const ClusterId& group, const Parts&... parts) {
  return MakeError(reason, Outcome::kNotApplied, absl::StrCat("group ", group.ToString(), " ", parts...));
}

std::optional<Definition> DefinitionIn(SharedLog::Change& change, const ClusterId& group) {
  const auto found = change.groups().find(group);
  return found == change.groups().end() ? std::nullopt : ParseDefinition(found->second.index.definition().body);
}

bool IsLive(const std::optional<Definition>& definition) {
  return definition.has_value() && definition->origin != Origin::kDeleted;
}

absl::Status CheckCreation(const ClusterId& group, const std::optional<Definition>& old, const Definition& wanted) {
  if (group.is_zero())
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "a group's id must not be zero");
  if (!old.has_value()) return absl::OkStatus();
  if (!IsLive(old)) {
    const bool is_new =
        wanted.origin == Origin::kObserver ? wanted.generation >= old->generation : wanted.generation > old->generation;
    return is_new ? absl::OkStatus()
                  : RefuseGroup(Reason::kRefused, group, "was deleted here in generation ", old->generation,
                                ": pass a higher generation on all its hosts, or no voters to join it again");
  }
  if (old->generation != wanted.generation) {
    return RefuseGroup(Reason::kRefused, group, "exists here in generation ", old->generation, ": delete it first");
  }
  const auto id_of = [](const Voter& voter) { return voter.key.id; };
  if (old->origin == Origin::kFounder && wanted.origin == Origin::kFounder &&
      !std::ranges::equal(old->voters, wanted.voters, {}, id_of, id_of)) {
    return RefuseGroup(Reason::kRefused, group, "was created here with other voters; MoveGroup changes them");
  }
  return absl::OkStatus();
}

absl::Status InUse(const ClusterId& group) {
  return RefuseGroup(Reason::kInUse, group, "is open: shut its node down, or destroy it, first");
}

}  // namespace

GroupCatalog::GroupCatalog(Parts parts)
    : parts_(std::move(parts)),
      folder_(storage::JoinPath(parts_.storage.path, kFolder)),
      files_(parts_.storage.files, kSnapshotDescriptors) {}

std::string GroupCatalog::FolderOf(const ClusterId& group, const DirectoryId& directory) const {
  return storage::JoinPath(folder_, FolderName(group, directory));
}

absl::Status GroupCatalog::Open() {
  FileSystem* const files = parts_.storage.files;
  absl::Status status = files->CreateDirectories(folder_);
  if (status.ok()) status = files->SyncDirectory(parts_.storage.path);
  if (status.ok()) status = files->SyncDirectory(folder_);
  const absl::StatusOr<std::vector<std::string>> names = status.ok() ? files->List(folder_) : status;
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    // A folder of a group that the log doesn't know is kept: it may be the last copy of something.
    const absl::StatusOr<ClusterId> group = ClusterId::Parse(name.substr(0, name.find('.')));
    const absl::StatusOr<DirectoryId> directory = DirectoryId::Parse(name.substr(name.find('.') + 1));
    const std::optional<Definition> definition = group.ok() && directory.ok() ? Find(*group) : std::nullopt;
    if (!definition.has_value() || (IsLive(definition) && definition->directory == *directory)) continue;
    status.Update(RemoveFolder(*group, *directory));
  }
  const size_t groups = Groups().size();
  const SharedLog::Change change(*parts_.log);
  live_groups_ = groups;
  return status;
}

std::optional<Definition> GroupCatalog::Find(const ClusterId& group) const {
  SharedLog::Change change(*parts_.log);
  return DefinitionIn(change, group);
}

LogPosition GroupCatalog::LogEndOf(const ClusterId& group) const {
  SharedLog::Change change(*parts_.log);
  const auto found = change.groups().find(group);
  return found == change.groups().end() ? LogPosition() : found->second.index.end();
}

std::vector<ClusterId> GroupCatalog::Groups() const {
  std::vector<ClusterId> groups;
  SharedLog::Change change(*parts_.log);
  for (const auto& [id, group] : change.groups()) {
    if (!IsTombstone(group.index.definition().body)) groups.push_back(id);
  }
  return groups;
}

LogPosition GroupCatalog::Reach(const ClusterId& group) const {
  SharedLog::Change change(*parts_.log);
  const auto found = change.groups().find(group);
  if (found == change.groups().end()) return {};
  LogPosition reach = found->second.index.end();
  if (const std::optional<ElectionState> vote = ParseVote(found->second.index.vote().body))
    reach.epoch = std::max(reach.epoch, vote->epoch);
  return reach;
}

// ---- Changes ----

void GroupCatalog::Define(SharedLog::Change& change, const ClusterId& group, Definition definition) {
  if (definition.directory.is_zero()) definition.directory = NewDirectoryId(*parts_.random);
  // A replica that began again under its old id would have forgotten its votes, and could vote twice.
  if (const std::optional<Definition> old = DefinitionIn(change, group)) {
    const InvariantScope invariants;
    QUORATE_INVARIANT(definition.directory != old->directory, "group=", group.ToString());
    change.HaltIfBroken();
    if (!change.status().ok()) return;
  }
  change.Write(change.groups().try_emplace(group, StoredGroup{group}).first->second, EntryType::kDefinition,
               EncodeDefinition(definition));
  ++live_groups_;
  change.WhenDurable([this, group, directory = definition.directory](const absl::Status& written) {
    if (written.ok()) Announce({GroupEvent::Kind::kAdded, group}, directory);
  });
}

void GroupCatalog::Create(absl::Span<const ClusterId> groups, const Definition& definition, Done done) {
  absl::Status refusal;
  {
    SharedLog::Change change(*parts_.log);
    refusal = change.status();
    size_t count = live_groups_;
    for (const ClusterId& group : groups) {
      const std::optional<Definition> old = DefinitionIn(change, group);
      // The application may have deleted a replica because its generation was too high. Only it can say so.
      const bool rejoins = definition.origin == Origin::kObserver && !IsLive(old);
      refusal.Update(CheckCreation(group, rejoins ? std::nullopt : old, definition));
      if (!IsLive(old)) ++count;
    }
    if (count > kGroupsPerHostMax) {
      refusal.Update(
          MakeError(Reason::kTooLarge, Outcome::kNotApplied,
                    absl::StrCat("this host would have ", count, " groups, the limit is ", kGroupsPerHostMax)));
    }
    if (refusal.ok()) {
      for (const ClusterId& group : groups) {
        if (!IsLive(DefinitionIn(change, group))) Define(change, group, definition);
      }
      return change.WhenDurable(std::move(done));
    }
  }
  std::move(done)(refusal);
}

void GroupCatalog::Accept(const ClusterId& group, const Definition& definition) {
  SharedLog::Change change(*parts_.log);
  const std::optional<Definition> old = DefinitionIn(change, group);
  if (IsLive(old)) {
    // This host has missed the group's deletion.
    if (old->generation < definition.generation) Announce({GroupEvent::Kind::kRemoved, group}, old->directory);
  } else if (change.status().ok() && live_groups_ < kGroupsPerHostMax && CheckCreation(group, old, definition).ok()) {
    Define(change, group, definition);
  }
}

void GroupCatalog::Delete(const ClusterId& group, Done done, std::optional<uint32_t> generation) {
  absl::Status refusal;
  {
    SharedLog::Change change(*parts_.log);
    const std::optional<Definition> old = DefinitionIn(change, group);
    refusal = change.status();
    if (!old.has_value()) refusal.Update(RefuseGroup(Reason::kInvalidArgument, group, "isn't on this host"));
    if (IsLive(old) && generation.value_or(old->generation) != old->generation) {
      refusal.Update(RefuseGroup(Reason::kRefused, group, "exists here in generation ", old->generation, ", not ",
                                 *generation, ", and is kept"));
    }
    if (refusal.ok() && change.groups().at(group).stores > 0) refusal = InUse(group);
    if (refusal.ok()) {
      if (IsLive(old)) {
        StoredGroup& stored = change.groups().at(group);
        change.Write(stored, EntryType::kErase, "");
        --live_groups_;
        if (displaced_.erase(old->directory) > 0) {
          Define(change, group, {Origin::kRestored, old->generation});
        } else {
          change.Write(stored, EntryType::kDefinition,
                       EncodeDefinition({Origin::kDeleted, old->generation, old->directory}));
        }
      }
      return change.WhenDurable(
          [this, group, replica = old->directory, done = std::move(done)](const absl::Status& written) mutable {
            // Should this fail, the next start removes the folder.
            if (written.ok()) parts_.disk->Post([this, group, replica] { RemoveFolder(group, replica).IgnoreError(); });
            std::move(done)(written);
          });
    }
  }
  std::move(done)(refusal);
}

absl::Status GroupCatalog::RemoveFolder(const ClusterId& group, const DirectoryId& replica) {
  {
    const InvariantScope invariants;
    SharedLog::Change change(*parts_.log);
    const std::optional<Definition> stored = DefinitionIn(change, group);
    const bool is_deleted = stored.has_value() && (stored->origin == Origin::kDeleted || stored->directory != replica);
    if (!QUORATE_INVARIANT(is_deleted, "group=", group.ToString(), " replica=", replica.ToString())) {
      change.HaltIfBroken();
      return change.status();
    }
  }
  return quorum::RemoveTree(parts_.storage.files, FolderOf(group, replica));
}

void GroupCatalog::NoteDisplaced(DirectoryId replica) {
  parts_.application->Post([this, replica] {
    const SharedLog::Change change(*parts_.log);
    displaced_.insert(replica);
  });
}

void GroupCatalog::Sync(Done done) {
  absl::Status refusal;
  {
    SharedLog::Change change(*parts_.log);
    refusal = change.status();
    if (refusal.ok()) return change.WhenDurable(std::move(done));
  }
  std::move(done)(refusal);
}

absl::StatusOr<GroupCatalog::Stores> GroupCatalog::TakeStores(const ClusterId& group, bool accepts_loss) {
  Stores stores;  // before the change, because a store's destructor makes a change too
  SharedLog::Change change(*parts_.log);
  if (!change.status().ok()) return change.status();
  const std::optional<Definition> definition = DefinitionIn(change, group);
  if (!IsLive(definition)) {
    return RefuseGroup(Reason::kNotFormatted, group, definition.has_value() ? "was deleted on" : "isn't on",
                       " this host. CreateGroup makes a new group, and WatchGroups tells when an existing one arrives");
  }
  StoredGroup& stored = change.groups().at(group);
  if (stored.stores > 0) return InUse(group);
  // A store that opens reports its whole log as durable.
  if (stored.changed_until > change.blocks().end()) {
    return RefuseGroup(Reason::kChangePending, group, "has changes that aren't on disk yet");
  }
  const FileStorageOptions& storage = parts_.storage;
  const GroupStoreParts parts{parts_.log,        &stored,      {group, {parts_.self, definition->directory}},
                              storage.executors, storage.path, accepts_loss};
  stores.definition = *definition;
  stores.folder = FolderOf(group, definition->directory);
  stores.log = NewGroupLog(parts);
  stores.votes = NewGroupVotes(parts);
  stores.snapshots = NewGroupSnapshots({&files_, stores.folder, storage.snapshot_sync_bytes, storage.log_sink, nullptr},
                                       folder_, parts.owner);
  return stores;
}

void GroupCatalog::Recover(const ClusterId& group, bool accept_loss, Done done, std::optional<Epoch> reached) {
  absl::Status status = [&]() -> absl::Status {
    const absl::StatusOr<Stores> stores = TakeStores(group, accept_loss);
    if (!stores.ok()) return stores.status();
    if (absl::Status sound = quorum::CheckSoundSurvivor(parts_.storage.files, stores->folder); !sound.ok())
      return sound;
    const absl::StatusOr<quorum::RecoveredStores> found = quorum::RecoverStores(
        group, stores->log.get(), stores->votes.get(), stores->snapshots.get(), parts_.storage.log_sink.get());
    if (!found.ok()) return found.status();
    quorum::Survivor survivor = quorum::SurvivorOf(*stores->log->owner(), found->state);
    survivor.epoch = std::max(survivor.epoch, reached.value_or(Epoch(0)));
    if (survivor.log_end == Offset(0) && !(accept_loss && reached.has_value())) {
      return RefuseGroup(Reason::kRefused, group, "has no records on this host: choose a host that has them");
    }
    const absl::StatusOr<Batch> batch = quorum::MakeNewQuorumBatch(survivor, *parts_.random);
    if (!batch.ok()) return batch.status();
    // Both are in the shared log at once, and stay there when the stores end. Sync reports the outcome.
    if (found->reset_log_to.has_value()) stores->log->ResetTo(*found->reset_log_to, [](const absl::Status&) {});
    stores->log->Append({*batch}, [](const absl::StatusOr<Offset>&) {});
    // A removed replica is a voter again. The watcher must hear of its next removal, and no more of the last one.
    parts_.application->Post([this, group, replica = stores->definition.directory] {
      const auto told = told_.find(group);
      if (told != told_.end() && told->second.directory == replica) told->second.kind = GroupEvent::Kind::kAdded;
      const SharedLog::Change change(*parts_.log);
      displaced_.erase(replica);
    });
    return absl::OkStatus();
  }();
  status.ok() ? Sync(std::move(done)) : std::move(done)(std::move(status));
}

// ---- Restores ----

std::string GroupCatalog::RestoreOf(const ClusterId& group) const {
  return storage::JoinPath(folder_, absl::StrCat(group.ToString(), kRestoreSuffix));
}

absl::Status GroupCatalog::KeepRestore(const ClusterId& group, const std::string& backup) {
  const absl::Status moved = parts_.storage.files->Rename(backup, RestoreOf(group));
  return moved.ok() ? parts_.storage.files->SyncDirectory(folder_) : moved;
}

// A founder whose backup vanished in a power loss would found an empty group, so the name is synced first.
bool GroupCatalog::HasRestore(const ClusterId& group) const {
  FileSystem* const files = parts_.storage.files;
  return files->Exists(RestoreOf(group)).value_or(false) && files->SyncDirectory(folder_).ok();
}

absl::Status GroupCatalog::PlaceRestore(const ClusterId& group, const Stores& stores) {
  FileSystem* const files = parts_.storage.files;
  const std::string backup = RestoreOf(group);
  if (const absl::StatusOr<bool> waits = files->Exists(backup); !waits.value_or(false)) return waits.status();
  if (stores.definition.origin != Origin::kFounder) return quorum::RemoveTree(files, backup);
  absl::Status status = files->CreateDirectories(stores.folder);
  if (status.ok()) status = files->SyncDirectory(folder_);
  if (status.ok()) status = files->Rename(backup, storage::JoinPath(stores.folder, quorum::kRestoreFolder));
  if (status.ok()) status = files->SyncDirectory(stores.folder);
  return status.ok() ? files->SyncDirectory(folder_) : status;
}

std::vector<ClusterId> GroupCatalog::ListRestores() const {
  std::vector<ClusterId> groups;
  const std::vector<std::string> names = parts_.storage.files->List(folder_).value_or(std::vector<std::string>());
  for (absl::string_view name : names) {
    if (!absl::ConsumeSuffix(&name, kRestoreSuffix)) continue;
    if (const absl::StatusOr<ClusterId> group = ClusterId::Parse(name); group.ok()) groups.push_back(*group);
  }
  return groups;
}

absl::Status GroupCatalog::DropRestore(const ClusterId& group) {
  return quorum::RemoveTree(parts_.storage.files, RestoreOf(group));
}

// ---- The watcher ----

void GroupCatalog::Watch(absl::AnyInvocable<void(const GroupEvent&)> watcher) {
  parts_.application->Post([this, watcher = std::move(watcher)]() mutable {
    watcher_ = std::move(watcher);
    const std::map<ClusterId, Told> earlier = std::exchange(told_, {});
    for (const ClusterId& group : Groups()) Tell({GroupEvent::Kind::kAdded, group}, Find(group)->directory);
    for (const auto& [group, told] : earlier) Tell({told.kind, group}, told.directory);
  });
}

void GroupCatalog::Announce(GroupEvent event, DirectoryId directory) {
  parts_.application->Post([this, event, directory] { Tell(event, directory); });
}

// The event is dropped if its replica has been deleted meanwhile, or if the watcher knows it already.
void GroupCatalog::Tell(GroupEvent event, const DirectoryId& directory) {
  const std::optional<Definition> definition = Find(event.group);
  if (!IsLive(definition) || definition->directory != directory) return;
  Told& told = told_[event.group];
  if (told.directory == directory && told.kind >= event.kind) return;
  told = {directory, event.kind};
  if (!watcher_ || is_stopping_) return;
  event.generation = definition->generation;
  const absl::Status called = quorum::Guarded("the watcher of the groups failed", [&] {
    watcher_(event);
    return absl::OkStatus();
  });
  if (called.ok()) return;
  parts_.storage.log_sink->Write(
      LogLevel::kError, "multiraft",
      absl::StrCat("event=watcher_failed cause=\"", called.message(), "\" group=", event.group.ToString()));
}

}  // namespace quorate::multiraft
