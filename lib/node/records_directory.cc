#include "node/records_directory.h"

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/status.h"
#include "quorate/storage_adapters.h"
#include "storage/journal_mark.h"

namespace quorate::node {
namespace {

absl::StatusOr<DirectoryId> Identify(FileSystem* files, const std::string& path) {
  const absl::StatusOr<std::optional<DirectoryIdentity>> identity = ReadDirectoryIdentity(files, path);
  if (!identity.ok()) return identity.status();
  if (identity->has_value()) return (*identity)->directory_id;
  return MakeError(Reason::kNotFormatted, Outcome::kNotApplied,
                   absl::StrCat("the directory for records, ", path,
                                ", isn't formatted: quorate storage format does that for all of log.dirs"));
}

}  // namespace

absl::StatusOr<RecordsDirectory> OpenRecords(const NodeOptions& options, DirectoryId metadata_directory,
                                             const RecordsEnvironment& environment) {
  RecordsDirectory records;
  records.path = options.log_dirs.empty() ? options.metadata_dir() : options.log_dirs.front();
  records.id = metadata_directory;
  if (records.path != options.metadata_dir()) {
    const absl::StatusOr<DirectoryId> id = Identify(environment.files, records.path);
    if (!id.ok()) return id.status();
    records.id = *id;
  }
  const absl::StatusOr<bool> had_journal = storage::HadJournal(environment.files, records.path);
  if (!had_journal.ok()) return had_journal.status();
  records.had_journal = *had_journal;
  journal::JournalOptions journal;
  journal.path = records.path;
  journal.directory_id = records.id;
  journal.create = !records.had_journal;
  const bool durable = options.broker.flush == DataFlush::kJournal;
  journal.flush = durable ? journal::FlushMode::kJournal : journal::FlushMode::kNone;
  journal.journal_bytes = options.broker.journal_bytes;
  journal.scrub_bytes_per_second = options.broker.scrub_bytes_per_second;
  journal.tail_bytes = options.broker.tail_bytes;
  journal.reserve_bytes = options.broker.reserve_bytes;
  journal.files = environment.files;
  journal.executors = environment.executors;
  journal.clock = environment.clock;
  journal.log_sink = environment.log_sink;
  journal.on_out_of_service = environment.on_out_of_service;
  absl::StatusOr<std::unique_ptr<journal::Journal>> opened = journal::Journal::Open(std::move(journal));
  if (!opened.ok()) return opened.status();
  records.journal = *std::move(opened);
  if (!records.had_journal) {
    if (absl::Status marked = storage::MarkJournal(environment.files, records.path); !marked.ok()) return marked;
  }
  return records;
}

}  // namespace quorate::node
