// File: transport/tcp_negotiation.h
//
// Opens a TcpClient, and finds out whether its server needs another protocol instead.
//
// A server that lacks the protocol, or the connection's purpose, closes the connection without a word. A proxy for gRPC
// may also refuse the TLS handshake, or leave the preamble unanswered. But a server that is full, stopping or frozen
// does the same, and that is no reason to start gRPC. So a server counts as declining only if it responds to HTTP/2's
// preface, and after that still doesn't respond to the preamble. The probe for HTTP/2 uses no gRPC.
//
// The User's callbacks run on the I/O thread, as those of a TcpClient do.
#ifndef QUORATE_LIB_TRANSPORT_TCP_NEGOTIATION_H_
#define QUORATE_LIB_TRANSPORT_TCP_NEGOTIATION_H_

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "transport/tcp_client.h"

namespace quorate::transport {

class TcpNegotiation final : private TcpClient::User, public std::enable_shared_from_this<TcpNegotiation> {
 public:
  // `user` gets Cause::kDeclined only if `may_fall_back` is true. It must stay valid until its OnEnd has run.
  TcpNegotiation(net::IoThread* thread, TcpClient::Target target, bool may_fall_back, TcpClient::User* user)
      : thread_(thread), target_(std::move(target)), may_fall_back_(may_fall_back), user_(user) {}

  // Call both on the I/O thread, and Start first. `timeout` covers all connections.
  void Start(absl::Duration timeout);
  void Close(const std::string& why);
  // Valid after OnReady, on any thread.
  [[nodiscard]] TcpClient& client() const { return *client_; }

 private:
  enum class Http2 : uint8_t { kUnknown, kProbing, kServed, kNotServed };
  struct Failure {
    TcpClient::Cause cause;
    absl::Status why;
  };

  void OnPreambleSent() override;
  void OnReady() override;
  bool OnFrame(FrameType type, net::Frame body) override { return user_->OnFrame(type, std::move(body)); }
  void OnDrained() override { user_->OnDrained(); }
  void OnEnd(TcpClient::Cause cause, absl::Status why) override;

  void Connect();
  void Probe();
  void OnProbed(bool is_served);
  void AwaitPreamble();
  void StopWaiting();
  void End(Failure failure);

  net::IoThread* const thread_;
  const TcpClient::Target target_;
  const bool may_fall_back_;
  TcpClient::User* const user_;

  Instant deadline_;
  absl::Duration patience_;
  std::shared_ptr<TcpClient> client_;
  std::shared_ptr<net::Dial> probe_;
  Http2 http2_ = Http2::kUnknown;
  std::optional<Failure> failure_;  // of the first connection, while the probe is under way
  bool is_settled_ = false;         // the connection is ready, or was closed by its user
  Executor::TimerId timer_ = Executor::kNoTimer;
};

// The addresses whose servers have declined. One is forgotten after a minute without use. Not thread-safe.
class DecliningServers {
 public:
  void Add(const Endpoint& server);
  // Counts as a use.
  bool Contains(const Endpoint& server);
  // Call it when the other protocol can't reach the server, which may be restarting for an upgrade.
  void Remove(const Endpoint& server) { until_.erase(server.Address()); }

 private:
  std::map<std::string, Instant> until_;
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_NEGOTIATION_H_
