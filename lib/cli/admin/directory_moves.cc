#include "cli/admin/directory_moves.h"

#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "cli/common/output.h"
#include "quorate/kafka_errors.h"
#include "quorate/status.h"
#include "quorate/text.h"

namespace quorate::cli {
namespace {

constexpr absl::Duration kReplicaPollInterval = absl::Milliseconds(100);

// Returns, for example, "mail-0-1" for the replica on broker 1.
std::string ShownReplica(const ReplicaName& replica) {
  return ReadableText(absl::StrCat(TopicAndIndex(replica.first), "-", replica.second.value()));
}

absl::string_view WithoutTrailingSlashes(absl::string_view path) {
  return path.substr(0, path.find_last_not_of('/') + 1);
}

// A rollback file names such replicas, and must work with a cluster whose version has no moves.
bool IsInPlace(const ReplicaLogDir& move, const FoundReplicas& found) {
  const ReplicaName name{move.partition, move.broker};
  const auto current = found.current.find(name);
  return current != found.current.end() &&
         WithoutTrailingSlashes(current->second) == WithoutTrailingSlashes(move.path) && !found.future.contains(name);
}

// Kafka's response has only an error code.
std::string ExplainMoveError(const absl::Status& error) {
  switch (KafkaErrorOf(error)) {
    case kafka_errors::kLogDirNotFound:
      return "the path isn't one of the broker's log.dirs";
    case kafka_errors::kKafkaStorageError:
      return "one of the two directories is offline, or the replica's log is damaged";
    case kafka_errors::kInvalidReplicaAssignment:
      return "the directory is cordoned";
    case kafka_errors::kReplicaNotAvailable:
      return "the broker doesn't have the replica yet; run the command again with --additional";
    default:
      return std::string(error.message());
  }
}

// Prints `success` and the path for each replica whose broker agrees.
absl::Status SendMoves(AdminClient& admin, const Context& context, const ReplicaDirectories& targets,
                       const FoundReplicas& found, absl::Duration timeout, absl::string_view success) {
  std::vector<ReplicaLogDir> pending;
  for (const auto& [replica, path] : targets) pending.push_back({replica.first, replica.second, path});
  std::vector<std::string> refused;
  std::string cause;
  for (const Instant deadline = context.clock->Now() + timeout; !pending.empty();) {
    const absl::StatusOr<std::vector<absl::Status>> results = admin.AlterReplicaLogDirs(pending);
    if (!results.ok()) return results.status();
    const std::vector<ReplicaLogDir> sent = std::exchange(pending, {});
    for (size_t i = 0; i < sent.size(); ++i) {
      const ReplicaLogDir& move = sent[i];
      const absl::Status& result = (*results)[i];
      if (result.ok()) {
        *context.out << success << ReadableText(move.path) << " for replica " << TopicAndIndex(move.partition)
                     << " with broker " << move.broker.value() << '\n';
      } else if (KafkaErrorOf(result) == kafka_errors::kReplicaNotAvailable && context.clock->Now() < deadline) {
        pending.push_back(move);
      } else if (!IsInPlace(move, found)) {
        if (refused.empty()) cause = absl::StrCat(ReadableText(move.path), ": ", ExplainMoveError(result));
        refused.push_back(ShownReplica({move.partition, move.broker}));
      }
    }
    if (!pending.empty()) absl::SleepFor(kReplicaPollInterval);
  }
  if (refused.empty()) return absl::OkStatus();
  return Bad(absl::StrCat("Failed to alter dir for ", ListSome(refused), ". The first was to go to ", cause));
}

}  // namespace

absl::StatusOr<FoundReplicas> FindReplicas(AdminClient& admin, const ClusterPlacement& placement,
                                           const ReplicaDirectories& targets) {
  std::set<NodeId> ids;
  FoundReplicas found;
  for (const auto& [replica, path] : targets)
    (placement.running.contains(replica.second) ? ids : found.stopped).insert(replica.second);
  if (ids.empty()) return found;
  const absl::StatusOr<std::vector<BrokerLogDirs>> brokers =
      admin.DescribeLogDirs(std::vector<NodeId>(ids.begin(), ids.end()));
  if (!brokers.ok()) return OfRead(brokers.status());
  for (const BrokerLogDirs& broker : *brokers) {
    if (!broker.status.ok()) return OfRead(broker.status);
    for (const LogDirDescription& directory : broker.directories) {
      for (const ReplicaOnDisk& replica : directory.replicas) {
        const ReplicaName name{{replica.topic, replica.partition}, broker.broker};
        if (targets.contains(name)) (replica.is_future ? found.future : found.current)[name] = directory.path;
      }
    }
  }
  return found;
}

absl::Status StartMoves(AdminClient& admin, const Context& context, const ReplicaDirectories& targets,
                        const FoundReplicas& found, absl::Duration timeout) {
  return SendMoves(admin, context, targets, found, timeout, "Successfully started moving log directory to ");
}

bool ReportMoves(const Context& context, const ReplicaDirectories& targets, const FoundReplicas& found) {
  std::ostream& out = *context.out;
  for (const auto& [replica, target] : targets) {
    const std::string partition = ReadableText(TopicAndIndex(replica.first));
    const int32_t broker = replica.second.value();
    const auto current = found.current.find(replica);
    const auto future = found.future.find(replica);
    if (current == found.current.end()) {
      out << "Partition " << partition << " cannot be found in any live log directory on broker " << broker << ".\n";
      continue;
    }
    const bool is_moving = future != found.future.end();
    const std::string& goal = (is_moving ? future : current)->second;
    if (WithoutTrailingSlashes(goal) == WithoutTrailingSlashes(target)) {
      out << "Reassignment of replica " << ShownReplica(replica)
          << (is_moving ? " is still in progress.\n" : " completed successfully.\n");
    } else if (is_moving) {
      out << "Partition " << partition << " on broker " << broker << " is being moved to log dir " << ReadableText(goal)
          << " instead of " << ReadableText(target) << ".\n";
    } else {
      out << "Partition " << partition << " on broker " << broker << " is not being moved from log dir "
          << ReadableText(goal) << " to " << ReadableText(target) << ".\n";
    }
  }
  return !found.future.empty() || !found.stopped.empty();
}

// A move to the replica's own directory cancels the move in progress.
absl::Status CancelMoves(AdminClient& admin, const Context& context, const FoundReplicas& found,
                         absl::Duration timeout) {
  ReplicaDirectories back = found.current;
  std::erase_if(back, [&](const auto& entry) { return !found.future.contains(entry.first); });
  if (back.empty() && found.stopped.empty()) *context.out << "None of the specified partition moves are active.\n";
  absl::Status cancelled = SendMoves(admin, context, back, found, timeout, "Successfully cancelled the move from ");
  if (!cancelled.ok() || found.stopped.empty()) return cancelled;
  return Bad(absl::StrCat("broker ", found.stopped.begin()->value(),
                          " isn't running, so its moves and the throttles remain; repeat this once it is back, or "
                          "replace its log_dirs by \"any\""));
}

}  // namespace quorate::cli
