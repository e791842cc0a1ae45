// File: transport/tcp_listener.h
//
// Helpers that build listeners and transports from the public options. Both the gRPC code and the TCP-only code use
// these helpers.
#ifndef QUORATE_LIB_TRANSPORT_TCP_LISTENER_H_
#define QUORATE_LIB_TRANSPORT_TCP_LISTENER_H_

#include <memory>
#include <optional>

#include "absl/status/statusor.h"
#include "net/accept_loop.h"
#include "quorate/tls.h"
#include "quorate/transport_adapters.h"
#include "transport/stream_openers.h"
#include "transport/tcp_server.h"

namespace quorate::transport {

// Every listener is one of these, because only this class can construct the public ones. One from TcpListener::Create
// is never handed out as a GrpcListener.
class OwnListener : public GrpcListener {
 public:
  static OwnListener& Of(TcpListener& listener) { return static_cast<OwnListener&>(listener); }

  // Connections that begin as Kafka's protocol go to `handler`. Call it before Start.
  virtual void ServeKafka(std::shared_ptr<net::ConnectionHandler> handler) = 0;
  virtual net::AcceptLoop& accept_loop() = 0;
  virtual TcpServer& tcp_server() = 0;
};

inline TcpServer& ServerOf(TcpListener& listener) { return OwnListener::Of(listener).tcp_server(); }

// Returns the options for an accept loop that feeds `server`. The loop's on_tick must call the server's Tick.
absl::StatusOr<net::AcceptLoopOptions> PortOptions(const TcpListenerOptions& options, TcpServer* server);
TcpListener::Counters CountersOf(const net::AcceptLoop& loop);

// `listener` may be null in the next three functions. PartsOf leaves the result's `opener` for the caller to set.
PeerTransportParts PartsOf(HubOptions options, TcpListener* listener);
// Returns the TLS context for outgoing connections. If `tls` isn't set, returns the listener's context, so that a node
// that accepts connections over TLS also dials over TLS.
std::shared_ptr<net::TlsContext> OutgoingTls(const std::optional<TlsOptions>& tls, TcpListener* listener,
                                             std::shared_ptr<LogSink> log_sink);
// Returns a function that supplies the security settings for dialling an endpoint. Every endpoint gets the same TLS
// context, which comes from OutgoingTls. If the TLS options fail to load, the error is stored in `parts`, and the
// transport's Start returns that error.
SecurityOf DialWith(const std::optional<TlsOptions>& tls, TcpListener* listener, PeerTransportParts* parts);

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_LISTENER_H_
