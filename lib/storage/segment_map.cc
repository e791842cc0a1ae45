#include "storage/segment_map.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/little_endian.h"
#include "storage/layout.h"
#include "storage/lost_tail.h"

namespace quorate::storage {
namespace {

constexpr size_t kBatchCrcInFrame = FrameHeader::kBytes + 8;

Bytes BytesFrom(const Bytes& bytes, uint64_t position, uint64_t length = UINT64_MAX) {
  return position < bytes.size() ? bytes.Slice(position, length) : Bytes();
}

// A gap takes some room even if nothing is left of it, so that a read stumbles over it.
uint64_t PieceBytes(const SegmentPiece& piece) {
  if (piece.intact) return FrameBytes(piece.batch->size());
  return std::max<uint64_t>((piece.remains.size() + kFrameAlignment - 1) / kFrameAlignment, 1) * kFrameAlignment;
}

class PieceFinder {
 public:
  PieceFinder(const LogPlace& place, Offset base, const Bytes& contents)
      : contents_(contents), codec_(place.directory_id, base), cluster_hash_(place.cluster_hash()) {}

  // The piece that follows `chain`. Its end is kNoOffset if it is a gap and no frame follows.
  [[nodiscard]] SegmentPiece At(uint64_t position, const ChainEnd& chain) const {
    SegmentPiece piece{.begin = chain.position.end, .end = kNoOffset, .position = position};
    piece.header = HeaderAt(position);
    if (piece.header.has_value() && piece.header->base_offset != piece.begin) piece.header.reset();
    const uint64_t at = position + FrameHeader::kBytes;
    const auto belongs = [&](const Batch& batch) {
      return batch.base_offset() == piece.begin && batch.epoch() >= chain.position.epoch &&
             batch.header().cluster_hash == cluster_hash_ &&
             (!piece.header.has_value() || piece.header->batch_bytes == batch.size());
    };
    const absl::StatusOr<Batch> parsed = Batch::Parse(BytesFrom(contents_, at));
    const bool whole = parsed.ok() && belongs(*parsed);
    piece.may_be_torn =
        !(whole && piece.header.has_value()) && !FindLostBatch(contents_, codec_, position, chain).has_value();
    if (whole && (!piece.may_be_torn || IsNamedByNextFrame(*parsed, position))) {
      piece.batch = *parsed;
      piece.intact = true;
    } else if (piece.header.has_value()) {
      piece.batch = ReconstructBatch(BytesFrom(contents_, at, piece.header->batch_bytes).view());
      if (piece.batch.has_value() && !belongs(*piece.batch)) piece.batch.reset();
    }
    if (piece.batch.has_value()) {
      piece.end = piece.batch->end_offset();
      piece.remains = BytesFrom(contents_, position, FrameBytes(piece.batch->size()));
      return piece;
    }
    uint64_t next = position + kFrameAlignment;
    for (; next < contents_.size(); next += kFrameAlignment) {
      const std::optional<FrameHeader> header = HeaderAt(next);
      if (!header.has_value() || header->base_offset <= piece.begin) continue;
      piece.end = header->base_offset;
      break;
    }
    piece.remains = BytesFrom(contents_, position, next - position);
    return piece;
  }

  [[nodiscard]] bool HasFrameFrom(uint64_t position) const {
    while (position < contents_.size() && !HeaderAt(position).has_value()) position += kFrameAlignment;
    return position < contents_.size();
  }

 private:
  [[nodiscard]] std::optional<FrameHeader> HeaderAt(uint64_t position) const {
    if (position + FrameHeader::kBytes > contents_.size()) return std::nullopt;
    if (ReadLittleEndian<uint32_t>(contents_.view().data() + position) != FrameHeader::kMagic) return std::nullopt;
    const absl::StatusOr<FrameHeader> header = codec_.Parse(contents_.view().substr(position), position);
    return header.ok() ? std::make_optional(*header) : std::nullopt;
  }

  [[nodiscard]] bool IsNamedByNextFrame(const Batch& batch, uint64_t position) const {
    const std::optional<FrameHeader> next = HeaderAt(position + FrameBytes(batch.size()));
    return next.has_value() && next->previous_crc == batch.crc();
  }

