#include "node/records_directory.h"

#include <algorithm>
#include <utility>

#include "config/options_check.h"
#include "net/descriptor_budget.h"
#include "node/log_dirs.h"
#include "storage/journal_mark.h"

namespace quorate::node {

absl::StatusOr<RecordsDirectory> OpenRecords(const NodeOptions& options, ClusterId cluster,
                                             DirectoryId metadata_directory, const RecordsEnvironment& environment) {
  absl::StatusOr<LogDirs> dirs =
      LockLogDirs(options, cluster, metadata_directory, environment.files, environment.clock);
  if (!dirs.ok()) return dirs.status();
  RecordsDirectory records;
  records.path = std::move(dirs->records_path);
  records.id = dirs->records_id;
  records.locks = std::move(dirs->locks);
  const absl::StatusOr<bool> had_journal = storage::HadJournal(environment.files, records.path);
  if (!had_journal.ok()) return had_journal.status();
  records.had_journal = *had_journal;
  journal::JournalOptions journal;
  journal.path = records.path;
  journal.directory_id = records.id;
  journal.quorate_version = 0;
  journal.create = !records.had_journal;
  const bool durable = options.broker.flush == DataFlush::kJournal;
  journal.flush = durable ? journal::FlushMode::kJournal : journal::FlushMode::kNone;
  journal.journal_bytes = options.broker.journal_bytes;
  journal.journal_retention =
      absl::Milliseconds(config::BrokerNumber(config::FileValues(options), "quorate.data.journal.retention.ms"));
  journal.shrink_after = absl::Minutes(1);
  journal.scrub_bytes_per_second = options.broker.scrub_bytes_per_second;
  journal.tail_bytes = options.broker.tail_bytes;
  journal.reserve_bytes = std::max(options.broker.reserve_bytes, config::kReserveBytesMin);
  journal.open_files =
      std::min(journal.open_files, static_cast<size_t>(net::DescriptorBudget::OfProcess().journal_files()));
  journal.files = environment.files;
  journal.executors = environment.executors;
  journal.clock = environment.clock;
  journal.log_sink = environment.log_sink;
  journal.on_offline = environment.on_offline;
  journal.on_damage = environment.on_damage;
  absl::StatusOr<std::unique_ptr<journal::Journal>> opened = journal::Journal::Open(std::move(journal));
  if (!opened.ok()) return opened.status();
  records.journal = *std::move(opened);
  if (!records.had_journal) {
    if (absl::Status marked = storage::MarkJournal(environment.files, records.path); !marked.ok()) return marked;
  }
  return records;
}

}  // namespace quorate::node
