#include "cluster/server/server.h"

#include <unistd.h>

#include <algorithm>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "base/metrics_builder.h"
#include "base/mutex.h"
#include "cluster/server/connection.h"
#include "config/security_keys.h"
#include "net/descriptor_budget.h"
#include "net/monotonic.h"
#include "net/sockets.h"
#include "quorate/system.h"
#include "security/principal.h"
#include "wire/frame.h"

namespace quorate::kafka {
namespace {

// Counts the connections of Kafka clients against max.connections and max.connections.per.ip.
//
// Not thread-safe: the server uses it only under its mutex.
class ConnectionQuota {
 public:
  ConnectionQuota(int total_max, int per_address_max) { SetLimits(total_max, per_address_max); }

  void SetLimits(int total_max, int per_address_max) {
    total_max_ = net::CapByDescriptors(total_max);
    per_address_max_ = per_address_max > 0 ? per_address_max : std::max(1, total_max_ / 2);
  }

  [[nodiscard]] bool HasRoom(const std::string& address) const {
    const auto found = per_address_.find(address);
    return total_ < total_max_ && (found == per_address_.end() || found->second < per_address_max_);
  }
  // Returns false, and counts nothing, if a limit is reached.
  bool Acquire(const std::string& address) {
    if (!HasRoom(address)) return false;
    ++total_;
    ++per_address_[address];
    return true;
  }
  void Release(const std::string& address) {
    --total_;
    if (--per_address_[address] == 0) per_address_.erase(address);
  }

  [[nodiscard]] int total() const { return total_; }
  [[nodiscard]] int total_max() const { return total_max_; }
  [[nodiscard]] int per_address_max() const { return per_address_max_; }

 private:
  int total_max_ = 0;
  int per_address_max_ = 0;
  int total_ = 0;
  std::map<std::string, int> per_address_;
};

class ServerImpl final : public Server, public std::enable_shared_from_this<ServerImpl> {
 public:
  ServerImpl(net::IoThreads* threads, ApiTable table, ServerOptions options)
      : threads_(threads),
        state_(std::make_shared<ServerState>(std::move(table), std::move(options))),
        clients_(state_->options.connections_max, state_->options.connections_per_address_max),
        limits_{state_->options.connections_max, state_->options.connections_per_address_max,
                state_->options.listener_connections_max},
        listening_(!state_->options.waits_for_open),
        open_(!state_->options.waits_for_open) {}
  ~ServerImpl() override { Stop(absl::ZeroDuration()); }

  std::shared_ptr<net::ConnectionHandler> Listener(std::string name, Listeners kind) override;
  absl::Status Listen() override;
  void Open() override;
  void SetLimits(ConnectionLimits limits) override;
  void Stop(absl::Duration grace) override;
  Counters counters() const override;
  void CollectMetrics(MetricsBuilder* out) const override;

  void Take(net::AcceptedConnection accepted, const std::string& listener, Listeners kind);
  std::optional<absl::Duration> AdmitSilent(const std::string& address, const std::string& listener);
  void ReleaseSilent(const std::string& address);
  net::ConnectionCaps ClientCaps(const std::string& listener) const;
  absl::Status ListenWhenReady(std::function<absl::Status()> listen);

 private:
  // A connection's Slot says which connection limit it counts against. The server learns whether the peer is a client
  // or another node only from the first request or the login.
  // - kClient: a client's connection. A new connection normally starts in this slot.
  // - kCluster: a connection from another node of the cluster.
  // - kUnidentified: a new connection that arrived while the client limit was reached. It stays open, because the peer
  //   may be a node. If the peer turns out to be a client and the limit is still reached, the connection is refused.
  // - kSpare: one of a few connections of quorate's commands beyond the client limit, so that a health check can name
  // it.
  // - kNone: the connection was refused and is closing.
  enum class Slot : uint8_t { kNone, kClient, kCluster, kUnidentified, kSpare };
  static constexpr int kSpareConnectionsMax = 8;
  struct Entry {
    std::shared_ptr<Connection> connection;
    std::string peer;
    std::string address;
    std::string listener;
    Slot slot = Slot::kNone;
  };

