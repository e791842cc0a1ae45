#include "node/records_directory.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "config/fields.h"
#include "config/options_check.h"
#include "journal/routing_journal.h"
#include "net/descriptor_budget.h"
#include "quorate/status.h"
#include "storage/journal_mark.h"

namespace quorate::node {
namespace {

absl::Status OpenJournals(const std::vector<journal::JournalOptions>& journals, journal::RoutingOptions routing,
                          RecordsDirectory* records) {
  if (journals.size() == 1 && routing.unavailable.empty()) {
    absl::StatusOr<std::unique_ptr<journal::Journal>> opened = journal::Journal::Open(journals.front());
    if (!opened.ok()) return opened.status();
    records->journal = *std::move(opened);
    return absl::OkStatus();
  }
  absl::StatusOr<std::unique_ptr<journal::RoutingJournal>> opened =
      journal::RoutingJournal::Open(journals, std::move(routing));
  if (!opened.ok()) return opened.status();
  // The broker registers their ids, too, so that a start without them proves nothing either.
  for (const journal::UnavailableDirectory& directory : (*opened)->unavailable()) {
    std::erase_if(records->directories, [&](const LogDirs::Directory& other) { return other.path == directory.path; });
    records->directories.push_back({directory.path, directory.id});
    ++records->offline;
  }
  records->journal = *std::move(opened);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<RecordsDirectory> OpenRecords(const NodeOptions& options, ClusterId cluster,
                                             DirectoryId metadata_directory, const RecordsEnvironment& environment) {
  absl::StatusOr<LogDirs> dirs =
      LockLogDirs(options, cluster, metadata_directory, environment.files, environment.clock);
  if (!dirs.ok()) return dirs.status();
  RecordsDirectory records;
  records.directories = std::move(dirs->directories);
  records.locks = std::move(dirs->locks);
  const size_t count = records.directories.size();  // they share the memory and the descriptors

  journal::JournalOptions journal;
  journal.quorate_version = 0;
  const bool durable = options.broker.flush == DataFlush::kJournal;
  journal.flush = durable ? journal::FlushMode::kJournal : journal::FlushMode::kNone;
  journal.journal_bytes = options.broker.journal_bytes;
  journal.journal_retention =
      absl::Milliseconds(config::BrokerNumber(config::FileValues(options), "quorate.data.journal.retention.ms"));
  journal.direct_bytes =
      static_cast<uint64_t>(config::BrokerNumber(config::FileValues(options), "quorate.data.direct.bytes"));
  journal.shrink_after = absl::Minutes(1);
  journal.scrub_bytes_per_second = options.broker.scrub_bytes_per_second;
  journal.tail_bytes = options.broker.tail_bytes / count;
  journal.compaction_bytes /= count;
  journal.reserve_bytes = std::max(options.broker.reserve_bytes, config::kReserveBytesMin);
  journal.open_files =
      std::min(journal.open_files, static_cast<size_t>(net::DescriptorBudget::OfProcess().journal_files())) / count;
  journal.files = environment.files;
  journal.executors = environment.executors;
  journal.clock = environment.clock;
  journal.log_sink = environment.log_sink;
  journal.on_offline = environment.on_offline;
  journal.on_damage = environment.on_damage;
  journal.on_unlisted = [&](journal::UnlistedPartition found) { records.unlisted.push_back(std::move(found)); };
  journal.flush_duration = environment.flush_duration;

  std::vector<journal::JournalOptions> journals;
  for (const LogDirs::Directory& directory : records.directories) {
    const absl::StatusOr<bool> had_journal = storage::HadJournal(environment.files, directory.path);
    if (!had_journal.ok()) return had_journal.status();
    journal.path = directory.path;
    journal.directory_id = directory.id;
    journal.create = !*had_journal;
    journals.push_back(journal);
  }
  journal::RoutingOptions routing{.placement_path = options.metadata_dir()};
  if (environment.allows_offline) routing.required = metadata_directory;
  for (const LogDirs::Unavailable& directory : dirs->unavailable) {
    routing.unavailable.push_back({directory.path, directory.cause});
  }
  if (absl::Status opened = OpenJournals(journals, std::move(routing), &records); !opened.ok()) return opened;
  for (const journal::JournalOptions& one : journals) {
    if (!one.create) continue;
    if (absl::Status marked = storage::MarkJournal(environment.files, one.path); !marked.ok()) return marked;
  }
  return records;
}

absl::Status CheckUnlisted(const std::vector<journal::UnlistedPartition>& unlisted, const MetadataImage& image) {
  for (const journal::UnlistedPartition& found : unlisted) {
    const std::optional<TopicInfo> topic =
        found.key.topic.is_zero() ? image.FindTopic(found.topic) : image.FindTopic(TopicId(found.key.topic));
    if (!topic.has_value()) continue;
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     absl::StrCat(found.path, " has records of the topic ", topic->name,
                                  ", but this broker didn't write them there. Move the directory back. Or move it out "
                                  "of log.dirs, and use quorate storage import-partition if it is the only copy"));
  }
  return absl::OkStatus();
}

}  // namespace quorate::node
