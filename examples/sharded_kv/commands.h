// The two commands of the program, and the protocol between them.
//
// A request is the line "get KEY" or "put KEY VALUE". Its answer is the line "ok VALUE", "refused WHY" if nothing has
// happened, or "unknown WHY" if a write may still take effect.
#ifndef QUORATE_EXAMPLES_SHARDED_KV_COMMANDS_H_
#define QUORATE_EXAMPLES_SHARDED_KV_COMMANDS_H_

#include <sys/socket.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/status.h"

namespace kv {

inline constexpr char kTopic[] = "kv";
inline constexpr size_t kLineBytesMax = 4096;

absl::Status Serve(const std::string& properties, uint16_t port);
absl::Status RunClient(const std::string& servers);

inline bool SendLine(int socket, std::string line) {
  line += '\n';
  return std::cmp_equal(send(socket, line.data(), line.size(), MSG_NOSIGNAL), line.size());
}

// The peer must wait for the answer before it sends its next line.
inline std::optional<std::string> ReceiveLine(int socket) {
  std::string line(2 * kLineBytesMax, '\0');
  for (size_t size = 0; size < line.size();) {
    const ssize_t received = recv(socket, &line[size], line.size() - size, 0);
    if (received <= 0) break;
    size += static_cast<size_t>(received);
    if (line[size - 1] == '\n') return line.substr(0, line.find_first_of("\r\n"));
  }
  return std::nullopt;
}

}  // namespace kv

#endif  // QUORATE_EXAMPLES_SHARDED_KV_COMMANDS_H_
