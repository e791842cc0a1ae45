#include "service/member/member_security.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "net/tls_context.h"
#include "quorate/status.h"

namespace quorate::service {

absl::Status PrepareSecurity(QuorumMemberOptions* options) {
  std::optional<TlsOptions>& tls = options->listener.tls;
  if (options->tls.has_value()) tls = std::move(options->tls);
  ShareKeys(&options->listener);
  if (options->authorize == nullptr) {
    if (options->authorize_peer == nullptr || (!options->clients.has_value() && options->admin == nullptr)) {
      return absl::OkStatus();
    }
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "authorize_peer doesn't cover clients and admin, which would be open to all: set authorize");
  }
  if (!tls.has_value() || tls->client_auth == TlsClientAuth::kNone) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "authorize needs tls with client_auth, because all callers are anonymous without it");
  }
  options->authorize = [authorize = std::move(options->authorize)](const MemberAccess& access) {
    return CaughtSilently([&] { return authorize(access); });
  };
  options->authorize_peer = [authorize = options->authorize,
                             also = std::move(options->authorize_peer)](const PeerIntroduction& peer) {
    if (!authorize({MemberAccess::Operation::kJoin, peer.principal})) {
      return absl::PermissionDeniedError(absl::StrCat(peer.principal, " may not join this quorum"));
    }
    return also == nullptr ? absl::OkStatus() : also(peer);
  };
  return absl::OkStatus();
}

void ShareKeys(TcpListenerOptions* port) {
  if (port->tls.has_value()) port->tls->context = net::TlsContext::Of(port->tls, port->log_sink);
}

}  // namespace quorate::service
