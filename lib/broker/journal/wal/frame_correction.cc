#include "broker/journal/wal/frame_correction.h"

#include <bit>
#include <climits>
#include <cstdint>
#include <vector>

#include "base/little_endian.h"
#include "broker/batches/record_batch.h"
#include "broker/journal/catalog/catalog.h"

namespace quorate::journal {
namespace {

constexpr uint32_t kCrc32cPolynomial = 0x82f63b78;  // bit-reversed
constexpr size_t kLengthAndMagicBytes[] = {8, 9, 10, 11, 16};
constexpr size_t kFrameLengthAndKindBytes[] = {4, 5, 6, 7, 44, 45, 46, 47};
constexpr size_t kCancelsFromAt = 32;
// In a frame without batches, CorrectBySyndrome corrects a flipped bit of the body only if the body is at most this
// long. A torn write can produce the same checksum error as one flipped bit, and would then be wrongly "corrected". The
// chance of that is 1 in 2^32 for each bit of the body, so the limit keeps the chance small.
constexpr size_t kCorrectedBodyBytesMax = 4096;
// For a frame without batches, CorrectLengthOrKind tries body lengths only up to this limit. Each candidate length
// costs a checksum over the whole body.
constexpr size_t kTriedBodyBytesMax = 2u << 20;

// The syndrome is the stored checksum XOR the computed checksum. This function takes the syndrome and runs the CRC
// backwards by one byte. To locate a damaged byte, call it once per byte, going from the end of the data to the
// start. At the damaged byte, the result fits into eight bits, and shows which bits were flipped.
uint32_t MoveSyndromeBack(uint32_t syndrome) {
  for (int bit = 0; bit < CHAR_BIT; ++bit) {
    syndrome = (syndrome >> 31) != 0 ? ((syndrome ^ kCrc32cPolynomial) << 1) | 1 : syndrome << 1;
  }
  return syndrome;
}

void XorByte(char* byte, uint32_t error) { *byte = static_cast<char>(static_cast<uint8_t>(*byte) ^ error); }

size_t CountDifferentBytes(absl::string_view a, absl::string_view b) {
  size_t count = 0;
  for (size_t i = 0; i < a.size(); ++i) count += a[i] == b[i] ? 0 : 1;
  return count;
}

bool IsWholeFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame) {
  if (header.kind == FrameKind::kBatches && !Summarize({frame.substr(FrameHeader::kBytes)}).has_value()) return false;
  return codec.IsValid(header, frame);
}

// Corrects one damaged byte in a batch's length or magic field. The frame's checksum covers the first bytes of each
// batch, and the reader needs the length and magic fields to find the batches. If either field is damaged, the reader
// computes the checksum over the wrong bytes, and the syndrome is useless. So this function finds the first invalid
// batch, and tries every value for each byte of the two fields.
bool CorrectLengthOrMagic(const FrameCodec& codec, const FrameHeader& header, std::string* frame) {
  absl::string_view rest = absl::string_view(*frame).substr(FrameHeader::kBytes);
  for (absl::string_view next = rest; const std::optional<wire::Batch> batch = wire::TakeBatch(&next); rest = next) {
    if (!wire::HasRightCrc(batch->bytes)) break;
  }
  if (rest.size() < wire::kBatchHeaderBytes) return false;
  char* const head = frame->data() + (frame->size() - rest.size());
  for (const size_t byte : kLengthAndMagicBytes) {
    for (uint32_t error = 1; error <= UINT8_MAX; ++error) {
      XorByte(head + byte, error);
      if (Summarize({rest}).has_value() && IsWholeFrame(codec, header, *frame)) return true;
      XorByte(head + byte, error);
    }
  }
  return false;
}

bool CorrectBySyndrome(const FrameCodec& codec, const FrameHeader& header, std::string* frame) {
  const absl::string_view body = absl::string_view(*frame).substr(FrameHeader::kBytes);
  const bool has_batches = header.kind == FrameKind::kBatches;
  std::vector<absl::string_view> covered = {absl::string_view(*frame).substr(0, kFrameChecksumAt)};
  if (has_batches) {
    AddBatchHeads(body, &covered);
  } else {
    covered.push_back(body);
  }
  uint32_t syndrome = codec.Syndrome(header, *frame);
  int explanations = 0;
  for (size_t byte = 0; byte < sizeof(uint32_t); ++byte) {
    const uint32_t error = (syndrome >> (CHAR_BIT * byte)) & UINT8_MAX;
    if (error << (CHAR_BIT * byte) != syndrome) continue;
    XorByte(frame->data() + kFrameChecksumAt + byte, error);
    ++explanations;
  }
  for (size_t i = covered.size(); i-- > 0;) {
    for (size_t byte = covered[i].size(); byte-- > 0;) {
      syndrome = MoveSyndromeBack(syndrome);
      if (syndrome > UINT8_MAX) continue;
      if (i > 0 && !has_batches && (body.size() > kCorrectedBodyBytesMax || !std::has_single_bit(syndrome))) continue;
      XorByte(frame->data() + (covered[i].data() - frame->data()) + byte, syndrome);
      ++explanations;
    }
  }
  const std::optional<FrameHeader> corrected = FrameCodec::Peek(*frame, header.position);
  return explanations == 1 && corrected.has_value() && corrected->body_bytes == header.body_bytes &&
         IsWholeFrame(codec, *corrected, *frame);
}

}  // namespace

