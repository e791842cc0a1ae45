// The in-process network: the transport without sockets, and the RPC pair. Everything arrives as a task on one
// executor, so with a manual executor a whole cluster is deterministic.
//
// All state is in one table under one mutex (Net), shared by all transports that the network made; handlers are looked
// up under it and called outside. Connections are not objects: "X is connected to peer P" is recomputed by Refresh
// after every change (somebody started, stopped, or a link was cut), and the difference is what gets reported.
#include "transport/in_process.h"

#include <algorithm>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "base/final_error.h"
#include "base/null_argument.h"
#include "base/recognizable.h"
#include "base/voter_check.h"
#include "quorate/environment.h"
#include "quorate/limits.h"
#include "quorate/status.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"
#include "transport/admission.h"

namespace quorate::transport {

// ---- Calls ----------------------------------------------------------------------------------------------------------
//
// The RPC half of the in-process network: requests with one answer, by address and method, as tasks on an executor.
//
// One table under one mutex, shared by the servers and clients made from it; handlers and continuations are looked up
// under it and called outside. A call ends once: with its answer, by its deadline, or with its client.
//
// Thread-safe.

class InProcessCalls : public std::enable_shared_from_this<InProcessCalls> {
 public:
  // Both outlive it and what was made from it.
  InProcessCalls(Executor* executor, Clock* clock) : executor_(executor), clock_(clock) {}

  static std::unique_ptr<RpcServer> MakeServer(std::shared_ptr<InProcessCalls> calls, const Endpoint& self);
  static std::unique_ptr<RpcClient> MakeClient(std::shared_ptr<InProcessCalls> calls, std::string principal = {});

  // Cuts or restores the way of all clients to an address.
  void SetLink(const std::string& to, bool up);

 private:
  class Server;
  class Client;
  class Reply;

  struct Handlers {
    std::map<std::string, std::shared_ptr<RpcHandler>, std::less<>> methods;
  };
  struct Pending {
    absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done;
    Executor::TimerId timer = Executor::kNoTimer;
    const void* client = nullptr;
    std::string principal;
  };

  void AddServer(const std::string& address, const std::shared_ptr<Handlers>& handlers);
  void RemoveServer(const std::string& address, const std::shared_ptr<Handlers>& handlers);
  void AddHandler(const std::shared_ptr<Handlers>& handlers, std::string method, RpcHandler handler);

  void Call(const Client* client, const Endpoint& to, absl::string_view method, std::string payload,
            absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done);
  void Serve(uint64_t id, const std::string& address, const std::string& method, std::string payload, Instant deadline);
  // Takes the call's continuation, if nobody did before, and runs it.
  void Complete(uint64_t id, absl::StatusOr<std::string> result);
  // A client goes away: its calls end now.
  void FailCallsOf(const void* client);

  Executor* const executor_;
  Clock* const clock_;
  std::mutex mutex_;  // guards all below, and what is in Handlers
  std::set<std::string> cut_;
  std::map<std::string, std::shared_ptr<Handlers>> servers_;
  std::map<uint64_t, Pending> calls_;
  uint64_t last_call_ = 0;
};

class InProcessCalls::Server final : public RpcServer {
 public:
  Server(std::shared_ptr<InProcessCalls> calls, const Endpoint& self)
      : calls_(std::move(calls)), address_(self.Address()) {
    calls_->AddServer(address_, handlers_);
  }
  ~Server() override { calls_->RemoveServer(address_, handlers_); }
  void Handle(std::string method, RpcHandler handler) override {
    calls_->AddHandler(handlers_, std::move(method), std::move(handler));
  }

 private:
  const std::shared_ptr<InProcessCalls> calls_;
  const std::string address_;
  const std::shared_ptr<Handlers> handlers_ = std::make_shared<Handlers>();
};

class InProcessCalls::Client final : public RpcClient {
 public:
  Client(std::shared_ptr<InProcessCalls> calls, std::string principal)
      : calls_(std::move(calls)), principal_(std::move(principal)) {}
  ~Client() override { calls_->FailCallsOf(this); }
  void Call(const Endpoint& to, absl::string_view method, std::string payload, absl::Duration timeout,
            absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) override {
    calls_->Call(this, to, method, std::move(payload), timeout, std::move(done));
  }
  [[nodiscard]] bool replaces_kafka_sockets() const override { return true; }
  [[nodiscard]] const std::string& principal() const { return principal_; }

