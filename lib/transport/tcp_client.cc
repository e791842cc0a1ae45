#include "transport/tcp_client.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "base/utf8.h"
#include "net/monotonic.h"
#include "quorate/status.h"
#include "security/oauth_bearer.h"

namespace quorate::transport {
namespace {

// The client pings when the server has been silent for 1 to 2 s, and closes the connection after 2 more seconds of
// silence. The client counts liveness checks instead of measuring elapsed time. If the client measured elapsed time, it
// would mistake a pause of its own process for a silent server.
constexpr absl::Duration kLivenessInterval = absl::Seconds(1);
constexpr int kSilentChecksUntilPing = 1;
constexpr int kSilentChecksUntilClose = 3;
// The server closes a connection whose client stays silent. So the client pings at least once in this many checks, even
// if it is receiving data the whole time.
constexpr int kChecksBetweenPingsMax = 5;
constexpr absl::Duration kReloginAfterMin = absl::Milliseconds(100);

}  // namespace

void TcpClient::Start(absl::Duration timeout) {
  thread_->Post([self = shared_from_this(), timeout] { self->Begin(timeout); });
}

void TcpClient::Close(std::string why) {
  thread_->Post([self = shared_from_this(), why = std::move(why)] { self->Fail(Cause::kBroken, why); });
}

void TcpClient::Resume() {
  thread_->Post([self = shared_from_this()] {
    self->paused_ = false;
    self->stream_->Resume();
  });
}

void TcpClient::Begin(absl::Duration timeout) {
  if (!why_.ok()) return End();
  timer_ = thread_->PostAt(net::MonotonicNow() + timeout, [self = shared_from_this()] {
    std::string why = "no response within the connect timeout";
    if (self->is_unanswered()) absl::StrAppend(&why, ": the server may be frozen, ", kMaySpeakOnlyGrpc);
    self->Fail(Cause::kBroken, why);
  });
  Endpoint to = target_.endpoint;
  if (!target_.address.empty()) to.host = target_.address;
  net::DialOptions options;
  options.timeout = timeout;
  options.tls = target_.security.tls;
  options.server_name = target_.endpoint.host;
  dial_ = net::Dial::Start(thread_, to, std::move(options),
                           [self = shared_from_this()](net::Dialled dialled) { self->OnDialled(std::move(dialled)); });
}

void TcpClient::OnDialled(net::Dialled dialled) {
  dial_ = nullptr;
  if (!dialled.status.ok()) {
    // A proxy for gRPC sends this alert to a client that doesn't offer HTTP/2.
    if (absl::StrContains(dialled.status.message(), "no application protocol")) {
      dialled.status = MakeError(
          Reason::kUnreachable, Outcome::kNotApplied,
          absl::StrCat(dialled.status.message(), ": the server may belong to another service, ", kMaySpeakOnlyGrpc));
    }
    Fail(dialled.tls_failed ? Cause::kRejected : Cause::kBroken, dialled.status);
    return End();
  }
  if (!why_.ok()) {
    ::close(dialled.connection.fd);
    return End();
  }
  // Raft tolerates late messages, and a leader's last message, its resignation, should still arrive.
  const bool resets = target_.purpose != TcpPurpose::kPeer;
  stream_ = net::FrameStream::Make(thread_, std::move(dialled.connection),
                                   {.frame_bytes_max = kEarlyFrameBytesMax, .resets_if_abandoned = resets});
  stream_->Start(shared_from_this(), "");
  SendOpen(Preamble(target_.purpose));
}

// ---- The login -------------------------------------------------------------------------------------

void TcpClient::SendOpen(WireFrame frame) {
  OpenBody open;
  absl::StatusOr<std::string> token = std::string();
  if (const auto& login = target_.security.login; login != nullptr) {
    login_ = login->Begin(RandomSecret());
    token = login_->Step("");
    if (!token.ok()) {
      const bool is_passing = security::IsIssuerFailure(token.status());
      return Fail(is_passing ? Cause::kBroken : Cause::kRejected, token.status().message());
    }
    open.mechanism = ToString(login->mechanism());
  }
  open.token = *token;
  for (BufferSlice& slice : EncodeOpen(open)) frame.push_back(std::move(slice));
  opening_ = true;
  stream_->Send(std::move(frame));
}

bool TcpClient::OnLoginToken(absl::string_view token) {
  if (login_ == nullptr) return false;
  const absl::StatusOr<std::string> next = login_->Step(token);
  if (!next.ok()) {
    Fail(Cause::kRejected, next.status().message());
    return true;
  }
  if (login_->done()) return false;
  stream_->Send(EncodeFrame(FrameType::kLogin, *next));
  return true;
}

bool TcpClient::OnAccept(absl::string_view body) {
  const std::optional<AcceptBody> accept = DecodeAccept(body);
  if (!accept.has_value() || accept->version != kTcpProtocolVersion || !std::exchange(opening_, false)) return false;
  if (const std::unique_ptr<security::SaslClient> login = std::move(login_); login != nullptr) {
    // With SCRAM, the server's last token proves that the server has the user's credential.
    const absl::StatusOr<std::string> last = login->Step(accept->token);
    if (!last.ok() || !login->done()) {
      Fail(Cause::kRejected, last.ok() ? "the server ended the login early" : last.status().message());
      return true;
    }
  }
  if (accept->session_lifetime != absl::InfiniteDuration()) {
    const Instant again = net::MonotonicNow() + std::max(accept->session_lifetime / 2, kReloginAfterMin);
    login_timer_ = thread_->PostAt(again, [self = shared_from_this()] { self->SendOpen({}); });
  }
  if (std::exchange(ready_, true)) return true;
  stream_->SetFrameBytesMax(FrameBytesMax(target_.purpose));
  thread_->Cancel(timer_);
  CheckLiveness();
  user_->OnReady();
  return true;
}

void TcpClient::OnRefusal(const absl::Status& why) {
  if (!opening_) return Fail(Cause::kRefused, why);
  const bool is_passing = ReasonOf(why) == Reason::kShuttingDown;
  Fail(is_passing ? Cause::kBroken : Cause::kRejected, ReadableText(why.message()));
}

// ---- Frames ----------------------------------------------------------------------------------------

bool TcpClient::OnFrame(net::Frame frame, net::BudgetShare /*share*/) {
  if (!why_.ok()) return false;
  const std::optional<FrameType> type = TakeFrameType(&frame.bytes);
  if (type.has_value() && Handle(*type, std::move(frame))) {
    heard_ = true;
  } else {
    stream_->Close(UnexpectedFrame());
  }
  return why_.ok() && !paused_;
}

void TcpClient::OnFramePart(size_t bytes) {
  if (ready_ && why_.ok()) user_->OnFramePart(bytes);
}

bool TcpClient::Handle(FrameType type, net::Frame body) {
  switch (type) {
    case FrameType::kLogin:
      return OnLoginToken(body.bytes);
    case FrameType::kAccept:
      return OnAccept(body.bytes);
    case FrameType::kRefusal:
      OnRefusal(DecodeError(body.bytes));
      return true;
    case FrameType::kPong:
      return ready_;
    default:
      return ready_ && user_->OnFrame(type, std::move(body));
  }
}

void TcpClient::CheckLiveness() {
  const uint64_t received = stream_->received_bytes();
  silent_checks_ = std::exchange(received_bytes_, received) == received && !paused_ ? silent_checks_ + 1 : 0;
  if (silent_checks_ >= kSilentChecksUntilClose) return Fail(Cause::kBroken, "no response to a keepalive ping");
  if (silent_checks_ == kSilentChecksUntilPing || ++checks_since_ping_ >= kChecksBetweenPingsMax) {
    checks_since_ping_ = 0;
    stream_->Send(EncodeFrame(FrameType::kPing));
  }
  timer_ =
      thread_->PostAt(net::MonotonicNow() + kLivenessInterval, [self = shared_from_this()] { self->CheckLiveness(); });
}

// ---- The end ---------------------------------------------------------------------------------------

void TcpClient::Fail(Cause cause, absl::string_view why) {
  const std::string where = target_.endpoint.Address();
  Fail(cause, ready_ ? MakeError(Reason::kUnreachable, Outcome::kUnknown,
                                 absl::StrCat("the connection to ", where, " broke: ", why))
                     : MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                                 absl::StrCat("can't connect to ", where, ": ", why)));
}

void TcpClient::Fail(Cause cause, absl::Status why) {
  if (!why_.ok()) return;
  cause_ = cause;
  why_ = std::move(why);
  if (stream_ != nullptr) stream_->Close(why_);
  if (dial_ != nullptr) dial_->Cancel();
}

void TcpClient::OnClosed(absl::Status why) {
  if (absl::IsUnauthenticated(why)) {
    Fail(Cause::kRejected, why.message());
  } else if (!heard_) {
    Fail(Cause::kBroken, absl::StrCat("the server closed the connection: it may be full or stopping, require TLS, ",
                                      kMaySpeakOnlyGrpc));
  } else {
    Fail(Cause::kBroken, why.ok() ? "the other side closed it" : why.message());
  }
  End();
}

void TcpClient::End() {
  thread_->Cancel(timer_);
  thread_->Cancel(login_timer_);
  user_->OnEnd(cause_, why_);
}

}  // namespace quorate::transport
