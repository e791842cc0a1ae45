#include "net/dial.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/platform.h"
#include "net/asio.h"
#include "net/io_thread_impl.h"
#include "net/monotonic.h"
#include "net/sockets.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/status.h"

namespace quorate::net {
namespace {

using asio::ip::tcp;

// If a DNS lookup takes longer than this, the dial uses the name's cached addresses, if there are any.
constexpr absl::Duration kNameTimeout = absl::Milliseconds(250);

// Connects to one endpoint. All the work runs on the I/O thread that was passed to Dial::Start.
class DialImpl final : public Dial, public std::enable_shared_from_this<DialImpl> {
 public:
  DialImpl(IoThread* thread, Endpoint to, DialOptions options, absl::AnyInvocable<void(Dialled) &&> done)
      : thread_(thread),
        to_(std::move(to)),
        options_(std::move(options)),
        names_(options_.names),
        deadline_(MonotonicNow() + options_.timeout),
        done_(std::move(done)) {}

  ~DialImpl() override { StopResolving(); }

  void Begin();
  void Cancel() override {
    thread_->Post([self = shared_from_this()] { self->End(-1, "the attempt was cancelled"); });
  }

 private:
  void OnResolved(const absl::StatusOr<Names::Addresses>& response);
  void StopResolving() {
    if (std::exchange(resolving_, false)) names_->Forget(this);
  }
  void TryNext();
  void OnConnected(int attempt);
  void BeginHandshake();
  void Handshake(int attempt);
  void Succeed();
  void Failed(int error);
  void FailedWith(absl::string_view problem, bool refused);
  // The address of the current attempt.
  [[nodiscard]] std::string Address() const { return addresses_[next_ - 1].address().to_string(); }
  void End(int socket, absl::string_view problem);

  IoThread* const thread_;
  const Endpoint to_;
  const DialOptions options_;
  Names* const names_;
  const Instant deadline_;
  absl::AnyInvocable<void(Dialled) &&> done_;  // null once it has run

  bool resolving_ = false;
  Names::Addresses cached_;  // cached addresses from earlier lookups
  std::vector<tcp::endpoint> addresses_;
  size_t next_ = 0;
  int attempt_ = 0;
  std::optional<asio::posix::stream_descriptor> socket_;  // the current attempt's socket
  std::shared_ptr<TlsSession> session_;                   // the current attempt's TLS session
  Executor::TimerId timer_ = Executor::kNoTimer;
  std::string last_problem_ = "the name has no address";
  bool all_refused_ = true;
  bool tls_failed_ = false;
};

void DialImpl::Begin() {
  if (done_ == nullptr) return;  // Cancel has already ended the dial
  std::error_code not_an_address;
  const asio::ip::address address = asio::ip::make_address(to_.host, not_an_address);
  if (!not_an_address) {
    addresses_.emplace_back(address, to_.port);
    return TryNext();
  }
  resolving_ = true;
  cached_ = names_->Resolve(
      this, to_.host, [thread = thread_, weak = weak_from_this()](const absl::StatusOr<Names::Addresses>& response) {
        thread->Post([weak, response] {
          if (const std::shared_ptr<DialImpl> self = weak.lock()) self->OnResolved(response);
        });
      });
  const Instant now = MonotonicNow();
  if (cached_.empty()) {
    timer_ = thread_->PostAt(
        deadline_, [self = shared_from_this()] { self->End(-1, "the DNS lookup of the host name timed out"); });
  } else {
    const absl::Duration timeout = std::min(kNameTimeout, (deadline_ - now) / 4);
    timer_ = thread_->PostAt(now + timeout, [self = shared_from_this()] { self->OnResolved(self->cached_); });
  }
}

void DialImpl::OnResolved(const absl::StatusOr<Names::Addresses>& response) {
  if (done_ == nullptr || !resolving_) return;
  StopResolving();  // a later DNS result must not be posted, because the I/O thread may be gone by then
  thread_->Cancel(timer_);
  if (!response.ok() && cached_.empty()) return End(-1, response.status().message());
  for (const std::string& text : response.ok() ? *response : cached_) {
    std::error_code bad;
    const asio::ip::address address = asio::ip::make_address(text, bad);
    if (!bad) addresses_.emplace_back(address, to_.port);
  }
  TryNext();
}

void DialImpl::TryNext() {
  if (next_ == addresses_.size()) return End(-1, last_problem_);
  const absl::Duration left = deadline_ - MonotonicNow();
  if (left <= absl::ZeroDuration()) return End(-1, "the connect timeout expired");
  const absl::Duration share = left / static_cast<int64_t>(addresses_.size() - next_);
  const tcp::endpoint& address = addresses_[next_++];
  const int attempt = ++attempt_;
  const int socket = platform::OpenSocket(address.protocol().family(), SOCK_STREAM);
  if (socket < 0) return Failed(errno);
  PrepareConnection(socket);
  const int connected = ::connect(socket, address.data(), static_cast<socklen_t>(address.size()));
  const int problem = connected == 0 ? 0 : errno;
  std::error_code error;
  socket_.emplace(thread_->impl()->context).assign(socket, error);
  if (error) {
    ::close(socket);
    return Failed(error.value());
  }
  if (problem != 0 && problem != EINPROGRESS) return Failed(problem);
  timer_ = thread_->PostAt(MonotonicNow() + share, [self = shared_from_this(), attempt] {
    if (attempt != self->attempt_ || self->done_ == nullptr) return;
    self->names_->Doubt(self->to_.host, self->Address());
    if (self->session_ != nullptr) return self->FailedWith("the TLS handshake got no response in time", false);
    self->Failed(ETIMEDOUT);
  });
  socket_->async_wait(asio::posix::stream_descriptor::wait_write,
                      [self = shared_from_this(), attempt](std::error_code) { self->OnConnected(attempt); });
}

// Detects a TCP self-connection. When a socket connects to an unused loopback port, the kernel may pick that same port
// as the source port. The socket is then connected to itself.
bool IsConnectedWithItself(int socket) {
  sockaddr_storage here{};
  sockaddr_storage there{};
  socklen_t here_size = sizeof(here);
  socklen_t there_size = sizeof(there);
  if (::getsockname(socket, reinterpret_cast<sockaddr*>(&here), &here_size) != 0) return false;
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&there), &there_size) != 0) return false;
  return here_size == there_size && std::memcmp(&here, &there, here_size) == 0;
}

