// File: quorum/context/side_link.h
//
// The side channel: the members' own messages, and their way past the Raft core. Each part registers its topic, and
// messages of any other topic are dropped. The format is in docs/internals/formats/side-messages.md.
//
// Use it only on the engine's strand.
#ifndef QUORATE_QUORUM_CONTEXT_SIDE_LINK_H_
#define QUORATE_QUORUM_CONTEXT_SIDE_LINK_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/little_endian.h"
#include "quorum/context/direct_sender.h"

namespace quorate::quorum {

// The process that has sent a message.
struct SidePeer {
  ReplicaKey replica = {};
  IncarnationId process = {};
};

struct SideMessage {
  SideTopic topic;
  SidePeer from;
  bool is_answer;
  absl::string_view bytes;  // points into the Message
};

// The result of a call between members.
using SideResult = absl::StatusOr<std::string>;

void PutSized(absl::string_view bytes, std::string* out);
absl::string_view TakeSized(ByteReader* in);
void PutSideResult(const SideResult& result, std::string* out);
SideResult TakeSideResult(ByteReader* in);
// For a call or result whose bytes don't decode.
absl::Status MalformedCall();

class SideLink {
 public:
  explicit SideLink(DirectSender& sender) : sender_(sender) {}

  // Call it before the start, once for a topic. `on_connected` runs for each new connection to a peer.
  void Register(SideTopic topic, std::function<void(const SideMessage&)> on_message,
                std::function<void(NodeId)> on_connected = nullptr);
  void SetHistory(HistoryId history) { history_ = history; }
  void Ask(NodeId peer, SideTopic topic, absl::string_view bytes);
  void Answer(const SidePeer& peer, SideTopic topic, absl::string_view bytes);

  // For PeerLinks.
  void Deliver(const Message& message) const;
  void OnConnected(NodeId peer) const;

 private:
  struct Handler {
    SideTopic topic;
    std::function<void(const SideMessage&)> on_message;
    std::function<void(NodeId)> on_connected;
  };

  // Returns nullopt for a message of another quorum or history, and for an answer to an earlier process.
  [[nodiscard]] std::optional<SideMessage> Open(const Message& message) const;

  DirectSender& sender_;
  std::vector<Handler> handlers_;
  HistoryId history_;
};

}  // namespace quorate::quorum

#endif  // QUORATE_QUORUM_CONTEXT_SIDE_LINK_H_