 private:
  const std::shared_ptr<InProcessCalls> calls_;
  const std::string principal_;
};

// A handler that loses its reply must not leave the caller waiting for the deadline without a word.
class InProcessCalls::Reply {
 public:
  Reply(std::shared_ptr<InProcessCalls> calls, uint64_t id) : calls_(std::move(calls)), id_(id) {}
  ~Reply() {
    if (calls_ != nullptr) Send(absl::InternalError("the handler dropped the call without an answer"));
  }
  Reply(const Reply&) = delete;
  Reply& operator=(const Reply&) = delete;

  // The caller's continuation never runs inside the handler's call, as over a real network.
  void Send(absl::StatusOr<std::string> result) {
    Executor* executor = calls_->executor_;
    executor->Post([calls = std::exchange(calls_, nullptr), id = id_, result = std::move(result)]() mutable {
      if (absl::Status error = result.status(); error.ErasePayload(kFinalHereUrl)) result = error;  // as on a wire
      calls->Complete(id, std::move(result));
    });
  }

 private:
  std::shared_ptr<InProcessCalls> calls_;
  const uint64_t id_;
};

std::unique_ptr<RpcServer> InProcessCalls::MakeServer(std::shared_ptr<InProcessCalls> calls, const Endpoint& self) {
  return std::make_unique<Server>(std::move(calls), self);
}

std::unique_ptr<RpcClient> InProcessCalls::MakeClient(std::shared_ptr<InProcessCalls> calls, std::string principal) {
  return std::make_unique<Client>(std::move(calls), std::move(principal));
}

void InProcessCalls::SetLink(const std::string& to, bool up) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (up) {
    cut_.erase(to);
  } else {
    cut_.insert(to);
  }
}

void InProcessCalls::AddServer(const std::string& address, const std::shared_ptr<Handlers>& handlers) {
  const std::lock_guard<std::mutex> lock(mutex_);
  servers_[address] = handlers;
}

void InProcessCalls::RemoveServer(const std::string& address, const std::shared_ptr<Handlers>& handlers) {
  const std::lock_guard<std::mutex> lock(mutex_);
  auto it = servers_.find(address);
  if (it != servers_.end() && it->second == handlers) servers_.erase(it);
}

void InProcessCalls::AddHandler(const std::shared_ptr<Handlers>& handlers, std::string method, RpcHandler handler) {
  const std::lock_guard<std::mutex> lock(mutex_);
  if (!handler) return;  // the method stays unimplemented
  handlers->methods[std::move(method)] = std::make_shared<RpcHandler>(std::move(handler));
}

void InProcessCalls::Call(const Client* client, const Endpoint& to, absl::string_view method, std::string payload,
                          absl::Duration timeout, absl::AnyInvocable<void(absl::StatusOr<std::string>) &&> done) {
  uint64_t id = 0;
  const Instant deadline = clock_->Now() + timeout;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    id = ++last_call_;
    Pending& call = calls_[id];
    call.done = std::move(done);
    call.client = client;
    call.principal = client->principal();
    call.timer = executor_->PostAt(deadline, [self = shared_from_this(), id, address = to.Address(), timeout] {
      self->Complete(id,
                     MakeError(Reason::kDeadlineExceeded, Outcome::kUnknown,
                               absl::StrCat("no answer from ", address, " within ", absl::FormatDuration(timeout))));
    });
  }
  executor_->Post([self = shared_from_this(), id, to, method = std::string(method), payload = std::move(payload),
                   deadline]() mutable { self->Serve(id, to.Address(), method, std::move(payload), deadline); });
}

void InProcessCalls::Serve(uint64_t id, const std::string& address, const std::string& method, std::string payload,
                           Instant deadline) {
  std::shared_ptr<RpcHandler> handler;
  absl::Status refusal;
  std::string principal;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (!calls_.contains(id)) return;
    principal = calls_.at(id).principal;
    auto server = servers_.find(address);
    if (server == servers_.end() || cut_.contains(address)) {
      refusal = MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                          absl::StrCat("can't connect to ", address, ": nothing serves there"));
    } else if (auto it = server->second->methods.find(method); it == server->second->methods.end()) {
      refusal = absl::UnimplementedError(absl::StrCat(address, " doesn't serve ", method));
    } else {
      handler = it->second;
    }
  }
  if (handler == nullptr) return Complete(id, refusal);
  RpcRequest request{method, std::move(payload), deadline - clock_->Now(), "in-process", std::move(principal)};
  auto reply = std::make_unique<Reply>(shared_from_this(), id);
  (*handler)(std::move(request), [reply = std::move(reply)](absl::StatusOr<std::string> result) mutable {
    reply->Send(std::move(result));
  });
}

