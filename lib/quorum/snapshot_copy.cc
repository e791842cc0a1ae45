#include "quorum/snapshot_copy.h"

#include <utility>

#include "absl/status/status.h"

namespace quorate::quorum {
namespace {

constexpr int kRoundsPerPiece = 3;  // a repeated piece delays the next one on a slow link
constexpr int kSilentRoundsMax = 12;

}  // namespace

void SnapshotCopy::Offer(NodeId peer, LogPosition id) {
  if (request_.has_value()) return;
  peer_ = peer;
  request_ = RepairRequest{.snapshot = id};
  silent_rounds_ = 0;
  writing_ = false;
}

void SnapshotCopy::NextRound() {
  if (!request_.has_value() || writing_) return;
  if (silent_rounds_ == kSilentRoundsMax) return Cancel();
  if (silent_rounds_++ % kRoundsPerPiece == 0) link_.Ask(peer_, *request_);
}

bool SnapshotCopy::Takes(const RepairResponse& response) {
  if (request_ != response.request) return false;
  if (response.chunk.data.size() == 0) {
    Cancel();
    return false;
  }
  request_->position += response.chunk.data.size();
  writing_ = true;
  return true;
}

void SnapshotCopy::Continue() {
  writing_ = false;
  silent_rounds_ = 0;
  NextRound();
}

absl::StatusOr<bool> SnapshotCopyWriter::Write(SnapshotStore* store, uint64_t position,
                                               const raft::SnapshotChunk& chunk) {
  std::unique_ptr<SnapshotWriter> writer = std::move(writer_);  // each error removes the unfinished file
  if (position == 0) {
    absl::StatusOr<std::unique_ptr<SnapshotWriter>> created = store->Create(chunk.info.id);
    if (!created.ok()) return created.status();
    writer = *std::move(created);
    info_ = chunk.info;
    digest_ = {};
  }
  if (writer == nullptr || info_ != chunk.info || writer->size() != position) {
    return absl::AbortedError("the peer's snapshot changed during the copy");
  }
  if (absl::Status appended = writer->Append(chunk.data.view()); !appended.ok()) return appended;
  digest_.Add(chunk.data.view());
  if (writer->size() < info_.bytes) {
    writer_ = std::move(writer);
    return false;
  }
  if (digest_.value() != info_.digest) return absl::DataLossError("the peer's snapshot is damaged too");
  if (absl::Status finished = writer->Finish(); !finished.ok()) return finished;
  return true;
}

}  // namespace quorate::quorum
