// File: transport/tcp_byte_stream.h
//
// Carries a ByteStream over one connection of quorate's own TCP protocol (tcp_frames.h), at either end.
//
// The thread that calls Write sends the message itself, with one system call. A lone message also gets its OnWritten
// there, and wakes no other thread. In a burst, OnWritten comes from the I/O thread instead, so that the handler
// gathers what comes up until then.
#ifndef QUORATE_LIB_TRANSPORT_TCP_BYTE_STREAM_H_
#define QUORATE_LIB_TRANSPORT_TCP_BYTE_STREAM_H_

#include <functional>
#include <memory>
#include <string>

#include "base/mutex.h"
#include "net/frame_stream.h"
#include "transport/byte_stream.h"

namespace quorate::transport {

class TcpByteStream final : public ByteStream, public std::enable_shared_from_this<TcpByteStream> {
 public:
  struct Connection {
    net::IoThread* thread = nullptr;
    std::shared_ptr<net::FrameStream> frames = {};
    std::function<void()> resume = {};  // delivers frames again, after OnMessage has returned false
    std::string principal = {};
  };

  explicit TcpByteStream(Connection connection) : connection_(std::move(connection)) {}

  void Read() override;
  // Always returns true. On a closed connection, OnWritten reports the failure.
  bool Write(std::string message) override;
  void Cancel() override;
  // Only the server's handler calls it.
  void End(const absl::Status& status) override;
  [[nodiscard]] std::string principal() const override { return connection_.principal; }

  // The connection's owner calls these on the I/O thread, and Start first. The stream lives at least until its end.
  void Start(std::shared_ptr<ByteStreamHandler> handler);
  // Returns false if the handler hasn't asked for the next message.
  [[nodiscard]] bool OnMessage(absl::string_view message);
  void OnDrained();
  void OnClosed();
  // Runs the handler's OnEnd. The client calls it after OnClosed.
  void Finish(const absl::Status& status);

  // Whether the connection isn't read, because the handler hasn't asked. Any thread may call it.
  [[nodiscard]] bool is_paused() const;

 private:
  const Connection connection_;
  std::shared_ptr<ByteStreamHandler> handler_;  // from Start until Finish
  std::shared_ptr<TcpByteStream> self_;         // likewise
  Instant sent_at_;                             // only Write uses it

  mutable Mutex mutex_;
  bool is_asked_ QUORATE_GUARDED_BY(mutex_) = true;
  bool is_paused_ QUORATE_GUARDED_BY(mutex_) = false;
  bool owes_written_ QUORATE_GUARDED_BY(mutex_) = false;  // the I/O thread is to run OnWritten
  bool is_ended_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_closed_ QUORATE_GUARDED_BY(mutex_) = false;
  bool has_thread_ QUORATE_GUARDED_BY(mutex_) = true;  // the I/O thread may be gone once OnClosed has returned
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_BYTE_STREAM_H_