void InProcessCalls::Complete(uint64_t id, absl::StatusOr<std::string> result) {
  Pending call;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    auto it = calls_.find(id);
    if (it == calls_.end()) return;
    call = std::move(it->second);
    calls_.erase(it);
  }
  if (call.timer != Executor::kNoTimer) executor_->Cancel(call.timer);
  if (call.done) std::move(call.done)(std::move(result));
}

void InProcessCalls::FailCallsOf(const void* client) {
  std::vector<uint64_t> ids;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (const auto& [id, call] : calls_) {
      if (call.client == client) ids.push_back(id);
    }
  }
  for (const uint64_t id : ids) {
    Complete(id, MakeError(Reason::kShuttingDown, Outcome::kUnknown, "the client was closed while the call ran"));
  }
}

}  // namespace quorate::transport

namespace quorate {

// ---- Network --------------------------------------------------------------------------------------------------------

namespace {

using transport::Refusal;

// What a message weighs in a queue: its batches and a flat share for the rest.
size_t SizeOf(const Message& message) {
  size_t bytes = 256;
  if (const auto* fetch = std::get_if<FetchResponse>(&message.body)) {
    for (const Batch& batch : fetch->batches) bytes += batch.size();
  }
  if (const auto* snapshot = std::get_if<SnapshotResponse>(&message.body)) bytes += snapshot->data.size();
  if (const auto* probe = std::get_if<ProbeResponse>(&message.body)) bytes += probe->repair.size();
  return bytes;
}

struct Peer {
  Endpoint endpoint;
  std::string way;  // the address that the connection leads to; empty: there is none
  bool loss_reported = false;
};

// One transport, by address. Kept by shared_ptr, because a task that delivers to it may outlive it.
struct Member {
  std::string address;
  TransportIdentity identity;
  PeerHandler* handler = nullptr;  // null before Start and after Stop
  int running = 0;                 // handler calls under way
  std::map<NodeId, Peer> peers;
  std::map<ReplicaKey, std::string> return_path;  // where a replica's newest request came from
  std::set<IncarnationId> refused;                // peers whose introduction the handler refused
};

bool EitherRefuses(const Member& a, const Member& b) {
  return a.refused.contains(b.identity.incarnation) || b.refused.contains(a.identity.incarnation);
}

class Net : public std::enable_shared_from_this<Net> {
 public:
  explicit Net(Executor* executor) : executor_(executor) {}

  std::shared_ptr<Member> AddMember(const Endpoint& self) {
    auto member = std::make_shared<Member>();
    member->address = self.Address();
    return member;
  }