  [[nodiscard]] bool IsBroker(absl::string_view client_id) const;
  // Returns the slot that the connection has from now on.
  Slot Identify(Connection* connection, bool of_cluster, bool is_admin);
  // Returns the key of the limit that leaves no room for such a client, or an empty string.
  std::string ReachedLimitLocked(const std::string& listener, const std::string& address) QUORATE_REQUIRES(mutex_);
  bool AcquireClientSlotLocked(const Entry& entry) QUORATE_REQUIRES(mutex_);
  void ReleaseSlotLocked(Entry* entry) QUORATE_REQUIRES(mutex_);
  void Forget(Connection* connection);
  void CountRefusalLocked(const Entry& entry) QUORATE_REQUIRES(mutex_);

  net::IoThreads* const threads_;
  const std::shared_ptr<ServerState> state_;
  const net::DescriptorBudget descriptors_ = net::DescriptorBudget::OfProcess();

  mutable Mutex mutex_;
  std::map<Connection*, Entry> connections_ QUORATE_GUARDED_BY(mutex_);
  ConnectionQuota clients_ QUORATE_GUARDED_BY(mutex_);
  ConnectionLimits limits_ QUORATE_GUARDED_BY(mutex_);
  std::map<std::string, int> clients_by_listener_ QUORATE_GUARDED_BY(mutex_);
  int cluster_connections_ QUORATE_GUARDED_BY(mutex_) = 0;
  int spare_connections_ QUORATE_GUARDED_BY(mutex_) = 0;
  std::list<Connection*> unidentified_ QUORATE_GUARDED_BY(mutex_);                   // oldest first
  std::vector<std::function<absl::Status()>> to_listen_ QUORATE_GUARDED_BY(mutex_);  // ports that wait for Listen
  bool listening_ QUORATE_GUARDED_BY(mutex_);
  struct Waiting {
    net::AcceptedConnection accepted;
    std::string listener;
    Listeners kind;
  };
  std::deque<Waiting> waiting_ QUORATE_GUARDED_BY(mutex_);  // connections that wait for Open, oldest first
  bool open_ QUORATE_GUARDED_BY(mutex_);
  uint64_t taken_ QUORATE_GUARDED_BY(mutex_) = 0;
  uint64_t refused_ QUORATE_GUARDED_BY(mutex_) = 0;
  bool stopping_ QUORATE_GUARDED_BY(mutex_) = false;
  CondVar closed_;  // signalled when a connection is removed
};

// Accepts the connections of one port. A Port may outlive the server, and then closes every new connection.
class Port final : public net::ConnectionHandler {
 public:
  Port(std::weak_ptr<ServerImpl> server, std::string name, Listeners kind)
      : server_(std::move(server)), name_(std::move(name)), kind_(kind) {}

  void OnConnection(net::AcceptedConnection connection) override {
    if (const std::shared_ptr<ServerImpl> server = server_.lock()) {
      server->Take(std::move(connection), name_, kind_);
    } else {
      ::close(connection.fd);
    }
  }
  std::optional<absl::Duration> AdmitSilent(const std::string& address) override {
    const std::shared_ptr<ServerImpl> server = server_.lock();
    return server == nullptr ? std::nullopt : server->AdmitSilent(address, name_);
  }
  void ReleaseSilent(const std::string& address) override {
    if (const std::shared_ptr<ServerImpl> server = server_.lock()) server->ReleaseSilent(address);
  }
  // A limit that is meant for clients must not cut off the quorum.
  net::ConnectionCaps ClientCaps() override {
    const std::shared_ptr<ServerImpl> server = server_.lock();
    return server == nullptr || kind_ != kBrokerListeners ? net::ConnectionCaps() : server->ClientCaps(name_);
  }
  absl::Status ListenWhenReady(std::function<absl::Status()> listen) override {
    const std::shared_ptr<ServerImpl> server = server_.lock();
    return server == nullptr || kind_ != kBrokerListeners ? listen() : server->ListenWhenReady(std::move(listen));
  }

