#include "broker/journal/stored_routes.h"

#include <map>
#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/move/move_marks.h"

namespace quorate::journal {
namespace {

using Journals = std::vector<std::unique_ptr<DiskJournal>>;
// The partitions that have a mark of a move, each with an entry for every journal.
using MarkedLogs = std::map<PartitionKey, std::vector<MarkedLog>>;

absl::Status DuplicateLogError(const KnownPartition& log, const std::string& path, const std::string& other_path) {
  return InvalidError(absl::StrCat("the partition ", PartitionDirectoryName(log.topic, log.key.partition),
                                   " is both in ", path, " and in ", other_path,
                                   ": take the outdated directory out of log.dirs"));
}

absl::StatusOr<MarkedLogs> FindMarks(const Journals& journals, FileSystem* files,
                                     std::deque<Mover::Cleanup>* cleanups) {
  MarkedLogs marked;
  for (size_t i = 0; i < journals.size(); ++i) {
    const absl::StatusOr<MoveFiles> found = FindMoveFiles(files, journals[i]->path());
    if (!found.ok()) return found.status();
    if (found->has_draft) cleanups->push_back({PartitionKey(), journals[i].get()});
    for (const auto& [key, mark] : found->marks) marked.try_emplace(key, journals.size()).first->second[i].mark = mark;
  }
  return marked;
}

absl::Status RouteMarked(const Journals& journals, const PartitionKey& key, const std::vector<MarkedLog>& logs,
                         bool is_absent, LogSink* log_sink, StoredRoutes* found) {
  using Log = Mover::Cleanup::Log;
  // If the placement file names an unavailable directory, everything stays as it is until that directory is back.
  const std::optional<ChosenLog> chosen = is_absent ? std::nullopt : ChooseLog(logs);
  const KnownPartition current =
      chosen.has_value() ? logs[chosen->directory].log.value_or(KnownPartition()) : KnownPartition();
  if (chosen.has_value()) {
    DiskJournal* home = journals[chosen->directory].get();
    found->routes[key] = chosen->directory;
    if (chosen->may_be_outdated) home->RevokeProof();
    found->cleanups.push_back({key, home, chosen->may_be_outdated ? Log::kFlush : Log::kKeep});
    log_sink->Write(chosen->may_be_outdated ? LogLevel::kWarning : LogLevel::kInfo, "journal",
                    absl::StrCat("event=replica_move_recovered topic=", current.topic, " partition=", key.partition,
                                 " topic_id=", key.topic.ToString(), " path=", home->path(),
                                 chosen->may_be_outdated ? " effect=\"the move's other directory is gone, so the "
                                                           "replicas in this one count as possibly incomplete\""
                                                         : ""));
  }
  for (size_t i = 0; i < logs.size(); ++i) {
    const auto& [mark, log] = logs[i];
    if ((chosen.has_value() && i == chosen->directory) || (mark == MoveMark::kNone && !log.has_value())) continue;
    const Offset end = log.has_value() ? log->end : Offset(0);
    if (chosen.has_value() && mark == MoveMark::kNone && end > Offset(0))
      return DuplicateLogError(current, journals[chosen->directory]->path(), journals[i]->path());
    found->leftovers.emplace(key, i);
    // A leftover that reaches further than the chosen log may have the last copy of some records.
    if (!is_absent)
      found->cleanups.push_back({key, journals[i].get(), end > current.end ? Log::kSetAside : Log::kRemove});
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<StoredRoutes> FindStoredRoutes(const Journals& journals,
                                              absl::FunctionRef<bool(const PartitionKey&)> is_absent, FileSystem* files,
                                              LogSink* log_sink) {
  StoredRoutes found;
  absl::StatusOr<MarkedLogs> marked = FindMarks(journals, files, &found.cleanups);
  if (!marked.ok()) return marked.status();
  std::vector<std::pair<PartitionKey, size_t>> unused;  // logs that never had a record
  for (size_t i = 0; i < journals.size(); ++i) {
    for (const KnownPartition& known : journals[i]->Partitions()) {
      if (const auto logs = marked->find(known.key); logs != marked->end()) {
        logs->second[i].log = known;
      } else if (known.end == Offset(0)) {
        unused.emplace_back(known.key, i);
      } else if (const auto [route, is_new] = found.routes.emplace(known.key, i); !is_new) {
        return DuplicateLogError(known, journals[route->second]->path(), journals[i]->path());
      }
    }
  }
  for (const auto& [key, logs] : *marked) {
    if (absl::Status status = RouteMarked(journals, key, logs, is_absent(key), log_sink, &found); !status.ok())
      return status;
  }
  // Remove an empty log if another directory has the same partition. A crash can cause such a duplicate. If the node
  // crashes before the placement file lists a new log, a later start may create the log again in another directory.
  for (const auto& [key, index] : unused) {
    if (!found.routes.emplace(key, index).second) journals[index]->Remove(key, [](const absl::Status& /*status*/) {});
  }
  return found;
}

}  // namespace quorate::journal