  absl::Status Start(const std::shared_ptr<Member>& member, const TransportIdentity& identity, PeerHandler* handler) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (member->handler != nullptr) {
        return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied, "the transport was started before");
      }
      auto [it, inserted] = members_.emplace(member->address, member);
      if (!inserted) {
        return MakeError(Reason::kInUse, Outcome::kNotApplied,
                         absl::StrCat("address ", member->address, " is in use by another transport"));
      }
      member->identity = identity;
      member->handler = handler;
    }
    Refresh();
    return absl::OkStatus();
  }

  void Stop(const std::shared_ptr<Member>& member) {
    {
      std::unique_lock<std::mutex> lock(mutex_);
      if (member->handler == nullptr) return;
      member->handler = nullptr;
      members_.erase(member->address);
      member->peers.clear();
      member->return_path.clear();
      left_.wait(lock, [&] { return member->running == 0; });
    }
    Refresh();
  }

  void SetPeer(const std::shared_ptr<Member>& member, NodeId id, const Endpoint& endpoint) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      auto [it, inserted] = member->peers.try_emplace(id);
      if (!inserted && SameAddress(it->second.endpoint, endpoint)) return;
      if (!it->second.way.empty()) ReportLoss(member, id, &it->second);
      it->second.endpoint = endpoint;
      it->second.loss_reported = false;
    }
    Refresh();
  }

  void ForgetPeer(const std::shared_ptr<Member>& member, NodeId id) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      member->peers.erase(id);
    }
    Refresh();
  }

  void SetLink(const std::string& from, const std::string& to, bool up) {
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (up) {
        cut_.erase({from, to});
      } else {
        cut_.insert({from, to});
      }
    }
    Refresh();
  }

  void Send(const std::shared_ptr<Member>& member, Message message) {
    const std::lock_guard<std::mutex> lock(mutex_);
    std::string target;
    if (member->handler == nullptr) {
      ++counters_.unreachable;
      return;
    }
    if (message.IsResponse()) {
      auto it = member->return_path.lower_bound({message.to.id, message.to.directory});
      if (it == member->return_path.end() || !it->first.Matches(message.to)) {
        ++counters_.unreachable;
        return;
      }
      target = it->second;
    } else {
      auto it = member->peers.find(message.to.id);
      if (it == member->peers.end() || it->second.way.empty()) {
        ++counters_.unreachable;
        return;
      }
      target = it->second.way;
    }
    const size_t bytes = SizeOf(message);
    size_t& in_flight = in_flight_[{member->address, target}];
    if (in_flight + bytes > limits::kPeerSendQueueBytesMax) {
      ++counters_.overflowed;
      return;
    }
    in_flight += bytes;
    ++counters_.sent;
    executor_->Post([self = shared_from_this(), from = member->address, target, bytes,
                     m = std::move(message)]() mutable { self->Deliver(from, target, bytes, std::move(m)); });
  }

  InProcessNetwork::Counters counters() const {
    const std::lock_guard<std::mutex> lock(mutex_);
    return counters_;
  }

 private:
  // The next four: with mutex_ held.
  bool IsCut(const std::string& from, const std::string& to) const { return cut_.contains({from, to}); }

  // Whether the connection that `member` opens to `peer` stands, as a real one's handshake would decide.
  bool CanConnect(const Member& member, NodeId id, const Peer& peer) const {
    if (member.handler == nullptr) return false;
    const std::string address = peer.endpoint.Address();
    auto it = members_.find(address);
    if (it == members_.end() || IsCut(member.address, address)) return false;
    if (EitherRefuses(member, *it->second)) return false;
    return transport::CheckIntroduction(it->second->identity, member.identity, id).ok();
  }

  // Where `peer` is reached: at its own address, or, when it moved, at any other one that `member` was given and at
  // which it introduces itself. Empty: nowhere.
  std::string WayTo(const Member& member, NodeId id, const Peer& peer) const {
    if (CanConnect(member, id, peer)) return peer.endpoint.Address();
    if (id < kNoNode) return "";
    for (const auto& [other, way] : member.peers) {
      std::string address = way.endpoint.Address();
      if (other != id && CanConnect(member, other, way) && members_.at(address)->identity.self.id == id) return address;
    }
    return "";
  }

  void ReportLoss(const std::shared_ptr<Member>& member, NodeId id, Peer* peer) {
    peer->way.clear();
    peer->loss_reported = true;
    PostReport(member, [id](PeerHandler* handler) { handler->OnPeerDisconnected(id); });
  }

  // A refusal lasts until one of the two restarts, because a peer's versions change only then.
  void Introduce(const std::shared_ptr<Member>& member, const std::shared_ptr<Member>& to) {
    PostReport(to, [this, to, who = member->identity, address = member->address](PeerHandler* handler) {
      if (handler->OnIntroduction({who.self, who.incarnation, who.quorate_version, who.host_version, address}).ok()) {
        return;
      }
      {
        const std::lock_guard<std::mutex> lock(mutex_);
        to->refused.insert(who.incarnation);
      }
      Refresh();
    });
  }

  // With mutex_ held. The introductions run before the report, and either may refuse.
  void ReportConnection(const std::shared_ptr<Member>& member, NodeId id, const std::shared_ptr<Member>& other) {
    PostReport(member, [this, member, id, other](PeerHandler* handler) {
      {
        const std::lock_guard<std::mutex> lock(mutex_);
        if (EitherRefuses(*member, *other)) return;
      }
      handler->OnPeerConnected(id);
    });
  }

  void Refresh() {
    const std::lock_guard<std::mutex> lock(mutex_);
    for (auto& [address, member] : members_) {
      for (auto& [id, peer] : member->peers) {
        std::string way = WayTo(*member, id, peer);
        if (way.empty()) {
          if (!peer.way.empty() || !peer.loss_reported) ReportLoss(member, id, &peer);
          continue;
        }
        if (std::exchange(peer.way, std::move(way)).empty()) {
          peer.loss_reported = false;
          Introduce(member, members_.at(peer.way));
          Introduce(members_.at(peer.way), member);
          ReportConnection(member, id, members_.at(peer.way));
        }
      }
    }
  }

  template <typename F>
  void PostReport(const std::shared_ptr<Member>& member, F report) {
    executor_->Post([self = shared_from_this(), member, report = std::move(report)] {
      PeerHandler* handler = self->Enter(member);
      if (handler == nullptr) return;
      report(handler);
      self->Leave(member);
    });
  }

  // Brackets a handler call, so that Stop can wait for it.
  PeerHandler* Enter(const std::shared_ptr<Member>& member) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (member->handler != nullptr) ++member->running;
    return member->handler;
  }
  void Leave(const std::shared_ptr<Member>& member) {
    const std::lock_guard<std::mutex> lock(mutex_);
    if (--member->running == 0) left_.notify_all();
  }

  void Deliver(const std::string& from, const std::string& target, size_t bytes, Message message) {
    std::shared_ptr<Member> member;
    PeerHandler* handler = nullptr;
    {
      const std::lock_guard<std::mutex> lock(mutex_);
      if (auto flight = in_flight_.find({from, target}); (flight->second -= bytes) == 0) in_flight_.erase(flight);
      auto it = members_.find(target);
      if (it == members_.end() || IsCut(from, target)) {
        ++counters_.lost;
        return;
      }
      member = it->second;
      if (const auto sender = members_.find(from);
          sender != members_.end() && EitherRefuses(*sender->second, *member)) {
        ++counters_.refused;
        return;
      }
      if (transport::CheckAddress(member->identity, message) != Refusal::kNone ||
          !transport::CheckFields(message).ok()) {
        ++counters_.refused;
        return;
      }
      if (!message.IsResponse()) member->return_path[message.from] = from;
      handler = member->handler;
      if (handler == nullptr) return;
      ++member->running;
    }
    handler->OnMessage(std::move(message));
    Leave(member);
  }

  Executor* const executor_;
  mutable std::mutex mutex_;      // guards all below, and what is in Member
  std::condition_variable left_;  // no call of some member's handler is under way any more
  std::map<std::string, std::shared_ptr<Member>> members_;
  std::set<std::pair<std::string, std::string>> cut_;
  // Bytes that wait on the executor, by way: what a socket's send queue is to a real network.
  std::map<std::pair<std::string, std::string>, size_t> in_flight_;
  InProcessNetwork::Counters counters_;
};

