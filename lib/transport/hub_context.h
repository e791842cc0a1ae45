// File: transport/hub_context.h
//
// The state that both directions of the gRPC transport share (peer_hub.h, peer_dialer.h): this node's identity, the
// message handler, the log, and the counters.
//
// Thread-safe once the transport has been started.
#ifndef QUORATE_TRANSPORT_HUB_CONTEXT_H_
#define QUORATE_TRANSPORT_HUB_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "net/log_throttle.h"
#include "net/monotonic.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"

namespace quorate::transport {

struct HubContext {
  explicit HubContext(GrpcTransportOptions transport_options) : options(std::move(transport_options)) {}

  // Once a minute for each key.
  void LogThrottled(LogLevel level, const std::string& key, absl::string_view line) {
    if (options.log_sink->Enabled(level) && throttle.Allow(key, net::MonotonicNow())) {
      options.log_sink->Write(level, "transport", line);
    }
  }

  const GrpcTransportOptions options;
  TransportIdentity identity;
  PeerHandler* handler = nullptr;  // set by Start, before any stream
  net::LogThrottle throttle{absl::Minutes(1)};

  std::atomic<uint64_t> sent{0};
  std::atomic<uint64_t> received{0};
  std::atomic<uint64_t> connects{0};
  std::atomic<uint64_t> disconnects{0};
  std::atomic<uint64_t> dropped_no_path{0};
  std::atomic<uint64_t> dropped_invalid{0};
  std::atomic<uint64_t> cut_slow_readers{0};
  std::atomic<uint64_t> refused_hellos{0};
  std::atomic<uint64_t> refused_malformed{0};
  std::atomic<uint64_t> refused_address{0};
};

}  // namespace quorate::transport

#endif  // QUORATE_TRANSPORT_HUB_CONTEXT_H_
