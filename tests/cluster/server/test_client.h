// File: tests/cluster/server/test_client.h
//
// A blocking Kafka client. It can send any number of requests before it reads the responses.
#ifndef QUORATE_TESTS_CLUSTER_SERVER_TEST_CLIENT_H_
#define QUORATE_TESTS_CLUSTER_SERVER_TEST_CLIENT_H_

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "support/catch.h"
#include "wire/frame.h"

namespace quorate::kafka::testing {

class TestClient {
 public:
  explicit TestClient(uint16_t port) : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    REQUIRE(Connect(fd_, port));
  }
  static bool IsListening(uint16_t port) {
    const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool connected = Connect(fd, port);
    ::close(fd);
    return connected;
  }
  ~TestClient() { ::close(fd_); }
  TestClient(const TestClient&) = delete;
  TestClient& operator=(const TestClient&) = delete;

  void Write(absl::string_view bytes) {
    while (!bytes.empty()) {
      const ssize_t n = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
      if (n <= 0) return;  // the server closed the connection; the next Read reports that
      bytes.remove_prefix(static_cast<size_t>(n));
    }
  }

  template <typename Request>
  static std::string Encode(const Request& request, int16_t version, int32_t correlation_id) {
    const wire::RequestHeader header{&wire::ApiOf(Request::kKey), version, correlation_id, "test"};
    return wire::Join(wire::EncodeRequestFrame(header, request));
  }
  template <typename Request>
  void Send(const Request& request, int16_t version, int32_t correlation_id) {
    Write(Encode(request, version, correlation_id));
  }

  // Closes the sending side of the connection. The client can still read.
  void HalfClose() const { ::shutdown(fd_, SHUT_WR); }

  [[nodiscard]] bool IsSilentFor(absl::Duration time) const {
    pollfd readable{fd_, POLLIN, 0};
    return ::poll(&readable, 1, static_cast<int>(absl::ToInt64Milliseconds(time))) == 0;
  }

  // Returns the next frame without its length prefix. Returns nullopt if the server closed the connection or sent
  // nothing for ten seconds.
  std::optional<std::string> Read() {
    const std::optional<std::string> length = ReadBytes(4);
    if (!length.has_value()) return std::nullopt;
    uint32_t n = 0;
    for (const char c : *length) n = n << 8 | static_cast<uint8_t>(c);
    return ReadBytes(n);
  }
  template <typename Response>
  Response Receive(int16_t version, int32_t correlation_id) {
    const std::optional<std::string> frame = Read();
    REQUIRE(frame.has_value());
    const auto header = wire::DecodeResponseFrame(*frame, wire::ApiOf(Response::kKey), version);
    REQUIRE(header.ok());
    CHECK(header->correlation_id == correlation_id);
    absl::StatusOr<Response> response = wire::Decode<Response>(header->body, version);
    REQUIRE(response.ok());
    return *std::move(response);
  }
  template <typename Response, typename Request>
  Response Ask(const Request& request, int16_t version, int32_t correlation_id = 1) {
    Send(request, version, correlation_id);
    return Receive<Response>(version, correlation_id);
  }
  // Whether the server closed the connection without a response.
  bool IsClosed() { return !Read().has_value() && !timed_out_; }

 private:
  static bool Connect(int fd, uint16_t port) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return ::connect(fd, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0;
  }

  std::optional<std::string> ReadBytes(size_t wanted) {
    std::string out(wanted, '\0');
    for (size_t done = 0; done < wanted;) {
      pollfd readable{fd_, POLLIN, 0};
      timed_out_ = ::poll(&readable, 1, 10'000) <= 0;
      if (timed_out_) return std::nullopt;
      const ssize_t n = ::recv(fd_, out.data() + done, wanted - done, 0);
      if (n <= 0) return std::nullopt;
      done += static_cast<size_t>(n);
    }
    return out;
  }

  const int fd_;
  bool timed_out_ = false;
};

}  // namespace quorate::kafka::testing

#endif  // QUORATE_TESTS_CLUSTER_SERVER_TEST_CLIENT_H_
