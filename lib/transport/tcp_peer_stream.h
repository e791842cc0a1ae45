// File: transport/tcp_peer_stream.h
//
// Implements peer streams over TCP. A peer stream carries the Raft messages between two nodes (peer_stream.h). A
// message is sent with one system call. The I/O thread that reads a message also runs the handler. A received frame is
// copied at most once, and the decoded batches point into the frame's buffer.
#ifndef QUORATE_LIB_TRANSPORT_TCP_PEER_STREAM_H_
#define QUORATE_LIB_TRANSPORT_TCP_PEER_STREAM_H_

#include <atomic>
#include <memory>
#include <string>

#include "net/frame_stream.h"
#include "transport/peer_stream.h"

namespace quorate::transport {

// The server's end of a peer stream, on a connection whose login is complete.
class TcpInboundStream final : public InboundStream {
 public:
  TcpInboundStream(std::shared_ptr<PeerDoor> door, std::shared_ptr<net::FrameStream> stream, std::string address,
                   std::string principal);

  void Cancel() override;
  // OnMessage and OnClosed run on the I/O thread. If OnMessage fails, the caller must end the connection with that
  // error.
  absl::Status OnMessage(net::Frame body);
  void OnMessagePart(size_t bytes) { DeliverPart(bytes); }
  void OnClosed();

 private:
  SendResult Write(PeerFrame frame) override;

  const std::shared_ptr<net::FrameStream> stream_;
  std::atomic<bool> closed_{false};
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_PEER_STREAM_H_
