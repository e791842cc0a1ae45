// Wraps a network, and passes every message to an observer. For an RPC request or response, the observer gets the
// method's name and the encoded bytes.
#ifndef QUORATE_TESTS_RELEASE_RECORDING_NETWORK_H_
#define QUORATE_TESTS_RELEASE_RECORDING_NETWORK_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "quorate/node.h"
#include "quorate/transport.h"

namespace quorate::release {

struct MessageObserver {
  std::function<void(const std::string& method, const std::string& bytes)> on_request;
  std::function<void(const std::string& method, const std::string& bytes)> on_answer;
  // Called for each Raft message that a node sends to a peer. `from` identifies the sender.
  std::function<void(const Message& message, const TransportIdentity& from)> on_peer_message;
};
using ObserverPtr = std::shared_ptr<const MessageObserver>;

class RecordingServer final : public RpcServer {
 public:
  RecordingServer(RpcServer* inner, ObserverPtr observer) : inner_(inner), observer_(std::move(observer)) {}
  void Handle(std::string method, RpcHandler handler) override {
    auto wrapped = [method, observer = observer_, handler = std::move(handler)](RpcRequest request,
                                                                                RpcReply reply) mutable {
      observer->on_request(method, request.payload);
      handler(std::move(request),
              [method, observer, reply = std::move(reply)](absl::StatusOr<std::string> answer) mutable {
                if (answer.ok()) observer->on_answer(method, *answer);
                std::move(reply)(std::move(answer));
              });
    };
    inner_->Handle(method, std::move(wrapped));
  }

 private:
  RpcServer* const inner_;
  const ObserverPtr observer_;
};

class RecordingTransport final : public Transport {
 public:
  RecordingTransport(std::unique_ptr<Transport> inner, ObserverPtr observer)
      : inner_(std::move(inner)), observer_(std::move(observer)) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    identity_ = identity;
    return inner_->Start(identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override {
    observer_->on_peer_message(message, identity_);
    inner_->Send(std::move(message));
  }
  void Stop() override { inner_->Stop(); }

 private:
  const std::unique_ptr<Transport> inner_;
  const ObserverPtr observer_;
  TransportIdentity identity_;
};

class RecordingListener final : public NodeListener {
 public:
  RecordingListener(std::unique_ptr<NodeListener> inner, ObserverPtr observer)
      : inner_(std::move(inner)), server_(inner_->server(), std::move(observer)) {}
  RpcServer* server() override { return &server_; }
  absl::Status Start() override { return inner_->Start(); }
  [[nodiscard]] uint16_t port() const override { return inner_->port(); }
  void Stop(absl::Duration grace) override { inner_->Stop(grace); }
  NodeListener* inner() { return inner_.get(); }

 private:
  const std::unique_ptr<NodeListener> inner_;
  RecordingServer server_;
};

class RecordingNetwork final : public NodeNetwork {
 public:
  RecordingNetwork(std::shared_ptr<NodeNetwork> inner, ObserverPtr observer)
      : inner_(std::move(inner)), observer_(std::move(observer)) {}
  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) override {
    absl::StatusOr<std::unique_ptr<NodeListener>> listener = inner_->Listen(bind, options);
    if (!listener.ok()) return listener.status();
    return std::make_unique<RecordingListener>(*std::move(listener), observer_);
  }
  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) override {
    NodeListener* inner = listener == nullptr ? nullptr : static_cast<RecordingListener*>(listener)->inner();
    return std::make_unique<RecordingTransport>(inner_->MakeTransport(inner, self), observer_);
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override { return inner_->MakeRpcClient(); }
  std::string HostName() override { return inner_->HostName(); }

 private:
  const std::shared_ptr<NodeNetwork> inner_;
  const ObserverPtr observer_;
};

}  // namespace quorate::release

#endif  // QUORATE_TESTS_RELEASE_RECORDING_NETWORK_H_
