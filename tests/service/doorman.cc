#include "service/doorman.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <utility>

#include "support/catch.h"

namespace quorate::service_test {
namespace {

constexpr int kDoormanPollMillis = 20;

sockaddr_in LoopbackAt(uint16_t port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  return address;
}

bool SendWhole(int socket, absl::string_view bytes) {
  return ::send(socket, bytes.data(), bytes.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(bytes.size());
}

std::string ReceiveSome(int socket) {
  std::array<char, 16384> buffer;
  const ssize_t n = ::recv(socket, buffer.data(), buffer.size(), 0);
  return n > 0 ? std::string(buffer.data(), static_cast<size_t>(n)) : std::string();
}

}  // namespace

Doorman::Doorman(Judge judge) : judge_(std::move(judge)), socket_(::socket(AF_INET, SOCK_STREAM, 0)) {
  sockaddr_in address = LoopbackAt(0);
  socklen_t size = sizeof(address);
  REQUIRE(::bind(socket_, reinterpret_cast<const sockaddr*>(&address), size) == 0);
  REQUIRE(::listen(socket_, SOMAXCONN) == 0);
  REQUIRE(::getsockname(socket_, reinterpret_cast<sockaddr*>(&address), &size) == 0);
  port_ = ntohs(address.sin_port);
  acceptor_ = std::thread([this] { Accept(); });
}

Doorman::~Doorman() {
  ending_ = true;
  acceptor_.join();
  ::close(socket_);
}

void Doorman::Accept() {
  std::vector<std::thread> connections;
  while (!ending_) {
    pollfd waiting{socket_, POLLIN, 0};
    if (::poll(&waiting, 1, kDoormanPollMillis) <= 0) continue;
    connections.emplace_back([this, client = ::accept(socket_, nullptr, nullptr)] {
      Serve(client);
      ::close(client);
    });
  }
  for (std::thread& connection : connections) connection.join();
}

void Doorman::Serve(int client) {
  const std::string first = ReceiveSome(client);
  if (first.empty()) return;
  const Verdict verdict = judge_(first);
  if (verdict.holds) return Relay(client, -1);
  if (verdict.pass_to == 0) return void(SendWhole(client, verdict.last_words));
  const int server = ::socket(AF_INET, SOCK_STREAM, 0);
  const sockaddr_in address = LoopbackAt(verdict.pass_to);
  if (::connect(server, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0 && SendWhole(server, first))
    Relay(client, server);
  ::close(server);
}

void Doorman::Relay(int client, int server) {
  while (!ending_) {
    std::array<pollfd, 2> ends = {{{client, POLLIN, 0}, {server, POLLIN, 0}}};
    ::poll(ends.data(), ends.size(), kDoormanPollMillis);
    for (size_t from = 0; from < ends.size(); ++from) {
      if (ends[from].revents == 0) continue;
      const std::string bytes = ReceiveSome(ends[from].fd);
      if (bytes.empty() || !SendWhole(ends[1 - from].fd, bytes)) return;
    }
  }
}

}  // namespace quorate::service_test
