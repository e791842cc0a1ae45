// Implements the network interfaces the way an application written for release 0.1 would. This file must keep compiling
// without changes, which proves that the API is still compatible (see host_environment.h).
#ifndef QUORATE_TESTS_RELEASE_HOST_NETWORK_H_
#define QUORATE_TESTS_RELEASE_HOST_NETWORK_H_

#include <memory>
#include <string>
#include <utility>

#include "quorate/node.h"
#include "quorate/transport.h"

namespace quorate::release {

class HostPeerHandler : public PeerHandler {
 public:
  explicit HostPeerHandler(PeerHandler* inner) : inner_(inner) {}
  void OnMessage(Message message) override { inner_->OnMessage(std::move(message)); }
  void OnPeerDisconnected(NodeId peer) override { inner_->OnPeerDisconnected(peer); }
  void OnPeerConnected(NodeId peer) override { inner_->OnPeerConnected(peer); }

 private:
  PeerHandler* inner_;
};

class HostTransport : public Transport {
 public:
  explicit HostTransport(std::unique_ptr<Transport> inner) : inner_(std::move(inner)) {}
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    handler_ = std::make_unique<HostPeerHandler>(handler);
    // Copy only the fields that release 0.1 had. An old application would drop any newer field in the same way.
    return inner_->Start(TransportIdentity{identity.cluster_id, identity.self, identity.incarnation}, handler_.get());
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { inner_->SetPeer(peer, endpoint); }
  void ForgetPeer(NodeId peer) override { inner_->ForgetPeer(peer); }
  void Send(Message message) override { inner_->Send(std::move(message)); }
  void Stop() override { inner_->Stop(); }

 private:
  std::unique_ptr<HostPeerHandler> handler_;
  std::unique_ptr<Transport> inner_;
};

class HostRpcServer : public RpcServer {
 public:
  explicit HostRpcServer(RpcServer* inner) : inner_(inner) {}
  void Handle(std::string method, RpcHandler handler) override {
    inner_->Handle(std::move(method), std::move(handler));
  }

 private:
  RpcServer* inner_;
};

class HostRpcClient : public RpcClient {
 public:
  explicit HostRpcClient(std::unique_ptr<RpcClient> inner) : inner_(std::move(inner)) {}
  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) override {
    inner_->Call(to, method, std::move(payload), timeout, std::move(done));
  }

 private:
  std::unique_ptr<RpcClient> inner_;
};

class HostListener : public NodeListener {
 public:
  explicit HostListener(std::unique_ptr<NodeListener> inner) : inner_(std::move(inner)), server_(inner_->server()) {}
  RpcServer* server() override { return &server_; }
  absl::Status Start() override { return inner_->Start(); }
  [[nodiscard]] uint16_t port() const override { return inner_->port(); }
  void Stop(absl::Duration grace) override { inner_->Stop(grace); }
  NodeListener* inner() { return inner_.get(); }

 private:
  std::unique_ptr<NodeListener> inner_;
  HostRpcServer server_;
};

class HostNetwork : public NodeNetwork {
 public:
  explicit HostNetwork(std::shared_ptr<NodeNetwork> inner) : inner_(std::move(inner)) {}
  absl::StatusOr<std::unique_ptr<NodeListener>> Listen(const Endpoint& bind, const NodeOptions& options) override {
    absl::StatusOr<std::unique_ptr<NodeListener>> listener = inner_->Listen(bind, options);
    if (!listener.ok()) return listener.status();
    return std::make_unique<HostListener>(*std::move(listener));
  }
  std::unique_ptr<Transport> MakeTransport(NodeListener* listener, const Endpoint& self) override {
    NodeListener* inner = listener == nullptr ? nullptr : static_cast<HostListener*>(listener)->inner();
    return std::make_unique<HostTransport>(inner_->MakeTransport(inner, self));
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override {
    return std::make_unique<HostRpcClient>(inner_->MakeRpcClient());
  }
  std::string HostName() override { return inner_->HostName(); }

 private:
  std::shared_ptr<NodeNetwork> inner_;
};

}  // namespace quorate::release

#endif  // QUORATE_TESTS_RELEASE_HOST_NETWORK_H_
