// File: service/member/port_watch.h
//
// Keeps `limit_reached` in the problems of a member or host while its port refuses connections.
#ifndef QUORATE_SERVICE_MEMBER_PORT_WATCH_H_
#define QUORATE_SERVICE_MEMBER_PORT_WATCH_H_

#include <memory>
#include <optional>

#include "quorate/member_service.h"
#include "quorate/transport_adapters.h"
#include "transport/tcp_listener.h"

namespace quorate::service {

// `Owner` is QuorumNode or QuorumHost. The owner and the port must outlive the watch.
template <typename Owner>
class PortWatch final : public MemberService {
 public:
  PortWatch(TcpListener& port, Owner* owner) : server_(transport::ServerOf(port)) {
    server_.WatchLimit([owner](const std::optional<HealthProblem>& problem) {
      problem.has_value() ? owner->RaiseHealthProblem(*problem) : owner->ClearHealthProblem("limit_reached");
    });
  }
  ~PortWatch() override { server_.WatchLimit(nullptr); }
  PortWatch(const PortWatch&) = delete;
  PortWatch& operator=(const PortWatch&) = delete;

 private:
  transport::TcpServer& server_;
};

}  // namespace quorate::service

#endif  // QUORATE_SERVICE_MEMBER_PORT_WATCH_H_
