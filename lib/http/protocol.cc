#include "http/protocol.h"

#include <httplib.h>

#include <algorithm>
#include <csignal>
#include <memory>
#include <utility>

#include "absl/strings/match.h"

namespace quorate::http {
namespace {

class MemoryStream final : public httplib::Stream {
 public:
  explicit MemoryStream(absl::string_view input) : input_(input) {}

  [[nodiscard]] bool is_readable() const override { return true; }
#ifdef CPPHTTPLIB_VERSION_NUM  // current releases have it, and Debian 12's 0.11 doesn't
  [[nodiscard]] bool wait_readable() const override { return true; }
  [[nodiscard]] bool wait_writable() const override { return true; }
  [[nodiscard]] time_t duration() const override { return 0; }
#else
  [[nodiscard]] bool is_writable() const override { return true; }
#endif
  ssize_t read(char* to, size_t size) override {
    const size_t count = input_.copy(to, size);
    input_.remove_prefix(count);
    return static_cast<ssize_t>(count);
  }
  ssize_t write(const char* from, size_t size) override {
    output_.append(from, size);
    return static_cast<ssize_t>(size);
  }
  void get_remote_ip_and_port(std::string& /*ip*/, int& /*port*/) const override {}
  void get_local_ip_and_port(std::string& /*ip*/, int& /*port*/) const override {}
  [[nodiscard]] socket_t socket() const override { return INVALID_SOCKET; }

  std::string TakeOutput() { return std::move(output_); }

 private:
  absl::string_view input_;
  std::string output_;
};

// A client could multiply a response by repeating a range, or demand Brotli, which takes seconds for a large one.
void DropCostlyWishes(httplib::Request& request) {
  request.ranges.clear();
  const bool takes_gzip = absl::StrContains(request.get_header_value("Accept-Encoding"), "gzip");
  request.headers.erase("Accept-Encoding");
  if (takes_gzip) request.set_header("Accept-Encoding", "gzip");
}

class ReadOnlyServer final : public httplib::Server {
 public:
  explicit ReadOnlyServer(http::Handler handler) {
    set_default_headers({{"Cache-Control", "no-store"},
                         {"X-Content-Type-Options", "nosniff"},
                         {"Content-Security-Policy",
                          "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
                          "connect-src 'self'; img-src data:"}});
    // This runs before the library would read a body.
    set_pre_routing_handler([handler = std::move(handler)](const httplib::Request& request, httplib::Response& out) {
      Response response{.status = 405, .body = "This listener is read-only.\n"};
      if (request.method == "GET" || request.method == "HEAD") {
        response = handler({request.path, {request.params.begin(), request.params.end()}});
      } else {
        out.set_header("Allow", "GET, HEAD");
      }
      out.status = response.status;
      out.set_content(response.body, response.content_type);
      return HandlerResponse::Handled;
    });
  }

  std::string Respond(absl::string_view head) {
    MemoryStream stream(head);
    bool closed = false;
#ifdef CPPHTTPLIB_VERSION_NUM
    process_request(stream, "", 0, "", 0, /*close_connection=*/true, closed, &DropCostlyWishes);
#else
    process_request(stream, /*close_connection=*/true, closed, &DropCostlyWishes);
#endif
    return stream.TakeOutput();
  }
};

}  // namespace

Responder MakeResponder(Handler handler) {
  // The library's constructor ignores SIGPIPE for the whole process, whose signals belong to the application.
  struct sigaction before {};
  ::sigaction(SIGPIPE, nullptr, &before);
  const auto server = std::make_shared<ReadOnlyServer>(std::move(handler));
  ::sigaction(SIGPIPE, &before, nullptr);
  return [server](absl::string_view head) { return server->Respond(head); };
}

}  // namespace quorate::http
