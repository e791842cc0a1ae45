// The listener behind GrpcListener: one grpc::Server fed by a net::AcceptLoop. A generic service takes all calls.
// Methods that somebody handles become UnaryCalls; the peer stream goes through a door to
// the transport that it asks for, streams of bytes to their handlers, the rest is UNIMPLEMENTED. Methods are
// bytes in, bytes out: what a typed gRPC stub of the same name sends and expects, without protobuf in this room.
//
// The grpc::Server starts with the first connection that speaks HTTP/2. So a process whose peers and clients all speak
// the TCP protocol has none of gRPC's threads, and none of its faults in a shortage (grpc_start.h).
//
// Only the gRPC adapter's own files include this.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_LISTENER_H_
#define QUORATE_LIB_TRANSPORT_GRPC_LISTENER_H_

#include <grpcpp/generic/async_generic_service.h>
#include <grpcpp/server.h>
#include <grpcpp/server_builder.h>

#include <atomic>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "net/accept_loop.h"
#include "quorate/environment.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"
#include "transport/byte_stream.h"
#include "transport/grpc_relays.h"
#include "transport/grpc_start.h"
#include "transport/peer_door.h"
#include "transport/tcp_listener.h"
#include "transport/tcp_server.h"

namespace quorate::transport {

// ---- Unary call -----------------------------------------------------------------------------------------------------
//
// One served call with one request and one answer, as a gRPC reactor. It is a stream of one message each way, because
// only generated code may register a unary method.
//
// Whoever is first ends it: the handler's reply, the caller going away, the deadline that the server sets, or a
// handler that drops its reply without calling it. The others find the call claimed and do nothing. So a reply may
// come at any time from any thread, and a handler that never answers can't keep the server from stopping.
//
// gRPC ends a call whose client set a deadline. One whose client set none, or one beyond our cap, is watched
// (CallWatch) and ended at the cap.
//
// Only the gRPC adapter's own files include this.

class UnaryCall;

// The right to end a call. Outlives it.
class CallClaim {
 public:
  explicit CallClaim(UnaryCall* call) : call_(call) {}
  // Ends the call, if nobody did.
  void Complete(absl::StatusOr<std::string> result);
  // For the call itself: true for the first who asks.
  bool Take();
  [[nodiscard]] bool taken() const;

 private:
  mutable std::mutex mutex_;
  UnaryCall* call_;  // guarded by mutex_
};

// Calls that must be ended by us when their time is over. Thread-safe; bounded by the number of calls.
class CallWatch {
 public:
  void Add(std::shared_ptr<CallClaim> call, Instant deadline);
  void EndOverdue(Instant now);

 private:
  struct Entry {
    std::shared_ptr<CallClaim> call;
    Instant deadline;
  };
  std::mutex mutex_;
  std::vector<Entry> entries_;  // guarded by mutex_
};

class UnaryCall final : public grpc::ServerGenericBidiReactor {
 public:
  // Deletes itself. `method` and `handler` live as long as the server. `watch` gets the call if it needs watching.
  UnaryCall(grpc::CallbackServerContext* context, absl::string_view method, RpcHandler* handler, GrpcCaller caller,
            absl::Duration timeout_max, CallWatch* watch, const CallGate* gate);

 private:
  friend class CallClaim;
  void OnReadDone(bool ok) override;
  void OnCancel() override;
  void OnDone() override { delete this; }
  // After the claim was taken.
  void End(absl::StatusOr<std::string> result);

  grpc::CallbackServerContext* const context_;
  const absl::string_view method_;
  RpcHandler* const handler_;
  const CallGate* const gate_;
  GrpcCaller caller_;
  grpc::ByteBuffer request_;
  grpc::ByteBuffer response_;
  absl::Duration timeout_;
  const std::shared_ptr<CallClaim> claim_;
};

// A call that is refused before it begins.
class RefusedCall final : public grpc::ServerGenericBidiReactor {
 public:
  RefusedCall(grpc::GenericCallbackServerContext* context, const absl::Status& status);

 private:
  void OnDone() override { delete this; }
};

// ---- Listener -------------------------------------------------------------------------------------------------------

class GrpcListenerImpl final : public OwnListener, private grpc::CallbackGenericService {
 public:
  explicit GrpcListenerImpl(GrpcListenerOptions options);
  ~GrpcListenerImpl() override;

  absl::Status Bind();
  void Handle(std::string method, RpcHandler handler) override;
  absl::Status Start() override;
  [[nodiscard]] uint16_t port() const override { return loop_->port(); }
  void Stop(absl::Duration grace) override;
  [[nodiscard]] Counters counters() const override;
  void ServeKafka(std::shared_ptr<net::ConnectionHandler> handler) override;
  net::AcceptLoop& accept_loop() override { return *loop_; }
  TcpServer& tcp_server() override { return tcp_; }

 private:
  grpc::ServerGenericBidiReactor* CreateReactor(grpc::GenericCallbackServerContext* context) override;
  void Configure(grpc::ServerBuilder* builder);
  absl::Status StartServer();
  void HandOver(net::AcceptedConnection connection);
  // An error if the listener stops, or if the call's connection has closed and its principal is no longer known.
  absl::StatusOr<GrpcCaller> CallerOf(const grpc::ServerContextBase& context) const;

  GrpcListenerOptions options_;
  std::unique_ptr<net::AcceptLoop> loop_;
  // Immutable after Start; calls hold views into the keys.
  absl::flat_hash_map<std::string, std::unique_ptr<RpcHandler>> handlers_;
  TcpServer tcp_{options_};
  const std::shared_ptr<PeerDoor> door_ = tcp_.door();
  // If false, gRPC reads the sockets itself. One in an overflow slot still gets a relay, through which it can be
  // closed.
  const bool relays_all_ = options_.tls.has_value() || options_.limit_http2_headers;
  std::unique_ptr<GrpcRelays> relays_;
  std::atomic<uint64_t> refused_relays_ = 0;
  std::unique_ptr<grpc::experimental::ExternalConnectionAcceptor> acceptor_;
  std::unique_ptr<grpc::Server> server_;  // the accept thread sets it
  std::optional<GrpcInUse> in_use_;
  net::LogThrottle throttle_{absl::Seconds(10)};
  CallWatch watch_;

  std::mutex mutex_;  // guards the three below
  bool started_ = false;
  bool stopping_ = false;
  bool stopped_ = false;
  std::condition_variable stop_ended_;  // stopped_ was set
  std::atomic<bool> refusing_{false};
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_LISTENER_H_
