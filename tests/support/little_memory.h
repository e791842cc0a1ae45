// Helpers for tests of what happens when there is no memory to decompress a batch. Sanitizer builds can't use
// LittleMemory, because they need terabytes of address space.
#ifndef QUORATE_TESTS_SUPPORT_LITTLE_MEMORY_H_
#define QUORATE_TESTS_SUPPORT_LITTLE_MEMORY_H_

#include <sys/resource.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <fstream>
#include <memory>
#include <new>
#include <string>
#include <vector>

#include "broker/batches/compression.h"
#include "broker/batches/record_batch.h"
#include "support/catch.h"

namespace quorate::testing {

// Leaves the process 64 MiB of address space while this object exists.
class LittleMemory {
 public:
  LittleMemory() {
    REQUIRE(::getrlimit(RLIMIT_AS, &usual_) == 0);
    rlim_t pages = 0;
    std::ifstream statm("/proc/self/statm");
    statm >> pages;
    const rlimit little{pages * static_cast<rlim_t>(::sysconf(_SC_PAGESIZE)) + (64u << 20), usual_.rlim_max};
    REQUIRE(::setrlimit(RLIMIT_AS, &little) == 0);
    // Earlier tests may have left large free blocks in the heap, which the limit doesn't cover.
    while (char* const block = new (std::nothrow) char[128u << 20]) used_up_.emplace_back(block);
  }
  ~LittleMemory() { ::setrlimit(RLIMIT_AS, &usual_); }
  LittleMemory(const LittleMemory&) = delete;
  LittleMemory& operator=(const LittleMemory&) = delete;

 private:
  rlimit usual_{};
  std::vector<std::unique_ptr<char[]>> used_up_;
};

// Turns a small uncompressed batch into a zstd batch whose decompression allocates a window of 128 MiB.
inline std::string WithHugeZstdWindow(const std::string& batch) {
  const std::string records = batch.substr(wire::kBatchHeaderBytes);
  std::string frame("\x28\xb5\x2f\xfd\x00\x88", 6);
  const size_t last_raw_block = (records.size() << 3) | 1;
  for (const int shift : {0, 8, 16}) frame += static_cast<char>((last_raw_block >> shift) & 0xff);
  frame += records;
  wire::BatchHeader header = wire::ReadBatchHeader(batch.data());
  header.attributes = static_cast<int16_t>(wire::Compression::kZstd);
  header.batch_length = static_cast<int32_t>(wire::kBatchHeaderBytes - wire::kBatchLengthEnd + frame.size());
  header.crc = wire::CrcOf(header, frame);
  std::string bytes(wire::kBatchHeaderBytes, '\0');
  wire::WriteBatchHeader(header, bytes.data());
  return bytes + frame;
}

}  // namespace quorate::testing

#endif  // QUORATE_TESTS_SUPPORT_LITTLE_MEMORY_H_
