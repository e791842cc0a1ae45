#include "transport/tcp_stream_client.h"

#include <optional>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/mutex.h"
#include "quorate/status.h"
#include "transport/tcp_byte_stream.h"
#include "transport/tcp_client.h"

namespace quorate::transport {
namespace {

class TcpStreamClient final : public ByteStreamClient {
 public:
  TcpStreamClient(std::shared_ptr<net::IoThread> thread, DialSecurity security, StreamCaller caller)
      : purpose_(caller == StreamCaller::kNode ? TcpPurpose::kNodeStream : TcpPurpose::kStream),
        thread_(std::move(thread)),
        security_(std::move(security)) {}
  ~TcpStreamClient() override;

  void Open(const Endpoint& to, absl::string_view method, absl::Duration connect_timeout,
            const ByteStreamFactory& factory) override;

 private:
  class Stream;

  const TcpPurpose purpose_;
  const std::shared_ptr<net::IoThread> thread_;
  const DialSecurity security_;

  Mutex mutex_;
  CondVar none_left_;
  std::set<std::shared_ptr<Stream>> streams_ QUORATE_GUARDED_BY(mutex_);
};

// What the handler has in hand. It holds the first message back until the server has accepted the connection, and then
// stands between the handler and the connection's stream, which is called the carrier.
class TcpStreamClient::Stream final : public ByteStream,
                                      public ByteStreamHandler,
                                      private TcpClient::User,
                                      public std::enable_shared_from_this<Stream> {
 public:
  Stream(TcpStreamClient* owner, Endpoint to, absl::string_view method, absl::Duration connect_timeout,
         const ByteStreamFactory& factory)
      : owner_(*owner), to_(std::move(to)), method_(method), connect_timeout_(connect_timeout) {
    handler_ = *factory(this);
  }

  // Runs on the I/O thread.
  void Begin() {
    connection_ =
        std::make_shared<TcpClient>(owner_.thread_.get(), TcpClient::Target{to_, "", owner_.purpose_, owner_.security_},
                                    static_cast<TcpClient::User*>(this));
    connection_->Start(connect_timeout_);
    const MutexLock lock(mutex_);
    if (is_cancelled_) connection_->Close("the caller closed it");
  }

  void Read() override {
    RelockableLock lock(mutex_);
    ByteStream* const carrier = carrier_;
    lock.Unlock();
    if (carrier != nullptr) carrier->Read();
  }
  bool Write(std::string message) override {
    RelockableLock lock(mutex_);
    if (is_over_) return false;
    ByteStream* const carrier = carrier_;
    if (carrier == nullptr) {
      held_ = std::move(message);
      return true;
    }
    lock.Unlock();
    return carrier->Write(std::move(message));
  }
  void Cancel() override {
    const MutexLock lock(mutex_);
    if (std::exchange(is_cancelled_, true) || is_over_) return;
    if (carrier_ != nullptr) return carrier_->Cancel();
    owner_.thread_->Post([self = shared_from_this()] {
      if (self->connection_ != nullptr) self->connection_->Close("the caller closed it");
    });
  }
  void End(const absl::Status& /*status*/) override { Cancel(); }

 private:
  // ---- The connection's calls, on the I/O thread ----
  void OnReady() override {
    TcpClient& client = *connection_;
    framed_ = std::make_shared<TcpByteStream>(TcpByteStream::Connection{
        owner_.thread_.get(), client.stream().shared_from_this(), [&client] { client.Resume(); }});
    framed_->Start(shared_from_this());
    client.stream().Send(EncodeFrame(FrameType::kMessage, method_));
    RelockableLock lock(mutex_);
    if (is_cancelled_) return;
    carrier_ = framed_.get();
    std::optional<std::string> held = std::exchange(held_, std::nullopt);
    lock.Unlock();
    if (held.has_value()) framed_->Write(*std::move(held));
  }
  bool OnFrame(FrameType type, net::Frame body) override {
    if (type != FrameType::kMessage) return false;
    if (!framed_->OnMessage(body.bytes)) connection_->Pause();
    return true;
  }
  void OnDrained() override {
    if (framed_ != nullptr) framed_->OnDrained();
  }
  void OnEnd(TcpClient::Cause /*cause*/, absl::Status why) override {
    const std::shared_ptr<TcpClient> connection = std::move(connection_);
    if (framed_ == nullptr) {
      OnReadsEnded();
      return OnEnd(why);
    }
    if (!DetailOf(why).has_value())
      why = absl::Status(why.code(), absl::StrCat(to_.Address(), " refused ", method_, ": ", why.message()));
    framed_->OnClosed();
    framed_->Finish(why);
  }

  // ---- The carrier's calls ----
  void OnMessage(absl::string_view message) override { handler_->OnMessage(message); }
  void OnWritten(bool ok) override { handler_->OnWritten(ok); }
  void OnReadsEnded() override { handler_->OnReadsEnded(); }
  void OnEnd(const absl::Status& status) override {
    const std::shared_ptr<Stream> self = shared_from_this();
    RelockableLock lock(mutex_);
    is_over_ = true;
    const bool owes_written = held_.has_value();
    lock.Unlock();
    if (owes_written) handler_->OnWritten(false);
    handler_->OnEnd(status);
    handler_ = nullptr;
    const MutexLock owner_lock(owner_.mutex_);
    owner_.streams_.erase(self);
    if (owner_.streams_.empty()) owner_.none_left_.NotifyAll();
  }

  TcpStreamClient& owner_;
  const Endpoint to_;
  const std::string method_;
  const absl::Duration connect_timeout_;
  std::shared_ptr<ByteStreamHandler> handler_;  // until the end

  // Only the I/O thread uses these two.
  std::shared_ptr<TcpClient> connection_;  // until it has ended
  std::shared_ptr<TcpByteStream> framed_;

  Mutex mutex_;
  // The carrier lives until this object's OnEnd has returned, and the handler makes no call after its own.
  ByteStream* carrier_ QUORATE_GUARDED_BY(mutex_) = nullptr;
  std::optional<std::string> held_ QUORATE_GUARDED_BY(mutex_);
  bool is_cancelled_ QUORATE_GUARDED_BY(mutex_) = false;
  bool is_over_ QUORATE_GUARDED_BY(mutex_) = false;
};

TcpStreamClient::~TcpStreamClient() {
  RelockableLock lock(mutex_);
  const std::set<std::shared_ptr<Stream>> streams = streams_;
  lock.Unlock();
  for (const std::shared_ptr<Stream>& stream : streams) stream->Cancel();
  lock.Lock();
  while (!streams_.empty()) none_left_.Wait(mutex_);
}

void TcpStreamClient::Open(const Endpoint& to, absl::string_view method, absl::Duration connect_timeout,
                           const ByteStreamFactory& factory) {
  const auto stream = std::make_shared<Stream>(this, to, method, connect_timeout, factory);
  const MutexLock lock(mutex_);
  streams_.insert(stream);
  thread_->Post([stream] { stream->Begin(); });
}

}  // namespace

std::unique_ptr<ByteStreamClient> NewTcpStreamClient(std::shared_ptr<net::IoThread> thread, DialSecurity security,
                                                     StreamCaller caller) {
  return std::make_unique<TcpStreamClient>(std::move(thread), std::move(security), caller);
}

}  // namespace quorate::transport
