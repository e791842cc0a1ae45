#include "quorum/admin/recovery/replica_copy.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/election_state.h"
#include "quorate/status.h"
#include "quorum/admin/comparison/soundness.h"
#include "quorum/admin/recovery/calling_thread.h"
#include "storage/directory_hold.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

absl::Status CopyWholeFile(FileSystem* files, const std::string& from, const std::string& to) {
  const absl::StatusOr<std::unique_ptr<File>> in = files->Open(from, OpenMode::kRead);
  if (!in.ok()) return in.status();
  const absl::StatusOr<std::unique_ptr<File>> out = files->Open(to, OpenMode::kCreate);
  if (!out.ok()) return out.status();
  std::string bytes;
  for (uint64_t at = 0;; at += bytes.size()) {
    if (absl::Status read = (*in)->ReadAt(at, kRecoveryReadBytes, &bytes); !read.ok()) return read;
    if (bytes.empty()) return (*out)->Sync();
    if (absl::Status written = (*out)->WriteAt(at, {bytes}); !written.ok()) return written;
  }
}

bool IsReplicaFile(const std::string& name) {
  return storage::ParseSegmentName(name).has_value() || storage::ParseSnapshotName(name).has_value() ||
         name == storage::kMetaPropertiesName || name == storage::kBootstrapName ||
         name == storage::kElectionStateName || name == storage::kCheckpointName || name == kVerdictFile;
}

}  // namespace

absl::Status VisitLog(const StoppedLog& log, absl::FunctionRef<absl::Status(const std::vector<Batch>&)> visit) {
  for (Offset next = log.start.end; next < log.end;) {
    const absl::StatusOr<std::vector<Batch>> batches = log.read(next);
    if (!batches.ok()) return batches.status();
    if (batches->empty()) {
      return MakeError(Reason::kRefused, Outcome::kNotApplied,
                       absl::StrCat("the log store has no batch at offset ", next.value()));
    }
    if (absl::Status visited = visit(*batches); !visited.ok()) return visited;
    next = batches->back().end_offset();
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> PathForOldReplica(FileSystem* files, const std::string& directory,
                                              absl::string_view suffix) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(directory);
  if (!names.ok()) return names.status();
  const std::string stem = absl::StrCat("before-recovery", suffix);
  std::string name = stem;
  for (int n = 2; std::ranges::count(*names, name) > 0; ++n) name = absl::StrCat(stem, "-", n);
  return storage::JoinPath(directory, name);
}

absl::Status CopyReplicaFiles(FileSystem* files, const std::string& from, const std::string& to) {
  const absl::StatusOr<std::vector<std::string>> names = files->List(from);
  absl::Status status = names.ok() ? storage::CreateDirectoryDurably(files, to) : names.status();
  if (!status.ok()) return status;
  for (const std::string& name : *names) {
    if (status.ok() && IsReplicaFile(name))
      status = CopyWholeFile(files, storage::JoinPath(from, name), storage::JoinPath(to, name));
  }
  return status.ok() ? files->SyncDirectory(to) : status;
}

absl::Status CopyLogInto(FileStorageOptions to, const StoppedLog& log, const std::optional<ElectionState>& vote) {
  CallingThread executors;
  to.executors = &executors;
  const absl::StatusOr<std::unique_ptr<DataDirectory>> directory = DataDirectory::Open(std::move(to));
  if (!directory.ok()) return directory.status();
  const std::unique_ptr<LogStore> copy = (*directory)->MakeLogStore();
  absl::Status status = copy->Open([](const Batch& /*batch*/) { return absl::OkStatus(); }).status();
  if (status.ok())
    status = executors.Await<absl::Status>([&](auto done) { copy->ResetTo(log.start, std::move(done)); });
  if (status.ok() && vote.has_value()) {
    const std::unique_ptr<ElectionStateStore> votes = (*directory)->MakeElectionStateStore();
    status = LoadElectionState(*votes).status();
    if (status.ok())
      status = executors.Await<absl::Status>([&](auto done) { StoreElectionState(*votes, *vote, std::move(done)); });
  }
  if (!status.ok()) return status;
  return VisitLog(log, [&](const std::vector<Batch>& batches) {
    return executors.Await<absl::StatusOr<Offset>>([&](auto done) { copy->Append(batches, std::move(done)); }).status();
  });
}

}  // namespace quorate::quorum
