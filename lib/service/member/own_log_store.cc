#include "service/member/own_log_store.h"

#include "absl/strings/str_cat.h"
#include "base/last_copy.h"
#include "quorate/status.h"

namespace quorate::service {
namespace {

constexpr char kOwnLogAnnounced[] = "/own-log.new";
constexpr char kOwnLogExists[] = "/own-log";

}  // namespace

absl::Status AnnounceOwnLogStore(FileSystem* files, const std::string& path) {
  const auto identity = ReadDirectoryIdentity(files, path);
  if (!identity.ok() || identity->has_value()) return identity.status();
  // A directory that has lost its identity isn't new, and its store must never be told so.
  const absl::Status opened = DataDirectory::Open({.path = path, .files = files}).status();
  if (ReasonOf(opened) != Reason::kNotFormatted) return opened;
  absl::Status status = files->CreateDirectories(path);
  if (status.ok()) status = files->Open(path + kOwnLogAnnounced, OpenMode::kOpenOrCreate).status();
  return status.ok() ? files->SyncDirectory(path) : status;
}

absl::StatusOr<std::unique_ptr<LogStore>> OpenOwnLogStore(FileSystem* files, const std::string& path,
                                                          const DirectoryIdentity& identity,
                                                          const OwnLogFactory& make_log_store) {
  const absl::StatusOr<bool> is_new = files->Exists(path + kOwnLogAnnounced);
  const absl::StatusOr<bool> exists = files->Exists(path + kOwnLogExists);
  if (!is_new.ok() || !exists.ok()) return is_new.ok() ? exists.status() : is_new.status();
  const bool is_own = *is_new || *exists;
  if (is_own != (make_log_store != nullptr)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(path, " was formatted ", is_own ? "with" : "without",
                                  " make_log_store. To change the store, start the members one by one on empty "
                                  "directories, with cluster_name, members and id"));
  }
  if (!is_own) return std::unique_ptr<LogStore>();

  const StoreOwner owner{identity.cluster_id, {identity.node_id, identity.directory_id}};
  absl::StatusOr<std::unique_ptr<LogStore>> store = make_log_store(owner, *is_new);
  if (!store.ok()) return store;
  if (*store == nullptr || (*store)->owner() != owner) {
    return MakeError(
        Reason::kWrongReplica, Outcome::kNotApplied,
        absl::StrCat("the log store doesn't name replica ", owner.replica.ToString(), " of ", path,
                     " as its owner(). One of the two may be lost. ",
                     UnlessLastCopy("move the other away too, so that the member copies the log from its peers")));
  }
  absl::Status marked = *is_new ? files->Rename(path + kOwnLogAnnounced, path + kOwnLogExists) : absl::OkStatus();
  if (marked.ok()) marked = files->SyncDirectory(path);
  if (!marked.ok()) return marked;
  return store;
}

}  // namespace quorate::service
