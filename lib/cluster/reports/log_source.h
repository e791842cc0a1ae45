// File: cluster/reports/log_source.h
//
// The logs that a LogReporter reports: those of the journal, or those of an application's data plane.
//
// Implementations are thread-safe.
#ifndef QUORATE_CLUSTER_REPORTS_LOG_SOURCE_H_
#define QUORATE_CLUSTER_REPORTS_LOG_SOURCE_H_

#include <optional>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/time/time.h"
#include "controller/requests.h"
#include "metadata/log_doubt.h"
#include "quorate/metadata.h"

namespace quorate::node {

class LogSource {
 public:
  struct Reading {
    controller::ReplicaLog log = {};
    metadata::LogDoubt doubt = metadata::LogDoubt::kNone;
    bool offline = false;                              // the replica gives up every role, and `log` says nothing
    std::vector<controller::ReplicaLog> earlier = {};  // where an application's log ends each earlier epoch, ascending
  };
  // nullopt: the log must not be reported now.
  using Done = absl::AnyInvocable<void(std::optional<Reading>) &&>;

  virtual ~LogSource() = default;

  // Of the topics whose logs these are.
  [[nodiscard]] virtual TopicKind kind() const = 0;
  [[nodiscard]] virtual metadata::LogDoubt worst_doubt() const = 0;
  // `done` runs on any thread, but never inside the call. A source that has stopped may drop it.
  virtual void Read(const PartitionId& id, const PartitionInfo& partition, Done done) = 0;
  // How long the other logs' reports wait for one Read.
  [[nodiscard]] virtual absl::Duration patience() const { return absl::InfiniteDuration(); }
  // Spares the call of Read for a replica that has no log yet. Returns nullopt if Read must decide.
  [[nodiscard]] virtual std::optional<Reading> ReadDormant(const PartitionId& /*id*/,
                                                           const PartitionInfo& /*partition*/) const {
    return std::nullopt;
  }
  // The logs in failed directories.
  [[nodiscard]] virtual std::vector<PartitionId> ListOffline() const { return {}; }
};

}  // namespace quorate::node

#endif  // QUORATE_CLUSTER_REPORTS_LOG_SOURCE_H_
