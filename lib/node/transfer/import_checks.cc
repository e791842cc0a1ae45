#include "node/transfer/import_checks.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/time.h"
#include "broker/coordinator/coordinators.h"
#include "broker/journal/catalog/partition_log.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/import/kafka_files.h"
#include "broker/journal/import/unsettled_writes.h"
#include "broker/journal/segments/partition_directories.h"
#include "cluster/requests/shared_retention.h"
#include "config/option_fields.h"
#include "quorate/migration.h"
#include "quorate/system.h"
#include "storage/identity_files.h"
#include "storage/layout.h"

namespace quorate::node {
namespace {

// Returns whether `quorate migrate` created __transaction_state. Only then does a leader epoch exceed its partition
// epoch, also after the wait has ended.
bool HasKafkasTransactions(const MetadataImage& image) {
  const std::optional<TopicInfo> topic = image.FindTopic(broker::kTransactionsTopic);
  const std::optional<PartitionInfo> first = topic.has_value() ? image.FindPartition(topic->id, 0) : std::nullopt;
  return first.has_value() && first->leader_epoch > first->partition_epoch;
}

// Returns the harm if `directory` is a quorate broker's, and may lack records that are in that broker's journal.
std::string HarmOfUnsettledSource(FileSystem* files, const std::string& directory) {
  constexpr uint64_t kIdentityBytesMax = 1 << 16;
  const absl::string_view source = absl::StripSuffix(directory, "/");
  const size_t name_at = source.rfind('/') + 1;  // 0 without a slash
  const std::string parent = name_at == 0 ? "." : std::string(source.substr(0, std::max<size_t>(name_at - 1, 1)));
  const auto name = journal::ParseKafkaDirectoryName(source.substr(name_at));
  const std::string identity_path = journal::JoinPath(parent, storage::kMetaPropertiesName);
  const absl::StatusOr<std::string> text = storage::ReadFile(files, identity_path, kIdentityBytesMax);
  const auto identity = text.ok() ? storage::ParseMetaProperties(*text, identity_path) : text.status();
  if (!name.has_value() || !identity.ok()) return "";
  const Uuid topic = journal::PartitionDirectories(files, "").TopicOf(directory).value_or(Uuid());
  const absl::StatusOr<bool> is_unsettled =
      journal::HasUnsettledWrites(files, parent, identity->directory_id, {topic, name->second});
  if (is_unsettled.ok() && !*is_unsettled) return "";
  const std::string cause =
      is_unsettled.ok() ? "its node wasn't stopped gracefully"
                        : absl::StrCat("the journal beside it is unreadable: ", is_unsettled.status().message());
  return absl::StrCat(directory, " may lack its newest records, because ", cause,
                      ". Restore that node where it can't reach its cluster, and stop it with SIGTERM");
}

}  // namespace

std::string HarmOfOtherTopic(const StoppedNode& node, const LocalReplica& replica, const std::string& directory) {
  const ConfigMap& configs = node.image().TopicConfigs(TopicId(replica.key.topic));
  const auto expected = configs.find(kImportTopicIdKey);
  if (expected == configs.end() || !AwaitsImport(replica.info)) return "";
  const Uuid found = journal::PartitionDirectories(node.files(), "").TopicOf(directory).value_or(Uuid());
  // A copy of another replica in this cluster has this cluster's id.
  if (found == Uuid() || found == replica.key.topic || found.ToString() == expected->second) return "";
  return absl::StrCat(directory, " has the topic id ", found.ToString(), ", but quorate migrate saw ", expected->second,
                      ". If the topic was created again, the copied offsets would make its groups skip records");
}

ImportChecks::ImportChecks(const StoppedNode& node, const LocalReplica& replica, const PartitionImport& job)
    : node_(node), replica_(replica), job_(job) {
  const MetadataImage& image = node.image();
  const config::Values file = config::FileValues(node.options());
  const config::Values peers = requests::RetentionOfBrokers(image);
  settings_ = config::Resolve({&image.TopicConfigs(TopicId(replica.key.topic)), &image.BrokerConfigs(node.options().id),
                               &image.ClusterConfigs(), &file, &peers});
}

absl::Status ImportChecks::RefuseUnlessForced(const std::string& harm) {
  if (!job_.force) return journal::InvalidError(absl::StrCat(harm, ". To import it anyway, add --force"));
  warnings_.push_back(harm);
  return absl::OkStatus();
}

absl::Status ImportChecks::CheckTarget() {
  if (IsKafkaRunning(node_.files(), journal::JoinPath(job_.directory, ".."))) {
    warnings_.push_back(absl::StrCat("a Kafka broker is running on ", job_.directory,
                                     ", so the import may lack its latest records and deletions"));
  }
  if (const std::string harm = HarmOfUnsettledSource(node_.files(), job_.directory); !harm.empty()) {
    if (absl::Status refused = RefuseUnlessForced(harm); !refused.ok()) return refused;
  }
  if (const std::string harm = HarmOfOtherTopic(node_, replica_, job_.directory); !harm.empty())
    return RefuseUnlessForced(harm);
  if (replica_.topic == broker::kGroupsTopic) {
    return RefuseUnlessForced(
        "an imported __consumer_offsets loses groups and their offsets, because its records depend on the source's "
        "topic ids and number of partitions. quorate migrate copies the groups' offsets");
  }
  if (replica_.topic == broker::kTransactionsTopic && !AwaitsImport(replica_.info)) {
    return RefuseUnlessForced(
        "an imported __transaction_state can't end its transactions, unless it keeps the source's leader epochs and "
        "number of partitions. quorate migrate creates the topic that way");
  }
  return absl::OkStatus();
}

absl::Status ImportChecks::CheckCopy(const journal::CopiedLog& copy, bool has_open_transaction) {
  WarnOfMissingRecords(copy);
  if (has_open_transaction && !(AwaitsImport(replica_.info) && HasKafkasTransactions(node_.image()))) {
    warnings_.push_back(absl::StrCat(job_.directory,
                                     " has an open transaction, which blocks read_committed consumers "
                                     "until you abort it: see quorate transactions find-hanging"));
  }
  if (AwaitsImport(replica_.info)) {
    if (copy.source_epoch.value() < replica_.info.leader_epoch) return absl::OkStatus();
    return journal::InvalidError(absl::StrCat(job_.directory, " has leader epoch ", copy.source_epoch.value(), ", but ",
                                              replica_.name, " begins with epoch ", replica_.info.leader_epoch,
                                              ": delete the topic here, and repeat quorate migrate"));
  }
  WarnOfRetention(copy);
  if (copy.source_epoch > journal::kImportEpoch) {
    warnings_.push_back(absl::StrCat(
        "the records lose their leader epochs (up to ", copy.source_epoch.value(),
        "), and a Java consumer that remembers one stalls. Restart the consumers, and set their offsets with quorate "
        "consumer-groups --reset-offsets. Topics that quorate migrate creates keep the epochs"));
  }
  if (replica_.info.replicas.size() == 1 || copy.committed == kNoOffset || copy.committed >= copy.end)
    return absl::OkStatus();
  return RefuseUnlessForced(absl::StrCat(
      job_.directory, " ends at offset ", copy.end.value(), ", above Kafka's high watermark ", copy.committed.value(),
      ". Kafka's other replicas may have other records there, and would never agree with this one. Use quorate "
      "migrate, or import the directory of Kafka's last leader on all replicas"));
}

void ImportChecks::WarnOfRetention(const journal::CopiedLog& copy) {
  if (!settings_.cleanup_delete) return;
  journal::PartitionLog log;
  log.segments = copy.segments;
  log.start = copy.start;
  log.end = copy.end;
  for (journal::LogSegment& segment : log.segments) {
    if (segment.max_timestamp_offset == kNoOffset) segment.max_timestamp = -1;  // it ages from the import on
    segment.appended.wall_ms = 0;  // finds the records that only the import keeps young
  }
  journal::RetentionLimits limits;
  if (settings_.retention_ms >= 0) limits.age = absl::Milliseconds(settings_.retention_ms);
  if (settings_.retention_bytes >= 0) limits.bytes = static_cast<uint64_t>(settings_.retention_bytes);
  const int64_t now_ms = absl::ToUnixMillis(SystemClock()->WallNow());
  const Offset kept = journal::StartAfterRetention(log, limits, log.end, now_ms, Instant());
  if (kept > copy.start) {
    warnings_.push_back(
        absl::StrCat("retention will delete the offsets ", copy.start.value(), " to ", kept.value(), " of ",
                     replica_.name, ", because the topic has retention.ms=", settings_.retention_ms,
                     ", counted from now, and retention.bytes=", settings_.retention_bytes,
                     ", which applies at the first check. To keep them, start the brokers with a long "
                     "log.retention.check.interval.ms, and give the topic Kafka's settings with quorate configs"));
  }
  const auto cleaned = journal::ReadKafkaCheckpoint(node_.files(), job_.directory, journal::kKafkaCleanerName);
  if (!settings_.cleanup_compact && cleaned.ok() && cleaned->offset != kNoOffset) {
    warnings_.push_back(absl::StrCat("Kafka compacted ", job_.directory, ", but ", replica_.topic,
                                     " has cleanup.policy=delete, so retention deletes the newest records of old keys. "
                                     "Set the policy with quorate configs"));
  }
}

void ImportChecks::WarnOfMissingRecords(const journal::CopiedLog& copy) {
  if (!copy.is_start_known) {
    warnings_.push_back(absl::StrCat(
        "Kafka's log start offset is unknown, so the import may include deleted records. The import finds that "
        "offset only if the directory is named TOPIC-PARTITION and lies beside the files "
        "*-offset-checkpoint of its own log directory. If Kafka's log began above offset ",
        copy.start.value(), ", run quorate delete-records"));
  }
  if (copy.offsets_between_segments > 0 && !settings_.cleanup_compact) {
    warnings_.push_back(
        absl::StrCat(copy.offsets_between_segments, " offsets are missing between the segments of ", job_.directory,
                     ". Unless Kafka compacted the topic, a .log file is missing: create the topic anew, and import "
                     "a complete replica"));
  }
  if (copy.offsets_before_segments > 0) {
    warnings_.push_back(
        absl::StrCat(copy.offsets_before_segments, " offsets are missing before the first segment of ", job_.directory,
                     ", according to log-start-offset-checkpoint. Unless retention deleted them, a .log file is "
                     "missing: create the topic anew, and import a complete replica"));
  }
  if (copy.offsets_after_segments > 0) {
    warnings_.push_back(
        absl::StrCat(copy.offsets_after_segments, " committed offsets are missing at the end of ", job_.directory,
                     ", according to replication-offset-checkpoint. A .log file is missing or truncated: create the "
                     "topic anew, and import a complete replica"));
  }
}

}  // namespace quorate::node
