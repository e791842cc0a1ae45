#include "quorum/state/snapshots/snapshot_receiver.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/problem_kinds.h"

namespace quorate::quorum {

absl::StatusOr<uint64_t> SnapshotReceiver::Open(SnapshotStore* store, const SnapshotInfo& info) {
  if (absl::Status failure = late_failure_; !failure.ok()) {
    Close();
    return failure;
  }
  if (!Has(info)) {
    Close();
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> writer = store->Receive(info);
    if (!writer.ok()) return writer.status();
    writer_ = *std::move(writer);
    info_ = info;
  }
  return writer_->size();
}

absl::StatusOr<uint64_t> SnapshotReceiver::Take(SnapshotStore* store, const SnapshotInfo& info, uint64_t position,
                                                absl::string_view piece) {
  absl::StatusOr<uint64_t> here = Open(store, info);
  if (!here.ok() || *here != position) return here;
  AppendBehind(piece);
  return Open(store, info);
}

std::unique_ptr<SnapshotWriter> SnapshotReceiver::Close() {
  late_failure_ = absl::OkStatus();
  return std::move(writer_);
}

HealthProblem TransferProblem(absl::string_view cause) {
  return MakeProblem(kTransferFailing, absl::StrCat("the download of a peer's state has failed: ", cause));
}

}  // namespace quorate::quorum
