// A client of the coordination service. It needs only gRPC, and nothing of quorate.
#ifndef QUORATE_EXAMPLES_COORDINATION_CLIENT_H_
#define QUORATE_EXAMPLES_COORDINATION_CLIENT_H_

#include <grpcpp/grpcpp.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "coordination.grpc.pb.h"
#include "position.h"

namespace coordination {

// Each call tries one member after the other, for up to a minute. One thread may use a client at a time.
class Client {
 public:
  // `addresses` are at least one HOST:PORT.
  explicit Client(const std::vector<std::string>& addresses);

  // After an error, the command may have been applied, but only once.
  absl::StatusOr<Result> Execute(const Command& command);
  absl::StatusOr<Listing> List();
  // Passes each change after the position to `on_change`, until that returns false. It waits through any outage.
  absl::Status Watch(Position after, const std::function<bool(const Change&)>& on_change);

 private:
  absl::Status Call(const std::function<grpc::Status(Coordination::Stub&, grpc::ClientContext*)>& attempt);

  std::vector<std::shared_ptr<grpc::Channel>> members_;
  size_t current_ = 0;
  std::string id_;  // empty until the first command
  uint64_t sequence_ = 0;
};

Command Open(absl::Duration lifetime);
Command Renew(const Position& session);
Command Close(const Position& session);
Command Acquire(const std::string& lock, const Position& session);
Command Release(const std::string& lock, const Position& session);
Command Increment(const std::string& counter);

}  // namespace coordination

#endif  // QUORATE_EXAMPLES_COORDINATION_CLIENT_H_
