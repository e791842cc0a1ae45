// File: tests/cluster/server/test_port.h
//
// Runs a node's Kafka server on a loopback port, without the rest of the node.
#ifndef QUORATE_TESTS_CLUSTER_SERVER_TEST_PORT_H_
#define QUORATE_TESTS_CLUSTER_SERVER_TEST_PORT_H_

#include <unistd.h>

#include <memory>
#include <string>
#include <utility>

#include "cluster/server/server.h"
#include "net/accept_loop.h"
#include "net/io_threads.h"
#include "support/catch.h"

namespace quorate::kafka::testing {

class TestPort {
 public:
  // If `port` is 0, the server listens on any free port.
  explicit TestPort(ApiTable table, ServerOptions options = {}, Listeners kind = kBrokerListeners, uint16_t port = 0)
      : threads(*net::IoThreads::Start()),
        server(Server::Make(threads.get(), std::move(table), std::move(options))),
        loop(Open("PLAINTEXT", kind, port)) {}
  ~TestPort() { Stop(absl::Seconds(10)); }
  void Stop(absl::Duration grace) {
    loop->Stop();
    server->Stop(grace);
  }
  [[nodiscard]] uint16_t port() const { return loop->port(); }

  // Opens another listener of the same server. The listener must not outlive this TestPort.
  std::unique_ptr<net::AcceptLoop> Open(const std::string& name, Listeners kind = kBrokerListeners, uint16_t port = 0,
                                        absl::Duration handshake_timeout = absl::Seconds(10)) {
    net::AcceptLoopOptions options;
    options.bind = {name, "127.0.0.1", port};
    options.connections_max = 1000;
    options.connections_per_address_max = 1000;
    options.handshake_timeout = handshake_timeout;
    options.on_http2 = [](net::AcceptedConnection connection) { ::close(connection.fd); };
    options.kafka = server->Listener(name, kind);
    std::unique_ptr<net::AcceptLoop> opened = *net::AcceptLoop::Create(std::move(options));
    REQUIRE(opened->Start().ok());
    return opened;
  }

  const std::unique_ptr<net::IoThreads> threads;
  const std::shared_ptr<Server> server;
  const std::unique_ptr<net::AcceptLoop> loop;
};

}  // namespace quorate::kafka::testing

#endif  // QUORATE_TESTS_CLUSTER_SERVER_TEST_PORT_H_
