#include "net/frame_stream.h"

#include <sys/ioctl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "base/platform.h"
#include "net/asio.h"
#include "net/io_thread_impl.h"
#include "net/monotonic.h"
#include "net/output_queue.h"
#include "net/sockets.h"
#include "net/tls_session.h"

namespace quorate::net {
namespace {

// After this many reads, the I/O thread moves on to its other connections.
constexpr int kReadsPerTurn = 8;
// A partly received frame must grow by this much in each FrameStreamOptions::frame_period.
constexpr uint64_t kFrameBytesPerPeriod = 64u << 10;
// If at most this many bytes wait in the socket, the stream reads them even when the memory budget for requests is
// full. Such small requests can't use up the memory, because each connection may have only a limited number of requests
// in flight.
constexpr size_t kSmallReadBytes = 4096;
// A read can run past the end of the current frame, into the next frame. The bytes of the next frame must then be
// copied to their own buffer. To keep that copy short while the peer sends large frames, a read takes at most this many
// bytes of the next frame.
constexpr size_t kNextFrameBytes = 2048;
// A frame from a slow sender may reserve memory for its whole length, but only if that length is at most this many
// times the frame's current buffer. The limit keeps a peer from reserving much memory by merely announcing a long
// frame.
constexpr size_t kReservedPerBuffered = 32;
// How long a closing connection waits for its last responses to reach the peer, and how often it checks.
constexpr absl::Duration kHangUpMax = absl::Seconds(1);
constexpr absl::Duration kHangUpPoll = absl::Milliseconds(5);
constexpr absl::Duration kPartReportInterval = absl::Milliseconds(10);
// How long a stream stays open for sending after its input has ended. A peer that has gone looks the same as a peer
// that has half-closed, so this time also bounds how long a dead connection keeps its descriptor.
constexpr absl::Duration kHalfOpenMax = absl::Seconds(5);

class StreamImpl final : public FrameStream, public ResponseBudget::Holder {
 public:
  StreamImpl(IoThread* thread, Connection connection, FrameStreamOptions options)
      : thread_(thread),
        io_(thread->impl()),
        options_(options),
        tls_(std::move(connection.tls)),
        reader_(options.frame_bytes_max),
        budget_(options.budget),
        backlog_(std::move(connection.first_bytes)),
        frame_bytes_max_(options.frame_bytes_max) {
    if (options.resets_if_abandoned) SetResetOnClose(connection.fd, true);
    std::error_code error;
    socket_.emplace(io_->context).assign(connection.fd, error);
    if (!error) return;
    // The kernel has no memory to add the socket to epoll. The receiver gets this error once Start is called.
    ::close(connection.fd);
    not_watched_ = absl::ResourceExhaustedError(absl::StrCat("epoll_ctl: ", error.message()));
  }

  using FrameStream::Start;
  void Start(std::shared_ptr<FrameReceiver> receiver, std::string first_bytes) override {
    thread_->Post([self = Self(), receiver = std::move(receiver), first = std::move(first_bytes)]() mutable {
      self->Begin(std::move(receiver), std::move(first));
    });
  }
  void Send(std::vector<BufferSlice> slices) override;
  void SendSoon(std::vector<BufferSlice> slices) override;
  void SetFrameBytesMax(size_t bytes) override { frame_bytes_max_ = bytes; }
  void Resume() override {
    PostUnlessClosed([self = Self()] { self->Continue(Stop::kReceiver); });
  }
  void PauseUntil(Instant until) override { paused_until_ = until.nanos(); }
  void KeepOpenUntil(Instant until) override { open_until_ = std::max(open_until_.load(), until.nanos()); }
  void Close(absl::Status why) override;
  void CloseWhenSent(absl::Status why) override;
  uint64_t unsent_bytes() const override {
    const MutexLock lock(mutex_);
    return output_.bytes();
  }
  uint64_t received_bytes() const override { return bytes_.load(std::memory_order_relaxed); }
  void SetInputBudget(ByteBudget* budget) override { budget_ = budget; }
  void SetResponseBudget(std::shared_ptr<ResponseBudget> budget) override {
    const MutexLock lock(mutex_);
    charge_.MoveTo(std::move(budget));
  }
  Instant last_progress() const override { return Instant::FromNanos(last_write_); }
  void Evict() override;

