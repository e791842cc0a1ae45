// File: reports/journal_logs.h
//
// The journal (the shared write-ahead log) as a LogSource. No replica has to be opened for a report.
//
// Thread-safe.
#ifndef QUORATE_REPORTS_JOURNAL_LOGS_H_
#define QUORATE_REPORTS_JOURNAL_LOGS_H_

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "broker/lifecycle/log_doubts.h"
#include "journal/journal.h"
#include "quorate/environment.h"
#include "reports/log_source.h"

namespace quorate::node {

controller::ReplicaLog DescribeLog(const journal::PartitionState& state);

class JournalLogs final : public LogSource {
 public:
  JournalLogs(journal::Journal* journal, std::shared_ptr<const broker::LogDoubts> doubts, Executor* executor)
      : journal_(journal), doubts_(std::move(doubts)), executor_(executor) {}

  [[nodiscard]] TopicKind kind() const override { return TopicKind::kRecords; }
  [[nodiscard]] metadata::LogDoubt worst_doubt() const override { return doubts_->worst(); }
  void Read(const PartitionId& id, const PartitionInfo& partition, Done done) override;
  [[nodiscard]] std::optional<Reading> ReadDormant(const PartitionId& id,
                                                   const PartitionInfo& partition) const override;
  [[nodiscard]] std::vector<PartitionId> ListOffline() const override;

 private:
  journal::Journal* const journal_;
  const std::shared_ptr<const broker::LogDoubts> doubts_;
  Executor* const executor_;
};

}  // namespace quorate::node

#endif  // QUORATE_REPORTS_JOURNAL_LOGS_H_
