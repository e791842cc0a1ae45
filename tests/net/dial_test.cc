#include "net/dial.h"

#include <sys/socket.h>
#include <unistd.h>

#include <mutex>
#include <optional>

#include "net/sockets.h"
#include "quorate/status.h"
#include "support/catch.h"
#include "support/wait.h"

namespace quorate::net {
namespace {

using quorate::testing::WaitUntil;

// Dials `to`, and returns the outcome.
Dialled Connect(IoThread* thread, const Endpoint& to, bool cancel = false) {
  std::mutex mutex;
  std::optional<Dialled> result;
  const auto dial = Dial::Start(thread, to, absl::Seconds(10), [&](Dialled dialled) {
    const std::lock_guard<std::mutex> lock(mutex);
    result = std::move(dialled);
  });
  if (cancel) dial->Cancel();
  REQUIRE(WaitUntil(
      [&] {
        const std::lock_guard<std::mutex> lock(mutex);
        return result.has_value();
      },
      absl::Seconds(20)));
  return *std::move(result);
}

TEST_CASE("Dialling connects to a host name or to an address", "[net]") {
  const auto threads = *IoThreads::Start(1);
  const int listener = *Bind({"", "127.0.0.1", 0});
  REQUIRE(Listen(listener, {}).ok());
  const uint16_t port = *LocalPort(listener);
  // On most machines "localhost" has two addresses, but the test listens on only one. Dial may have to try both.
  for (const std::string host : {"127.0.0.1", "localhost"}) {
    const Dialled dialled = Connect(threads->Next(), {"", host, port});
    INFO(dialled.status);
    REQUIRE(dialled.connection.fd >= 0);
    CHECK(::send(dialled.connection.fd, "x", 1, MSG_NOSIGNAL) == 1);
    ::close(dialled.connection.fd);
  }
  ::close(listener);
}

TEST_CASE("Dialling a closed port reports a refused connection", "[net]") {
  const auto threads = *IoThreads::Start(1);
  const int listener = *Bind({"", "127.0.0.1", 0});
  REQUIRE(Listen(listener, {}).ok());
  const Endpoint address{"", "127.0.0.1", *LocalPort(listener)};
  ::close(listener);
  const Dialled gone = Connect(threads->Next(), address);
  CHECK(gone.refused);
  CHECK(ReasonOf(gone.status) == Reason::kUnreachable);
  CHECK(gone.status.message().find(address.Address()) != absl::string_view::npos);
  const Dialled given_up = Connect(threads->Next(), address, /*cancel=*/true);
  CHECK(given_up.connection.fd == -1);
  const Dialled no_name = Connect(threads->Next(), {"", "no such host", 9092});
  CHECK(no_name.connection.fd == -1);
  CHECK_FALSE(no_name.refused);
}

}  // namespace
}  // namespace quorate::net