 private:
  // The reason why reading is paused.
  enum class Stop : uint8_t { kNone, kReceiver, kOutput, kBudget, kPause, kForGood };
  // Tracks how fast a partly received frame grows. It holds two readings of received_bytes(): one from the start of the
  // current FrameStreamOptions::frame_period, and one from the last check.
  struct FrameProgress {
    uint64_t frame = 0;
    Instant period_ends;
    uint64_t bytes_at_start = 0;
    uint64_t bytes_at_check = 0;
  };
  // What FrameReceiver::OnFramePart has been told of a frame.
  struct ReportedPart {
    uint64_t frame = 0;
    size_t bytes = 0;
    Instant at = {};
  };

  std::shared_ptr<StreamImpl> Self() { return std::static_pointer_cast<StreamImpl>(shared_from_this()); }

  // Posts `task` only if the stream is open, because the I/O thread may be gone once the stream has closed. Holding
  // mutex_ keeps the stream from closing during the Post.
  void PostLocked(Task task) QUORATE_REQUIRES(mutex_) {
    if (!closed_) thread_->Post(std::move(task));
  }
  void PostUnlessClosed(Task task) {
    const MutexLock lock(mutex_);
    PostLocked(std::move(task));
  }

  // ---- On the I/O thread ----
  void Begin(std::shared_ptr<FrameReceiver> receiver, std::string first_bytes);
  void Continue(Stop stopped_by);
  void ReadTurn();
  // Returns true if the caller should read again now; false if the socket was empty or the connection has closed.
  bool ReadOnce();
  absl::StatusOr<TlsSession::Received> Receive(absl::Span<char> space);
  void EndInput();
  // Delivers the complete frames. Returns false if reading must stop for now.
  bool Deliver();
  bool OutputBlocksInput();
  bool PauseBlocksInput();
  [[nodiscard]] Sender sender() const { return waited_ > options_.slow_after ? Sender::kSlow : Sender::kFast; }
  [[nodiscard]] bool IsMemoryShort() const { return budget_ != nullptr && !budget_->HasRoomFor(Sender::kSlow); }
  [[nodiscard]] bool HasReservedFrame() const {
    return sender() == Sender::kSlow && partial_.bytes() > 0 && partial_.bytes() == reader_.frame_bytes();
  }
  void ChargePartialFrame();
  bool HasBudget();
  void StopReading(Stop why);
  void WaitReadable();
  void ReportPart(Instant now);
  void WaitWritable();
  void OnWritable();
  void WatchOutput();
  void CheckOutput();
  void StopWatchingOutput();
  [[nodiscard]] size_t UnreadBytes();
  void WatchFrame();
  void ScheduleFrameCheck(const FrameProgress& progress);
  void CheckFrame(FrameProgress progress);
  void CheckIdle();
  void HangUp(const absl::Status& why, Instant latest);
  void Finish(absl::Status why);

  // ---- With mutex_ held ----
  void WriteLocked() QUORATE_REQUIRES(mutex_);
  void HangUpLocked() QUORATE_REQUIRES(mutex_);

  IoThread* const thread_;
  IoThread::Impl* const io_;
  const FrameStreamOptions options_;
  const std::shared_ptr<TlsSession> tls_;  // null without TLS

