// Boost.Beast parses the response, but the connection is quorate's own. That way the issuer's certificate is checked
// like every other, Java's trust stores work, and neither a name server nor a slow issuer can hold a fetch up.
#include "broker/oauth/issuer_client.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <exception>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "net/beast.h"
#include "net/monotonic.h"
#include "net/tls_context.h"
#include "net/tls_session.h"
#include "quorate/file_system.h"
#include "quorate/system.h"

namespace quorate::oauth {
namespace {

constexpr size_t kDocumentBytesMax = 1u << 20;
// Boost.Beast throws at a field of 64 KiB.
constexpr uint32_t kHttpHeaderBytesMax = 32u << 10;
constexpr char kTooLarge[] = "the response is larger than 1 MiB";

// One request and its response.
class IssuerExchange {
 public:
  IssuerExchange(const net::Connection& connection, Instant deadline) : connection_(connection), deadline_(deadline) {}

  absl::StatusOr<IssuerClient::Document> Run(absl::string_view request) {
    Send(request);
    while (problem_.empty()) {
      IssuerClient::Document document = ReadResponse();
      if (problem_.empty() && document.status >= 200) return document;  // a lower status announces another response
    }
    return absl::UnavailableError(problem_);
  }

 private:
  void Send(absl::string_view bytes) {
    absl::StatusOr<absl::string_view> rest = bytes;
    if (connection_.tls != nullptr) rest = connection_.tls->Encrypt({*rest});
    if (!rest.ok()) problem_ = std::string(rest.status().message());
    while (problem_.empty() && !rest->empty() && Await(POLLOUT)) {
      rest->remove_prefix(Transferred(::send(connection_.fd, rest->data(), rest->size(), MSG_NOSIGNAL)));
    }
  }

  IssuerClient::Document ReadResponse() try {
    namespace beast = boost::beast::http;
    beast::response_parser<beast::string_body> parser;
    parser.header_limit(kHttpHeaderBytesMax);
    parser.body_limit(kDocumentBytesMax);
    boost::beast::error_code error;
    while (problem_.empty() && !error && !parser.is_done()) {
      error = beast::error::need_more;
      if (parsed_ < received_.size()) {
        error.clear();
        parsed_ += parser.put(boost::asio::buffer(received_) + parsed_, error);
      }
      if (error != beast::error::need_more || (ended_ && !parser.is_header_done())) continue;
      error.clear();
      if (ended_) {
        parser.put_eof(error);
      } else {
        Receive();
      }
    }
    if (error == beast::error::header_limit) {
      problem_ = "the response's headers are larger than 32 KiB";
    } else if (error) {
      problem_ = error == beast::error::body_limit ? kTooLarge : "the response is incomplete, or isn't HTTP";
    }
    return {static_cast<int>(parser.get().result_int()), std::move(parser.get().body())};
  } catch (const std::exception& thrown) {  // the limit of headers doesn't cover a chunked body's trailers
    problem_ = absl::StrCat("the response can't be parsed: ", thrown.what());
    return {};
  }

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
    received_.append(buffer_.data(), count);
    if (received_.size() > kDocumentBytesMax) problem_ = kTooLarge;
  }

  const net::Connection& connection_;
  const Instant deadline_;
  std::string buffer_ = std::string(net::TlsSession::kReadRoomMin, '\0');
  std::string received_;
  size_t parsed_ = 0;
  bool ended_ = false;
  std::string problem_;
};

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

// Returns an empty string if the endpoint needs no token. The file is read anew, because Kubernetes replaces it.
absl::StatusOr<std::string> BearerTokenOf(const OAuthEndpoint& endpoint) {
  std::string token = endpoint.bearer_token;
  if (token.empty()) {
    if (endpoint.bearer_token_file.empty()) return token;
    absl::StatusOr<IssuerClient::Document> file = ReadDocument(endpoint.bearer_token_file);
    if (!file.ok()) return absl::UnavailableError(absl::StrCat("the bearer token: ", file.status().message()));
    token = std::move(file->body);
  }
  absl::StripAsciiWhitespace(&token);
  if (!security::IsBearerToken(token)) return absl::InvalidArgumentError("the bearer token is empty or malformed");
  return token;
}

}  // namespace

IssuerClient::IssuerClient(const OAuthEndpoint& endpoint)
    : url_(security::ParseIssuerUrl(endpoint.url)),
      shown_url_(url_.ok() ? endpoint.url.substr(0, endpoint.url.find('?')) : "the issuer"),
      endpoint_(endpoint),
      tls_(url_.ok() && url_->scheme == security::IssuerUrl::Scheme::kHttps ? net::TlsContext::Of(endpoint.tls)
                                                                            : nullptr) {}

absl::Status IssuerClient::status() const { return tls_ == nullptr ? url_.status() : tls_->status(); }

bool IssuerClient::reads_file() const { return url_.ok() && url_->scheme == security::IssuerUrl::Scheme::kFile; }

absl::StatusOr<IssuerClient::Document> IssuerClient::Fetch(const Post* post) {
  if (!url_.ok()) return url_.status();
  if (reads_file()) return ReadDocument(url_->path);
  const absl::StatusOr<std::string> request = RequestFor(post);
  if (!request.ok()) return request.status();
  const Instant deadline = net::MonotonicNow() + endpoint_.timeout;
  const absl::StatusOr<net::Connection> connection = Connect();
  if (!connection.ok()) return connection.status();
  absl::StatusOr<Document> document = IssuerExchange(*connection, deadline).Run(*request);
  const MutexLock lock(mutex_);
  ::close(std::exchange(socket_, -1));
  return document;
}

// The request forbids compression, because the size limit counts the bytes on the wire.
absl::StatusOr<std::string> IssuerClient::RequestFor(const Post* post) const {
  std::string head = absl::StrCat(url_->path, " HTTP/1.1\r\nHost: ", url_->authority,
                                  "\r\nAccept-Encoding: identity\r\nConnection: close\r\nUser-Agent: quorate\r\n");
  if (endpoint_.sends_accept_header) {
    // Kubernetes serves its key set only under the media type of RFC 7517.
    const char* const more = post == nullptr ? ", application/jwk-set+json, */*;q=0.1" : "";
    absl::StrAppend(&head, "Accept: application/json", more, "\r\n");
  }
  if (post != nullptr) {
    return absl::StrCat("POST ", head, "Authorization: ", post->authorization,
                        "\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: ", post->form.size(),
                        "\r\n\r\n", post->form);
  }
  const absl::StatusOr<std::string> token = BearerTokenOf(endpoint_);
  if (!token.ok()) return token.status();
  if (!token->empty()) absl::StrAppend(&head, "Authorization: Bearer ", *token, "\r\n");
  return absl::StrCat("GET ", head, "\r\n");
}

absl::StatusOr<net::Connection> IssuerClient::Connect() {
  // Fetches are rare, so the thread that dials exists only during a dial.
  const absl::StatusOr<std::unique_ptr<net::IoThread>> thread = net::IoThread::Start("quorate-issuer");
  if (!thread.ok()) return thread.status();
  std::optional<net::Dialled> result;
  const MutexLock lock(mutex_);
  if (cancelled_) return absl::CancelledError("the fetch was cancelled");
  dial_ = net::Dial::Start(thread->get(), url_->server, {.timeout = endpoint_.timeout, .tls = tls_},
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
