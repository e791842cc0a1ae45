#include "journal/frame_correction.h"

#include <climits>
#include <cstdint>
#include <vector>

#include "journal/catalog.h"
#include "wire/record_batch.h"

namespace quorate::journal {
namespace {

constexpr uint32_t kCrc32cPolynomial = 0x82f63b78;  // bit-reversed
constexpr size_t kLengthAndMagicBytes[] = {8, 9, 10, 11, 16};

// Undoes the CRC's step over a zero byte. A syndrome that was moved back to a damaged byte is that byte's error.
uint32_t MoveSyndromeBack(uint32_t syndrome) {
  for (int bit = 0; bit < CHAR_BIT; ++bit) {
    syndrome = (syndrome >> 31) != 0 ? ((syndrome ^ kCrc32cPolynomial) << 1) | 1 : syndrome << 1;
  }
  return syndrome;
}

void XorByte(char* byte, uint32_t error) { *byte = static_cast<char>(static_cast<uint8_t>(*byte) ^ error); }

bool IsWholeFrame(const FrameCodec& codec, const FrameHeader& header, absl::string_view frame) {
  return Summarize({frame.substr(FrameHeader::kBytes)}).has_value() && codec.IsValid(header, frame);
}

// Length and magic decide which bytes the checksum covers, so their values are tried in the first batch that is wrong.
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
  std::vector<absl::string_view> heads;
  AddBatchHeads(absl::string_view(*frame).substr(FrameHeader::kBytes), &heads);
  uint32_t syndrome = codec.Syndrome(header, *frame);
  for (uint32_t rest = syndrome; rest != 0; rest >>= CHAR_BIT) {
    if (rest <= UINT8_MAX) return false;  // the stored checksum may have the damaged byte
    if ((rest & UINT8_MAX) != 0) break;
  }
  int explanations = 0;
  for (size_t i = heads.size(); i-- > 0;) {
    for (size_t byte = heads[i].size(); byte-- > 0;) {
      syndrome = MoveSyndromeBack(syndrome);
      if (syndrome > UINT8_MAX) continue;
      XorByte(frame->data() + (heads[i].data() - frame->data()) + byte, syndrome);
      ++explanations;
    }
  }
  for (size_t byte = 0; byte < FrameHeader::kBytes - sizeof(uint32_t); ++byte) {
    syndrome = MoveSyndromeBack(syndrome);
    if (syndrome <= UINT8_MAX) return false;  // or the frame's header
  }
  return explanations == 1 && IsWholeFrame(codec, header, *frame);
}

}  // namespace

std::optional<std::string> CorrectBatchHead(const FrameCodec& codec, const FrameHeader& header,
                                            absl::string_view frame) {
  if (header.kind != FrameKind::kBatches) return std::nullopt;
  std::string corrected(frame);
  if (CorrectLengthOrMagic(codec, header, &corrected) || CorrectBySyndrome(codec, header, &corrected)) return corrected;
  return std::nullopt;
}

}  // namespace quorate::journal