  // Only the I/O thread uses these.
  std::shared_ptr<FrameReceiver> receiver_;
  FrameReader reader_;
  ByteBudget* budget_;      // the input budget, or null
  BudgetShare partial_;     // the part of the memory budget that the partly received frame holds
  absl::string_view rest_;  // unparsed bytes, in the thread's scratch memory or in backlog_
  std::string backlog_;
  Stop stopped_ = Stop::kNone;
  uint64_t frames_ = 0;
  ReportedPart reported_;
  absl::Duration waited_;               // how long the stream has waited for the bytes of the partly received frame
  Sender last_sender_ = Sender::kFast;  // how fast the previous frame arrived
  Executor::TimerId idle_timer_ = Executor::kNoTimer;
  Executor::TimerId frame_timer_ = Executor::kNoTimer;
  Executor::TimerId pause_timer_ = Executor::kNoTimer;
  Executor::TimerId output_timer_ = Executor::kNoTimer;  // runs while the socket's send buffer is full
  absl::Status not_watched_;
  std::optional<absl::Status> ended_early_;  // why the stream closed, if that happened before Start

  std::atomic<size_t> frame_bytes_max_;
  std::atomic<uint64_t> bytes_{0};
  std::atomic<int64_t> last_activity_{0};
  std::atomic<int64_t> open_until_{0};
  std::atomic<int64_t> last_write_{0};
  std::atomic<int64_t> paused_until_{0};  // 0 if there is no pause

