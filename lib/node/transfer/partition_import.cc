// The two imports: of one partition's directory, and of a Kafka broker's whole log directories.
#include "quorate/partition_import.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "broker/journal/errors.h"
#include "broker/journal/file_names.h"
#include "broker/journal/import/kafka_files.h"
#include "broker/journal/import/log_copy.h"
#include "node/transfer/import_checks.h"
#include "node/transfer/replica_importer.h"
#include "node/transfer/stopped_node.h"
#include "quorate/migration.h"
#include "quorate/status.h"

namespace quorate {
namespace {

constexpr absl::string_view kSourceIsInside = " lies in this node's own data directory: move it elsewhere first";

class LogDirsImporter {
 public:
  LogDirsImporter(const NodeOptions& options, const LogDirsImport& job)
      : job_(job), node_(options, job.files, job.log_sink) {}

  absl::StatusOr<ImportedLogDirs> Run() {
    absl::Status status = node_.OpenMetadata();
    for (const std::string& directory : job_.directories) {
      if (status.ok()) status = FindSources(directory);
    }
    if (status.ok()) status = node_.OpenJournal();
    if (!status.ok()) return status;
    node::ReplicaImporter importer(&node_);
    status = CheckSources(importer);
    if (status.ok()) ImportAll(&importer);
    status.Update(node_.CloseJournal());
    if (!status.ok()) return status;
    return std::move(result_);
  }

 private:
  struct Source {
    node::LocalReplica replica;
    std::string path;
    uint64_t bytes = 0;
  };

  absl::Status FindSources(const std::string& directory);
  absl::Status CheckSources(const node::ReplicaImporter& importer);
  void ImportAll(node::ReplicaImporter* importer);
  absl::Status ImportOne(const Source& source, const PartitionImport& one, node::ReplicaImporter* importer);