 private:
  const std::weak_ptr<ServerImpl> server_;
  const std::string name_;
  const Listeners kind_;
};

std::shared_ptr<net::ConnectionHandler> ServerImpl::Listener(std::string name, Listeners kind) {
  return std::make_shared<Port>(weak_from_this(), std::move(name), kind);
}

std::optional<absl::Duration> ServerImpl::AdmitSilent(const std::string& address, const std::string& listener) {
  const MutexLock lock(mutex_);
  if (!clients_.Acquire(address)) return std::nullopt;
  const auto& options = state_->options;
  // Return how long the connection may wait before it sends its first bytes. On a SASL listener, the client must also
  // log in before the login timeout, so the shorter of the two timeouts applies.
  return options.accounts.contains(listener) ? std::min(options.idle_max, options.login_timeout) : options.idle_max;
}

void ServerImpl::ReleaseSilent(const std::string& address) {
  const MutexLock lock(mutex_);
  clients_.Release(address);
}

absl::Status ServerImpl::ListenWhenReady(std::function<absl::Status()> listen) {
  {
    const MutexLock lock(mutex_);
    if (!listening_) {
      to_listen_.push_back(std::move(listen));
      return absl::OkStatus();
    }
  }
  return listen();
}

absl::Status ServerImpl::Listen() {
  // Hold the lock throughout, so that a concurrent call of Listen doesn't return before the ports are listening.
  const MutexLock lock(mutex_);
  listening_ = true;
  absl::Status status;
  for (const auto& listen : std::exchange(to_listen_, {})) status.Update(listen());
  return status;
}

void ServerImpl::Open() {
  std::deque<Waiting> waiting;
  {
    const MutexLock lock(mutex_);
    open_ = true;
    waiting.swap(waiting_);
  }
  for (Waiting& next : waiting) Take(std::move(next.accepted), next.listener, next.kind);
}

void ServerImpl::SetLimits(ConnectionLimits limits) {
  const MutexLock lock(mutex_);
  clients_.SetLimits(limits.connections_max, limits.connections_per_address_max);
  limits_ = std::move(limits);
}

net::ConnectionCaps ServerImpl::ClientCaps(const std::string& listener) const {
  const MutexLock lock(mutex_);
  net::ConnectionCaps caps{.total = limits_.connections_max};
  if (limits_.connections_per_address_max > 0) caps.per_address = limits_.connections_per_address_max;
  if (const auto own = limits_.listener_connections_max.find(listener); own != limits_.listener_connections_max.end())
    caps.total = std::min(caps.total, own->second);
  return caps;
}

void ServerImpl::Take(net::AcceptedConnection accepted, const std::string& listener, Listeners kind) {
  {
    const MutexLock lock(mutex_);
    if (!open_ && !stopping_ && kind == kBrokerListeners) {
      waiting_.push_back({std::move(accepted), listener, kind});
      // If too many connections wait, close the oldest. Its client is the most likely to have given up already.
      if (static_cast<int>(waiting_.size()) > clients_.total_max()) {
        ::close(waiting_.front().accepted.fd);
        waiting_.pop_front();
        ++refused_;
      }
      return;
    }
  }
  const std::string address(security::HostOf(accepted.peer));
  net::IoThread* const thread = threads_->Next();
  const auto connection = std::make_shared<Connection>(
      state_, Connection::Where{listener, kind, accepted.peer, accepted.principal, accepted.is_restricted}, thread);
  const std::optional<absl::Duration> delay =
      state_->options.admit == nullptr ? absl::ZeroDuration() : state_->options.admit(listener, accepted.peer);
  if (!delay.has_value() && state_->throttle.Allow("rate " + address, net::MonotonicNow())) {
    state_->options.log_sink->Write(
        LogLevel::kWarning, "kafka",
        absl::StrCat("event=connection_refused peer=", accepted.peer, " reason=connection_creation_rate"));
  }
  const MutexLock lock(mutex_);
  if (!delay.has_value()) ++refused_;
  if (stopping_ || !delay.has_value()) {
    ::close(accepted.fd);
    return;
  }
  if (*delay > absl::ZeroDuration()) connection->Mute(*delay);
  Entry& entry = connections_[connection.get()] = {connection, accepted.peer, address, listener, Slot::kClient};
  if (AcquireClientSlotLocked(entry)) {
    ++taken_;
  } else {
    entry.slot = Slot::kUnidentified;
    unidentified_.push_back(connection.get());
  }
  // If there are too many unidentified connections, close the oldest. Clients that never finish their first request
  // could otherwise fill all the unidentified slots, and keep a follower from connecting.
  if (static_cast<int>(unidentified_.size()) > descriptors_.unidentified_connections()) {
    Entry& oldest = connections_.at(unidentified_.front());
    ReleaseSlotLocked(&oldest);
    CountRefusalLocked(oldest);
    oldest.connection->CloseNow();
  }
  net::FrameStreamOptions options;
  options.frame_bytes_max = state_->options.request_bytes_max;
  if (state_->options.accounts.contains(listener)) {
    options.frame_bytes_max = std::min(options.frame_bytes_max, state_->options.login_frame_bytes_max);
  }
  options.idle_max = state_->options.idle_max;
  options.frame_period = state_->options.frame_period;
  options.waits_for_output = true;
  options.budget = &state_->budget;
  options.stall_timeout = state_->options.stall_timeout;
  std::shared_ptr<net::FrameStream> stream = net::FrameStream::Make(thread, std::move(accepted), options);
  // The callbacks may capture `this`, because the server lives until all its connections are closed.
  Connection::Events events;
  events.on_identified = [this, raw = connection.get(), stream = stream.get(), kind](const std::string& client_id,
                                                                                     bool may_be_node) {
    const bool is_broker = may_be_node && IsBroker(client_id);
    const Slot slot =
        Identify(raw, is_broker || (may_be_node && kind == kControllerListeners), client_id == wire::kAdminClientId);
    // When unsent responses use too much memory, the response budget closes connections. Followers are exempt from the
    // budget, so that slow consumers can't cause a follower's connection to close. The exemption is safe, because a
    // follower's fetch size already limits its responses.
    if (is_broker && slot == Slot::kCluster) {
      raw->UseBrokerBudget();
    } else {
      stream->SetResponseBudget(state_->options.response_budget);
    }
    return slot != Slot::kNone;
  };
  events.on_closed = [this, raw = connection.get()] { Forget(raw); };
  connection->Start(std::move(stream), std::move(events));
}

bool ServerImpl::IsBroker(absl::string_view client_id) const {
  int32_t id = 0;
  if (!absl::ConsumePrefix(&client_id, kBrokerClientId) || !absl::SimpleAtoi(client_id, &id)) return false;
  const MetadataImagePtr image = state_->options.facts.image == nullptr ? nullptr : state_->options.facts.image();
  return image != nullptr && image->FindBroker(NodeId(id)) != nullptr;
}

ServerImpl::Slot ServerImpl::Identify(Connection* connection, bool of_cluster, bool is_admin) {
  const MutexLock lock(mutex_);
  Entry& entry = connections_.at(connection);
  const Slot before = entry.slot;
  if (before == Slot::kNone) return before;
  if (of_cluster && cluster_connections_ < descriptors_.cluster_connections()) {
    ReleaseSlotLocked(&entry);
    ++cluster_connections_;
    entry.slot = Slot::kCluster;
  } else if (before == Slot::kUnidentified) {
    ReleaseSlotLocked(&entry);
    if (AcquireClientSlotLocked(entry)) {
      entry.slot = Slot::kClient;
    } else if (is_admin && spare_connections_ < kSpareConnectionsMax) {
      ++spare_connections_;
      entry.slot = Slot::kSpare;
    }
  }
  if (entry.slot == Slot::kNone) {
    CountRefusalLocked(entry);
  } else if (before == Slot::kUnidentified) {
    ++taken_;
  }
  return entry.slot;
}

std::string ServerImpl::ReachedLimitLocked(const std::string& listener, const std::string& address) {
  const auto limit = limits_.listener_connections_max.find(listener);
  if (limit != limits_.listener_connections_max.end() && clients_by_listener_[listener] >= limit->second)
    return config::ListenerKey(listener, "max.connections");
  if (clients_.HasRoom(address)) return "";
  return clients_.total() >= clients_.total_max() ? "max.connections" : "max.connections.per.ip";
}

bool ServerImpl::AcquireClientSlotLocked(const Entry& entry) {
  if (!ReachedLimitLocked(entry.listener, entry.address).empty() || !clients_.Acquire(entry.address)) return false;
  ++clients_by_listener_[entry.listener];
  return true;
}

void ServerImpl::ReleaseSlotLocked(Entry* entry) {
  switch (std::exchange(entry->slot, Slot::kNone)) {
    case Slot::kClient:
      --clients_by_listener_[entry->listener];
      return clients_.Release(entry->address);
    case Slot::kCluster:
      --cluster_connections_;
      return;
    case Slot::kSpare:
      --spare_connections_;
      return;
    case Slot::kUnidentified:
      unidentified_.remove(entry->connection.get());
      return;
    case Slot::kNone:
      return;
  }
}

void ServerImpl::CountRefusalLocked(const Entry& entry) {
  ++refused_;
  if (const std::string key = ReachedLimitLocked(entry.listener, entry.address); !key.empty()) {
    state_->options.problems->Note(
        state_->options.clock->Now(),
        LimitProblem(
            absl::StrCat("connections from ", entry.address), key,
            "Close connections, or raise that limit with quorate configs. Clients get at most half of ulimit -n"),
        key, [weak = weak_from_this(), listener = entry.listener, address = entry.address] {
          const std::shared_ptr<ServerImpl> self = weak.lock();
          if (self == nullptr) return false;
          const MutexLock lock(self->mutex_);
          return !self->ReachedLimitLocked(listener, address).empty();
        });
  }
  LogSink& sink = *state_->options.log_sink;
  if (!sink.Enabled(LogLevel::kWarning) || !state_->throttle.Allow("full " + entry.address, net::MonotonicNow()))
    return;
  sink.Write(LogLevel::kWarning, "kafka",
             absl::StrCat("event=connection_refused peer=", entry.peer,
                          " reason=too_many_connections total=", clients_.total(), " limit=", clients_.total_max(),
                          " per_address_limit=", clients_.per_address_max(), " listener=", entry.listener,
                          " on_listener=", clients_by_listener_[entry.listener]));
}

void ServerImpl::Forget(Connection* connection) {
  std::shared_ptr<Connection> last;  // declared before `lock`, so that the connection is destroyed after the unlock
  const MutexLock lock(mutex_);
  const auto found = connections_.find(connection);
  ReleaseSlotLocked(&found->second);
  last = std::move(found->second.connection);
  connections_.erase(found);
  closed_.NotifyAll();
}

void ServerImpl::Stop(absl::Duration grace) {
  const MutexLock lock(mutex_);
  stopping_ = true;
  for (const Waiting& waiting : std::exchange(waiting_, {})) ::close(waiting.accepted.fd);
  for (const auto& [connection, entry] : connections_) connection->Finish();
  const Instant end = net::MonotonicNow() + std::clamp(grace, absl::ZeroDuration(), absl::Hours(1));
  while (!connections_.empty() && net::MonotonicNow() < end) closed_.WaitFor(mutex_, end - net::MonotonicNow());
  for (const auto& [connection, entry] : connections_) connection->CloseNow();
  while (!connections_.empty()) closed_.Wait(mutex_);
}

void ServerImpl::CollectMetrics(MetricsBuilder* out) const {
  const Counters now = counters();
  out->Gauge("quorate_connections", now.live);
  out->Counter("quorate_connections_refused_total", now.refused_connections);
  out->Counter("quorate_requests_refused_total", now.refused_requests);
  out->Counter("quorate_logins_total", state_->logins.load());
  out->Counter("quorate_logins_failed_total", state_->failed_logins.load());
  state_->metrics.Collect(out);
}

Server::Counters ServerImpl::counters() const {
  const MutexLock lock(mutex_);
  return {taken_, refused_, state_->requests, state_->refused_requests, static_cast<int64_t>(connections_.size())};
}

}  // namespace

std::shared_ptr<Server> Server::Make(net::IoThreads* threads, ApiTable table, ServerOptions options) {
  if (options.log_sink == nullptr) options.log_sink = NullLogSink();
  if (options.clock == nullptr) options.clock = SystemClock();
  return std::make_shared<ServerImpl>(threads, std::move(table), std::move(options));
}

}  // namespace quorate::kafka