  mutable Mutex mutex_;
  // The socket must not outlive its I/O thread. A pending response may keep this stream alive for longer than the
  // thread, so Finish() destroys the socket instead of leaving it to the destructor. Finish() runs on the I/O thread
  // and holds mutex_. So the I/O thread may read socket_ without the lock, but other threads must hold it.
  std::optional<asio::posix::stream_descriptor> socket_;
  OutputQueue output_ QUORATE_GUARDED_BY(mutex_);
  ResponseBudget::Charge charge_;  // only the I/O thread sets or reads charge_.budget()
  bool waits_writable_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_gathering_ QUORATE_GUARDED_BY(mutex_) = false;  // the output waits for SendSoon's task, not for the peer
  bool closing_ QUORATE_GUARDED_BY(mutex_) = false;       // no more frames are delivered or accepted for sending
  bool closed_ QUORATE_GUARDED_BY(mutex_) = false;
  std::optional<absl::Status> close_when_sent_ QUORATE_GUARDED_BY(mutex_);
};

// ---- Sending -------------------------------------------------------------------------------------------------

void StreamImpl::Send(std::vector<BufferSlice> slices) {
  const MutexLock lock(mutex_);
  if (closed_ || closing_) return;
  const bool idle = output_.bytes() == 0;
  output_.Add(std::move(slices));
  if (idle) return WriteLocked();
  charge_.Set(output_.memory_bytes());
}

void StreamImpl::SendSoon(std::vector<BufferSlice> slices) {
  const MutexLock lock(mutex_);
  if (closed_ || closing_) return;
  output_.Add(std::move(slices));
  charge_.Set(output_.memory_bytes());
  if (std::exchange(waits_writable_, true)) return;
  is_gathering_ = true;
  PostLocked([self = Self()] { self->OnWritable(); });
}

void StreamImpl::WriteLocked() {
  const uint64_t before = output_.bytes();
  const absl::StatusOr<bool> all = output_.WriteTo(socket_->native_handle(), tls_.get());
  if (!all.ok()) {
    output_.Clear();
    charge_.Set(0);
    closing_ = true;
    return PostLocked([self = Self(), why = all.status()] { self->Finish(why); });
  }
  charge_.Set(output_.memory_bytes());
  if (output_.bytes() < before) last_write_ = last_activity_ = MonotonicNow().nanos();
  if (*all) {
    if (close_when_sent_.has_value()) HangUpLocked();
  } else if (!std::exchange(waits_writable_, true)) {
    // Some output is left. Either the socket is full, or WriteTo stopped after kTurnBytes to let other connections run.
    // In the second case the peer isn't a slow reader, so write again in the next task without starting the stall
    // timer.
    const bool is_turn_over = output_.bytes() + OutputQueue::kTurnBytes <= before;
    PostLocked([self = Self(), is_turn_over] { is_turn_over ? self->OnWritable() : self->WaitWritable(); });
  }
}

void StreamImpl::WaitWritable() {
  // A close may have been queued before this task.
  if (!socket_.has_value()) return;
  WatchOutput();
  socket_->async_wait(asio::posix::stream_descriptor::wait_write, [self = Self()](std::error_code error) {
    if (!error) self->OnWritable();
  });
}

void StreamImpl::OnWritable() {
  {
    const MutexLock lock(mutex_);
    waits_writable_ = is_gathering_ = false;
    if (closed_ || closing_) return;
    WriteLocked();
    if (output_.bytes() > 0) return;
  }
  StopWatchingOutput();
  if (receiver_ != nullptr) receiver_->OnDrained();
  Continue(Stop::kOutput);
}

// ---- Slow readers --------------------------------------------------------------------------------------------

void StreamImpl::WatchOutput() {
  ResponseBudget* const budget = charge_.budget().get();
  if (output_timer_ == Executor::kNoTimer) {
    if (budget != nullptr) budget->AddHolder(Self());
    output_timer_ = thread_->PostAt(MonotonicNow() + options_.stall_timeout, [self = Self()] { self->CheckOutput(); });
  }
  if (budget != nullptr) budget->Enforce(this);
}

void StreamImpl::CheckOutput() {
  if (output_timer_ == Executor::kNoTimer) return;
  const Instant now = MonotonicNow();
  output_timer_ = thread_->PostAt(now + options_.stall_timeout / 2, [self = Self()] { self->CheckOutput(); });
  {
    // The kernel reports a socket as writable only once much of its buffer is free. A slow reader may take longer than
    // stall_timeout to free that much, so try to write anyway.
    const MutexLock lock(mutex_);
    if (!closed_ && !closing_ && output_.bytes() > 0) WriteLocked();
    if (output_.bytes() == 0) return;
  }
  ResponseBudget* const budget = charge_.budget().get();
  const bool is_stalled = now - last_progress() >= options_.stall_timeout;
  if (is_stalled && budget != nullptr && budget->IsUnderPressure()) return Evict();
  const MutexLock lock(mutex_);
  if (is_stalled && output_.HoldsDeletedFile()) {
    closing_ = true;
    return PostLocked([self = Self()] {
      self->Finish(absl::ResourceExhaustedError(
          "the client isn't reading a response, and that response keeps a deleted segment file open"));
    });
  }
  if (budget != nullptr) output_.Detach();
}

void StreamImpl::StopWatchingOutput() {
  if (output_timer_ == Executor::kNoTimer) return;
  thread_->Cancel(std::exchange(output_timer_, Executor::kNoTimer));
  if (charge_.budget() != nullptr) charge_.budget()->RemoveHolder(this);
}

void StreamImpl::Evict() {
  OutputQueue unsent;  // destroyed without the lock
  const MutexLock lock(mutex_);
  if (output_.bytes() == 0) return;
  std::swap(unsent, output_);
  charge_.Set(0);
  closing_ = true;
  PostLocked([self = Self()] {
    self->Finish(absl::ResourceExhaustedError(
        "the client doesn't read its responses, and the broker needs the memory that they use"));
  });
}

// ---- Closing -------------------------------------------------------------------------------------------------

void StreamImpl::Close(absl::Status why) {
  const MutexLock lock(mutex_);
  closing_ = true;
  PostLocked([self = Self(), why = std::move(why)] { self->Finish(why); });
}

void StreamImpl::CloseWhenSent(absl::Status why) {
  const MutexLock lock(mutex_);
  if (closing_ || close_when_sent_.has_value()) return;
  close_when_sent_ = std::move(why);
  if (output_.bytes() == 0) HangUpLocked();
}

void StreamImpl::HangUpLocked() {
  PostLocked([self = Self(), why = *close_when_sent_] { self->HangUp(why, MonotonicNow() + kHangUpMax); });
}

// Closing a socket that has unread input sends a TCP reset, and the peer might then lose the last responses. So this
// function discards the remaining input. It closes the socket once the responses are sent, or at the deadline `latest`.
void StreamImpl::HangUp(const absl::Status& why, Instant latest) {
  if (receiver_ == nullptr) return;
  stopped_ = Stop::kForGood;
  const int socket = socket_->native_handle();
  ssize_t n = 1;
  for (int i = 0; i < kReadsPerTurn && n > 0; ++i)
    n = ::read(socket, io_->scratch.get(), IoThread::Impl::kScratchBytes);
  const bool gone = n == 0 || (n < 0 && errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR);
  const Instant now = MonotonicNow();
  if (gone || now >= latest || platform::HasSentAll(socket)) return Finish(why);
  thread_->PostAt(now + kHangUpPoll, [weak = weak_from_this(), why, latest] {
    if (const auto self = weak.lock()) static_cast<StreamImpl*>(self.get())->HangUp(why, latest);
  });
}

void StreamImpl::Finish(absl::Status why) {
  OutputQueue unsent;  // its buffers are released without the lock
  {
    const MutexLock lock(mutex_);
    if (closed_) return;
    closed_ = true;
    if (options_.resets_if_abandoned && not_watched_.ok() && platform::HasSentAll(socket_->native_handle())) {
      SetResetOnClose(socket_->native_handle(), false);
    }
    // Send TLS's close_notify alert only if all output was written. Otherwise the alert could land in the middle of a
    // partly written TLS record.
    if (tls_ != nullptr && output_.bytes() == 0 && not_watched_.ok()) tls_->SendCloseNotify(socket_->native_handle());
    std::swap(unsent, output_);
    charge_.Set(0);
    std::error_code ignored;
    socket_->close(ignored);
    socket_.reset();
  }
  // Mark reading as stopped. Asio may already have queued a read callback, and that callback must do nothing.
  stopped_ = Stop::kForGood;
  thread_->Cancel(idle_timer_);
  thread_->Cancel(frame_timer_);
  thread_->Cancel(pause_timer_);
  StopWatchingOutput();
  if (budget_ != nullptr) budget_->Leave(this);
  partial_ = BudgetShare();
  if (receiver_ != nullptr) {
    std::exchange(receiver_, nullptr)->OnClosed(std::move(why));
  } else {
    ended_early_ = std::move(why);
  }
}

// ---- Reading -------------------------------------------------------------------------------------------------

void StreamImpl::Begin(std::shared_ptr<FrameReceiver> receiver, std::string first_bytes) {
  // Close can take effect before Begin runs. When the I/O thread itself calls Start, Asio queues Begin only after the
  // current task ends. A Close from another thread can overtake Begin in that time.
  if (ended_early_.has_value()) return receiver->OnClosed(*std::exchange(ended_early_, std::nullopt));
  receiver_ = std::move(receiver);
  if (!not_watched_.ok()) return Finish(not_watched_);
  last_activity_ = MonotonicNow().nanos();
  CheckIdle();
  backlog_ += first_bytes;
  rest_ = backlog_;
  if (Deliver()) WaitReadable();
}

void StreamImpl::Continue(Stop stopped_by) {
  if (stopped_ != stopped_by || receiver_ == nullptr) return;
  stopped_ = Stop::kNone;
  // The socket is usually empty here, so waiting for readability is cheaper than trying a read first.
  if (Deliver()) WaitReadable();
}

void StreamImpl::WaitReadable() {
  std::optional<Instant> since;
  if (reader_.in_frame()) {
    since = MonotonicNow();
    WatchFrame();
    // A client that uses Nagle's algorithm holds back the rest of a small frame until the first part is acknowledged.
    // The kernel would delay that acknowledgement by 40 ms.
    if (!reader_.has_large_frames()) platform::AcknowledgeNow(socket_->native_handle());
    ReportPart(*since);
  }
  socket_->async_wait(asio::posix::stream_descriptor::wait_read, [self = Self(), since](std::error_code error) {
    if (error) return;
    if (since.has_value()) self->waited_ += MonotonicNow() - *since;
    self->ReadTurn();
  });
}

void StreamImpl::ReportPart(Instant now) {
  const size_t known = reported_.frame == frames_ ? reported_.bytes : 0;
  const size_t arrived = reader_.arrived_bytes();
  if (arrived == known || (known > 0 && now - reported_.at < kPartReportInterval)) return;
  reported_ = {frames_, arrived, now};
  receiver_->OnFramePart(arrived - known);
}

void StreamImpl::ReadTurn() {
  if (stopped_ != Stop::kNone) return;
  for (int i = 0; i < kReadsPerTurn; ++i) {
    if (OutputBlocksInput() || PauseBlocksInput() || !HasBudget()) return;
    if (!ReadOnce()) return;
    // Yield between frames, even if more has arrived, so that other connections aren't starved.
    if (reader_.memory() == 0) break;
    // A reader that is slower than its link never waits, and its frame takes long all the same.
    if (reader_.has_large_frames()) ReportPart(Instant::FromNanos(last_activity_));
    if (stopped_ != Stop::kNone) return;
  }
  WaitReadable();
}

void StreamImpl::EndInput() {
  if (reader_.in_frame()) return Finish(absl::UnavailableError("the other side closed in the middle of a frame"));
  if (!receiver_->OnInputEnded()) return Finish(absl::OkStatus());
  stopped_ = Stop::kForGood;
  thread_->Cancel(idle_timer_);
  idle_timer_ = thread_->PostAt(MonotonicNow() + kHalfOpenMax, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) static_cast<StreamImpl*>(self.get())->Finish(absl::OkStatus());
  });
}