class InProcessTransport final : public Transport {
 public:
  InProcessTransport(std::shared_ptr<Net> net, const Endpoint& self)
      : net_(std::move(net)), member_(net_->AddMember(self)) {}
  ~InProcessTransport() override { net_->Stop(member_); }

  [[nodiscard]] bool carries_standing() const override { return true; }
  absl::Status Start(const TransportIdentity& identity, PeerHandler* handler) override {
    if (handler == nullptr) return NullArgument("the transport's handler");
    return net_->Start(member_, identity, handler);
  }
  void SetPeer(NodeId peer, const Endpoint& endpoint) override { net_->SetPeer(member_, peer, endpoint); }
  [[nodiscard]] bool carries_repairs() const override { return true; }
  void ForgetPeer(NodeId peer) override { net_->ForgetPeer(member_, peer); }
  void Send(Message message) override { net_->Send(member_, std::move(message)); }
  void Stop() override { net_->Stop(member_); }

 private:
  const std::shared_ptr<Net> net_;
  const std::shared_ptr<Member> member_;
};

class InProcessNetworkImpl final : public Recognizable<InProcessNetworkImpl, InProcessNetwork> {
 public:
  InProcessNetworkImpl(Executor* executor, Clock* clock)
      : net_(std::make_shared<Net>(executor)), calls_(std::make_shared<transport::InProcessCalls>(executor, clock)) {}
  std::unique_ptr<Transport> MakeTransport(const Endpoint& self) override {
    return std::make_unique<InProcessTransport>(net_, self);
  }
  std::unique_ptr<RpcServer> MakeRpcServer(const Endpoint& self) override {
    return transport::InProcessCalls::MakeServer(calls_, self);
  }
  std::unique_ptr<RpcClient> MakeRpcClient() override { return transport::InProcessCalls::MakeClient(calls_); }
  std::unique_ptr<RpcClient> MakeRpcClientAs(const std::string& principal) {
    return transport::InProcessCalls::MakeClient(calls_, principal);
  }
  void SetLink(const std::string& from_address, const std::string& to_address, bool up) override {
    if (from_address.empty()) {
      calls_->SetLink(to_address, up);
    } else {
      net_->SetLink(from_address, to_address, up);
    }
  }
  [[nodiscard]] Counters counters() const override { return net_->counters(); }

 private:
  const std::shared_ptr<Net> net_;
  const std::shared_ptr<transport::InProcessCalls> calls_;
};

}  // namespace

std::unique_ptr<InProcessNetwork> InProcessNetwork::Create(Executor* executor, Clock* clock) {
  if (executor == nullptr || clock == nullptr) return nullptr;
  return std::make_unique<InProcessNetworkImpl>(executor, clock);
}

std::unique_ptr<RpcClient> transport::MakeRpcClientAs(InProcessNetwork& network, const std::string& principal) {
  InProcessNetworkImpl* const own = InProcessNetworkImpl::Recognize(&network);
  return own == nullptr ? network.MakeRpcClient() : own->MakeRpcClientAs(principal);
}

}  // namespace quorate
