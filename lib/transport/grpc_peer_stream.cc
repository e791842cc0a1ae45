#include "transport/grpc_peer_stream.h"

#include <grpcpp/channel.h>
#include <grpcpp/client_context.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/support/client_callback.h>

#include <mutex>
#include <utility>

#include "quorate/limits.h"
#include "transport/grpc_bytes.h"
#include "transport/grpc_channel.h"
#include "transport/grpc_status.h"
#include "transport/out_queue.h"
#include "transport/peer_stream.h"
#include "transport/stream_openers.h"

namespace quorate::transport {
namespace {

using Queue = OutQueue<WireBuffer>;

constexpr ChannelLimits PeerChannelLimits(absl::Duration connect_timeout) {
  return {limits::kPeerMessageBytesMax, limits::kPeerMessageBytesMax, connect_timeout};
}

// Returns the options for writing one frame. `more_behind` means that another frame is queued. In that case, gRPC may
// buffer the current frame instead of flushing it.
grpc::WriteOptions HintFor(bool more_behind) {
  grpc::WriteOptions options;
  if (more_behind) options.set_buffer_hint();
  return options;
}

// Queues `frame`. If no write is in flight, sets `*write` to true, and the caller must then start a write.
SendResult Enqueue(const PeerFrame& frame, Queue* queue, bool* write) {
  switch (queue->Add(WireBuffer(frame), frame.size())) {
    case Queue::Added::kWrite:
      *write = true;
      return SendResult::kSent;
    case Queue::Added::kQueued:
      return SendResult::kSent;
    case Queue::Added::kFull:
      return SendResult::kFull;
    case Queue::Added::kClosed:
      return SendResult::kClosed;
  }
  return SendResult::kClosed;
}

class GrpcOutboundStream final : public OutboundStream,
                                 private grpc::ClientBidiReactor<grpc::ByteBuffer, grpc::ByteBuffer> {
 public:
  GrpcOutboundStream(std::shared_ptr<PeerHub> hub, DialTarget target, std::shared_ptr<net::TlsContext> tls)
      : OutboundStream(std::move(hub), std::move(target)), tls_(std::move(tls)) {}

  void Start(absl::Duration connect_timeout) override {
    if (absl::Status possible = CheckGrpcCanStart(); !possible.ok()) return End(std::move(possible));
    channel_ = std::make_unique<GrpcChannel>(endpoint(), address(), PeerChannelLimits(connect_timeout), tls_);
    // A refused connection must fail the stream at once, instead of waiting for the peer.
    context_.set_wait_for_ready(false);
    grpc::GenericStub stub(channel_->get());
    stub.PrepareBidiStreamingCall(&context_, kPeerExchangeMethod, {}, this);
    AddHold();  // keeps the call alive, because other threads start writes outside gRPC's callbacks
    StartRead(&incoming_);
    Write(OwnHello());
    StartCall();
  }
  void Cancel() override { context_.TryCancel(); }

 private:
  SendResult Write(PeerFrame frame) override {
    bool write = false;
    const SendResult result = Enqueue(frame, &queue_, &write);
    if (write) StartWrite(queue_.current()->get());
    return result;
  }

  void OnReadDone(bool ok) override {
    if (!ok) return Apply(queue_.Close(), false);
    if (greeted_) {
      Deliver(TakeMessage(&incoming_, ends_));
    } else if (!AcceptHello(TakeString(&incoming_))) {
      Cancel();
      return Apply(queue_.Close(), false);
    }
    StartRead(&incoming_);
  }
  void OnWriteDone(bool ok) override {
    bool more_behind = false;
    const Queue::Next next = queue_.Written(ok, &more_behind);
    Apply(next, more_behind);
  }
  void OnDone(const grpc::Status& status) override {
    const absl::Status why = FromGrpcStatus(status, context_, Where(), "the peer stream");
    End(channel_->Explain(why), !gave_up() && channel_->IsUnanswered(why) ? kMayServeNoGrpc : "");
  }

  void Apply(Queue::Next next, bool more_behind) {
    if (next == Queue::Next::kWrite) StartWrite(queue_.current()->get(), HintFor(more_behind));
    if (next == Queue::Next::kFinish) RemoveHold();
  }

  const std::shared_ptr<net::TlsContext> tls_;  // null without TLS
  std::unique_ptr<GrpcChannel> channel_;
  grpc::ClientContext context_;
  grpc::ByteBuffer incoming_;
  Queue queue_{limits::kPeerSendQueueBytesMax};
};

class GrpcInboundStream final : public InboundStream, public grpc::ServerGenericBidiReactor {
 public:
  GrpcInboundStream(std::shared_ptr<PeerDoor> door, grpc::GenericCallbackServerContext* context,
                    const GrpcCaller& caller)
      : InboundStream(std::move(door), caller.address, caller.principal), context_(context) {}