// Reads into `space`, and then into the thread's scratch memory.
absl::StatusOr<TlsSession::Received> StreamImpl::Receive(absl::Span<char> space) {
  char* const scratch = io_->scratch.get();
  if (tls_ != nullptr) return tls_->Read(socket_->native_handle(), space, {scratch, IoThread::Impl::kTlsScratchBytes});
  const size_t beyond = reader_.has_large_frames() ? kNextFrameBytes : IoThread::Impl::kScratchBytes;
  const iovec parts[] = {{space.data(), space.size()}, {scratch, beyond}};
  const ssize_t n = ::readv(socket_->native_handle(), parts, 2);
  if (n >= 0) return TlsSession::Received{static_cast<size_t>(n), n == 0};
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return TlsSession::Received{};
  return absl::UnavailableError(absl::StrCat("read: ", std::strerror(errno)));
}

bool StreamImpl::ReadOnce() {
  const absl::Span<char> space = reader_.Space();
  const absl::StatusOr<TlsSession::Received> received = Receive(space);
  if (!received.ok() || received->ended) {
    received.ok() ? EndInput() : Finish(received.status());
    return false;
  }
  if (received->bytes == 0) {
    WaitReadable();
    return false;
  }
  last_activity_ = MonotonicNow().nanos();
  const size_t arrived = received->bytes;
  bytes_.fetch_add(arrived, std::memory_order_relaxed);
  const size_t in_place = std::min(arrived, space.size());
  reader_.Fill(in_place);
  rest_ = absl::string_view(io_->scratch.get(), arrived - in_place);
  return Deliver();
}