void DialImpl::OnConnected(int attempt) {
  if (attempt != attempt_ || done_ == nullptr) return;
  int problem = 0;
  socklen_t size = sizeof(problem);
  ::getsockopt(socket_->native_handle(), SOL_SOCKET, SO_ERROR, &problem, &size);
  if (problem == 0 && IsConnectedWithItself(socket_->native_handle())) problem = ECONNREFUSED;
  if (problem != 0) return Failed(problem);
  if (options_.tls != nullptr) return BeginHandshake();
  Succeed();
}

void DialImpl::BeginHandshake() {
  all_refused_ = false;
  auto session =
      options_.tls->NewClientSession(options_.server_name.empty() ? to_.host : options_.server_name, options_.http2);
  if (!session.ok()) {
    tls_failed_ = absl::IsInvalidArgument(session.status());
    return End(-1, session.status().message());
  }
  session_ = *std::move(session);
  Handshake(attempt_);
}

void DialImpl::Handshake(int attempt) {
  if (attempt != attempt_ || done_ == nullptr) return;
  const absl::StatusOr<TlsSession::Step> step = session_->Handshake(socket_->native_handle());
  if (!step.ok()) {
    const std::string problem = absl::StrCat("the TLS handshake failed: ", step.status().message());
    // If the handshake failed with a TLS error rather than a network error, don't try the next address. A "connection
    // refused" from that address would hide the TLS error.
    tls_failed_ = absl::IsUnauthenticated(step.status());
    return tls_failed_ ? End(-1, problem) : FailedWith(problem, false);
  }
  if (*step == TlsSession::Step::kDone) return Succeed();
  using Descriptor = asio::posix::stream_descriptor;
  socket_->async_wait(*step == TlsSession::Step::kWantsRead ? Descriptor::wait_read : Descriptor::wait_write,
                      [self = shared_from_this(), attempt](std::error_code) { self->Handshake(attempt); });
}

void DialImpl::Succeed() {
  if (const std::string address = Address(); address != to_.host) names_->Prefer(to_.host, address);
  End(socket_->release(), "");
}

void DialImpl::Failed(int error) { FailedWith(std::strerror(error), error == ECONNREFUSED); }

void DialImpl::FailedWith(absl::string_view problem, bool refused) {
  thread_->Cancel(timer_);
  socket_.reset();
  session_ = nullptr;
  // With TLS, don't let "connection refused" replace a more specific error from an earlier address.
  if (!refused || all_refused_ || options_.tls == nullptr) last_problem_ = std::string(problem);
  all_refused_ = all_refused_ && refused;
  TryNext();
}

void DialImpl::End(int socket, absl::string_view problem) {
  if (done_ == nullptr) {
    if (socket >= 0) ::close(socket);
    return;
  }
  thread_->Cancel(timer_);
  socket_.reset();
  StopResolving();
  Dialled result;
  if (socket >= 0) {
    result.connection.fd = socket;
    result.connection.peer = Endpoint{"", Address(), to_.port}.Address();
    if (session_ != nullptr) result.connection.principal = session_->principal();
    result.connection.tls = std::move(session_);
  } else {
    result.tls_failed = tls_failed_;
    result.status = MakeError(Reason::kUnreachable, Outcome::kNotApplied,
                              absl::StrCat("can't connect to ", to_.Address(), ": ", problem));
    result.refused = all_refused_ && next_ > 0 && next_ == addresses_.size() && attempt_ > 0;
  }
  std::exchange(done_, nullptr)(std::move(result));
}

}  // namespace

std::shared_ptr<Dial> Dial::Start(IoThread* thread, const Endpoint& to, absl::Duration timeout,
                                  absl::AnyInvocable<void(Dialled) &&> done, Names* names) {
  DialOptions options;
  options.timeout = timeout;
  options.names = names;
  return Start(thread, to, std::move(options), std::move(done));
}

std::shared_ptr<Dial> Dial::Start(IoThread* thread, const Endpoint& to, DialOptions options,
                                  absl::AnyInvocable<void(Dialled) &&> done) {
  auto dial = std::make_shared<DialImpl>(thread, to, std::move(options), std::move(done));
  thread->Post([dial] { dial->Begin(); });
  return dial;
}

}  // namespace quorate::net
