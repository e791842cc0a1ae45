// File: net/bytes.h
//
// Test data for connections: frames as Kafka's clients send them, and buffer slices that own their bytes.
#ifndef QUORATE_TESTS_NET_BYTES_H_
#define QUORATE_TESTS_NET_BYTES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "base/buffer_slice.h"

namespace quorate::net {

inline std::string Framed(const std::string& body) {
  const auto n = static_cast<uint32_t>(body.size());
  return std::string{static_cast<char>(n >> 24), static_cast<char>(n >> 16), static_cast<char>(n >> 8),
                     static_cast<char>(n)} +
         body;
}

inline BufferSlice InMemory(std::string text) {
  auto owner = std::make_shared<const std::string>(std::move(text));
  BufferSlice piece;
  piece.memory = *owner;
  piece.owner = owner;
  return piece;
}

}  // namespace quorate::net

#endif  // QUORATE_TESTS_NET_BYTES_H_