bool StreamImpl::Deliver() {
  while (true) {
    if (stopped_ != Stop::kNone || OutputBlocksInput()) return false;
    if (!rest_.empty() && PauseBlocksInput()) return false;
    reader_.set_frame_bytes_max(frame_bytes_max_.load(std::memory_order_relaxed));
    // It takes time to detect a slow sender. Meanwhile, full-length buffers for such senders could fill the budget. So
    // buffers start small once the budget is half full, or if this peer's previous frame was slow.
    const bool is_half_full = budget_ != nullptr && budget_->IsHalfFull();
    reader_.set_memory_is_short(is_half_full || last_sender_ == Sender::kSlow);
    absl::StatusOr<std::optional<Frame>> frame = reader_.Next(&rest_);
    if (!frame.ok()) {
      Finish(frame.status());
      return false;
    }
    if (!frame->has_value()) break;
    ++frames_;
    last_sender_ = sender();
    waited_ = absl::ZeroDuration();
    BudgetShare share = partial_.bytes() > 0 ? std::move(partial_) : BudgetShare(budget_, (*frame)->bytes.size());
    if (budget_ != nullptr) budget_->EndFrame(this, &share);
    if (!receiver_->OnFrame(*std::move(*frame), std::move(share))) StopReading(Stop::kReceiver);
    const MutexLock lock(mutex_);
    if (closing_) return false;
  }
  if (!backlog_.empty()) std::string().swap(backlog_);
  ChargePartialFrame();
  return true;
}