  // Begins to read. Call it once, after PeerDoor::Enter has accepted the stream.
  void Start() { StartRead(&incoming_); }
  void Cancel() override {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (context_ != nullptr) context_->TryCancel();
  }

 private:
  SendResult Write(PeerFrame frame) override {
    bool write = false;
    const SendResult result = Enqueue(frame, &queue_, &write);
    if (write) StartWrite(queue_.current()->get());
    return result;
  }

  void OnReadDone(bool ok) override {
    if (!ok) return Close(absl::OkStatus());
    if (greeted_) {
      Deliver(TakeMessage(&incoming_, ends_));
    } else if (absl::Status refusal = AcceptHello(TakeString(&incoming_)); !refusal.ok()) {
      return Close(refusal);
    }
    StartRead(&incoming_);
  }
  void OnWriteDone(bool ok) override {
    bool more_behind = false;
    const Queue::Next next = queue_.Written(ok, &more_behind);
    Apply(next, more_behind);
  }
  void OnDone() override {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      context_ = nullptr;
    }
    End();
  }

  void Close(const absl::Status& status) {
    final_status_ = status;
    Apply(queue_.Close(), false);
  }
  void Apply(Queue::Next next, bool more_behind) {
    if (next == Queue::Next::kWrite) StartWrite(queue_.current()->get(), HintFor(more_behind));
    if (next != Queue::Next::kFinish) return;
    grpc::Status status;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      status = ToGrpcStatus(final_status_, context_);
    }
    Finish(status);
  }

  grpc::ByteBuffer incoming_;
  Queue queue_{limits::kPeerSendQueueBytesMax};
  absl::Status final_status_;
  std::mutex mutex_;
  grpc::GenericCallbackServerContext* context_;  // guarded by mutex_; null when the call is over
};

class GrpcStreamOpener final : public StreamOpener {
 public:
  explicit GrpcStreamOpener(SecurityOf security_of) : security_of_(std::move(security_of)) {}

  absl::Status Start() override { return absl::OkStatus(); }
  std::shared_ptr<OutboundStream> Make(std::shared_ptr<PeerHub> hub, DialTarget target) override {
    std::shared_ptr<net::TlsContext> tls = security_of_(target.endpoint).tls;
    return std::make_shared<GrpcOutboundStream>(std::move(hub), std::move(target), std::move(tls));
  }

 private:
  const SecurityOf security_of_;
};

}  // namespace

grpc::ServerGenericBidiReactor* ServeGrpcPeer(const std::shared_ptr<PeerDoor>& door,
                                              grpc::GenericCallbackServerContext* context, const GrpcCaller& caller) {
  const auto stream = std::make_shared<GrpcInboundStream>(door, context, caller);
  stream->set_overflow(caller.overflow);
  if (!door->Enter(stream)) return nullptr;
  stream->Start();
  return stream.get();
}

std::unique_ptr<StreamOpener> NewGrpcStreamOpener(SecurityOf security_of) {
  return std::make_unique<GrpcStreamOpener>(std::move(security_of));
}

}  // namespace quorate::transport
