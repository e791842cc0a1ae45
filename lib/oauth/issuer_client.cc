// cpp-httplib speaks HTTP here, but over quorate's own connection. That way the issuer's certificate is checked like
// every other, Java's trust stores work, and neither a name server nor a slow issuer can hold a fetch up.
#include "oauth/issuer_client.h"

#include <httplib.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "net/monotonic.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/file_system.h"
#include "quorate/system.h"

namespace quorate::oauth {
namespace {

constexpr size_t kDocumentBytesMax = 1u << 20;
// cpp-httplib matches a status line with a recursive regular expression, so a long line would overflow the stack.
constexpr size_t kStatusLineBytesMax = 256;

class IssuerStream final : public httplib::Stream {
 public:
  IssuerStream(const net::Connection& connection, Instant deadline) : connection_(connection), deadline_(deadline) {}

  [[nodiscard]] bool is_readable() const override { return true; }
#ifdef CPPHTTPLIB_VERSION_NUM  // current cpp-httplib defines it; Debian 12's 0.11 doesn't
  [[nodiscard]] bool wait_readable() const override { return true; }
  [[nodiscard]] bool wait_writable() const override { return true; }
  [[nodiscard]] time_t duration() const override { return 0; }
#else
  [[nodiscard]] bool is_writable() const override { return true; }
#endif
  void get_remote_ip_and_port(std::string& /*ip*/, int& /*port*/) const override {}
  void get_local_ip_and_port(std::string& /*ip*/, int& /*port*/) const override {}
  [[nodiscard]] socket_t socket() const override { return INVALID_SOCKET; }

  ssize_t read(char* to, size_t size) override {
    while (unread_.empty() && !ended_ && problem_.empty()) Receive();
    const size_t count = unread_.copy(to, size);
    unread_.remove_prefix(count);
    if (size == 1 && count == 1) WatchLine(*to);  // lines are read byte by byte
    return problem_.empty() ? static_cast<ssize_t>(count) : -1;
  }

  ssize_t write(const char* from, size_t size) override {
    absl::StatusOr<absl::string_view> rest = absl::string_view(from, size);
    if (connection_.tls != nullptr) rest = connection_.tls->Encrypt({*rest});
    if (!rest.ok()) problem_ = std::string(rest.status().message());
    while (problem_.empty() && !rest->empty() && Await(POLLOUT)) {
      rest->remove_prefix(Transferred(::send(connection_.fd, rest->data(), rest->size(), MSG_NOSIGNAL)));
    }
    return problem_.empty() ? static_cast<ssize_t>(size) : -1;
  }

  [[nodiscard]] const std::string& problem() const { return problem_; }

 private:
  bool Await(int16_t events) {
    const absl::Duration left = std::min(deadline_ - net::MonotonicNow(), absl::Hours(1));
    if (left <= absl::ZeroDuration()) {
      problem_ = "no complete response came in time";
      return false;
    }
    pollfd polled = {connection_.fd, events, 0};
    ::poll(&polled, 1, static_cast<int>(absl::ToInt64Milliseconds(left)) + 1);
    return true;
  }

  size_t Transferred(ssize_t result) {
    if (result < 0 && errno != EAGAIN && errno != EINTR) problem_ = std::strerror(errno);
    return static_cast<size_t>(std::max<ssize_t>(result, 0));
  }

  void Receive() {
    if (!Await(POLLIN)) return;
    size_t count = 0;
    if (connection_.tls == nullptr) {
      const ssize_t result = ::recv(connection_.fd, buffer_.data(), buffer_.size(), 0);
      ended_ = result == 0;
      count = Transferred(result);
    } else if (const auto got = connection_.tls->Read(connection_.fd, absl::MakeSpan(buffer_)); got.ok()) {
      ended_ = got->ended;
      count = got->bytes;
    } else {
      problem_ = std::string(got.status().message());
    }
    unread_ = absl::string_view(buffer_.data(), count);
    if ((received_ += count) > kDocumentBytesMax) problem_ = "the response is larger than 1 MiB";
  }

  void WatchLine(char next) {
    line_ += next;
    if (line_.size() > kStatusLineBytesMax && absl::StartsWith(line_, "HTTP/"))
      problem_ = "the status line is too long";
    if (next == '\n') line_.clear();
  }

