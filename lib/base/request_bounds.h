// File: base/request_bounds.h
//
// Bounds the memory of one request or response, in every protocol. A message's size says little about that memory: an
// item of one byte becomes a struct, a task and a result with an error text. So a decoder weighs a request before it
// allocates (wire/codec.h, transport/proto_weight.h), and a handler weighs a response that can outgrow the state that
// it describes. tests/processes/bounds checks the weights against a real node.
//
// Not thread-safe.
#ifndef QUORATE_BASE_REQUEST_BOUNDS_H_
#define QUORATE_BASE_REQUEST_BOUNDS_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"

namespace quorate {

// An estimate of a message's memory, in bytes. The Add methods return false once it exceeds the limit.
class MessageWeight {
 public:
  // `limit` is usually MemoryBudget::one_message().
  explicit MessageWeight(uint64_t limit) : limit_(limit) {}

  // Adds the elements of a request's list. `name_bytes` is the length of the names that they stand under, because a
  // handler may copy a topic's or a group's name for each partition.
  bool AddItems(uint64_t count, uint64_t name_bytes = 0) { return AddBytes(count * (kItemBytes + name_bytes)); }
  // Adds a string. Record batches don't count, because they stay in the request's frame.
  bool AddText(uint64_t bytes) { return AddBytes(bytes * kTextCopies); }
  bool AddBytes(uint64_t bytes) {
    bytes_ += bytes;
    return fits();
  }

  [[nodiscard]] bool fits() const { return bytes_ <= limit_; }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }

  // Says why the message doesn't fit, and what helps.
  [[nodiscard]] std::string Objection() const {
    return absl::StrCat("it needs more than ", limit_, " bytes of memory; split the request, or give the node more");
  }

 private:
  static constexpr uint64_t kItemBytes = 384;
  static constexpr uint64_t kTextCopies = 4;

  uint64_t limit_;
  uint64_t bytes_ = 0;
};

}  // namespace quorate

#endif  // QUORATE_BASE_REQUEST_BOUNDS_H_
