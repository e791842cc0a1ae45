// File: broker/reports/journal_logs.h
//
// The journal (the shared write-ahead log) as a LogSource. No replica has to be opened for a report.
//
// Thread-safe.
#ifndef QUORATE_BROKER_REPORTS_JOURNAL_LOGS_H_
#define QUORATE_BROKER_REPORTS_JOURNAL_LOGS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/journal/journal.h"
#include "broker/replicas/log_doubts.h"
#include "cluster/reports/log_source.h"
#include "quorate/environment.h"

namespace quorate::node {

controller::ReplicaLog DescribeLog(const journal::PartitionState& state);

class JournalLogs final : public LogSource {
 public:
  // What a directory that is gone means for a log.
  enum class Loss : uint8_t {
    kNone,
    kSuspected,   // it is reported as lost if it is empty
    kUnaccepted,  // it isn't reported
    kAccepted,    // it is reported as empty and lost
  };
  using LossOf = std::function<Loss(const PartitionId&, const PartitionInfo&)>;
  // Whether the replica is an unfinished copy in a new directory. Its records are then reported as lost.
  using IsPartial = std::function<bool(const PartitionId&, const PartitionInfo&)>;

  // `loss_of` and `is_partial` may be null.
  JournalLogs(journal::Journal* journal, std::shared_ptr<const broker::LogDoubts> doubts, LossOf loss_of,
              Executor* executor, IsPartial is_partial = nullptr)
      : journal_(journal),
        doubts_(std::move(doubts)),
        loss_of_(std::move(loss_of)),
        is_partial_(std::move(is_partial)),
        executor_(executor) {}

  [[nodiscard]] TopicKind kind() const override { return TopicKind::kRecords; }
  [[nodiscard]] metadata::LogDoubt worst_doubt() const override { return doubts_->worst(); }
  void Read(const PartitionId& id, const PartitionInfo& partition, Done done) override;
  [[nodiscard]] std::optional<Reading> ReadDormant(const PartitionId& id,
                                                   const PartitionInfo& partition) const override;
  [[nodiscard]] std::vector<PartitionId> ListOffline() const override;

 private:
  [[nodiscard]] Loss LossFor(const PartitionId& id, const PartitionInfo& partition) const {
    return loss_of_ == nullptr ? Loss::kNone : loss_of_(id, partition);
  }

  journal::Journal* const journal_;
  const std::shared_ptr<const broker::LogDoubts> doubts_;
  const LossOf loss_of_;
  const IsPartial is_partial_;
  Executor* const executor_;
};

}  // namespace quorate::node

#endif  // QUORATE_BROKER_REPORTS_JOURNAL_LOGS_H_
