#include "transport/tcp_peer_stream.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "transport/stream_openers.h"
#include "transport/tcp_client.h"

namespace quorate::transport {
namespace {

SendResult WriteBounded(net::FrameStream& stream, PeerFrame frame) {
  if (stream.unsent_bytes() + frame.size() > limits::kPeerSendQueueBytesMax) return SendResult::kFull;
  stream.Send(EncodePeerFrame(std::move(frame)));
  return SendResult::kSent;
}

absl::StatusOr<Message> MessageOf(net::Frame body, const StreamEnds& ends) {
  return DecodeMessage(Bytes(std::move(body.owner), body.bytes), ends);
}

class TcpOutboundStream final : public OutboundStream, private TcpClient::User {
 public:
  TcpOutboundStream(std::shared_ptr<PeerHub> hub, DialTarget target, net::IoThread* thread, DialSecurity security)
      : OutboundStream(std::move(hub), std::move(target)),
        client_(std::make_shared<TcpClient>(
            thread, TcpClient::Target{endpoint(), address(), TcpPurpose::kPeer, std::move(security)},
            static_cast<TcpClient::User*>(this))) {}

  void Start(absl::Duration connect_timeout) override { client_->Start(connect_timeout); }
  void Cancel() override {
    if (!closed_.exchange(true)) client_->Close("this node closed it");
  }

 private:
  SendResult Write(PeerFrame frame) override {
    return closed_.load() ? SendResult::kClosed : WriteBounded(client_->stream(), std::move(frame));
  }

  void OnReady() override { Write(OwnHello()); }
  bool OnFrame(FrameType type, net::Frame body) override {
    if (type != FrameType::kMessage) return false;
    if (!greeted_) return AcceptHello(body.bytes);
    Deliver(MessageOf(std::move(body), ends_));
    return true;
  }
  void OnFramePart(size_t bytes) override { DeliverPart(bytes); }
  void OnEnd(TcpClient::Cause cause, absl::Status why) override {
    closed_ = true;
    if (cause == TcpClient::Cause::kRejected) why = MakeError(Reason::kRefused, Outcome::kNotApplied, why.message());
    End(std::move(why),
        client_->is_unanswered() ? absl::StrCat("the server may be frozen, ", kMaySpeakOnlyGrpc) : std::string());
  }

  const std::shared_ptr<TcpClient> client_;
  std::atomic<bool> closed_{false};
};

class TcpStreamOpener final : public StreamOpener {
 public:
  TcpStreamOpener(SecurityOf security_of, ExecutorFactory* executors)
      : security_of_(std::move(security_of)), executors_(executors) {}

  absl::Status Start() override {
    absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start("quorate-peer", executors_);
    if (!thread.ok()) return thread.status();
    thread_ = *std::move(thread);
    return absl::OkStatus();
  }
  std::shared_ptr<OutboundStream> Make(std::shared_ptr<PeerHub> hub, DialTarget target) override {
    DialSecurity security = security_of_(target.endpoint);
    return std::make_shared<TcpOutboundStream>(std::move(hub), std::move(target), thread_.get(), std::move(security));
  }

 private:
  const SecurityOf security_of_;
  ExecutorFactory* const executors_;
  std::unique_ptr<net::IoThread> thread_;
};

}  // namespace

std::unique_ptr<StreamOpener> NewTcpStreamOpener(SecurityOf security_of, ExecutorFactory* executors) {
  return std::make_unique<TcpStreamOpener>(std::move(security_of), executors);
}

TcpInboundStream::TcpInboundStream(std::shared_ptr<PeerDoor> door, std::shared_ptr<net::FrameStream> stream,
                                   std::string address, std::string principal)
    : InboundStream(std::move(door), std::move(address), std::move(principal)), stream_(std::move(stream)) {}

void TcpInboundStream::Cancel() {
  closed_ = true;
  stream_->Close(absl::CancelledError("this node closed it"));
}

SendResult TcpInboundStream::Write(PeerFrame frame) {
  return closed_.load() ? SendResult::kClosed : WriteBounded(*stream_, std::move(frame));
}

absl::Status TcpInboundStream::OnMessage(net::Frame body) {
  if (greeted_) {
    Deliver(MessageOf(std::move(body), ends_));
    return absl::OkStatus();
  }
  if (absl::Status refusal = AcceptHello(body.bytes); !refusal.ok()) return refusal;
  stream_->SetFrameBytesMax(FrameBytesMax(TcpPurpose::kPeer));
  return absl::OkStatus();
}

void TcpInboundStream::OnClosed() {
  closed_ = true;
  End();
}

}  // namespace quorate::transport
