// Tests how a start tells damage in the last write from a torn write.
#include <string>

#include "storage/lost_tail.h"
#include "support/catch.h"

namespace quorate::storage {
namespace {

TEST_CASE("R-04: one wrong bit in the last batch is damage, also if damage hides the checksum before it") {
  constexpr uint32_t kPreviousCrc = 0xFFFF1234;
  const Batch batch = Batch::Make({Offset(7), Epoch(2), BatchKind::kData, 1, 0}, {"a record"}).value();
  const FrameCodec codec(DirectoryId(Uuid(1, 2)), Offset(7));
  FrameHeader header;
  header.batch_bytes = static_cast<uint32_t>(batch.size());
  header.base_offset = header.synced_through = Offset(7);
  header.previous_crc = kPreviousCrc;
  FrameCodec::Buffer buffer;
  codec.Encode(header, 0, &buffer);
  std::string frame = std::string(buffer.data(), buffer.size()) + std::string(batch.bytes().view());
  const bool in_header = GENERATE(true, false);
  (in_header ? frame.front() : frame.back()) ^= 1;
  const auto lost_after = [&](uint32_t crc) {
    return FindLostBatch(Bytes::FromString(frame), codec, 0, {{Epoch(2), Offset(7)}, crc});
  };
  const LogPosition end{Epoch(2), Offset(8)};
  CHECK(lost_after(kPreviousCrc) == end);
  CHECK(lost_after(0) == end);
  CHECK_FALSE(lost_after(~kPreviousCrc).has_value());
}

}  // namespace
}  // namespace quorate::storage
