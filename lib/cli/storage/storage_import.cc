#include "cli/storage/storage_import.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cli/storage/storage_format.h"
#include "quorate/partition_import.h"

namespace quorate::cli {

namespace {

constexpr uint64_t kMegabyte = 1'000'000;
constexpr uint64_t kPercentPerLine = 5;

// Progress goes to the error stream, since it isn't a result. One line per twentieth suffices for any size.
std::function<void(uint64_t, uint64_t)> ProgressOn(std::ostream* err) {
  return [err, reported = uint64_t{0}](uint64_t bytes, uint64_t all) mutable {
    const uint64_t percent = all == 0 ? 100 : bytes * 100 / all;
    if (percent < reported + kPercentPerLine && percent < 100) return;
    reported = percent;
    *err << "Copied " << bytes / kMegabyte << " of " << all / kMegabyte << " MB (" << percent << " %)\n" << std::flush;
  };
}

}  // namespace

int RunStorageImport(const ImportArgs& args, const Context& context) {
  const absl::StatusOr<NodeOptions> options = ReadNodeOptions(context, args.config, {});
  if (!options.ok()) return Fail(context, options.status());
  PartitionImport import;
  import.directory = args.directory;
  import.topic = args.topic;
  import.partition = args.partition;
  import.files = context.files;
  import.on_progress = ProgressOn(context.err);
  const absl::StatusOr<ImportedPartition> done = ImportPartition(*options, import);
  if (!done.ok()) return Fail(context, done.status());
  const std::string name = absl::StrCat(args.topic, "-", args.partition);
  *context.out << "Imported " << done->batches << " batches, " << done->bytes << " bytes, into " << name << ": offsets "
               << done->start.value() << " to " << done->end.value() << ".\n";
  if (done->other_replicas.empty()) return kExitOk;
  const std::string brokers =
      absl::StrJoin(done->other_replicas, ", ", [](std::string* out, NodeId id) { absl::StrAppend(out, id.value()); });
  Warn(context, absl::StrCat(name, " has replicas on other brokers, too (", brokers,
                             "). Import it on each of them before any is started: one without these records may lead, "
                             "and then the others drop them"));
  return kExitOk;
}

}  // namespace quorate::cli
