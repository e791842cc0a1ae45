#include "node/first_format.h"

#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/null_argument.h"
#include "base/random_uuid.h"
#include "base/voter_check.h"
#include "quorate/cluster_name.h"
#include "quorate/metadata_directory.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/directory_hold.h"
#include "storage/directory_marks.h"
#include "storage/journal_mark.h"

namespace quorate::node {
namespace {

struct DirectorySurvey {
  std::vector<std::string> unformatted = {};  // absolute paths; the metadata directory, if listed, comes last
  std::string cluster_name = {};              // from a directory that is already formatted, or empty
  bool is_used = false;
};

absl::StatusOr<DirectorySurvey> SurveyDirectories(const NodeOptions& options, FileSystem* files) {
  DirectorySurvey survey;
  std::vector<std::string> paths = options.log_dirs;
  paths.push_back(options.metadata_dir());
  absl::Status unreadable;
  for (const std::string& named : paths) {
    const absl::StatusOr<std::string> path = files->AbsolutePath(named);
    const absl::StatusOr<std::string> name = path.ok() ? ReadClusterName(files, *path) : path.status();
    if (ReasonOf(name.status()) == Reason::kNotFormatted) {
      std::erase(survey.unformatted, *path);
      survey.unformatted.push_back(*path);
      continue;
    }
    unreadable.Update(name.status());
    if (!name.ok()) continue;
    survey.cluster_name = *name;
    for (const absl::StatusOr<bool>& used : {storage::HoldsLog(files, *path), storage::HadJournal(files, *path)}) {
      unreadable.Update(used.status());
      survey.is_used = survey.is_used || used.value_or(false);
    }
  }
  // A node that has run before formats nothing, so it can ignore unreadable directories here. Startup deals with them
  // later.
  if (!unreadable.ok() && !survey.is_used) return unreadable;
  return survey;
}

// Describes this node as the only voter of a new quorum. An endpoint may still have port 0, because the voter publishes
// the real port once it is listening.
Voter FoundingVoter(const NodeOptions& options, DirectoryId directory, NodeNetwork* network) {
  Voter voter{.key = {options.id, directory}};
  for (const std::string& name : options.controller_listener_names) {
    std::optional<Endpoint> found;
    for (const std::vector<Endpoint>* endpoints : {&options.listeners, &options.advertised_listeners}) {
      for (const Endpoint& endpoint : *endpoints) {
        if (endpoint.listener == name) found = endpoint;
      }
    }
    if (!found.has_value()) continue;
    if (found->host.empty() || IsAnyAddress(found->host)) found->host = network->HostName();
    voter.endpoints.push_back(*found);
  }
  return voter;
}

}  // namespace

absl::Status FormatIfEmpty(const NodeOptions& options, const NodeDependencies& dependencies) {
  FileSystem* const files = dependencies.files;
  const absl::StatusOr<DirectorySurvey> survey = SurveyDirectories(options, files);
  if (!survey.ok()) return survey.status();
  std::string cluster_name = options.format_if_empty->cluster_id;
  if (cluster_name.empty()) cluster_name = survey->cluster_name;
  if (cluster_name.empty()) cluster_name = RandomUuid(dependencies.random).ToString();
  const absl::StatusOr<ClusterId> cluster = ParseClusterId(cluster_name);
  if (!cluster.ok()) return cluster.status();
  if (!survey->cluster_name.empty() && ParseClusterId(survey->cluster_name).value_or(ClusterId()) != *cluster) {
    return MakeError(Reason::kWrongCluster, Outcome::kNotApplied,
                     absl::StrCat("this node's directories belong to cluster ", survey->cluster_name, ", not to ",
                                  cluster_name, ": use that id, or empty directories"));
  }
  if (survey->is_used) return absl::OkStatus();
  const absl::StatusOr<std::string> metadata = files->AbsolutePath(options.metadata_dir());
  if (!metadata.ok()) return metadata.status();
  for (const std::string& path : survey->unformatted) {
    DirectoryIdentity identity{*cluster, options.id, DirectoryId(RandomUuid(dependencies.random))};
    if (options.format_if_empty->standalone && path == *metadata) {
      identity.initial_voters = {FoundingVoter(options, identity.directory_id, dependencies.network.get())};
    }
    if (path == *metadata) {
      absl::Status stored = FormatScramUsers(files, path, options.format_if_empty->scram_users);
      if (stored.ok()) stored = NoteListedUsers(files, path, options, options.format_if_empty->scram_users);
      if (!stored.ok()) return stored;
    }
    if (absl::Status status = FormatDirectory(files, path, identity, cluster_name); !status.ok()) return status;
  }
  return absl::OkStatus();
}

}  // namespace quorate::node

namespace quorate {

absl::StatusOr<bool> HasMetadataLog(FileSystem* files, const std::string& path) {
  if (files == nullptr) return NullArgument("the file system");
  const absl::StatusOr<bool> is_directory = files->IsDirectory(path);
  if (!is_directory.ok()) return is_directory.status();
  if (!*is_directory) return false;
  if (storage::HasMark(files, path, storage::kOwnLogName)) return true;
  return storage::HoldsLog(files, path);
}

}  // namespace quorate
