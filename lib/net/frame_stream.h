// File: net/frame_stream.h
//
// A connection that sends and receives frames, each prefixed with a four-byte length. The stream belongs to one I/O
// thread, which reads the socket and passes whole frames to a receiver. Send writes to the socket on the caller's
// thread, with one system call. Only the bytes that the socket doesn't accept at once are left to the I/O thread.
//
// A slow or silent peer costs a descriptor and its unsent output, but no thread. The connection is closed after
// `idle_max` without traffic, or when a partly received frame stalls.
//
// Send, Resume and Close may be called from any thread, and from inside the receiver. Send never calls the receiver.
// The caller of Send may therefore hold a lock that the receiver also takes.
#ifndef QUORATE_NET_FRAME_STREAM_H_
#define QUORATE_NET_FRAME_STREAM_H_

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "base/buffer_slice.h"
#include "base/response_budget.h"
#include "net/byte_budget.h"
#include "net/connection.h"
#include "net/frame_reader.h"
#include "net/io_threads.h"

namespace quorate::net {

struct FrameStreamOptions {
  size_t frame_bytes_max = 100u << 20;
  absl::Duration idle_max = absl::InfiniteDuration();
  // In each `frame_period`, a partly received frame must complete or grow by 64 KiB. Otherwise the stream closes.
  absl::Duration frame_period = absl::Seconds(30);
  // If true, the stream reads no further request until its earlier responses are written. Only servers may set this
  // option. If a client set it too, both sides could stop reading and deadlock.
  bool waits_for_output = false;
  ByteBudget* budget = nullptr;  // limits the memory for received frames; outlives the stream; may be null
  // This timeout applies to both directions.
  // Input: while `budget` is full, the stream closes if a partly received frame gets no new bytes for this long.
  // Output: the stream counts as stalled if the socket accepts no bytes for this long (see SetResponseBudget).
  absl::Duration stall_timeout = absl::Seconds(2);
};

class FrameReceiver {
 public:
  virtual ~FrameReceiver() = default;
  // Runs on the I/O thread, for one frame at a time. Return false to pause delivery until Resume.
  virtual bool OnFrame(Frame frame, BudgetShare share) = 0;
  // Runs once, on the I/O thread, as the last call. `why` is OK if the peer closed between two frames, and
  // Unauthenticated if the peer refused this side's certificate.
  virtual void OnClosed(absl::Status why) = 0;
};

class FrameStream : public std::enable_shared_from_this<FrameStream> {
 public:
  // Owns `connection` from now on, and delivers `connection.first_bytes` before anything from the socket. Nothing
  // happens before Start.
  static std::shared_ptr<FrameStream> Make(IoThread* thread, Connection connection, FrameStreamOptions options);
  // Like the overload above, for a socket without TLS. The socket must be connected and non-blocking.
  static std::shared_ptr<FrameStream> Make(IoThread* thread, int socket, FrameStreamOptions options);
  virtual ~FrameStream() = default;

  // Starts reading. `first_bytes` are bytes that the caller has already read from the socket. The stream delivers them
  // after Connection::first_bytes.
  // The stream keeps the receiver until OnClosed.
  virtual void Start(std::shared_ptr<FrameReceiver> receiver, std::string first_bytes) = 0;
  void Start(std::shared_ptr<FrameReceiver> receiver) { Start(std::move(receiver), ""); }
  // Sends whole frames, length prefix included, in the order of the calls. Does nothing once the connection is closed.
  virtual void Send(std::vector<BufferSlice> slices) = 0;
  // Replaces `frame_bytes_max`, for example after a login. Any thread may call it. To be sure that the limit applies to
  // the next frame, call it inside OnFrame, or while delivery is paused.
  virtual void SetFrameBytesMax(size_t bytes) = 0;
  // Resumes delivery after OnFrame returned false.
  virtual void Resume() = 0;
  // Closes at once; `why` reaches OnClosed. Unwritten output is dropped.
  virtual void Close(absl::Status why) = 0;
  // Closes after all output is written.
  virtual void CloseWhenSent(absl::Status why) = 0;

  // Sets the memory budget for unsent output. (FrameStreamOptions::budget is a separate budget, for input.) The stream
  // closes with ResourceExhausted if the output budget evicts the stream to free memory. The same happens if the output
  // stalls while that budget is short of memory. Call this on the I/O thread, before the first Send.
  virtual void SetResponseBudget(std::shared_ptr<ResponseBudget> budget) = 0;

  // The bytes passed to Send that aren't written yet.
  [[nodiscard]] virtual uint64_t unsent_bytes() const = 0;
  // The bytes read so far, including those of a partial frame.
  [[nodiscard]] virtual uint64_t received_bytes() const = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_FRAME_STREAM_H_
