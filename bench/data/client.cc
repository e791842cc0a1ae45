#include "data/client.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "wire/big_endian.h"

namespace quorate::bench {
namespace {

constexpr int kPatienceSeconds = 60;
// The minimum free space in the input buffer before a read. It must hold a whole TLS record. With less space, OpenSSL
// would keep the rest of the record in its own buffer, where poll() can't see it.
constexpr size_t kSpareInputBytes = 64 << 10;

absl::Status SocketError(absl::string_view what) {
  return absl::UnavailableError(absl::StrCat(what, ": ", std::strerror(errno)));
}

}  // namespace

absl::StatusOr<std::unique_ptr<KafkaClient>> KafkaClient::Connect(int port, bool tls) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (socket < 0) return SocketError("socket");
  std::unique_ptr<KafkaClient> client(new KafkaClient(socket));
  const int on = 1;
  ::setsockopt(socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  const timeval patience{kPatienceSeconds, 0};
  ::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
  ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(socket, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return SocketError("connect");
  if (absl::Status started = tls ? client->StartTls() : absl::OkStatus(); !started.ok()) return started;
  ::fcntl(socket, F_SETFL, O_NONBLOCK);
  return client;
}

KafkaClient::~KafkaClient() {
  SSL_free(tls_);
  ::close(socket_);
}

absl::Status KafkaClient::StartTls() {
  SSL_CTX* context = SSL_CTX_new(TLS_client_method());
  tls_ = context == nullptr ? nullptr : SSL_new(context);
  SSL_CTX_free(context);
  if (tls_ != nullptr && SSL_set_min_proto_version(tls_, TLS1_3_VERSION) == 1 &&
      SSL_set_ciphersuites(tls_, kCipherSuite) == 1 && SSL_set_fd(tls_, socket_) == 1 && SSL_connect(tls_) == 1) {
    return absl::OkStatus();
  }
  const char* reason = ERR_reason_error_string(ERR_get_error());
  return absl::UnavailableError(absl::StrCat("the TLS handshake failed: ", reason == nullptr ? "no response" : reason));
}

absl::Status KafkaClient::TlsStatus(int result) {
  const int error = SSL_get_error(tls_, result);
  if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return absl::OkStatus();
  ERR_clear_error();
  return absl::UnavailableError("the TLS connection broke");
}

wire::RequestHeader KafkaClient::Header(wire::ApiKey key, int16_t version) {
  return {.api = &wire::ApiOf(key), .api_version = version, .correlation_id = 1, .client_id = "bench"};
}

absl::Status KafkaClient::WaitFor(int16_t events) {
  pollfd polled{socket_, events, 0};
  if (::poll(&polled, 1, kPatienceSeconds * 1000) != 0) return absl::OkStatus();
  return absl::DeadlineExceededError("the broker doesn't respond");
}

absl::Status KafkaClient::SendSome(absl::string_view* bytes) {
  if (tls_ != nullptr) {
    // SSL_write reports success only after it has sent all bytes. OpenSSL tracks the progress between calls, so
    // `bytes` stays unchanged until the write succeeds.
    const int sent = SSL_write(tls_, bytes->data(), static_cast<int>(bytes->size()));
    if (sent <= 0) return TlsStatus(sent);
    *bytes = {};
    return absl::OkStatus();
  }
  const ssize_t sent = ::send(socket_, bytes->data(), bytes->size(), MSG_NOSIGNAL);
  if (sent < 0) return errno == EAGAIN || errno == EINTR ? absl::OkStatus() : SocketError("send");
  bytes->remove_prefix(static_cast<size_t>(sent));
  return absl::OkStatus();
}

absl::Status KafkaClient::Send(absl::string_view frame) {
  while (true) {
    if (absl::Status sent = SendSome(&frame); !sent.ok() || frame.empty()) return sent;
    if (absl::Status ready = WaitFor(POLLOUT); !ready.ok()) return ready;
  }
}

absl::Status KafkaClient::ReceiveSome() {
  if (taken_ > 0) std::memmove(input_.data(), input_.data() + taken_, received_ - taken_);
  received_ -= taken_;
  taken_ = 0;
  if (input_.size() < received_ + kSpareInputBytes) input_.resize(2 * (received_ + kSpareInputBytes));
  char* const to = input_.data() + received_;
  const size_t spare = input_.size() - received_;
  const ssize_t got = tls_ != nullptr ? SSL_read(tls_, to, static_cast<int>(spare)) : ::recv(socket_, to, spare, 0);
  if (got > 0) {
    received_ += static_cast<size_t>(got);
    return absl::OkStatus();
  }
  if (tls_ != nullptr) return TlsStatus(static_cast<int>(got));
  if (got == 0) return absl::UnavailableError("the broker closed the connection");
  return errno == EAGAIN || errno == EINTR ? absl::OkStatus() : SocketError("recv");
}

std::optional<absl::string_view> KafkaClient::TakeResponse() {
  if (received_ - taken_ < wire::kFrameLengthBytes) return std::nullopt;
  const auto bytes = static_cast<size_t>(wire::ReadBigEndian<int32_t>(input_.data() + taken_));
  const size_t begin = taken_ + wire::kFrameLengthBytes;
  if (received_ - begin < bytes) return std::nullopt;
  taken_ = begin + bytes;
  return absl::string_view(input_.data() + begin, bytes);
}

absl::StatusOr<absl::string_view> KafkaClient::Receive() {
  while (true) {
    if (const std::optional<absl::string_view> response = TakeResponse()) return *response;
    if (absl::Status ready = WaitFor(POLLIN); !ready.ok()) return ready;
    if (absl::Status received = ReceiveSome(); !received.ok()) return received;
  }
}

}  // namespace quorate::bench
