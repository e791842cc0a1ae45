// File: net/frame_stream.h
//
// A frame is a message with a four-byte length prefix. A FrameStream sends and receives frames over one connection.
// Each stream belongs to one I/O thread. That thread reads the socket and passes whole frames to a FrameReceiver.
// Several streams can share a memory limit, called a budget. The input budget covers received frames, and the output
// budget covers unsent output.
//
// Send writes to the socket on the caller's thread, with one system call. If the socket doesn't accept all bytes at
// once, the I/O thread writes the rest later.
//
// A slow or silent peer blocks no thread. It costs only a file descriptor and the memory for unsent output. The stream
// closes after `idle_max` without traffic. It also closes if a partly received frame stalls.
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
  // If true, the stream writes all queued responses before it reads the next request. Only a server may use this
  // option. If both ends of a connection used it, each end could wait for the other end to read, and the connection
  // would deadlock.
  bool waits_for_output = false;
  // The input budget limits the memory for received frames. It may be null. Otherwise it must outlive the stream.
  ByteBudget* budget = nullptr;
  // The sender counts as slow (see byte_budget.h) once the stream has waited this long for the bytes of one frame.
  absl::Duration slow_after = absl::Milliseconds(500);
  // While memory is short, the stream closes if either of these stalls lasts this long:
  // * The input budget is full, and a partly received frame gets no new bytes.
  // * The output budget is more than half full, and the socket accepts none of the unsent bytes.
  absl::Duration stall_timeout = absl::Seconds(2);
  // If true, the connection is reset if it closes with undelivered output, or if the process dies. Otherwise the kernel
  // keeps retransmitting for minutes, and an abandoned request can arrive after its retry.
  bool resets_if_abandoned = false;
};

class FrameReceiver {
 public:
  virtual ~FrameReceiver() = default;
  // Runs on the I/O thread, for one frame at a time. Return false to pause delivery until Resume.
  virtual bool OnFrame(Frame frame, BudgetShare share) = 0;
  // Runs on the I/O thread when the peer's input ends between two frames. The peer may only have half-closed the
  // connection, and may still read. Return true to keep the stream open for sending, for at most five seconds.
  virtual bool OnInputEnded() { return false; }
  // Runs once, on the I/O thread, as the receiver's last call. `why` is OK if the peer closed the connection between
  // two frames. `why` is Unauthenticated if the peer refused the local certificate.
  virtual void OnClosed(absl::Status why) = 0;
  // Runs on the I/O thread when a large frame begins, or the stream has to wait for the rest of any frame, and then at
  // most every 10 ms while the frame grows. `bytes` of it are new since the last call.
  virtual void OnFramePart(size_t /*bytes*/) {}
  // Runs on the I/O thread once the output that a Send had to leave unsent is written.
  virtual void OnDrained() {}
};

class FrameStream : public std::enable_shared_from_this<FrameStream> {
 public:
  // Makes a stream that owns `connection`. The stream does nothing until Start is called.
  static std::shared_ptr<FrameStream> Make(IoThread* thread, Connection connection, FrameStreamOptions options);
  // Makes a stream that owns `socket` and uses no TLS. The socket must be connected and non-blocking.
  static std::shared_ptr<FrameStream> Make(IoThread* thread, int socket, FrameStreamOptions options);
  virtual ~FrameStream() = default;

  // Starts reading, and keeps `receiver` until OnClosed. The stream delivers bytes in this order:
  // 1. Bytes that were already in the Connection from which the stream was made.
  // 2. `first_bytes`, which the caller has read from the socket since then.
  // 3. New bytes from the socket.
  virtual void Start(std::shared_ptr<FrameReceiver> receiver, std::string first_bytes) = 0;
  void Start(std::shared_ptr<FrameReceiver> receiver) { Start(std::move(receiver), ""); }
  // Sends `slices`, which must hold whole frames with their length prefixes. Frames leave in the order of the Send
  // calls. Send does nothing once the connection is closed.
  virtual void Send(std::vector<BufferSlice> slices) = 0;
  // Like Send, but leaves the writing to a task of the I/O thread, so that a burst of frames shares a system call.
  virtual void SendSoon(std::vector<BufferSlice> slices) = 0;
  // Replaces `frame_bytes_max`, for example after a login. Any thread may call this method. The new limit is certain to
  // apply to the very next frame only if the call comes from OnFrame, or while delivery is paused.
  virtual void SetFrameBytesMax(size_t bytes) = 0;
  // Resumes delivery after OnFrame returned false.
  virtual void Resume() = 0;
  // Begins no new frame before `until`, a time of MonotonicNow(). A partly received frame is still completed and
  // delivered, because it already holds memory. Any thread may call this method. Resume doesn't end this pause.
  virtual void PauseUntil(Instant until) = 0;
  // `idle_max` doesn't close the stream before `until`. Any thread may call this method, but only one at a time.
  virtual void KeepOpenUntil(Instant until) = 0;
  // Closes the stream at once and drops any unsent output. OnClosed receives `why`.
  virtual void Close(absl::Status why) = 0;
  // Closes after all output is written.
  virtual void CloseWhenSent(absl::Status why) = 0;

  // Replaces the input budget for all later frames. Call this method on the I/O thread and between two frames: either
  // from OnFrame, or after OnFrame has paused delivery. `budget` must outlive the stream.
  virtual void SetInputBudget(ByteBudget* budget) = 0;
  // Sets the output budget, which limits the memory for unsent output. Call this method on the I/O thread, before the
  // first Send. The stream closes with ResourceExhausted in two cases:
  // * The budget evicts the stream to free memory.
  // * The output stalls while the budget is short of memory.
  virtual void SetResponseBudget(std::shared_ptr<ResponseBudget> budget) = 0;

  // Returns how many bytes from Send calls still wait to be written.
  [[nodiscard]] virtual uint64_t unsent_bytes() const = 0;
  // Returns how many bytes the stream has read. A partly received frame counts too.
  [[nodiscard]] virtual uint64_t received_bytes() const = 0;
};

}  // namespace quorate::net

#endif  // QUORATE_NET_FRAME_STREAM_H_
