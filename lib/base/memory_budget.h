// File: base/memory_budget.h
//
// Divides the process's memory among a node's large buffers. Each method returns the default size of one of them, in
// bytes: a fixed part of the memory, up to a size beyond which more doesn't help. The rest is for metadata, partitions,
// the requests that are being handled, and the application. The class only holds data, so any thread may use it.
#ifndef QUORATE_BASE_MEMORY_BUDGET_H_
#define QUORATE_BASE_MEMORY_BUDGET_H_

#include <algorithm>
#include <cstdint>
#include <string>

namespace quorate {

class MemoryBudget {
 public:
  // Takes the least of the machine's memory, the cgroup's limit, RLIMIT_DATA and RLIMIT_AS, as of the first call.
  static MemoryBudget OfProcess();

  explicit MemoryBudget(uint64_t limit) : limit_(limit) {}

  [[nodiscard]] uint64_t limit() const { return limit_; }

  // Requests that have been read and not yet answered.
  [[nodiscard]] uint64_t requests() const { return Part(8, 256); }
  // Responses that haven't been sent.
  [[nodiscard]] uint64_t responses() const { return Part(8, 256); }
  // The state of idempotent producers, in all partitions.
  [[nodiscard]] uint64_t producers() const { return Part(4, 4096); }
  // The groups, committed offsets and transactional ids of all coordinators.
  [[nodiscard]] uint64_t coordinators() const { return Part(8, 4096); }
  // The newest batches of all partitions.
  [[nodiscard]] uint64_t tail() const { return Part(16, 64); }
  // The keys of a compaction pass.
  [[nodiscard]] uint64_t compaction() const { return Part(16, 64); }
  // The buffers of a gRPC server.
  [[nodiscard]] uint64_t grpc() const { return Part(4, 1024); }
  // The items of one request, or of one response, while a handler works on them (base/request_bounds.h).
  [[nodiscard]] uint64_t one_message() const { return Part(8, 4096); }

 private:
  static constexpr uint64_t kPartMin = 4u << 20;

  [[nodiscard]] uint64_t Part(uint64_t divisor, uint64_t mebibytes_max) const {
    return std::clamp(limit_ / divisor, kPartMin, mebibytes_max << 20);
  }

  uint64_t limit_;
};

// Returns the lowest memory limit of a process's cgroup and its ancestors, under cgroup v1 or v2, or UINT64_MAX if
// there is none. `process` is the process's directory in /proc.
uint64_t CgroupMemoryLimit(const std::string& process);

}  // namespace quorate

#endif  // QUORATE_BASE_MEMORY_BUDGET_H_
