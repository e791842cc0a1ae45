// File: quorum/log/directory_watch.h
//
// Reports a log directory that is deleted or moved while it is in use. Open files outlive their names, so no write
// fails at first. The replica keeps running, because it may have the last copy.
#ifndef QUORATE_QUORUM_LOG_DIRECTORY_WATCH_H_
#define QUORATE_QUORUM_LOG_DIRECTORY_WATCH_H_

#include <functional>
#include <string>

#include "base/problem_list.h"
#include "quorate/environment.h"
#include "quorate/file_system.h"

namespace quorate::quorum {

struct EngineContext;

inline constexpr char kDirectoryGoneProblem[] = "directory_gone";

// Raises or clears the problem. `log` is a formatted directory in `top`, or `top` itself. This blocks on the disk.
void ReportIfGone(FileSystem* files, const std::string& log, const std::string& top, ProblemList* problems);

// Calls ReportIfGone regularly on `thread`, if the engine's log has a formatted directory of its own. This
// must run on the engine's strand.
void WatchDirectory(EngineContext& context, const std::function<void(Task)>& thread);

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_LOG_DIRECTORY_WATCH_H_