  const net::Connection& connection_;
  const Instant deadline_;
  std::string buffer_ = std::string(net::TlsSession::kReadRoomMin, '\0');
  absl::string_view unread_;
  std::string line_;
  size_t received_ = 0;
  bool ended_ = false;
  std::string problem_;
};

class StreamClient final : public httplib::ClientImpl {
 public:
  using ClientImpl::ClientImpl;
  using ClientImpl::process_request;
};

absl::StatusOr<IssuerClient::Document> RoundTrip(const security::IssuerUrl& url, const IssuerClient::Post* post,
                                                 IssuerStream& stream) {
  StreamClient client(url.server.host, url.server.port);
  client.set_url_encode(false);
  client.set_decompress(false);  // the size limit counts the bytes on the wire
  httplib::Request request;
  request.method = post == nullptr ? "GET" : "POST";
  request.path = url.path;
  request.headers = {{"Host", url.authority},
                     {"Accept", "application/json"},
                     {"Accept-Encoding", "identity"},
                     {"User-Agent", "quorate"}};
  if (post != nullptr) {
    request.headers.emplace("Authorization", post->authorization);
    request.headers.emplace("Content-Type", "application/x-www-form-urlencoded");
    request.body = post->form;
  }
  httplib::Response response;
  httplib::Error error = httplib::Error::Success;
  const bool is_complete = client.process_request(stream, request, response, /*close_connection=*/true, error);
  if (!stream.problem().empty()) return absl::UnavailableError(stream.problem());
  if (!is_complete) return absl::UnavailableError("the response is incomplete, or isn't HTTP");
  return IssuerClient::Document{response.status, std::move(response.body)};
}

absl::StatusOr<IssuerClient::Document> ReadDocument(const std::string& path) {
  // Opening a pipe would wait for its writer.
  if (struct stat info = {}; ::stat(path.c_str(), &info) == 0 && S_ISFIFO(info.st_mode))
    return absl::InvalidArgumentError("it is a pipe, not a file");
  const absl::StatusOr<std::unique_ptr<File>> file = PosixFileSystem()->Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  IssuerClient::Document document{200};
  if (absl::Status read = (*file)->ReadAt(0, kDocumentBytesMax + 1, &document.body); !read.ok()) return read;
  if (document.body.size() > kDocumentBytesMax) return absl::InvalidArgumentError("the file is larger than 1 MiB");
  return document;
}

}  // namespace

IssuerClient::IssuerClient(const OAuthEndpoint& endpoint)
    : url_(security::ParseIssuerUrl(endpoint.url)),
      shown_url_(url_.ok() ? endpoint.url.substr(0, endpoint.url.find('?')) : "the issuer"),
      timeout_(endpoint.timeout),
      tls_(url_.ok() && url_->scheme == security::IssuerUrl::Scheme::kHttps ? net::TlsContext::Of(endpoint.tls)
                                                                            : nullptr) {}

absl::Status IssuerClient::status() const { return tls_ == nullptr ? url_.status() : tls_->status(); }

bool IssuerClient::reads_file() const { return url_.ok() && url_->scheme == security::IssuerUrl::Scheme::kFile; }

absl::StatusOr<IssuerClient::Document> IssuerClient::Fetch(const Post* post) {
  if (!url_.ok()) return url_.status();
  if (reads_file()) return ReadDocument(url_->path);
  const Instant deadline = net::MonotonicNow() + timeout_;
  const absl::StatusOr<net::Connection> connection = Connect();
  if (!connection.ok()) return connection.status();
  IssuerStream stream(*connection, deadline);
  absl::StatusOr<Document> document = RoundTrip(*url_, post, stream);
  const MutexLock lock(mutex_);
  ::close(std::exchange(socket_, -1));
  return document;
}

absl::StatusOr<net::Connection> IssuerClient::Connect() {
  // Fetches are rare, so the thread that dials exists only during a dial.
  const absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start("quorate-issuer");
  if (!thread.ok()) return thread.status();
  std::optional<net::Dialled> result;
  const MutexLock lock(mutex_);
  if (cancelled_) return absl::CancelledError("the fetch was cancelled");
  dial_ = net::Dial::Start(thread->get(), url_->server, {.timeout = timeout_, .tls = tls_},
                           [this, &result](net::Dialled dialled) {
                             const MutexLock inner(mutex_);
                             result = std::move(dialled);
                             dialled_.NotifyAll();
                           });
  while (!result.has_value()) dialled_.Wait(mutex_);
  dial_ = nullptr;
  if (!result->status.ok()) return result->status;
  socket_ = result->connection.fd;
  if (cancelled_) ::shutdown(socket_, SHUT_RDWR);
  return std::move(result->connection);
}

void IssuerClient::Cancel() {
  const MutexLock lock(mutex_);
  cancelled_ = true;
  if (dial_ != nullptr) dial_->Cancel();
  if (socket_ >= 0) ::shutdown(socket_, SHUT_RDWR);
}

}  // namespace quorate::oauth
