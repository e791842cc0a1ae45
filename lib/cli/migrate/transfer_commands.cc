// The commands of `quorate storage` that copy records between a stopped Kafka broker and a stopped node.
#include <CLI/CLI.hpp>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/commands.h"
#include "cli/common/checks.h"
#include "cli/migrate/names.h"
#include "cli/server/node_config.h"
#include "quorate/partition_import.h"

namespace quorate::cli {
namespace {

// The arguments of import-partition and export-partition. An import copies a partition from a Kafka broker's directory
// to this node. An export copies a partition from this node to a Kafka broker's directory.
struct ImportArgs : ConfigArgs {
  std::string directory;
  std::string topic;
  int32_t partition = 0;
  bool force = false;
};

constexpr uint64_t kMegabyte = 1'000'000;

// Returns a callback that prints a progress line for each new percent. The lines go to stderr, so that stdout holds
// only the result.
std::function<void(uint64_t, uint64_t)> ProgressOn(std::ostream* err) {
  return [err, reported = uint64_t{0}](uint64_t bytes, uint64_t all) mutable {
    const uint64_t percent = all == 0 ? 100 : bytes * 100 / all;
    if (percent <= reported) return;
    reported = percent;
    *err << "Copied " << bytes / kMegabyte << " of " << all / kMegabyte << " MB (" << percent << " %)\n" << std::flush;
  };
}

PartitionImport JobOf(const ImportArgs& args, const Context& context) {
  PartitionImport import;
  import.directory = args.directory;
  import.topic = args.topic;
  import.partition = args.partition;
  import.files = context.files;
  import.on_progress = ProgressOn(context.err);
  import.force = args.force;
  return import;
}

int RunStorageExport(const ImportArgs& args, const Context& context) {
  const absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args);
  if (!options.ok()) return Fail(context, options.status());
  const absl::StatusOr<ExportedPartition> done = ExportPartition(*options, JobOf(args, context));
  if (!done.ok()) return Fail(context, done.status());
  *context.out << "Exported " << args.topic << "-" << args.partition << ": offsets " << done->start.value() << " to "
               << done->end.value() << ". Aborted transactions: " << done->aborted_transactions << ".\n";
  for (const std::string& warning : done->warnings) Warn(context, warning);
  if (done->open_transactions == 0) return kExitOk;
  Warn(context, absl::StrCat("open transactions: ", done->open_transactions,
                             ". In Kafka they block read_committed consumers until you abort the transactions with "
                             "kafka-transactions.sh"));
  return kExitOk;
}

int RunStorageImport(const ImportArgs& args, const Context& context) {
  const absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args);
  if (!options.ok()) return Fail(context, options.status());
  const absl::StatusOr<ImportedPartition> done = ImportPartition(*options, JobOf(args, context));
  if (!done.ok()) return Fail(context, done.status());
  const std::string name = absl::StrCat(args.topic, "-", args.partition);
  *context.out << "Imported " << done->batches << " batches, " << done->bytes << " bytes, into " << name << ": offsets "
               << done->start.value() << " to " << done->end.value() << ".\n";
  for (const std::string& warning : done->warnings) Warn(context, warning);
  if (done->other_replicas.empty() || done->has_kafkas_epochs) return kExitOk;
  const std::string brokers =
      absl::StrJoin(done->other_replicas, ", ", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
  Warn(context, absl::StrCat(name, " has replicas on other brokers, too (", brokers,
                             "). Import this same directory on each of them before you start any broker. Replicas with "
                             "other records may never agree, and an empty one may become the leader"));
  return kExitOk;
}

struct LogDirsImportArgs : ConfigArgs {
  std::vector<std::string> directories;
};

int RunLogDirsImport(const LogDirsImportArgs& args, const Context& context) {
  const absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args);
  if (!options.ok()) return Fail(context, options.status());
  const absl::StatusOr<ImportedLogDirs> done =
      ImportLogDirs(*options, {args.directories, ProgressOn(context.err), context.files});
  if (!done.ok()) return Fail(context, done.status());
  uint64_t bytes = 0;
  std::set<std::string> warned;
  for (const auto& [name, partition] : done->imported) {
    bytes += partition.bytes;
    for (const std::string& warning : partition.warnings) {
      if (warned.insert(warning).second) Warn(context, warning);
    }
  }
  *context.out << "Imported " << done->imported.size() << " partitions, " << bytes << " bytes.";
  if (done->imported_before > 0) *context.out << " An earlier run imported " << done->imported_before << " more.";
  *context.out << '\n';
  if (!done->skipped.empty()) {
    Warn(context,
         absl::StrCat("these partitions were skipped, because quorate migrate didn't create them on this node, or "
                      "they are in service already: ",
                      SomeNames(done->skipped)));
  }
  for (const auto& [name, status] : done->failed) Fail(context, absl::StrCat(name, ": ", status.message()));
  if (!done->missing.empty())
    Fail(context, absl::StrCat("the directories lack these partitions: ", SomeNames(done->missing)));
  if (!done->failed.empty() || !done->missing.empty()) {
    return Fail(context, "the import is incomplete",
                "Remove the causes and repeat it with all log.dirs of the Kafka broker, or import another broker's "
                "replicas of those partitions with quorate storage import-partition");
  }
  *context.out << "Start this node. A partition gets its leader once all its replicas are imported and running.\n";
  return kExitOk;
}

