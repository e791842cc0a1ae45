#include "transport/grpc_channel.h"

#include <grpcpp/create_channel.h>
#include <grpcpp/create_channel_posix.h>
#include <grpcpp/security/credentials.h>
#include <grpcpp/support/channel_arguments.h>

#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/threads.h"
#include "net/resolver.h"
#include "quorate/limits.h"
#include "quorate/status.h"

namespace quorate::transport {
namespace {

constexpr absl::Duration kReconnectBackoffMin = absl::Milliseconds(20);
constexpr absl::Duration kReconnectBackoffMax = absl::Milliseconds(500);

// A literal address needs no resolver, hence no resolver's thread, cache or backoff.
std::string TargetOf(const Endpoint& endpoint) {
  if (!net::Names::IsAddress(endpoint.host)) return absl::StrCat("dns:///", endpoint.Address());
  if (!absl::StrContains(endpoint.host, ':')) return absl::StrCat("ipv4:", endpoint.Address());
  // The interface of a link-local address stands behind a percent sign, which a target escapes.
  return absl::StrCat("ipv6:%5B", absl::StrReplaceAll(endpoint.host, {{"%", "%25"}}), "%5D:", endpoint.port);
}

}  // namespace

GrpcChannel::GrpcChannel(const Endpoint& endpoint, const std::string& address, const ChannelLimits& limits,
                         const std::shared_ptr<net::TlsContext>& tls) {
  const SignalsBlocked blocked;  // gRPC starts its threads with its first channel
  grpc::ChannelArguments args;
  args.SetMaxSendMessageSize(static_cast<int>(limits.send_bytes_max));
  args.SetMaxReceiveMessageSize(static_cast<int>(limits.receive_bytes_max));
  args.SetInt(GRPC_ARG_MAX_METADATA_SIZE, static_cast<int>(limits::kRpcMetadataBytesMax));
  args.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);
  args.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, Millis(kReconnectBackoffMin));
  args.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, Millis(kReconnectBackoffMax));
  // gRPC has no connect timeout of its own; an attempt may take as long as the minimal backoff.
  args.SetInt(GRPC_ARG_MIN_RECONNECT_BACKOFF_MS, Millis(limits.connect_timeout));
  args.SetInt(GRPC_ARG_DNS_MIN_TIME_BETWEEN_RESOLUTIONS_MS, Millis(kReconnectBackoffMax));
  // A dead path is noticed by keepalive, which also makes gRPC set TCP_USER_TIMEOUT on the socket.
  args.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, Millis(kClientKeepaliveTime));
  args.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, Millis(kClientKeepaliveTimeout));
  args.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 0);
  args.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  // Windows are fixed: the probing that would adapt them costs a ping and its answer in every burst.
  args.SetInt(GRPC_ARG_HTTP2_BDP_PROBE, 0);
  args.SetInt(GRPC_ARG_HTTP2_STREAM_LOOKAHEAD_BYTES, kStreamWindowBytes);
  args.SetInt(GRPC_ARG_HTTP2_MAX_FRAME_SIZE, kHttp2FrameBytesMax);
  // What to retry is decided by those who know whether that is safe.
  args.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  args.SetInt(GRPC_ARG_SERVICE_CONFIG_DISABLE_RESOLUTION, 1);
  args.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  args.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  const Endpoint to{endpoint.listener, address, endpoint.port};
  if (tls == nullptr) {
    channel_ = grpc::CreateCustomChannel(TargetOf(to), grpc::InsecureChannelCredentials(), args);
    return;
  }
  int socket = -1;
  tunnel_ = std::make_unique<GrpcTunnel>(
      to, net::DialOptions{.timeout = limits.connect_timeout, .tls = tls, .server_name = endpoint.host}, &socket);
  args.SetString(GRPC_ARG_DEFAULT_AUTHORITY, endpoint.Address());
  // Without credentials gRPC makes a channel that fails every call.
  channel_ = socket < 0 ? grpc::CreateCustomChannel(endpoint.Address(), nullptr, args)
                        : grpc::CreateCustomInsecureChannelFromFd(endpoint.Address(), socket, args);
}

absl::Status GrpcChannel::Explain(absl::Status status) const {
  if (status.ok()) return status;
  if (absl::Status failure = tunnel_ == nullptr ? absl::OkStatus() : tunnel_->failure(); !failure.ok()) return failure;
  if (!IsUnanswered(status)) return status;
  return MakeError(*DetailOf(status), absl::StrCat(status.message(), ": ", kMayServeNoGrpc));
}

bool GrpcChannel::IsUnanswered(const absl::Status& status) const {
  if (ReasonOf(status) != Reason::kUnreachable) return false;
  if (tunnel_ != nullptr) return tunnel_->ended_unanswered();
  // gRPC counts a connection as made only once the server has sent its settings.
  return OutcomeOf(status) == Outcome::kNotApplied && (absl::EndsWith(status.message(), "Socket closed") ||
                                                       absl::EndsWith(status.message(), "Connection reset by peer"));
}

Endpoint WhereReachedLast(const Endpoint& endpoint) {
  if (net::Names::IsAddress(endpoint.host)) return endpoint;
  std::string address = net::Names::System()->Preferred(endpoint.host);
  return address.empty() ? endpoint : Endpoint{endpoint.listener, std::move(address), endpoint.port};
}

void NoteReached(const Endpoint& endpoint, const std::string& peer, bool reached) {
  if (net::Names::IsAddress(endpoint.host)) return;
  net::Names* const names = net::Names::System();
  if (!reached) return names->Doubt(endpoint.host, names->Preferred(endpoint.host));
  // "ipv4:127.0.0.1:9093", "ipv6:%5B::1%5D:9093". A tunnel's dial has noted its address itself.
  if (!absl::StartsWith(peer, "ipv")) return;
  std::string address = absl::StrReplaceAll(peer, {{"%5B", "["}, {"%5D", "]"}, {"%25", "%"}});
  const size_t begin = address.find(':');
  const size_t end = address.rfind(':');
  if (begin == std::string::npos || end <= begin) return;
  address = address.substr(begin + 1, end - begin - 1);
  if (address.size() > 2 && address.front() == '[') address = address.substr(1, address.size() - 2);
  if (net::Names::IsAddress(address)) names->Prefer(endpoint.host, address);
}

}  // namespace quorate::transport
