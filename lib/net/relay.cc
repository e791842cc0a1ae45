#include "net/relay.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "net/asio.h"
#include "net/io_thread_impl.h"
#include "net/monotonic.h"
#include "net/output_queue.h"
#include "net/tls_session.h"

namespace quorate::net {
namespace {

constexpr absl::Duration kRelayStallMax = absl::Seconds(30);
// Relay::Close first forwards the bytes that are still waiting in the local socket. It reads that socket at most this
// many times.
constexpr int kLastReadsMax = 16;

// Does all its work on the I/O thread that was passed to Relay::Start.
class RelayImpl final : public Relay, public std::enable_shared_from_this<RelayImpl> {
 public:
  RelayImpl(IoThread* thread, Connection connection, int local, RelayCallbacks callbacks)
      : thread_(thread), first_bytes_(std::move(connection.first_bytes)), callbacks_(std::move(callbacks)) {
    remote_.fd = connection.fd;
    remote_.tls = std::move(connection.tls);
    local_.fd = local;
  }

  void Begin();
  void Close() override {
    thread_->Post([self = shared_from_this()] { self->FlushAndFinish(); });
  }

 private:
  using Descriptor = asio::posix::stream_descriptor;
  struct Side {
    int fd = -1;
    std::optional<Descriptor> watched;  // takes ownership of `fd` in Begin
    std::shared_ptr<TlsSession> tls;
    OutputQueue output;
    Executor::TimerId stall_timer = Executor::kNoTimer;
  };

  Side* OtherThan(const Side* side) { return side == &remote_ ? &local_ : &remote_; }
  absl::StatusOr<TlsSession::Received> Receive(Side* from);
  void WaitReadable(Side* from);
  void OnReadable(Side* from);
  void PassOn(Side* from, absl::string_view bytes);
  void Write(Side* to);
  void FlushAndFinish();
  void Finish(const absl::Status& why);

  IoThread* const thread_;
  std::string first_bytes_;
  RelayCallbacks callbacks_;
  Side remote_;
  Side local_;
  bool finished_ = false;
};

void RelayImpl::Begin() {
  if (finished_) return;
  for (Side* const side : {&remote_, &local_}) {
    std::error_code error;
    side->watched.emplace(thread_->impl()->context).assign(side->fd, error);
    if (error) return Finish(absl::ResourceExhaustedError(absl::StrCat("epoll_ctl: ", error.message())));
  }
  WaitReadable(&local_);
  PassOn(&remote_, std::exchange(first_bytes_, ""));
}

absl::StatusOr<TlsSession::Received> RelayImpl::Receive(Side* from) {
  const absl::Span<char> scratch(thread_->impl()->scratch.get(), IoThread::Impl::kScratchBytes);
  if (from->tls != nullptr) return from->tls->Read(from->fd, scratch);
  const ssize_t n = ::read(from->fd, scratch.data(), scratch.size());
  if (n >= 0) return TlsSession::Received{static_cast<size_t>(n), n == 0};
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR) return TlsSession::Received{};
  return absl::UnavailableError(absl::StrCat("read: ", std::strerror(errno)));
}

void RelayImpl::WaitReadable(Side* from) {
  from->watched->async_wait(Descriptor::wait_read, [self = shared_from_this(), from](std::error_code) {
    if (!self->finished_) self->OnReadable(from);
  });
}

void RelayImpl::OnReadable(Side* from) {
  const absl::StatusOr<TlsSession::Received> received = Receive(from);
  if (!received.ok() || received->ended) return Finish(received.status());
  PassOn(from, {thread_->impl()->scratch.get(), received->bytes});
}

void RelayImpl::PassOn(Side* from, absl::string_view bytes) {
  if (from == &remote_ && callbacks_.inspect != nullptr) {
    if (const absl::Status verdict = callbacks_.inspect(bytes); !verdict.ok()) return Finish(verdict);
  }
  BufferSlice slice;
  slice.memory = bytes;  // no copy here: Write() copies any bytes that can't be sent at once
  OtherThan(from)->output.Add({slice});
  Write(OtherThan(from));
}

void RelayImpl::Write(Side* to) {
  if (to->stall_timer != Executor::kNoTimer) thread_->Cancel(std::exchange(to->stall_timer, Executor::kNoTimer));
  const absl::StatusOr<bool> all = to->output.WriteTo(to->fd, to->tls.get());
  if (!all.ok()) return Finish(all.status());
  if (*all) return WaitReadable(OtherThan(to));
  if (!to->output.Detach()) return Finish(absl::ResourceExhaustedError("there is no memory for unsent bytes"));
  to->stall_timer = thread_->PostAt(MonotonicNow() + kRelayStallMax, [self = shared_from_this()] {
    self->Finish(absl::DeadlineExceededError("the receiver of the relayed bytes has stopped reading"));
  });
  to->watched->async_wait(Descriptor::wait_write, [self = shared_from_this(), to](std::error_code) {
    if (!self->finished_) self->Write(to);
  });
}

void RelayImpl::FlushAndFinish() {
  for (int i = 0; i < kLastReadsMax && !finished_; ++i) {
    if (!remote_.output.WriteTo(remote_.fd, remote_.tls.get()).value_or(false)) break;
    BufferSlice slice;
    slice.memory = {thread_->impl()->scratch.get(), Receive(&local_).value_or(TlsSession::Received{}).bytes};
    if (slice.memory.empty()) break;
    remote_.output.Add({slice});
  }
  Finish(absl::OkStatus());
}

void RelayImpl::Finish(const absl::Status& why) {
  if (std::exchange(finished_, true)) return;
  if (callbacks_.on_closed != nullptr) std::exchange(callbacks_.on_closed, nullptr)(why);
  if (remote_.tls != nullptr && remote_.output.bytes() == 0) remote_.tls->SendCloseNotify(remote_.fd);
  for (Side* const side : {&remote_, &local_}) {
    thread_->Cancel(side->stall_timer);
    side->output.Clear();
    if (!side->watched.has_value() || !side->watched->is_open()) ::close(side->fd);
    side->watched.reset();
  }
}

}  // namespace

std::shared_ptr<Relay> Relay::Start(IoThread* thread, Connection connection, int local, RelayCallbacks callbacks) {
  auto relay = std::make_shared<RelayImpl>(thread, std::move(connection), local, std::move(callbacks));
  thread->Post([relay] { relay->Begin(); });
  return relay;
}

}  // namespace quorate::net