// Charges the partly received frame to the memory budget. Slow senders may use only a share of that budget
// (byte_budget.h). A frame from a slow sender reserves its whole length if it can, and then never waits for memory
// again. Without the reservation, many half-received frames would fill the slow senders' share, and the budget would
// let only one frame at a time continue.
void StreamImpl::ChargePartialFrame() {
  const size_t whole = reader_.frame_bytes();
  const bool may_reserve =
      sender() == Sender::kSlow && budget_ != nullptr && whole <= kReservedPerBuffered * reader_.memory();
  const size_t in_slow_share = partial_.sender() == Sender::kSlow ? partial_.bytes() : 0;
  const bool reserves = HasReservedFrame() || (may_reserve && budget_->FitsSlowShare(whole - in_slow_share));
  const size_t bytes = reserves ? whole : reader_.memory();
  // While the slow senders' share is full, a frame whose sender has become slow stays charged to the fast senders'
  // share. Moving the charge would admit more frames without freeing any memory. If their senders became slow as well,
  // memory use would grow without limit.
  const bool changes_share = sender() != partial_.sender() && !IsMemoryShort();
  if (bytes != partial_.bytes() || changes_share) partial_ = BudgetShare(budget_, bytes, sender());
}

void StreamImpl::StopReading(Stop why) {
  stopped_ = why;
  // Copy the unparsed bytes to backlog_, because other connections are about to reuse the scratch memory.
  const bool in_backlog = rest_.data() >= backlog_.data() && rest_.data() < backlog_.data() + backlog_.size();
  if (rest_.empty() || in_backlog) return;
  backlog_ = std::string(rest_);
  rest_ = backlog_;
}

bool StreamImpl::OutputBlocksInput() {
  if (!options_.waits_for_output) return false;
  const MutexLock lock(mutex_);
  if ((output_.bytes() == 0 || is_gathering_) && !closing_) return false;
  StopReading(Stop::kOutput);
  return true;
}

bool StreamImpl::PauseBlocksInput() {
  int64_t nanos = paused_until_.load(std::memory_order_relaxed);
  if (nanos == 0 || reader_.in_frame()) return false;
  const Instant until = Instant::FromNanos(nanos);
  if (MonotonicNow() >= until) {
    // Another thread may just have set a new pause, which must stay.
    paused_until_.compare_exchange_strong(nanos, 0);
    return false;
  }
  // A readable socket without bytes means that the peer has hung up. Reading on lets the stream close at once.
  if (rest_.empty() && UnreadBytes() == 0) return false;
  StopReading(Stop::kPause);
  pause_timer_ = thread_->PostAt(until, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) static_cast<StreamImpl*>(self.get())->Continue(Stop::kPause);
  });
  return true;
}

