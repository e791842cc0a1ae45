#include "service/member/member_security.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/caught.h"
#include "net/member_check.h"
#include "net/tls_context.h"
#include "quorate/status.h"
#include "security/principal.h"

namespace quorate::service {
namespace {

bool NamesOtherMembers(const QuorumMemberOptions& options) {
  const std::vector<Voter> listed = ParseMembers(options.members).value_or(std::vector<Voter>());
  const auto is_other = [&](const Voter& voter) { return voter.key.id != options.id; };
  const std::optional<DirectoryIdentity>& format = options.format_if_empty;
  return std::ranges::any_of(listed, is_other) || options.quorum.initial_voters.size() > 1 ||
         (format.has_value() && format->initial_voters.has_value() && format->initial_voters->size() > 1);
}

bool NeedsCertificate(MemberAccess::Operation operation) {
  return operation == MemberAccess::Operation::kJoin || operation == MemberAccess::Operation::kAdminister;
}

}  // namespace

absl::Status PrepareSecurity(QuorumMemberOptions* options) {
  std::optional<TlsOptions>& tls = options->listener.tls;
  if (options->tls.has_value()) tls = std::move(options->tls);
  if (options->authorize == nullptr && options->authorize_peer != nullptr &&
      (options->clients.has_value() || options->admin != nullptr)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "authorize_peer doesn't cover clients and admin, which would be open to all: set authorize");
  }
  if (options->authorize != nullptr && (!tls.has_value() || tls->client_auth == TlsClientAuth::kNone)) {
    return MakeError(Reason::kInvalidArgument, Outcome::kNotApplied,
                     "authorize needs tls, with a client_auth other than kNone, or all callers are anonymous");
  }
  const bool has_authorizer = options->authorize != nullptr || options->authorize_peer != nullptr;
  if (absl::Status bad = SecurePort(&options->listener, NamesOtherMembers(*options), has_authorizer); !bad.ok())
    return bad;
  const bool restricts = tls.has_value() && tls->context->restricts_anonymous();
  if (options->authorize == nullptr && !restricts) return absl::OkStatus();
  options->authorize = [restricts, authorize = std::move(options->authorize)](const MemberAccess& access) {
    if (restricts && NeedsCertificate(access.operation) && security::IsAnonymous(access.principal)) return false;
    return authorize == nullptr || CaughtSilently([&] { return authorize(access); });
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

absl::Status SecurePort(TcpListenerOptions* port, bool has_peers, bool has_authorizer) {
  if (!port->tls.has_value()) return absl::OkStatus();
  TlsOptions& tls = *port->tls;
  tls.context = net::TlsContext::Of(tls, port->log_sink);
  if (tls.client_auth == TlsClientAuth::kRequested && !has_authorizer) tls.context->RestrictAnonymous();
  return net::CheckTrustOfMembers(tls, has_peers, has_authorizer);
}

}  // namespace quorate::service
