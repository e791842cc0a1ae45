// A relay in front of a port, which treats each connection as another kind of server or proxy would.
#ifndef QUORATE_TESTS_SERVICE_DOORMAN_H_
#define QUORATE_TESTS_SERVICE_DOORMAN_H_

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/string_view.h"
#include "quorate/types.h"

namespace quorate::service_test {

class Doorman {
 public:
  struct Verdict {
    uint16_t pass_to = 0;
    // Without a port, the connection gets `last_words` and is closed, or stays open in silence.
    std::string last_words = {};
    bool holds = false;
  };
  // Gets a connection's first bytes, on that connection's thread.
  using Judge = std::function<Verdict(absl::string_view first_bytes)>;

  explicit Doorman(Judge judge);
  ~Doorman();

  [[nodiscard]] Endpoint endpoint() const { return {"", "127.0.0.1", port_}; }

 private:
  void Accept();
  void Serve(int client);
  void Relay(int client, int server);

  const Judge judge_;
  const int socket_;
  uint16_t port_ = 0;
  std::atomic<bool> ending_ = false;
  std::thread acceptor_;
};

}  // namespace quorate::service_test

#endif  // QUORATE_TESTS_SERVICE_DOORMAN_H_
