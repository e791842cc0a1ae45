// Client channels, with every setting that matters said out loud. A channel here is one TCP connection to one
// address: gRPC's global subchannel pool is not used, because in it a fresh channel inherits the backoff of an
// old one and a peer that came back would stay unreachable for as long as that lasts.
//
// Channels must be destroyed outside gRPC's callbacks: the last one takes the callback threads with it, and a thread
// can't join itself.
#ifndef QUORATE_LIB_TRANSPORT_GRPC_CHANNEL_H_
#define QUORATE_LIB_TRANSPORT_GRPC_CHANNEL_H_

#include <grpcpp/channel.h>

#include <algorithm>
#include <climits>
#include <cstdint>
#include <memory>
#include <string>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "quorate/types.h"
#include "transport/grpc_relays.h"
#include "transport/grpc_start.h"

namespace quorate::transport {

struct ChannelLimits {
  size_t send_bytes_max = 0;
  size_t receive_bytes_max = 0;
  absl::Duration connect_timeout;
};

// A port without gRPC closes the connection without a word, just as a port does that is stopping.
inline constexpr absl::string_view kMayServeNoGrpc =
    "the server may be stopping, require TLS, or serve no gRPC, as with OpenTcp or SASL. In that case unset use_grpc, "
    "or on a node set quorate.peer.tcp.enable=true";

// It must outlive its calls.
class GrpcChannel {
 public:
  // Connects to `address`, which is the endpoint's host or one of its addresses. Null `tls`: a plain connection.
  GrpcChannel(const Endpoint& endpoint, const std::string& address, const ChannelLimits& limits,
              const std::shared_ptr<net::TlsContext>& tls);

  [[nodiscard]] const std::shared_ptr<grpc::Channel>& get() const { return channel_; }
  // With TLS a channel connects only once. True: it must be replaced.
  [[nodiscard]] bool is_spent() const { return tunnel_ != nullptr && tunnel_->closed(); }
  // Returns the cause of a call's failure if more is known than gRPC says, and else `status`.
  [[nodiscard]] absl::Status Explain(absl::Status status) const;
  // Whether a call has failed with `status` because the server accepted the connection, and closed it without a word.
  [[nodiscard]] bool IsUnanswered(const absl::Status& status) const;

 private:
  std::unique_ptr<GrpcTunnel> tunnel_;  // null: plain
  std::shared_ptr<grpc::Channel> channel_;
  GrpcInUse in_use_;
};

// For calls to names. gRPC begins each new connection with the first name server and the first address, however often
// they were silent. So who dials a name that was reached before goes to the same address again, and asks for others
// only when that one fails.
Endpoint WhereReachedLast(const Endpoint& endpoint);
// `peer` is where a call went, in gRPC's words ("ipv4:127.0.0.1:9093"); `reached`: whether anybody was there.
void NoteReached(const Endpoint& endpoint, const std::string& peer, bool reached);

// ---- Settings -------------------------------------------------------------------------------------------------------
//
// The settings of gRPC that client and server must agree on, in one place.

inline constexpr char kPeerExchangeMethod[] = "/quorate.v1.Peer/Exchange";

// A silent path is given up after the sum of both.
inline constexpr absl::Duration kClientKeepaliveTime = absl::Seconds(2);
inline constexpr absl::Duration kClientKeepaliveTimeout = absl::Seconds(2);
inline constexpr absl::Duration kServerKeepaliveTime = absl::Seconds(10);
inline constexpr absl::Duration kServerKeepaliveTimeout = absl::Seconds(5);
// Below the clients' interval, or the server would take their keepalive for a ping flood.
inline constexpr absl::Duration kServerPingIntervalMin = absl::Seconds(1);
inline constexpr int kServerPingStrikesMax = 4;
static_assert(kServerPingIntervalMin < kClientKeepaliveTime);

// What one stream may have in flight before its reader has consumed it. Larger messages still pass: gRPC widens
// the window for one that is being received.
inline constexpr int kStreamWindowBytes = 1 << 20;
inline constexpr int kHttp2FrameBytesMax = 256 << 10;

// Durations as channel arguments take them.
inline int Millis(absl::Duration d) {
  return static_cast<int>(std::clamp<int64_t>(absl::ToInt64Milliseconds(d), 0, INT_MAX));
}

inline constexpr int kConcurrentStreamsMax = 1024;
inline constexpr int kServerThreadsMax = 64;

}  // namespace quorate::transport

#endif  // QUORATE_LIB_TRANSPORT_GRPC_CHANNEL_H_
