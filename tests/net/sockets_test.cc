// Tests what stands in for Linux's guarantees on macOS and FreeBSD.
#include "net/sockets.h"

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <string>

#include "quorate/status.h"
#include "support/catch.h"

namespace quorate::net::sockets_test {
namespace {

struct OwnListener {
  explicit OwnListener(const std::string& host) : fd(Bind({"", host, 0}).value()), port(LocalPort(fd).value()) {}
  OwnListener(const OwnListener&) = delete;
  OwnListener& operator=(const OwnListener&) = delete;
  ~OwnListener() { ::close(fd); }

  [[nodiscard]] int Connect() const {
    const int client = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    REQUIRE(::connect(client, reinterpret_cast<const sockaddr*>(&address), sizeof(address)) == 0);
    return client;
  }

  const int fd;
  const uint16_t port;
};

TEST_CASE("A listener is found at an overlapping address, and a socket that is only bound isn't", "[net]") {
  const std::string held = GENERATE("0.0.0.0", "127.0.0.1");
  const OwnListener holder(held);
  CHECK_FALSE(HasListener({"", "127.0.0.1", holder.port}));
  REQUIRE(Listen(holder.fd, {}).ok());
  for (const char* const wanted : {"127.0.0.1", "0.0.0.0", ""}) {
    INFO(held << " and " << wanted);
    CHECK(HasListener({"", wanted, holder.port}));
    CHECK(ReasonOf(Bind({"", wanted, holder.port}).status()) == Reason::kInUse);
  }
}

TEST_CASE("A connection is told from the next one with its descriptor, also without an inode", "[net]") {
  const auto identity_of = GENERATE(&IdentityOfSocket, &IdentityByAddresses);
  const OwnListener listener("127.0.0.1");
  REQUIRE(Listen(listener.fd, {}).ok());
  const int first = listener.Connect();
  const int second = listener.Connect();
  const std::string identity = identity_of(first);
  CHECK_FALSE(identity.empty());
  CHECK(identity_of(first) == identity);
  REQUIRE(::dup2(second, first) == first);
  CHECK(identity_of(first) != identity);
  ::close(first);
  ::close(second);
  CHECK(identity_of(-1).empty());
}

}  // namespace
}  // namespace quorate::net::sockets_test