void AddLogDirsImport(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand(
      "import-log-dirs",
      "After quorate migrate: import all records of a Kafka broker; stop that broker and this node first");
  command->footer("Exits with 1 while a replica of the node still lacks its import.");
  auto args = std::make_shared<LogDirsImportArgs>();
  command->add_option("directories", args->directories, "The log.dirs of the Kafka broker that this node replaces")
      ->type_name("DIRECTORY")
      ->delimiter(',')
      ->required();
  AddConfigOptions(command, args.get());
  command->callback([args, context] { context->exit_code = RunLogDirsImport(*args, *context); });
}

void AddImport(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand(
      "import-partition", "Import a partition's records from a Kafka broker; stop that broker and this node first");
  auto args = std::make_shared<ImportArgs>();
  command->add_option("directory", args->directory, "The partition's directory in log.dirs of the Kafka broker")
      ->type_name("DIRECTORY")
      ->required();
  AddConfigOptions(command, args.get());
  command->add_option("--topic", args->topic, "The target topic, which must exist")->type_name("NAME")->required();
  command->add_option("--partition", args->partition, "The target partition; it must never have had a record")
      ->type_name("N")
      ->transform(WholeNumber(0, INT32_MAX))
      ->required();
  command->add_flag("--force", args->force, "Import an internal topic, or records above Kafka's high watermark");
  command->callback([args, context] { context->exit_code = RunStorageImport(*args, *context); });
}

void AddExport(CLI::App* storage, Context* context) {
  CLI::App* command = storage->add_subcommand(
      "export-partition", "Copy a partition's records to a Kafka broker; stop that broker and this node first");
  auto args = std::make_shared<ImportArgs>();
  command->add_option("directory", args->directory, "The directory of an empty partition in Kafka's log.dirs")
      ->type_name("DIRECTORY")
      ->required();
  AddConfigOptions(command, args.get());
  command->add_option("--topic", args->topic, "The source topic")->type_name("NAME")->required();
  command->add_option("--partition", args->partition, "The source partition")
      ->type_name("N")
      ->transform(WholeNumber(0, INT32_MAX))
      ->required();
  command->callback([args, context] { context->exit_code = RunStorageExport(*args, *context); });
}

}  // namespace

void AddTransferCommands(CLI::App* storage, Context* context) {
  AddLogDirsImport(storage, context);
  AddImport(storage, context);
  AddExport(storage, context);
}

}  // namespace quorate::cli