  const Bytes& contents_;
  const FrameCodec codec_;
  const uint64_t cluster_hash_;
};

void DropTornWrite(Offset durable, std::vector<SegmentPiece>* pieces) {
  for (const SegmentPiece& piece : *pieces) {
    if (piece.header.has_value()) durable = std::max(durable, piece.header->synced_through);
  }
  const auto is_torn = [&](const SegmentPiece& piece) {
    return piece.begin >= durable && (piece.may_be_torn || piece.end == kNoOffset);
  };
  pieces->erase(std::find_if(pieces->begin(), pieces->end(), is_torn), pieces->end());
  if (!pieces->empty() && pieces->back().end == kNoOffset) pieces->back().end = durable;
}

}  // namespace

std::optional<ChainEnd> SegmentPiece::ChainAfter() const {
  if (!batch.has_value()) return std::nullopt;
  return ChainEnd{{batch->epoch(), end}, batch->crc()};
}

absl::StatusOr<SegmentMap> SegmentMap::Of(const LogPlace& place, Offset base, const Bytes& contents, bool was_masked,
                                          std::optional<Offset> end, Offset durable) {
  SegmentMap map{.path = JoinPath(place.directory, SegmentName(base)), .base = base};
  if (IsSegmentHeaderIntact(contents.view())) {
    const absl::StatusOr<SegmentHeader> header =
        ParseSegmentHeader(contents.view(), place.cluster_id, place.directory_id, base, map.path);
    if (!header.ok()) return header.status();
    map.start = header->chain;
  }
  const PieceFinder finder(place, base, contents);
  ChainEnd chain = map.start.value_or(ChainEnd{{Epoch(), base}, 0});
  uint64_t position = SegmentHeader::kBytes;
  while (chain.position.end != kNoOffset && (!end.has_value() || chain.position.end < *end)) {
    SegmentPiece piece = finder.At(position, chain);
    if (end.has_value() && !piece.batch.has_value() && (piece.end == kNoOffset || piece.end > *end)) piece.end = *end;
    if ((piece.header.has_value() && CrcsDiffer(piece.header->previous_crc, chain.crc)) ||
        (end.has_value() && piece.end > *end)) {
      return CorruptionError(map.path, absl::StrCat("at byte ", position, " (offset ", piece.begin.value(),
                                                    "): the batch and its neighbours are from different logs"));
    }
    chain = piece.ChainAfter().value_or(ChainEnd{{chain.position.epoch, piece.end}, 0});
    position += PieceBytes(piece);
    map.pieces.push_back(std::move(piece));
  }
  if (!end.has_value()) DropTornWrite(durable, &map.pieces);
  const bool has_tail = was_masked ? finder.HasFrameFrom(position)
                                   : contents.view().find_first_not_of('\0', position) != absl::string_view::npos;
  map.changed = (!map.start.has_value() && contents.size() > 0) || has_tail ||
                std::any_of(map.pieces.begin(), map.pieces.end(),
                            [](const SegmentPiece& piece) { return piece.intact && !piece.header.has_value(); });
  return map;
}

absl::Status SegmentMap::DropDamageBelow(LogPosition log_start) {
  const auto damaged = [&](const SegmentPiece& piece) { return !piece.intact && piece.begin < log_start.end; };
  if (start.has_value() && std::none_of(pieces.begin(), pieces.end(), damaged)) return absl::OkStatus();
  std::erase_if(pieces, [&](const SegmentPiece& piece) { return piece.end <= log_start.end; });
  if (!pieces.empty() && pieces.front().begin < log_start.end) {
    SegmentPiece& first = pieces.front();
    if (first.batch.has_value()) {
      return CorruptionError(path,
                             absl::StrCat("the log starts at offset ", log_start.end.value(), ", inside a batch"));
    }
    first = {.begin = log_start.end, .end = first.end, .position = first.position};
  }
  changed = changed || base != log_start.end;
  base = log_start.end;
  start = ChainEnd{log_start, 0};
  return absl::OkStatus();
}

bool SegmentMap::Fill(const std::vector<Batch>& copies, const std::optional<ChainEnd>& next) {
  std::vector<SegmentPiece> filled;
  bool any = false;
  auto copy = copies.begin();
  for (size_t i = 0; i < pieces.size(); ++i) {
    SegmentPiece piece = pieces[i];
    if (!piece.intact) {
      const uint32_t last_crc = GapAt(i).last_crc.value_or(next.has_value() && piece.end == end() ? next->crc : 0);
      while (copy != copies.end() && copy->base_offset() < piece.begin) ++copy;
      for (; copy != copies.end() && copy->base_offset() == piece.begin && copy->end_offset() <= piece.end; ++copy) {
        const bool is_last = copy->end_offset() == piece.end;
        if (is_last ? CrcsDiffer(copy->crc(), last_crc) : piece.batch.has_value()) break;
        filled.push_back({.begin = piece.begin, .end = copy->end_offset(), .batch = *copy, .intact = true});
        const uint64_t bytes = FrameBytes(copy->size());
        piece = {.begin = copy->end_offset(),
                 .end = piece.end,
                 .position = piece.position + bytes,
                 .remains = BytesFrom(piece.remains, bytes)};
        any = true;
      }
    }
    if (piece.begin < piece.end) filled.push_back(std::move(piece));
  }
  pieces = std::move(filled);
  changed = changed || any;
  return any;
}

absl::StatusOr<std::unique_ptr<Segment>> SegmentMap::Write(const LogPlace& place, uint64_t capacity) const {
  const FrameCodec codec(place.directory_id, base);
  std::string frames;
  std::optional<ChainEnd> chain = start;
  for (const SegmentPiece& piece : pieces) {
    const size_t at = frames.size();
    if (piece.intact) frames.resize(at + FrameHeader::kBytes);
    absl::StrAppend(&frames, piece.intact ? piece.batch->bytes().view() : piece.remains.view());
    frames.resize(at + PieceBytes(piece));
    if ((piece.intact || piece.header.has_value()) && PieceBytes(piece) >= FrameHeader::kBytes) {
      FrameHeader header = piece.header.value_or(FrameHeader());
      if (piece.intact) header.batch_bytes = static_cast<uint32_t>(piece.batch->size());
      if (chain.has_value()) header.previous_crc = chain->crc;
      header.base_offset = piece.begin;
      header.synced_through = piece.begin;  // the file is synced before it gets its name
      FrameCodec::Buffer buffer;
      codec.Encode(header, SegmentHeader::kBytes + at, &buffer);
      frames.replace(at, buffer.size(), buffer.data(), buffer.size());
    }
    chain = piece.ChainAfter();
  }
  const SegmentHeader header{place.cluster_id, place.directory_id, *start};
  absl::StatusOr<std::unique_ptr<File>> file =
      MakeSegmentFile(place.files, place.directory, header, frames, capacity, nullptr);
  if (!file.ok()) return file.status();
  const std::string written = JoinPath(place.directory, SegmentName(base));
  if (written != path) (void)place.files->Remove(path);  // it lies below the log's start, so a start removes it too
  auto segment = std::make_unique<Segment>(place.open_segments, written, *std::move(file), header, capacity);
  Index(segment.get());
  return segment;
}

void SegmentMap::Index(Segment* segment) const {
  segment->ForgetFrames();
  for (const SegmentPiece& piece : pieces) {
    piece.intact ? segment->Add(*piece.batch) : segment->AddGap(PieceBytes(piece), piece.end);
  }
}

LogGap SegmentMap::GapAt(size_t index) const {
  const SegmentPiece& piece = pieces[index];
  LogGap gap{.begin = piece.begin,
             .end = piece.end,
             .legible = piece.batch.has_value(),
             .where = absl::StrCat(path, " at byte ", piece.position)};
  if (piece.remains.size() >= kBatchCrcInFrame + sizeof(uint32_t)) {
    gap.first_crc = ReadLittleEndian<uint32_t>(piece.remains.view().data() + kBatchCrcInFrame);
  }
  if (gap.legible) {
    gap.last_crc = piece.batch->crc();
  } else if (index + 1 < pieces.size() && pieces[index + 1].header.has_value()) {
    gap.last_crc = pieces[index + 1].header->previous_crc;
  }
  return gap;
}

}  // namespace quorate::storage
