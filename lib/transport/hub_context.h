// File: transport/hub_context.h
//
// PeerHub (peer_hub.h) sends and receives a node's Raft messages. PeerDialer (peer_dialer.h) keeps the node's outbound
// connections open. HubContext is the state that the two share. It consists of this node's identity, the message
// handler, the log sink and the counters.
//
// Thread-safe once the transport has been started.
#ifndef QUORATE_TRANSPORT_HUB_CONTEXT_H_
#define QUORATE_TRANSPORT_HUB_CONTEXT_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "absl/strings/string_view.h"
#include "net/log_throttle.h"
#include "net/monotonic.h"
#include "quorate/transport.h"
#include "quorate/transport_adapters.h"

namespace quorate::transport {

class Detours;

// The fields that GrpcTransportOptions and TcpTransportOptions share.
struct HubOptions {
  absl::Duration reconnect_backoff_min = {};
  absl::Duration reconnect_backoff_max = {};
  absl::Duration connect_timeout = {};
  std::shared_ptr<LogSink> log_sink = {};
  PeerAuthorizer authorize_peer = {};
  absl::Status problem = {};              // set if the options are invalid; the transport's Start returns it
  ExecutorFactory* executors = nullptr;   // may be null
  std::shared_ptr<Detours> detours = {};  // may be null; the dialer keeps it current
};

template <typename Options>
HubOptions HubOptionsOf(const Options& options) {
  return {options.reconnect_backoff_min, options.reconnect_backoff_max, options.connect_timeout, options.log_sink,
          options.authorize_peer};
}

struct HubContext {
  explicit HubContext(HubOptions transport_options) : options(std::move(transport_options)) {}

  // Logs at most one line a minute for each key.
  void LogThrottled(LogLevel level, const std::string& key, absl::string_view line) {
    if (options.log_sink->Enabled(level) && throttle.Allow(key, net::MonotonicNow())) {
      options.log_sink->Write(level, "transport", line);
    }
  }

  const HubOptions options;
  TransportIdentity identity;
  PeerHandler* handler = nullptr;  // set by the transport's Start, before any stream opens
  net::LogThrottle throttle{absl::Minutes(1)};

  // PeerHub reports these counters as GrpcTransport::Counters. quorate/transport_adapters.h says what each one counts.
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