size_t StreamImpl::UnreadBytes() {
  int bytes = 0;
  return ::ioctl(socket_->native_handle(), FIONREAD, &bytes) == 0 ? static_cast<size_t>(bytes) : 0;
}

bool StreamImpl::HasBudget() {
  if (budget_ == nullptr || budget_->HasRoomFor(sender())) return true;
  // This frame has already reserved all the memory that it needs. Pausing the read would only delay the release of that
  // memory.
  if (HasReservedFrame()) return true;
  // Read small input despite the full budget, so that probes, heartbeats and followers' fetches don't wait behind large
  // requests. A small frame may be partly read already, for example because the accept loop has read its first bytes.
  if (reader_.frame_bytes() <= kSmallReadBytes && UnreadBytes() <= kSmallReadBytes) return true;
  auto again = [weak = weak_from_this()] {
    const std::shared_ptr<FrameStream> self = weak.lock();
    if (self == nullptr) return;
    auto* const stream = static_cast<StreamImpl*>(self.get());
    stream->PostUnlessClosed([stream = stream->Self()] { stream->Continue(Stop::kBudget); });
  };
  if (budget_->EnterOrWait(this, reader_.in_frame(), std::move(again), sender())) return true;
  stopped_ = Stop::kBudget;
  if (reader_.in_frame()) WatchFrame();
  return false;
}

// ---- Idle connections and stalled frames ---------------------------------------------------------------------

void StreamImpl::CheckIdle() {
  if (options_.idle_max == absl::InfiniteDuration()) return;
  const Instant ends =
      std::max(Instant::FromNanos(last_activity_) + options_.idle_max, Instant::FromNanos(open_until_));
  if (MonotonicNow() >= ends) return Finish(absl::DeadlineExceededError("the connection was idle for too long"));
  idle_timer_ = thread_->PostAt(ends, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) static_cast<StreamImpl*>(self.get())->CheckIdle();
  });
}

void StreamImpl::WatchFrame() {
  if (frame_timer_ != Executor::kNoTimer) return;
  ScheduleFrameCheck({frames_, MonotonicNow() + options_.frame_period, received_bytes(), received_bytes()});
}

void StreamImpl::ScheduleFrameCheck(const FrameProgress& progress) {
  const Instant when = std::min(progress.period_ends, MonotonicNow() + options_.stall_timeout);
  frame_timer_ = thread_->PostAt(when, [weak = weak_from_this(), progress] {
    if (const auto self = weak.lock()) static_cast<StreamImpl*>(self.get())->CheckFrame(progress);
  });
}

void StreamImpl::CheckFrame(FrameProgress progress) {
  frame_timer_ = Executor::kNoTimer;
  if (!reader_.in_frame() || stopped_ == Stop::kForGood) return;
  if (progress.frame != frames_) return WatchFrame();
  const bool is_silent = std::exchange(progress.bytes_at_check, received_bytes()) == received_bytes();
  if (is_silent && IsMemoryShort() && UnreadBytes() == 0) {
    return Finish(absl::AbortedError(
        "the client stopped sending in the middle of a request, and other requests need the memory"));
  }
  if (MonotonicNow() < progress.period_ends) return ScheduleFrameCheck(progress);
  const bool stuck = received_bytes() - progress.bytes_at_start < kFrameBytesPerPeriod;
  if (stuck && stopped_ == Stop::kNone) return Finish(absl::AbortedError("a frame began and never ended"));
  WatchFrame();
}

}  // namespace

std::shared_ptr<FrameStream> FrameStream::Make(IoThread* thread, int socket, FrameStreamOptions options) {
  return Make(thread, Connection{.fd = socket}, options);
}

std::shared_ptr<FrameStream> FrameStream::Make(IoThread* thread, Connection connection, FrameStreamOptions options) {
  return std::make_shared<StreamImpl>(thread, std::move(connection), options);
}

}  // namespace quorate::net
