#include "quorum/log/directory_watch.h"

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"
#include "quorum/context/engine_context.h"
#include "storage/layout.h"

namespace quorate::quorum {
namespace {

constexpr absl::Duration kDirectoryCheckInterval = absl::Seconds(1);

absl::StatusOr<bool> HasMetaProperties(FileSystem* files, const std::string& directory) {
  return files->Exists(storage::JoinPath(directory, storage::kMetaPropertiesName));
}

void CheckDirectoryLater(EngineContext& context, const std::function<void(Task)>& thread, const std::string& place) {
  if (!context.fault.ok()) return;
  context.RunLater(kDirectoryCheckInterval, [&context, thread, place] {
    thread([&context, thread, place] {
      ReportIfGone(context.dependencies.files, place, place, &context.problems);
      context.RunUnlessStopped([&context, thread, place] { CheckDirectoryLater(context, thread, place); });
    });
  });
}

}  // namespace

void ReportIfGone(FileSystem* files, const std::string& log, const std::string& top, ProblemList* problems) {
  if (HasMetaProperties(files, log).value_or(true)) return problems->Clear(kDirectoryGoneProblem);
  problems->Raise(MakeProblem(kDirectoryGoneProblem,
                              absl::StrCat(log, " was deleted or moved, so the next start will lack its records"),
                              absl::StrCat("Put it back. Or, if the other voters are well, stop this one, move ", top,
                                           " aside, and start it as on a new disk.")));
}

void WatchDirectory(EngineContext& context, const std::function<void(Task)>& thread) {
  // A host watches the directory of all its groups.
  if (context.tenancy.sharing().disk || context.dependencies.files == nullptr) return;
  const std::string place = context.dependencies.log->place();
  if (!place.empty() && HasMetaProperties(context.dependencies.files, place).value_or(false))
    CheckDirectoryLater(context, thread, place);
}

}  // namespace quorate::quorum
