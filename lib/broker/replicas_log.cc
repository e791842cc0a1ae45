#include "broker/replicas_log.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "base/invariant.h"
#include "journal/damaged_ranges.h"
#include "journal/errors.h"
#include "quorate/status.h"
#include "wire/batch_records.h"
#include "wire/compression.h"

namespace quorate::broker {
namespace {

constexpr size_t kStepBytes = 1 << 20;

absl::Status ReadPiece(const Piece& piece, uint64_t at, size_t length, std::string* out) {
  if (piece.file == nullptr) {
    *out = std::string(piece.memory.substr(at, length));
    return absl::OkStatus();
  }
  return piece.file->ReadAt(piece.position + at, length, out);
}

// Replaces the slices by one in memory, in which every batch is portable. Leaves them if they can't be read.
void RecompressPieces(std::vector<Piece>* pieces) {
  auto all = std::make_shared<std::string>();
  PieceWalk walk(*pieces);
  wire::BatchHeader header;
  std::string bytes;
  while (walk.Next(&header)) {
    if (!walk.ReadBatch(&bytes).ok() || bytes.size() != header.size()) return;
    all->append(wire::MakePortable({header, bytes}).value_or(bytes));
  }
  if (!all->empty()) *pieces = {Piece{all, *all}};
}

// The state of WalkLog between its steps.
struct Walk {
  journal::Journal* journal;
  journal::PartitionKey key;
  Offset from;
  Offset to;
  Visitor visit;
  absl::AnyInvocable<void(absl::Status) &&> done;
  std::function<void(journal::OffsetRange)> on_skip;
};

void Step(std::shared_ptr<Walk> walk) {
  if (walk->from >= walk->to) return std::move(walk->done)(absl::OkStatus());
  journal::Journal* journal = walk->journal;
  journal->Read(walk->key, walk->from, kStepBytes, [walk](absl::StatusOr<std::vector<Piece>> pieces) mutable {
    if (!pieces.ok()) {
      const Offset damaged = journal::DamagedOffsetOf(pieces.status());
      if (damaged >= walk->to) return std::move(walk->done)(absl::OkStatus());
      if (damaged == kNoOffset || walk->on_skip == nullptr) return std::move(walk->done)(pieces.status());
      const std::vector<journal::OffsetRange> ranges = walk->journal->DamagedRanges(walk->key);
      // The scrubber may have cleared the range since the read.
      if (const auto* range = journal::NextRange(ranges, damaged); range != nullptr && range->begin <= damaged) {
        walk->on_skip(*range);
        walk->from = range->end;
      }
      return Step(std::move(walk));
    }
    PieceWalk batches(*pieces);
    wire::BatchHeader header;
    bool moved = false;
    while (batches.Next(&header)) {
      if (Offset(header.base_offset) >= walk->to || !walk->visit(header, batches)) {
        return std::move(walk->done)(absl::OkStatus());
      }
      moved = moved || Offset(header.next_offset()) > walk->from;
      walk->from = std::max(walk->from, Offset(header.next_offset()));
    }
    if (!moved) return std::move(walk->done)(absl::OkStatus());
    Step(std::move(walk));
  });
}

}  // namespace

bool PieceWalk::Next(wire::BatchHeader* header) {
  while (piece_ < pieces_.size() && next_ >= pieces_[piece_].size()) {
    ++piece_;
    next_ = 0;
  }
  if (piece_ == pieces_.size()) return false;
  const Piece& piece = pieces_[piece_];
  if (piece.size() - next_ < wire::kBatchHeaderBytes) return false;
  const size_t wanted = std::min<uint64_t>(wire::kBatchHeaderBytes + wire::kLz4PrefixBytes, piece.size() - next_);
  std::string bytes;
  if (piece.file != nullptr && (!ReadPiece(piece, next_, wanted, &bytes).ok() || bytes.size() < wanted)) return false;
  const absl::string_view head = piece.file == nullptr ? piece.memory.substr(next_, wanted) : absl::string_view(bytes);
  *header = wire::ReadBatchHeader(head.data());
  is_linked_lz4_ = header->codec() == static_cast<int8_t>(wire::Compression::kLz4) &&
                   !wire::HasPortableLz4Prefix(head.substr(wire::kBatchHeaderBytes));
  if (header->batch_length < 0 || header->size() < wire::kBatchHeaderBytes || header->size() > piece.size() - next_) {
    return false;
  }
  in_piece_ = piece_;
  position_ = next_;
  size_ = header->size();
  next_ += size_;
  return true;
}

absl::Status PieceWalk::ReadBatch(std::string* bytes) const {
  if (!QUORATE_INVARIANT(size_ > 0 && in_piece_ < pieces_.size(), "piece=", in_piece_, " of=", pieces_.size())) {
    return absl::InternalError("no batch was found before it is read");
  }
  return ReadPiece(pieces_[in_piece_], position_, size_, bytes);
}

void PieceWalk::CutBefore(const PieceWalk& at, std::vector<Piece>* pieces) {
  if (!QUORATE_INVARIANT(at.in_piece_ < pieces->size(), "piece=", at.in_piece_, " of=", pieces->size())) return;
  pieces->resize(at.in_piece_ + 1);
  Piece& last = pieces->back();
  if (last.file == nullptr) {
    last.memory = last.memory.substr(0, at.position_);
  } else {
    last.length = at.position_;
  }
  if (last.size() == 0) pieces->pop_back();
}

partition::BatchInfo ToInfo(const wire::BatchHeader& header) {
  partition::BatchInfo info;
  info.base = Offset(header.base_offset);
  info.last_delta = header.last_offset_delta;
  info.leader_epoch = header.partition_leader_epoch;
  info.producer_id = header.producer_id;
  info.producer_epoch = header.producer_epoch;
  info.first_sequence = header.base_sequence;
  info.transactional = header.is_transactional();
  info.max_timestamp = header.max_timestamp;
  return info;
}

partition::BatchInfo ToInfo(const wire::BatchHeader& header, const PieceWalk& walk) {
  partition::BatchInfo info = ToInfo(header);
  std::string bytes;
  if (!header.is_control() || !walk.ReadBatch(&bytes).ok()) return info;
  const std::optional<bool> commits = wire::CommitsTransaction({header, bytes});
  if (commits.has_value()) info.marker = *commits ? partition::Marker::kCommit : partition::Marker::kAbort;
  return info;
}

void CutAt(Offset limit, std::vector<Piece>* pieces) {
  PieceWalk walk(*pieces);
  wire::BatchHeader header;
  while (walk.Next(&header)) {
    if (Offset(header.base_offset) >= limit) return PieceWalk::CutBefore(walk, pieces);
  }
}

void CutForConsumer(Offset limit, std::vector<Piece>* pieces) {
  PieceWalk walk(*pieces);
  wire::BatchHeader header;
  bool recompress = false;
  while (walk.Next(&header)) {
    if (Offset(header.base_offset) >= limit) {
      PieceWalk::CutBefore(walk, pieces);
      break;
    }
    recompress = recompress || walk.is_linked_lz4();
  }
  if (recompress) RecompressPieces(pieces);
}

void WalkLog(journal::Journal* journal, journal::PartitionKey key, Offset from, Offset to, Visitor visit,
             absl::AnyInvocable<void(absl::Status) &&> done, std::function<void(journal::OffsetRange)> on_skip) {
  Step(std::make_shared<Walk>(Walk{journal, key, from, to, std::move(visit), std::move(done), std::move(on_skip)}));
}

}  // namespace quorate::broker
