// File: base/message_kinds.h
//
// What several kinds of message have in common.
#ifndef QUORATE_BASE_MESSAGE_KINDS_H_
#define QUORATE_BASE_MESSAGE_KINDS_H_

#include <concepts>
#include <variant>

#include "quorate/messages.h"

namespace quorate {

// The requests that a core answers with a ProbeResponse.
template <typename Body>
concept ProbeBody = std::same_as<Body, EndpointCheck> || std::same_as<Body, FoundingQuestion> ||
    std::same_as<Body, FounderNotice> || std::same_as<Body, HistoryCheck> || std::same_as<Body, EpochNotice>;

// The messages that go past the core, to the layer that knows their bytes.
template <typename Body>
concept OpaqueBody = requires(const Body& body) {
  body.bytes;
};

inline bool IsProbe(const MessageBody& body) {
  return std::visit([]<typename Body>(const Body&) { return ProbeBody<Body>; }, body);
}

inline bool IsOpaque(const MessageBody& body) {
  return std::visit([]<typename Body>(const Body&) { return OpaqueBody<Body>; }, body);
}

inline bool IsSideMessage(const MessageBody& body) {
  return std::holds_alternative<SideRequest>(body) || std::holds_alternative<SideResponse>(body);
}

// 0 for a message that names no epoch.
inline Epoch EpochOfMessage(const Message& message) {
  return std::visit(
      [](const auto& body) {
        if constexpr (requires { body.epoch; }) return body.epoch;
        return Epoch();
      },
      message.body);
}

}  // namespace quorate

#endif  // QUORATE_BASE_MESSAGE_KINDS_H_