std::optional<std::string> CorrectMagicAndPosition(absl::string_view bytes, uint64_t position) {
  if (bytes.size() < FrameHeader::kBytes) return std::nullopt;
  std::string header(bytes.substr(0, FrameHeader::kBytes));
  WriteLittleEndian(kFrameMagic, header.data());
  WriteLittleEndian(position, header.data() + kFramePositionAt);
  if (CountDifferentBytes(header, bytes) > 1) return std::nullopt;
  return header;
}

std::optional<std::string> CorrectFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame) {
  std::string corrected(frame);
  if (header.kind == FrameKind::kBatches && CorrectLengthOrMagic(codec, header, &corrected)) return corrected;
  if (CorrectBySyndrome(codec, header, &corrected)) return corrected;
  return std::nullopt;
}

std::optional<std::string> CorrectLengthOrKind(const FrameCodec& codec, uint64_t position, absl::string_view rest) {
  if (rest.size() < FrameHeader::kBytes) return std::nullopt;
  std::string bytes(rest);
  for (const size_t byte : kFrameLengthAndKindBytes) {
    for (uint32_t error = 1; error <= UINT8_MAX; ++error) {
      XorByte(bytes.data() + byte, error);
      const std::optional<FrameHeader> header = FrameCodec::Peek(bytes, position);
      if (header.has_value() && (header->kind == FrameKind::kBatches || header->body_bytes <= kTriedBodyBytesMax)) {
        const size_t length = FrameHeader::kBytes + header->body_bytes;
        const absl::string_view frame = absl::string_view(bytes).substr(0, length);
        if (frame.size() == length && IsWholeFrame(codec, *header, frame)) return std::string(frame);
      }
      XorByte(bytes.data() + byte, error);
    }
  }
  return std::nullopt;
}

bool IsOnlyHeaderDamaged(const FrameCodec& codec, uint64_t position, absl::string_view frame) {
  const std::optional<std::string> head = CorrectMagicAndPosition(frame, position);
  if (!head.has_value()) return false;
  const absl::string_view body = frame.substr(FrameHeader::kBytes);
  FrameHeader header;
  header.position = position;
  header.kind = FrameKind::kBatches;
  header.body_bytes = static_cast<uint32_t>(body.size());
  std::string bytes = *head;
  bytes.append(body.data(), body.size());
  WriteLittleEndian(header.body_bytes, bytes.data() + kFrameLengthAt);
  WriteLittleEndian(static_cast<uint32_t>(header.kind), bytes.data() + kFrameKindAt);
  if (bytes != frame) return CountDifferentBytes(bytes, frame) == 1 && codec.IsValid(header, bytes);
  return CorrectBySyndrome(codec, header, &bytes) && absl::string_view(bytes).substr(FrameHeader::kBytes) == body;
}

std::optional<SegmentHeader> CorrectSegmentHeader(absl::string_view block, DirectoryId directory, uint64_t position) {
  if (block.size() != kBlockBytes) return std::nullopt;
  // Every field but cancels_from and has_trailing_block is known in advance.
  const auto cancels_from = ReadLittleEndian<uint64_t>(block.data() + kCancelsFromAt);
  std::string expected;
  for (const bool has_trailing_block : {true, false}) {
    expected = EncodeSegmentHeader(directory, {position, cancels_from, has_trailing_block});
    if (CountDifferentBytes(expected, block) <= 1) return ParseSegmentHeader(expected, directory, position);
  }
  if (block.substr(0, kCancelsFromAt) != expected.substr(0, kCancelsFromAt)) return std::nullopt;
  std::string bytes(block);
  for (size_t byte = kCancelsFromAt; byte < kCancelsFromAt + sizeof(uint64_t); ++byte) {
    for (uint32_t error = 1; error <= UINT8_MAX; ++error) {
      XorByte(bytes.data() + byte, error);
      if (std::optional<SegmentHeader> header = ParseSegmentHeader(bytes, directory, position)) return header;
      XorByte(bytes.data() + byte, error);
    }
  }
  return std::nullopt;
}

}  // namespace quorate::journal
