// Tests the HTTP listener on a real port. The listener must enforce its limits, and must leave the process's signal
// handlers unchanged.
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <future>
#include <list>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "broker/batches/compression.h"
#include "net/http/listener.h"
#include "quorate/status.h"
#include "quorate/system.h"
#include "support/catch.h"

namespace quorate::http {
namespace {

class HttpConnection {
 public:
  HttpConnection(const Listener& listener, const std::string& bytes) : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(listener.port());
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0);
    REQUIRE(::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size()));
  }
  ~HttpConnection() { ::close(fd_); }
  HttpConnection(const HttpConnection&) = delete;
  HttpConnection& operator=(const HttpConnection&) = delete;

  [[nodiscard]] std::string ReadToEnd() const {
    std::string text;
    std::array<char, 65536> buffer;
    for (ssize_t count = 0; (count = ::recv(fd_, buffer.data(), buffer.size(), 0)) > 0;) {
      text.append(buffer.data(), static_cast<size_t>(count));
    }
    return text;
  }

 private:
  const int fd_;
};

std::unique_ptr<Listener> StartListener(Handler handler, ListenerOptions options = {}) {
  options.bind.host = "127.0.0.1";
  auto listener = Listener::Start(std::move(options), std::move(handler), ThreadExecutorFactory());
  REQUIRE(listener.ok());
  return *std::move(listener);
}

Response EchoRequest(const Request& request) {
  return {.body = absl::StrCat(request.path, " ", request.query.empty() ? "" : request.query.begin()->second)};
}

TEST_CASE("The listener serves GET, and refuses other requests with a status that names the cause", "[http]") {
  const auto before = std::signal(SIGPIPE, SIG_DFL);
  const std::unique_ptr<Listener> listener = StartListener(EchoRequest);
  CHECK(std::signal(SIGPIPE, before) == SIG_DFL);
  const auto response = [&](const std::string& request) { return HttpConnection(*listener, request).ReadToEnd(); };
  CHECK(absl::EndsWith(response("GET /a?filter=%3Cb%3E HTTP/1.1\r\nHost: x\r\n\r\n"), "\r\n\r\n/a <b>"));
  CHECK(
      absl::EndsWith(response("GET /a HTTP/1.1\r\nRange: bytes=0-,0-\r\nAccept-Encoding: br\r\n\r\n"), "\r\n\r\n/a "));
  CHECK(absl::EndsWith(response("HEAD /a HTTP/1.0\r\n\r\n"), "\r\n\r\n"));
  CHECK(absl::StartsWith(response("POST / HTTP/1.1\r\nContent-Length: 999999999\r\n\r\nabc"), "HTTP/1.1 405"));
  CHECK(absl::StartsWith(response("GET / HTTP/1.1\r\nX: " + std::string(40'000, 'x')), "HTTP/1.1 431"));
  CHECK(absl::StartsWith(response("NONSENSE\r\n\r\n"), "HTTP/1.1 400"));
  CHECK(absl::StartsWith(response("\x16\x03\x01"), "HTTP/1.1 400"));
  const auto second =
      Listener::Start({.bind = {"", "127.0.0.1", listener->port()}}, EchoRequest, ThreadExecutorFactory());
  CHECK(ReasonOf(second.status()) == Reason::kInUse);
}

TEST_CASE("A request's target is decoded, whatever its line ends", "[http]") {
  const auto echo = [](const std::string& head) {
    const std::string response = ResponseTo(head, EchoRequest);
    return response.substr(response.find("\r\n\r\n") + 4);
  };
  CHECK(echo("GET /a+%62?&x=c+d%2B=%c3%A4&x=2#e HTTP/1.1\r\n\r\n") == "/a+b c d+=\xc3\xa4");
  CHECK(echo("GET /%?x=%4g%-1%4 HTTP/1.1\r\n\r\n") == "/% %4g%-1%4");
  CHECK(echo("GET /a?x HTTP/1.0\nHost: y\n\n") == "/a ");
}

TEST_CASE("A response is compressed on request, and a failed handler yields an error", "[http]") {
  const std::string text(100'000, 'x');
  const std::string head = "GET / HTTP/1.1\r\naccept-encoding: br, gzip\r\n\r\n";
  const std::string response = ResponseTo(head, [&](const Request&) { return Response{.body = text}; });
  const std::string body = response.substr(response.find("\r\n\r\n") + 4);
  CHECK(absl::StrContains(response, "Content-Encoding: gzip\r\n"));
  CHECK(absl::StrContains(response, absl::StrCat("Content-Length: ", body.size(), "\r\n")));
  CHECK(wire::Decompress(wire::Compression::kGzip, body, text.size()).value_or("") == text);
  CHECK(absl::StartsWith(ResponseTo(head, [](const Request&) -> Response { throw std::bad_alloc(); }), "HTTP/1.1 500"));
}

TEST_CASE("The listener closes a connection whose request is still incomplete at the timeout", "[http]") {
  const std::unique_ptr<Listener> listener = StartListener(EchoRequest, {.request_timeout = absl::Milliseconds(20)});
  CHECK(HttpConnection(*listener, "GET / HTTP/1.1\r\n").ReadToEnd().empty());
}

TEST_CASE("A health check succeeds despite idle connections, an unread response and a blocked handler", "[http]") {
  constexpr size_t kLarge = 16 << 20;
  std::promise<void> entered;
  std::promise<void> release;
  const std::unique_ptr<Listener> listener = StartListener(
      [&](const Request& request) {
        if (request.path == "/large") return Response{.body = std::string(kLarge, 'x')};
        if (request.path == "/blocked") {
          entered.set_value();
          release.get_future().wait();
        }
        return EchoRequest(request);
      },
      {.connections_max = 4, .request_timeout = absl::Hours(1), .response_timeout = absl::Hours(1)});
  std::list<HttpConnection> idle;
  for (int i = 0; i < 8; ++i) idle.emplace_back(*listener, "GET");
  const HttpConnection large(*listener, "GET /large HTTP/1.1\r\n\r\n");
  const HttpConnection blocked(*listener, "GET /blocked HTTP/1.1\r\n\r\n");
  entered.get_future().wait();
  CHECK(absl::StartsWith(HttpConnection(*listener, "GET /health/live HTTP/1.1\r\n\r\n").ReadToEnd(), "HTTP/1.1 200"));
  CHECK(idle.front().ReadToEnd().empty());
  release.set_value();
  CHECK(absl::EndsWith(blocked.ReadToEnd(), "/blocked "));
  CHECK(large.ReadToEnd().size() > kLarge);
}

}  // namespace
}  // namespace quorate::http
