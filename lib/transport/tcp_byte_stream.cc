#include "transport/tcp_byte_stream.h"

#include <utility>

#include "net/monotonic.h"
#include "transport/tcp_frames.h"

namespace quorate::transport {
namespace {

// A message that follows the last one sooner belongs to a burst. The time is about that of waking a thread.
constexpr absl::Duration kStreamBurstGap = absl::Microseconds(50);

}  // namespace

void TcpByteStream::Start(std::shared_ptr<ByteStreamHandler> handler) {
  handler_ = std::move(handler);
  self_ = shared_from_this();
}

// ---- Reading ---------------------------------------------------------------------------------------

void TcpByteStream::Read() {
  const MutexLock lock(mutex_);
  is_asked_ = true;
  if (std::exchange(is_paused_, false) && !is_closed_) connection_.resume();
}

bool TcpByteStream::OnMessage(absl::string_view message) {
  RelockableLock lock(mutex_);
  if (is_ended_) return false;
  is_asked_ = false;
  lock.Unlock();
  handler_->OnMessage(message);
  lock.Lock();
  is_paused_ = !is_asked_;
  return is_asked_;
}

bool TcpByteStream::is_paused() const {
  const MutexLock lock(mutex_);
  return is_paused_;
}

// ---- Writing ---------------------------------------------------------------------------------------

bool TcpByteStream::Write(std::string message) {
  const bool is_burst = net::MonotonicNow() - sent_at_ < kStreamBurstGap;
  connection_.frames->Send(EncodeStreamMessage(std::move(message)));
  sent_at_ = net::MonotonicNow();
  RelockableLock lock(mutex_);
  const bool is_open = !is_closed_;
  const bool is_sent = connection_.frames->unsent_bytes() == 0;
  if (is_open && (is_burst || !is_sent)) {
    owes_written_ = true;
    if (is_sent) connection_.thread->Post([self = shared_from_this()] { self->OnDrained(); });
    return true;
  }
  lock.Unlock();
  handler_->OnWritten(is_open);
  return true;
}

// The call may be a late one for an earlier message, or for a ping.
void TcpByteStream::OnDrained() {
  {
    const MutexLock lock(mutex_);
    if (connection_.frames->unsent_bytes() > 0 || !std::exchange(owes_written_, false)) return;
  }
  handler_->OnWritten(true);
}

// ---- The end ---------------------------------------------------------------------------------------

void TcpByteStream::Cancel() { connection_.frames->Close(absl::CancelledError("this side gave the stream up")); }

void TcpByteStream::End(const absl::Status& status) {
  const std::shared_ptr<TcpByteStream> self = shared_from_this();
  {
    const MutexLock lock(mutex_);
    is_ended_ = true;
    if (!status.ok()) connection_.frames->Send(EncodeRefusal(status));
    connection_.frames->CloseWhenSent(status);
    if (has_thread_) return connection_.thread->Post([self] { self->Finish(absl::OkStatus()); });
  }
  Finish(absl::OkStatus());
}

void TcpByteStream::OnClosed() {
  RelockableLock lock(mutex_);
  is_closed_ = true;
  if (std::exchange(owes_written_, false)) {
    lock.Unlock();
    handler_->OnWritten(false);
    lock.Lock();
  }
  if (!is_ended_) {
    lock.Unlock();
    handler_->OnReadsEnded();
    lock.Lock();
  }
  has_thread_ = false;
}

void TcpByteStream::Finish(const absl::Status& status) {
  const std::shared_ptr<TcpByteStream> self = std::move(self_);
  handler_->OnEnd(status);
  handler_ = nullptr;
}

}  // namespace quorate::transport
