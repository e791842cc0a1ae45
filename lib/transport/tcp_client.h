// File: transport/tcp_client.h
//
// One outgoing connection that speaks quorate's own TCP protocol (tcp_frames.h). The client dials, does the TLS
// handshake, logs in, renews the login, and checks that the server is alive. It never reconnects.
//
// The User's callbacks run on the I/O thread. That thread must still exist whenever Start or Close is called.
#ifndef QUORATE_LIB_TRANSPORT_TCP_CLIENT_H_
#define QUORATE_LIB_TRANSPORT_TCP_CLIENT_H_

#include <memory>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "net/dial.h"
#include "net/frame_stream.h"
#include "quorate/types.h"
#include "security/sasl.h"
#include "transport/stream_openers.h"
#include "transport/tcp_frames.h"

namespace quorate::transport {

// A proxy for gRPC closes the connection or stays silent, just as a server does that is full or frozen. So the errors
// of both cases end with this.
inline constexpr absl::string_view kMaySpeakOnlyGrpc =
    "or speak only gRPC, as a proxy for gRPC does. In that case set use_grpc, or on a node "
    "quorate.peer.tcp.enable=false";

class TcpClient final : public net::FrameReceiver, public std::enable_shared_from_this<TcpClient> {
 public:
  struct Target {
    Endpoint endpoint = {};
    std::string address = {};  // the IP address to dial; if empty, all of the host's addresses are tried
    TcpPurpose purpose = TcpPurpose::kPeer;
    DialSecurity security = {};
  };
  enum class Cause : uint8_t {
    kBroken,    // the dial failed, the server timed out, or the connection broke
    kRejected,  // the server responded, but TLS or the login failed; an operator must fix the configuration
    kRefused,   // the server ended an accepted connection with an error; `why` is that error
  };
  class User {
   public:
    virtual void OnReady() = 0;
    // Return false for an unexpected frame; the connection then ends.
    virtual bool OnFrame(FrameType type, net::Frame body) = 0;
    // Runs once, as the last call. `why` has Reason::kUnreachable, unless the cause is kRefused. If OnReady hasn't run,
    // `why` has Outcome::kNotApplied.
    virtual void OnEnd(Cause cause, absl::Status why) = 0;
    virtual void OnFramePart(size_t /*bytes*/) {}  // as in net::FrameReceiver
    virtual void OnDrained() {}                    // likewise

   protected:
    ~User() = default;
  };

  // `user` must stay valid until its OnEnd has run.
  TcpClient(net::IoThread* thread, Target target, User* user)
      : thread_(thread), target_(std::move(target)), user_(user) {}

  // Call it once. `timeout` limits the total time for dialling, the TLS handshake and the login.
  void Start(absl::Duration timeout);
  // Any thread may call Close, even before Start.
  void Close(std::string why);
  // Valid after OnReady, on any thread.
  [[nodiscard]] net::FrameStream& stream() const { return *stream_; }
  // Call Pause inside OnFrame. No frame comes until Resume, which any thread may call before OnEnd.
  void Pause() { paused_ = true; }
  void Resume();
  // Whether the dial has succeeded, and the server hasn't sent a frame of this protocol. Only on the I/O thread.
  [[nodiscard]] bool is_unanswered() const { return stream_ != nullptr && !heard_; }

 private:
  bool OnFrame(net::Frame frame, net::BudgetShare share) override;
  void OnFramePart(size_t bytes) override;
  void OnDrained() override { user_->OnDrained(); }
  void OnClosed(absl::Status why) override;

  void Begin(absl::Duration timeout);
  void OnDialled(net::Dialled dialled);
  // Sends a kOpen frame, preceded by the bytes in `frame` (the preamble, or nothing).
  void SendOpen(WireFrame frame);
  bool Handle(FrameType type, net::Frame body);
  bool OnLoginToken(absl::string_view token);
  bool OnAccept(absl::string_view body);
  void OnRefusal(const absl::Status& why);
  void CheckLiveness();
  // Begins to close the connection. If called several times, OnEnd gets the first cause.
  void Fail(Cause cause, absl::Status why);
  void Fail(Cause cause, absl::string_view why);
  void End();

  net::IoThread* const thread_;
  const Target target_;
  User* const user_;
  std::shared_ptr<net::FrameStream> stream_;  // set when the dial succeeds, and never reset

  // Only the I/O thread uses these.
  std::shared_ptr<net::Dial> dial_;
  std::unique_ptr<security::SaslClient> login_;  // set during a login
  bool opening_ = false;                         // kOpen was sent, and kAccept hasn't arrived yet
  bool heard_ = false;                           // the server has shown that it speaks this protocol
  bool ready_ = false;
  bool paused_ = false;
  uint64_t received_bytes_ = 0;  // the stream's byte count at the last liveness check
  int silent_checks_ = 0;
  int checks_since_ping_ = 0;
  Executor::TimerId timer_ = Executor::kNoTimer;  // the connect timeout; once ready_, the next liveness check
  Executor::TimerId login_timer_ = Executor::kNoTimer;
  Cause cause_ = Cause::kBroken;
  absl::Status why_;  // why the connection is closing; OK while it is open
};

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_TCP_CLIENT_H_