  const LogDirsImport& job_;
  node::StoppedNode node_;
  std::map<journal::PartitionKey, Source> sources_;
  std::string misplaced_;  // a directory whose partition has no replica on this node
  ImportedLogDirs result_;
};

absl::Status LogDirsImporter::FindSources(const std::string& directory) {
  const absl::StatusOr<std::vector<std::string>> names = node_.files()->List(directory);
  if (!names.ok())
    return journal::InvalidError(
        absl::StrCat("the directory ", directory, " can't be read: ", names.status().message()));
  if (absl::Status status = node_.CheckOutside(directory, kSourceIsInside); !status.ok()) return status;
  if (node::IsKafkaRunning(node_.files(), directory)) {
    return MakeError(Reason::kInUse, Outcome::kNotApplied,
                     absl::StrCat("a Kafka broker is running on ", directory, ": stop it first"));
  }
  for (const std::string& name : *names) {
    const auto parsed = journal::ParseKafkaDirectoryName(name);
    const std::string path = journal::JoinPath(directory, name);
    if (!parsed.has_value() || !node_.files()->IsDirectory(path).value_or(true)) continue;
    const auto& [topic, index] = *parsed;
    if (StaysInKafka(topic)) continue;
    const absl::StatusOr<node::LocalReplica> replica = node_.FindReplica(topic, index);
    if (!replica.ok() && node_.image().FindTopic(topic).has_value()) misplaced_ = path;
    if (!replica.ok() || !AwaitsImport(replica->info)) {
      result_.skipped.push_back(name);
      continue;
    }
    // If the size is unknown, the partition's import fails later and says why.
    const auto [other, is_new] =
        sources_.emplace(replica->key, Source{*replica, path, journal::SourceBytes(node_.files(), path).value_or(0)});
    if (!is_new) {
      return journal::InvalidError(
          absl::StrCat(path, " and ", other->second.path,
                       " are the same partition: name the log.dirs of one Kafka broker, each once"));
    }
  }
  return absl::OkStatus();
}

absl::Status LogDirsImporter::CheckSources(const node::ReplicaImporter& importer) {
  const MetadataImage& image = node_.image();
  image.ForEachReplicaOf(node_.options().id, [&](const PartitionId& id, const PartitionInfo& info) {
    if (!AwaitsImport(info) || sources_.contains({id.topic.value(), id.partition})) return true;
    const auto replica = node_.FindReplica(std::string(image.FindTopic(id.topic)->name), id.partition);
    if (replica.ok() && !importer.EndOf(*replica).has_value()) result_.missing.push_back(replica->name);
    return true;
  });
  if (!misplaced_.empty() && !result_.missing.empty()) {
    return journal::InvalidError(
        absl::StrCat("these directories seem to be another broker's: this node has no replica for ", misplaced_,
                     ", and waits for ", result_.missing.front(), ". Name all log.dirs of the Kafka broker that node ",
                     node_.options().id.value(), " replaces"));
  }
  // Nothing is imported in that case, because quorate migrate can't be repeated once a topic is in service.
  for (const auto& [key, source] : sources_) {
    const std::string harm = node::HarmOfOtherTopic(node_, source.replica, source.path);
    if (harm.empty() || importer.EndOf(source.replica).has_value()) continue;
    return journal::InvalidError(absl::StrCat(harm,
                                              ". Start this node and Kafka, and repeat quorate migrate. Or use "
                                              "import-partition --force, and reset the groups' offsets"));
  }
  if (sources_.empty() && result_.missing.empty() && !result_.skipped.empty()) {
    return journal::InvalidError(
        "no partition on this node waits for an import. Unless the move is complete, start the "
        "node and Kafka, and let quorate migrate create the topics");
  }
  return absl::OkStatus();
}

void LogDirsImporter::ImportAll(node::ReplicaImporter* importer) {
  std::vector<const Source*> order;
  uint64_t all = 0;
  for (const auto& [key, source] : sources_) {
    order.push_back(&source);
    all += source.bytes;
  }
  // The disks fill evenly if the largest logs come first.
  std::ranges::stable_sort(order, [](const Source* a, const Source* b) { return a->bytes > b->bytes; });
  uint64_t done = 0;
  for (const Source* source : order) {
    PartitionImport one;
    one.directory = source->path;
    one.on_progress = [&](uint64_t bytes, uint64_t /*of_partition*/) {
      if (job_.on_progress) job_.on_progress(done + std::min(bytes, source->bytes), all);
    };
    if (absl::Status status = ImportOne(*source, one, importer); !status.ok())
      result_.failed[source->replica.name] = status;
    one.on_progress(source->bytes, source->bytes);
    done += source->bytes;
  }
}

absl::Status LogDirsImporter::ImportOne(const Source& source, const PartitionImport& one,
                                        node::ReplicaImporter* importer) {
  if (const std::optional<Offset> ours = importer->EndOf(source.replica)) {
    const absl::StatusOr<Offset> theirs = journal::SourceEnd(node_.files(), source.path);
    if (!theirs.ok()) return theirs.status();
    if (*theirs == *ours) {
      ++result_.imported_before;
      return absl::OkStatus();
    }
    return journal::InvalidError(
        absl::StrCat("an earlier import ends at offset ", ours->value(), ", but ", source.path, " ends at ",
                     theirs->value(), ". If Kafka has run since, delete the topic here, and repeat quorate migrate"));
  }
  absl::StatusOr<ImportedPartition> imported = importer->Import(source.replica, one);
  if (!imported.ok()) return imported.status();
  result_.imported[source.replica.name] = *std::move(imported);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<ImportedPartition> ImportPartition(const NodeOptions& options, const PartitionImport& import) {
  node::StoppedNode node(options, import.files, import.log_sink);
  if (absl::Status status = node.OpenMetadata(); !status.ok()) return status;
  const absl::StatusOr<node::LocalReplica> replica = node.FindReplica(import.topic, import.partition);
  if (!node.image().FindTopic(import.topic).has_value()) {
    return journal::InvalidError(
        absl::StrCat(replica.status().message(),
                     ": create it with the partitions and the settings that it had in Kafka, and then stop the node"));
  }
  absl::Status status = replica.status();
  if (status.ok()) status = node.CheckOutside(import.directory, kSourceIsInside);
  if (status.ok()) status = node.OpenJournal();
  if (!status.ok()) return status;
  absl::StatusOr<ImportedPartition> result = node::ReplicaImporter(&node).Import(*replica, import);
  if (absl::Status closed = node.CloseJournal(); result.ok() && !closed.ok()) return closed;
  return result;
}

absl::StatusOr<ImportedLogDirs> ImportLogDirs(const NodeOptions& options, const LogDirsImport& import) {
  return LogDirsImporter(options, import).Run();
}

}  // namespace quorate
